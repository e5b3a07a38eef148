// The entries of a participant's menu.
import type { FoundPerson } from '../../../api/room';
import type { MenuItem } from '../../../shared/controls/menu';
import type { IconName } from '../../../shared/icons';
import type { Person } from '../../core/model';
import { isHidden } from '../../hidden-parts';
import type { Host } from '../../host';
import { canSetVolume } from '../../playback';
import type { Meeting } from '../../state/meeting.svelte';
import type { Notices } from '../../state/notices.svelte';
import { t } from '../../text';

type Named = Pick<Person, 'identity' | 'name'>;
type Entry = MenuItem | false | undefined;

/** The part of the page with which an application hides each of these entries. */
const PARTS: Record<string, string> = { mute: 'mute', ask: 'mute', remove: 'remove', ban: 'remove', cohost: 'cohost', demote: 'cohost' };

/** The dialogs about a participant, which the list shows. */
export type PersonDialogs = Record<'permissions' | 'volume', () => void>;

export function personActions(meeting: Meeting, person: Person, dialogs: PersonDialogs): MenuItem[] {
  const { identity, name, isLocal } = person;
  const { host, notices } = meeting;
  const write = (): void => {
    meeting.room.chat.recipient = { identity, name };
    meeting.show('chat');
  };
  const entries: Entry[] = [
    host && stageAction(meeting, person),
    ...(host ? mediaActions(host, person, notices) : []),
    !isLocal && { name: 'write', icon: 'chat', label: t('sendPrivateMessage'), act: write },
    !isLocal && !person.isViewer && canSetVolume() && { name: 'volume', icon: 'sound', label: t('changeVolume'), act: dialogs.volume },
    ...(isLocal ? ownActions(meeting) : []),
    ...(host && !isLocal ? roleActions(meeting, host, person, dialogs.permissions) : []),
  ];
  return entries.filter(entry => typeof entry === 'object').filter(({ name }) => !isEntryHidden(name));
}

function ownActions(meeting: Meeting): Entry[] {
  const { stage } = meeting;
  const selfIcon = stage.hidesSelf ? 'camera' : 'cameraOff';
  return [
    meeting.mayRename && { name: 'rename', icon: 'pencil', label: t('changeName'), act: () => (meeting.dialog = 'rename') },
    { name: 'self', icon: selfIcon, label: t(stage.hidesSelf ? 'showSelf' : 'hideSelf'), act: () => stage.hideSelf(!stage.hidesSelf) },
  ];
}

function isEntryHidden(name: string): boolean {
  const part = PARTS[name];
  return part !== undefined && isHidden(part);
}

/** The entries for a member of the audience, whose tracks and attributes the page does not have. */
export function audienceActions(meeting: Meeting, person: FoundPerson): MenuItem[] {
  const { host, notices } = meeting;
  const entries: Entry[] = host ? [stageAction(meeting, { ...person, isViewer: person.viewer ?? false }), ...removals(host, person, notices)] : [];
  return entries.filter(entry => typeof entry === 'object');
}

/** A member of the audience gets a tile only with its first track, so the host needs a confirmation. */
export function inviteOnStage({ room }: Meeting, { identity, name }: Named): Promise<void> {
  return room.webinar.invite(identity, name);
}

function stageAction(meeting: Meeting, person: Named & Partial<Person>): Entry {
  const { webinar } = meeting.room;
  if (!webinar.isOn || person.isHost || person.isEncoder) return undefined;
  return person.isViewer
    ? { name: 'stage', icon: 'mic', label: t('inviteOnStage'), act: () => void inviteOnStage(meeting, person) }
    : { name: 'stage', icon: 'micOff', label: t('moveToAudience'), act: () => void webinar.setOnStage(person.identity, false) };
}

function removals(host: Host, { identity, name }: Named, notices: Notices): MenuItem[] {
  const remove = (): void => {
    notices.question = { title: t('removeQuestion', { name }), verb: t('remove'), act: () => host.remove(identity) };
  };
  const ban = (): void => {
    notices.question = { title: t('banQuestion', { name }), verb: t('remove'), act: () => host.ban(identity) };
  };
  return [
    { name: 'remove', icon: 'remove', label: t('removeName', { name }), isDangerous: true, act: remove },
    { name: 'ban', icon: 'lock', label: t('ban'), isDangerous: true, act: ban },
  ];
}

function mediaActions(host: Host, person: Person, notices: Notices): Entry[] {
  const { identity, name, isLocal, mayUnmute } = person;
  const item = (key: string, icon: IconName, label: string, request: () => Promise<void>): MenuItem => {
    return { name: key, icon, label, act: () => void notices.run(request()) };
  };
  const isChosen = person.spotlightAt > 0;
  const spotlight = item('spotlight', 'spotlight', isChosen ? t('endSpotlight') : t('spotlight', { name }), () =>
    host.spotlight(isChosen ? undefined : identity),
  );
  if (isLocal) return [spotlight];
  const hasPage = !person.isPhone && !person.isEncoder && !person.isAgent;
  const ask = (): Promise<void> => host.askToUnmute(identity).then(() => notices.inform(t('askedToUnmute', { name })));
  return [
    !person.micOn && mayUnmute && hasPage && item('ask', 'mic', t('askToUnmute', { name }), ask),
    person.micOn && item('mute', 'micOff', t('muteName', { name }), () => host.mute(identity, 'microphone')),
    !mayUnmute && !person.isViewer && item('unmute', 'mic', t('letUnmute', { name }), () => host.allowUnmute(true, identity)),
    person.cameraOn && !isHidden('stop-camera') && item('camera', 'cameraOff', t('stopCameraOf', { name }), () => host.mute(identity, 'camera')),
    person.screenOn && item('screen', 'screen', t('stopScreenOf', { name }), () => host.mute(identity, 'screen')),
    person.handAt > 0 && item('hand', 'hand', t('lowerHandOf', { name }), () => host.lowerHand(identity)),
    (isChosen || !person.isViewer) && spotlight,
  ];
}

function roleActions({ me, notices }: Meeting, host: Host, person: Person, showPermissions: () => void): Entry[] {
  const { identity, name, isHost, isCohost, isPhone } = person;
  const mayRemove = !me?.isCohost || !isHost || isCohost;
  const makeHost = (): void => {
    notices.question = { title: t('makeHostQuestion', { name }), verb: t('makeHostVerb'), act: () => host.makeHost(identity) };
  };
  return [
    !isHost && { name: 'permissions', icon: 'shield', label: t('changePermissions'), act: showPermissions },
    !isHost && !isPhone && { name: 'cohost', icon: 'crown', label: t('makeHost', { name }), act: makeHost },
    isCohost && { name: 'demote', icon: 'crown', label: t('takeBackHost', { name }), act: () => void notices.run(host.demote(identity)) },
    ...(mayRemove ? removals(host, { identity, name }, notices) : []),
  ];
}
