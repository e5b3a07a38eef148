// The events of Jitsi's frame, from the difference between two states of the meeting.
import type { Person } from '../core/model';

export type FrameEvent = { readonly name: string } & Readonly<Record<string, unknown>>;

export interface Snapshot {
  readonly people: readonly Person[];
  readonly title: string;
  readonly isGrid: boolean;
  readonly showsStrip: boolean;
  readonly isRecorded: boolean;
}

export const describe = ({ identity, name, avatar }: Person): object => ({
  id: identity,
  displayName: name,
  formattedDisplayName: name,
  avatarURL: avatar,
});

export function frameEvents(before: Partial<Snapshot>, after: Snapshot): FrameEvent[] {
  const earlier = new Map(before.people?.map(person => [person.identity, person]));
  const present = new Set(after.people.map(({ identity }) => identity));
  const gone = [...earlier.values()].filter(({ identity, isLocal }) => !isLocal && !present.has(identity));
  return [
    before.title !== after.title && { name: 'subject-change', subject: after.title },
    before.isGrid !== after.isGrid && { name: 'tile-view-changed', enabled: after.isGrid },
    before.showsStrip !== after.showsStrip && { name: 'filmstrip-display-changed', visible: after.showsStrip },
    Boolean(before.isRecorded) !== after.isRecorded && { name: 'recording-status-changed', on: after.isRecorded, mode: 'file' },
    ...gone.map(({ identity }) => ({ name: 'participant-left', id: identity })),
    ...after.people.flatMap(person => personEvents(earlier.get(person.identity), person)),
  ].filter(event => event !== false);
}

function personEvents(old: Person | undefined, person: Person): (FrameEvent | false)[] {
  const { identity: id, name, isLocal, isHost, micOn, cameraOn, screenOn, handAt } = person;
  return [
    !old && !isLocal && { name: 'participant-joined', ...describe(person) },
    Boolean(old?.isHost) !== isHost && { name: 'participant-role-changed', id, role: isHost ? 'moderator' : 'participant' },
    (old?.name ?? name) !== name && { name: 'display-name-change', id, displayname: name, formattedDisplayName: name },
    (old?.handAt ?? 0) !== handAt && { name: 'raise-hand-updated', id, handRaised: handAt },
    isLocal && old?.micOn !== micOn && { name: 'audio-mute-status-changed', muted: !micOn },
    isLocal && old?.cameraOn !== cameraOn && { name: 'video-mute-status-changed', muted: !cameraOn },
    isLocal && Boolean(old?.screenOn) !== screenOn && { name: 'screen-sharing-status-changed', on: screenOn, details: {} },
  ];
}
