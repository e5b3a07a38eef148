// Decides whose connection is poor, from the quality of each participant's own line.
import type { Person } from './model';

/** Time for which a quality has to stay poor, or good again, milliseconds. */
const STEADY_MS = 3000;
/** Time before the user is told about the same participant again, milliseconds. */
const REPEAT_MS = 5 * 60_000;
/** From this many people on, it is no coincidence that all lines are poor. */
const EVERYBODY_FROM = 3;

export interface Advice {
  /** The user's own line is poor, alone or like all others. */
  readonly own: 'own' | 'everybody' | undefined;
  /** Participants about whom the user has not been told yet. */
  readonly others: readonly Person[];
}

const isPoor = ({ quality }: Person): boolean => quality === 'poor' || quality === 'lost';

export class QualityAdvice {
  private readonly poorSince = new Map<string, number>();
  private readonly toldAt = new Map<string, number>();
  private ownPoorAt = Number.NEGATIVE_INFINITY;

  observe(people: readonly Person[], now: number): Advice {
    const poor = people.filter(isPoor);
    for (const identity of this.poorSince.keys()) if (!poor.some(person => person.identity === identity)) this.poorSince.delete(identity);
    for (const { identity } of poor) this.poorSince.set(identity, this.poorSince.get(identity) ?? now);
    for (const [identity, at] of this.toldAt) if (now - at > REPEAT_MS) this.toldAt.delete(identity);

    const steady = poor.filter(({ identity }) => now - (this.poorSince.get(identity) ?? now) >= STEADY_MS);
    if (steady.some(({ isLocal }) => isLocal)) this.ownPoorAt = now;
    if (now - this.ownPoorAt < STEADY_MS) {
      const measured = people.filter(({ quality }) => quality !== 'unknown');
      return { own: measured.length >= EVERYBODY_FROM && measured.every(isPoor) ? 'everybody' : 'own', others: [] };
    }

    // The line of a silent listener does not matter to the others.
    const isNews = ({ identity, micOn, screenOn }: Person): boolean => (micOn || screenOn) && !this.toldAt.has(identity);
    const others = poor.some(({ isLocal }) => isLocal) ? [] : steady.filter(isNews);
    for (const { identity } of others) this.toldAt.set(identity, now);
    return { own: undefined, others };
  }
}
