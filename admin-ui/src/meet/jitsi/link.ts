// Jitsi's links: `/ROOM?jwt=…#config.KEY=JSON`.
import { type PageOptions, textOf, valueAt } from '../core/page-options';

export type Fragment = ReadonlyMap<string, unknown>;

/** Parts of the page, by the names of Jitsi's buttons. */
export const BUTTONS: Readonly<Record<string, string>> = {
  microphone: 'mic',
  camera: 'camera',
  desktop: 'screen',
  chat: 'chat',
  raisehand: 'hand',
  recording: 'record',
  livestreaming: 'live',
  closedcaptions: 'captions',
  'participants-pane': 'people',
  'select-background': 'backgrounds',
  tileview: 'view',
  settings: 'settings',
  invite: 'invite',
  whiteboard: 'whiteboard',
  hangup: 'leave',
};

/** Settings that hide a part, each with the value that does. */
const HIDING: readonly (readonly [string, boolean, string])[] = [
  ['disableChat', true, 'chat'],
  ['disablePolls', true, 'polls'],
  ['disableReactions', true, 'react'],
  ['disableInviteFunctions', true, 'invite'],
  ['disableVirtualBackground', true, 'backgrounds'],
  ['disableRemoteMute', true, 'mute'],
  ['disableRemoteMute', true, 'stop-camera'],
  ['remoteVideoMenu.disableKick', true, 'remove'],
  ['remoteVideoMenu.disableGrantModerator', true, 'cohost'],
  ['breakoutRooms.hideAddRoomButton', true, 'breakouts'],
  ['fileRecordingsEnabled', false, 'record'],
  ['recordingService.enabled', false, 'record'],
  ['liveStreaming.enabled', false, 'live'],
  ['liveStreamingEnabled', false, 'live'],
];

/** The room of a path that is none of the node's own pages. */
export function jitsiRoom(pathname: string, base: string): string | undefined {
  const [, room, ...rest] = pathname.slice(pathname.startsWith(`${base}/`) ? base.length : 0).split('/');
  return room && room !== 'meet' && rest.join('/') === '' ? decoded(room) : undefined;
}

function decoded(text: string): string {
  try {
    return text.replace(/(%[\da-f]{2})+/gi, decodeURIComponent);
  } catch {
    return text;
  }
}

export function readFragment(hash: string): Fragment {
  const pairs = hash
    .slice(1)
    .split('&')
    .map((pair): [string, unknown] => {
      const [name = '', ...rest] = pair.split('=');
      const text = decoded(rest.join('='));
      try {
        return [name, JSON.parse(text)];
      } catch {
        // Some applications put a name in quotes without escaping it.
        return [name, /^"(.*)"$/.exec(text)?.[1]];
      }
    });
  return new Map(pairs);
}

/** A setting such as `prejoinConfig.enabled`, which may also be part of an object. */
export function setting(fragment: Fragment, name: string): unknown {
  const [first, ...path] = name.split('.');
  return fragment.get(`config.${name}`) ?? valueAt(fragment.get(`config.${first}`), ...path);
}

export function jitsiOptions(room: string, fragment: Fragment, claims: unknown): PageOptions {
  const config = (name: string): unknown => setting(fragment, name);
  const buttons = config('toolbarButtons') ?? fragment.get('interfaceConfig.TOOLBAR_BUTTONS');
  const unlisted = Object.entries(BUTTONS).filter(([name]) => Array.isArray(buttons) && !buttons.includes(name));
  const signedName = textOf(valueAt(claims, 'context', 'user', 'name'));
  return {
    title: textOf(config('subject')) ?? textOf(config('localSubject')) ?? textOf(config('callDisplayName')) ?? room,
    name: signedName ?? textOf(fragment.get('userInfo.displayName')),
    isNameFixed: signedName !== undefined,
    lang: textOf(config('defaultLanguage')),
    mic: !config('startWithAudioMuted') && !config('startSilent'),
    camera: !config('startWithVideoMuted') && !config('startAudioOnly'),
    autojoin: (config('prejoinConfig.enabled') ?? config('prejoinPageEnabled')) === false,
    hide: [...unlisted.map(([, part]) => part), ...HIDING.filter(([name, value]) => config(name) === value).map(([, , part]) => part)],
  };
}
