// The application that shows the meeting page in a frame: receives its commands, and sends it events.
import { showTheme } from '../shared/theme.svelte';
import { type Command, type Commands, embedEvents, type JoinRequest, mayEmbed, readCommand, THEMES } from './core/embed';
import type { Person } from './core/model';
import type { Params } from './core/params';
import { partProblem } from './core/parts';
import { IGNORING, type Session, type SessionListener } from './session';
import { useLanguage } from './text';
import { hideParts } from './hidden-parts';

export interface EmbedActions {
  /** Joins, or shows the start page. The outcome follows as `joined` or `failed`. */
  readonly join: (request: JoinRequest) => void;
  readonly session: () => Session | undefined;
  /** Shares a screen, for which slides pause. */
  readonly setScreen: (on: boolean) => Promise<void>;
}

/** Applies `theme` and `hide` of the page's address. */
export function applyAppearance({ theme, hide }: Params): void {
  const requested = THEMES.find((name) => name === theme);
  if (requested) showTheme(requested);
  for (const problem of hide.map(partProblem)) if (problem) console.error(`hide: ${problem}`);
  hideParts(hide.filter((part) => !partProblem(part)));
}

/** The sites that may control the page. */
export const embedOrigins = (): string => document.querySelector<HTMLMetaElement>('meta[name="embed-origins"]')?.content ?? '';

export class Embedding {
  private people: readonly Person[] = [];
  /** The command `join` whose outcome is open. */
  private joining: number | undefined;
  /** The application's origin, known from its first command. */
  private origin: string | undefined;

  constructor(private readonly actions: EmbedActions) {
    const list = embedOrigins();
    addEventListener('message', ({ source, origin, data }) => {
      const command = source === parent && readCommand(data);
      if (!command) return;
      if (origin !== location.origin && !mayEmbed(origin, list)) {
        const error = `meetings.embed_origins of the node has to contain ${origin}`;
        // A frame in a sandbox has the origin `null`, which is no address for a message.
        parent.postMessage({ starling: 'result', id: command.id, error }, '*');
        return;
      }
      this.origin = origin;
      if ('error' in command) this.answer(command.id, command.error);
      else void this.run(command);
    });
    // The origin of the application is not known yet, and the message has no content.
    parent.postMessage({ starling: 'event', name: 'ready' }, '*');
  }

  /** The user has joined. */
  joined(session: Session): void {
    const me = session.people().find(({ isLocal }) => isLocal);
    this.finishJoin(undefined);
    this.emit('joined', { room: session.roomName, identity: me?.identity, name: me?.name });
    this.people = [];
    const listener = this.listener(session);
    session.listen(listener);
    // For the participants who were there before.
    listener.changed();
  }

  /** The user could not join. */
  failed(message: string): void {
    this.finishJoin(message);
    this.emit('error', { message });
  }

  private listener(session: Session): SessionListener {
    const emit = this.emit.bind(this);
    return {
      ...IGNORING,
      changed: () => {
        const people = session.people();
        for (const { name, detail } of embedEvents(this.people, people)) this.emit(name, detail);
        this.people = people;
      },
      message({ identity, name, text, to }) {
        // Private messages are not for the application.
        if (!to) emit('chat', { identity, name, text });
      },
      problem: (message) => this.emit('error', { message }),
      ended: (reason) => this.emit('left', { reason: reason ?? 'UNKNOWN_REASON' }),
    };
  }

  private async run({ id, name, value }: Command): Promise<void> {
    const session = this.actions.session();
    if (name === 'join') {
      if (session) return this.answer(id, 'join: the user is in a meeting; leave it first');
      this.finishJoin('join: another call of join has replaced this one');
      this.joining = id;
      return this.actions.join(value);
    }
    if (name === 'theme') showTheme(value);
    else if (name === 'language') await useLanguage(value);
    else if (name === 'hide') hideParts(value);
    else if (!session) return this.answer(id, `${name}: the user is not in a meeting`);
    else if (name === 'leave') await session.leave();
    else return this.answer(id, await setMedia(session, this.actions, name, value));
    this.answer(id, undefined);
  }

  private finishJoin(error: string | undefined): void {
    if (this.joining !== undefined) this.answer(this.joining, error);
    this.joining = undefined;
  }

  private answer(id: number, error: string | undefined): void {
    this.send({ starling: 'result', id, error });
  }

  private emit(name: string, detail: object): void {
    this.send({ starling: 'event', name, detail });
  }

  private send(message: object): void {
    if (this.origin) parent.postMessage(message, this.origin);
  }
}

/** Returns the reason if the device is not as requested afterwards. */
async function setMedia(session: Session, actions: EmbedActions, name: 'microphone' | 'camera' | 'screen', on: Commands['camera']): Promise<string | undefined> {
  if (name === 'microphone') await session.setMic(on);
  else if (name === 'camera') await session.setCamera(on);
  else await actions.setScreen(on);
  const me = session.people().find(({ isLocal }) => isLocal);
  const isOn = { microphone: me?.micOn, camera: me?.cameraOn, screen: me?.screenOn }[name];
  return isOn === on ? undefined : `${name}: the browser or the user did not allow it`;
}
