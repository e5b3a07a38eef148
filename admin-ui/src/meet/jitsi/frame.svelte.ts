// The meeting page as the frame of Jitsi's `external_api.js`: receives its commands, and sends it events.
import { mayEmbed } from '../core/embed';
import { valueAt } from '../core/page-options';
import { embedOrigins } from '../embed';
import { IGNORING } from '../session';
import { Channel, type Message } from './channel';
import { type Call, COMMANDS, REQUESTS } from './commands';
import { describe, type FrameEvent, frameEvents, type Snapshot } from './events';
import { BUTTONS, type Fragment, setting } from './link';

/** Commands that wait for the join. */
const EARLY: readonly string[] = ['subject', 'local-subject', 'display-name', 'avatar-url', 'set-tile-view', 'toggle-lobby', 'password'];

export interface FrameOptions {
  readonly roomName: string;
  readonly fragment: Fragment;
  /** The application's own token leads into the meeting, and no login of the user. */
  readonly hasToken: boolean;
  /** Leaves the lobby or the waiting room. */
  readonly cancel: () => void;
}

export class JitsiFrame {
  private readonly channel: Channel;
  private readonly early = new Map<string, unknown[]>();
  private call: Call | undefined;
  private stopEvents: (() => void) | undefined;
  /** Commands run in their order. */
  private running: Promise<void> = Promise.resolve();

  constructor(private readonly options: FrameOptions) {
    const mayControl = (origin: string): boolean => options.hasToken || origin === location.origin || mayEmbed(origin, embedOrigins());
    this.channel = new Channel(`jitsi_meet_external_api_${options.fragment.get('jitsi_meet_external_api_id')}`, mayControl, message =>
      this.receive(message),
    );
    this.emit({ name: 'ready' });
    addEventListener('click', event => this.reportClick(event), true);
  }

  joined(call: Call): void {
    const { meeting, session } = call;
    let before: Partial<Snapshot> = {};
    this.call = call;
    this.emit({ name: 'video-conference-joined', roomName: this.options.roomName, breakoutRoom: false, ...(meeting.me && describe(meeting.me)) });
    this.stopEvents = $effect.root(() => {
      $effect(() => {
        const { people, title, stage, recording } = meeting;
        const after = { people, title, isGrid: stage.view === 'grid', showsStrip: stage.showsStrip, isRecorded: recording === 'on' };
        for (const event of frameEvents(before, after)) this.emit(event);
        before = after;
      });
    });
    session.listen({
      ...IGNORING,
      problem: text => this.failed(text),
      message: ({ identity, name, text, to, at }) =>
        identity &&
        this.emit({
          name: 'incoming-message',
          from: identity,
          nick: name,
          message: text,
          privateMessage: Boolean(to),
          stamp: new Date(at).toISOString(),
        }),
    });
    for (const [name, values] of this.early) this.run(name, values);
    this.early.clear();
  }

  /** Applications close the frame upon these events, so a lost connection sends none: the user can join again. */
  left(isFinal: boolean): void {
    this.stopEvents?.();
    if (isFinal && this.call) this.emit({ name: 'video-conference-left', roomName: this.options.roomName });
    if (isFinal) this.emit({ name: 'video-ready-to-close' });
    this.call = undefined;
  }

  failed(message: string): void {
    console.warn(message);
    this.emit({ name: 'error-occurred', error: { name: 'conference', message, isFatal: false } });
  }

  private receive({ type, id, data }: Message): void {
    const name = String(data?.name);
    if (type === 'event') this.run(name, Array.isArray(data?.data) ? data.data : []);
    else if (!Object.hasOwn(REQUESTS, name)) this.channel.send({ type: 'response', id, error: `${name} is not supported` });
    else this.channel.send({ type: 'response', id, result: this.call ? REQUESTS[name]?.(this.call) : name.endsWith('muted') });
  }

  private run(name: string, values: unknown[]): void {
    const { call } = this;
    if (!Object.hasOwn(COMMANDS, name)) this.failed(`${name} is not supported`);
    else if (call) {
      const perform = async (): Promise<void> => void (await COMMANDS[name]?.(call, ...values));
      // An open question of the browser must not keep the user from hanging up.
      const turn = name === 'video-hangup' ? perform() : this.running.then(perform);
      this.running = turn.catch((error: unknown) => this.failed(`${name}: ${error instanceof Error ? error.message : error}`));
    } else if (name === 'video-hangup') this.options.cancel();
    else if (EARLY.includes(name)) this.early.set(name, values);
    else this.failed(`${name}: the user is not in the meeting yet`);
  }

  private reportClick(event: MouseEvent): void {
    const part = event.target instanceof Element ? event.target.closest('[data-control]')?.getAttribute('data-control') : undefined;
    const buttons = setting(this.options.fragment, 'buttonsWithNotifyClick');
    for (const button of part && Array.isArray(buttons) ? buttons : []) {
      const [key, preventExecution] = [String(valueAt(button, 'key') ?? button), valueAt(button, 'preventExecution') !== false];
      if (BUTTONS[key] !== part) continue;
      this.emit({ name: 'toolbar-button-clicked', key, preventExecution });
      if (preventExecution) event.stopPropagation();
    }
  }

  private emit(data: FrameEvent): void {
    this.channel.send({ type: 'event', data });
  }
}
