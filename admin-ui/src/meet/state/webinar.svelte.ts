// Webinar mode of one room, and its questions.
import type { Question, WebinarState } from '../../api/room';
import { newId } from '../../shared/new-id';
import type { MethodOf, RoomBody } from '../room-requests';
import { t } from '../text';
import type { RoomContext } from './context';

export class Webinar {
  isOn = $state(false);
  /** Identities of the people whom hosts have invited on stage; for guests, only their own. */
  stage = $state.raw<ReadonlySet<string>>(new Set());
  /** Open questions first, by votes. */
  questions = $state.raw<readonly Question[]>([]);
  readonly unanswered = $derived(this.questions.filter(({ answered }) => !answered).length);
  /** Number of requests and changes of the mode, by which a late response is recognised. */
  private version = 0;
  /** Names of the people whom this host has invited on stage, by identity. */
  private readonly invited = new Map<string, string>();
  private isWatched = false;
  private isReading = false;
  private isOutdated = false;

  constructor(private readonly context: RoomContext) {
    const { channel } = context;
    channel.on('webinar', event => event && this.setMode(event));
    channel.on('questions', () => void this.refresh());
    channel.on('stage', () => this.refreshMode());
    channel.onConnected(() => this.refreshMode());
  }

  refreshMode(): void {
    const version = ++this.version;
    const warn = (error: unknown): void => console.warn('the webinar mode was not received', error);
    this.context.channel.request('webinar/state', {}).then(mode => version === this.version && this.setMode(mode), warn);
  }

  /** Keeps the questions current until the returned function is called. Thousands of viewers should not request each change. */
  watch(): () => void {
    this.isWatched = true;
    void this.refresh();
    return () => void (this.isWatched = false);
  }

  turn(on: boolean): Promise<boolean> {
    return this.context.notices.run(this.context.channel.request('webinar/mode', { on }).then(mode => this.setMode(mode)));
  }

  async invite(identity: string, name: string): Promise<void> {
    if (!(await this.setOnStage(identity, true))) return;
    this.invited.set(identity, name);
    this.context.notices.inform(t('invitedOnStage', { name }));
  }

  setOnStage(identity: string, isOnStage: boolean): Promise<boolean> {
    return this.context.notices.run(this.context.channel.request('webinar/stage', { identity, on_stage: isOnStage }));
  }

  ask(text: string): Promise<void> {
    return this.send('questions/ask', { id: newId(), text });
  }

  toggleVote({ id, voted }: Question): Promise<void> {
    return this.send('questions/vote', { id, voted: !voted });
  }

  toggleAnswered({ id, answered }: Question): Promise<void> {
    return this.send('questions/answer', { id, answered: !answered });
  }

  delete({ id }: Question): Promise<void> {
    return this.send('questions/delete', { id });
  }

  private setMode({ on = false, stage }: Partial<WebinarState>): void {
    this.version += 1;
    for (const [identity, name] of this.invited) {
      if (!this.stage.has(identity) || stage?.includes(identity)) continue;
      this.invited.delete(identity);
      if (on) this.context.notices.inform(t('backInAudience', { name }));
    }
    this.stage = new Set(stage);
    this.isOn = on;
    if (on) void this.refresh();
  }

  private async send<Method extends MethodOf<'questions'>>(method: Method, body: RoomBody<Method>): Promise<void> {
    await this.context.channel.request(method, body);
    await this.refresh();
  }

  /** Hosts always have the questions, for the number on their button. Events during a request cause one further request. */
  private async refresh(): Promise<void> {
    if (!this.isWatched && !this.context.session.host()) return;
    this.isOutdated = true;
    if (this.isReading) return;
    this.isReading = true;
    try {
      while (this.isOutdated) {
        this.isOutdated = false;
        this.questions = (await this.context.channel.request('questions/list', {})).questions ?? [];
      }
    } catch (error) {
      console.warn('the questions were not received', error);
    } finally {
      this.isReading = false;
    }
  }
}
