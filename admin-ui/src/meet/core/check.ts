// Judges the measurements of the connection check, and writes its result for a help desk.
import { t } from '../text';

export type Verdict = 'checkPassed' | 'checkWarning' | 'checkFailed' | 'checkSkipped';

export interface Finding {
  readonly subject: 'browser' | 'microphone' | 'camera' | 'speaker' | 'server' | 'soundAndVideo';
  readonly verdict: Verdict;
  /** Advice in the user's language. */
  readonly advice?: string | undefined;
  /** Names and figures for the help desk. */
  readonly facts?: string | undefined;
}

export interface MediaMeasurement {
  /** Such as `UDP`, `TCP` or `TURN/TLS`. */
  readonly route: string;
  readonly roundTripMs: number;
  /** The share of the sent packets that the node has not received, 0 to 1. */
  readonly loss: number;
  readonly kbps: number;
}

/** From these values on, people notice gaps or talk over each other. */
const LOSS_MAX = 0.05;
const ROUND_TRIP_MAX_MS = 400;

export function judgeMedia({ route, roundTripMs, loss, kbps }: MediaMeasurement): Finding {
  const facts = `${route}, RTT ${Math.round(roundTripMs)} ms, loss ${(100 * loss).toFixed(1)} %, upload ${Math.round(kbps)} kbit/s`;
  const problems = [!route.endsWith('UDP') && t('checkNoUdp'), (loss > LOSS_MAX || roundTripMs > ROUND_TRIP_MAX_MS) && t('checkLossy')];
  const advice = problems.filter(Boolean).join(' ');
  return { subject: 'soundAndVideo', verdict: advice ? 'checkWarning' : 'checkPassed', advice, facts };
}

export function resultText(findings: readonly Finding[], site: string, at: Date): string {
  const line = ({ subject, verdict, advice, facts }: Finding): string => [`${t(subject)}: ${t(verdict)}`, facts, advice].filter(Boolean).join(' | ');
  return [`${t('connectionCheck')}: ${site}, ${at.toISOString()}`, ...findings.map(line)].join('\n');
}
