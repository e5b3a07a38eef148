// The commands and requests of Jitsi's frame, by their names on the wire.
import { newId } from '../../shared/new-id';
import { chatLock } from '../core/locks';
import type { Person } from '../core/model';
import { textOf, valueAt, webAddress } from '../core/page-options';
import type { Host } from '../host';
import type { LiveSession } from '../live';
import { OWN_AVATAR } from '../person';
import type { Meeting } from '../state/meeting.svelte';
import { t } from '../text';

export interface Call {
  readonly meeting: Meeting;
  readonly session: LiveSession;
}

const own = ({ session }: Call): Person | undefined => session.people().find(({ isLocal }) => isLocal);

function host({ session }: Call): Host {
  return session.host() ?? refuse('the user is not a host');
}

function refuse(reason: string): never {
  throw new Error(reason);
}

function checkRecording({ session }: Call, mode: unknown): void {
  if (mode !== 'file') refuse('only the mode "file" is supported');
  if (!session.canRecord()) refuse('the user may not record');
}

function sendChat(call: Call, text: unknown, identity: unknown): Promise<void> {
  const { session, meeting } = call;
  const to = identity ? [session.people().find(person => person.identity === identity) ?? refuse('no such participant')] : undefined;
  const me = own(call);
  if (!me || chatLock(me.locks, to?.[0])) refuse('the chat is locked');
  const message = {
    id: newId(),
    identity: me.identity,
    name: me.name,
    own: true,
    state: 'sent' as const,
    at: Date.now(),
    text: String(text),
    ...(to && { to }),
  };
  return session.sendChat(message).then(() => meeting.room.chat.apply({ type: 'message', message }));
}

export const COMMANDS: Readonly<Record<string, (call: Call, ...values: unknown[]) => unknown>> = {
  subject: ({ meeting }, title) => (meeting.title = textOf(title) ?? meeting.title),
  'local-subject': ({ meeting }, title) => (meeting.title = textOf(title) ?? meeting.title),
  'display-name': ({ session }, name) => session.room.localParticipant.setName(textOf(name) ?? refuse('the name is empty')),
  'avatar-url': ({ session }, url) => session.room.localParticipant.setAttributes({ [OWN_AVATAR]: webAddress(url) ?? '' }),
  'video-hangup': ({ session }) => session.leave(),
  'toggle-audio': call => call.session.setMic(!own(call)?.micOn),
  'toggle-video': call => call.session.setCamera(!own(call)?.cameraOn),
  'toggle-share-screen': (call, options) => {
    const { presentation } = call.meeting.room;
    return presentation.setScreen(Boolean(valueAt(options, 'enable') ?? (presentation.slides || !own(call)?.screenOn)));
  },
  'toggle-raise-hand': call => call.session.raiseHand(!own(call)?.handAt),
  'toggle-chat': ({ meeting }) => meeting.togglePanel('chat'),
  'toggle-participants-pane': ({ meeting }, isOpen) => meeting.show(isOpen ? 'people' : undefined),
  'toggle-tile-view': ({ meeting }) => meeting.stage.apply({ type: 'toggle-view' }),
  'set-tile-view': ({ meeting: { stage } }, isOn) => Boolean(isOn) !== (stage.view === 'grid') && stage.apply({ type: 'toggle-view' }),
  'toggle-film-strip': ({ meeting: { stage } }) => (stage.showsStrip = !stage.showsStrip),
  'toggle-lobby': ({ session }, isOn) => session.shared.request('entry/mode', { mode: isOn ? 'waiting' : 'open' }),
  'kick-participant': (call, identity) => host(call).remove(String(identity)),
  'end-conference': call => host(call).endForAll(),
  'send-chat-message': sendChat,
  'mute-everyone': (call, kind) => {
    const controls = host(call);
    const others = call.session.people().filter(({ isLocal }) => !isLocal);
    return Promise.all(others.map(({ identity }) => controls.mute(identity, kind === 'video' ? 'camera' : 'microphone')));
  },
  'start-recording': (call, options) => {
    checkRecording(call, valueAt(options, 'mode'));
    return call.session.recording() === 'off' && call.session.startRecording('speaker', Boolean(valueAt(options, 'shouldShare')));
  },
  'stop-recording': (call, mode) => {
    checkRecording(call, mode);
    return call.session.stopRecording();
  },
  password: ({ meeting }, password) => {
    if (!password) return;
    if (meeting.host) meeting.notices.problem(t('noPasswords'));
    refuse('rooms have no passwords; use tokens or the waiting room');
  },
};

export const REQUESTS: Readonly<Record<string, (call: Call) => boolean>> = {
  'is-audio-muted': call => !own(call)?.micOn,
  'is-video-muted': call => !own(call)?.cameraOn,
  'is-sharing-screen': call => own(call)?.screenOn ?? false,
  'is-participants-pane-open': ({ meeting }) => meeting.panel === 'people',
};
