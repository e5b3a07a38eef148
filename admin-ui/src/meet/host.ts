// Controls of a host, through LiveKit's server API with the meeting's token.
import { type Room, Track } from 'livekit-client';
import { isBreakout } from './core/breakouts';
import { HAND } from './core/hands';
import { SPOTLIGHT } from './core/spotlight';
import { readToken } from './core/token';
import { ASK_UNMUTE } from './person';
import { apiBase } from './recording';
import type { SharedState } from './shared-state';
import { post } from './twirp';

export type HostSource = 'microphone' | 'camera' | 'screen';

const SOURCES = { microphone: Track.Source.Microphone, camera: Track.Source.Camera, screen: Track.Source.ScreenShare } as const;

export interface Host {
  /** Whether the token allows ending the meeting for everyone. */
  readonly mayEnd: boolean;
  /** Mutes a microphone, or stops a camera or a shared screen. */
  mute(identity: string, source: HostSource): Promise<void>;
  muteEveryone(): Promise<void>;
  /** Sets whether a participant may unmute; without `identity`, everybody but hosts. `false` also mutes. */
  allowUnmute(allowed: boolean, identity?: string): Promise<void>;
  /** Shows a participant a card with which to unmute. */
  askToUnmute(identity: string): Promise<void>;
  lowerHand(identity: string): Promise<void>;
  /** Shows a participant large to everyone; `undefined` ends that. */
  spotlight(identity: string | undefined): Promise<void>;
  /** Gives a participant the controls of a host. */
  makeHost(identity: string): Promise<void>;
  /** Takes these controls back. */
  demote(identity: string): Promise<void>;
  remove(identity: string): Promise<void>;
  /** Removes a person for the rest of the meeting. */
  ban(identity: string): Promise<void>;
  endForAll(): Promise<void>;
}

/** `undefined` unless the token has the grant `roomAdmin`; the server checks it again. */
export function hostOf(room: Room, shared: SharedState, access: () => { url: string; token: string }): Host | undefined {
  const claims = readToken(access().token);
  if (!claims?.mayHost) return undefined;
  const call = async (method: string, request: object): Promise<void> => {
    const { url, token } = access();
    await post(`${apiBase(url)}/twirp/livekit.RoomService/${method}`, token, { room: room.name, ...request });
  };
  const mute = async (identity: string, source: HostSource): Promise<void> => {
    const track = room.getParticipantByIdentity(identity)?.getTrackPublication(SOURCES[source]);
    if (track && !track.isMuted) await call('MutePublishedTrack', { identity, track_sid: track.trackSid, muted: true });
  };
  return {
    // A breakout room ends with the others.
    mayEnd: claims.mayEnd && !isBreakout(room.name),
    mute,
    muteEveryone: async () => void (await Promise.all([...room.remoteParticipants.keys()].map((identity) => mute(identity, 'microphone')))),
    allowUnmute: async (allowed, identity) => void (await shared.request('microphones/rule', { may_unmute: allowed, identity })),
    askToUnmute: (identity) => call('UpdateParticipant', { identity, attributes: { [ASK_UNMUTE]: String(Date.now()) } }),
    lowerHand: (identity) => call('UpdateParticipant', { identity, attributes: { [HAND]: String(-Date.now()) } }),
    async spotlight(identity) {
      const choose = (who: string, value: string): Promise<void> => call('UpdateParticipant', { identity: who, attributes: { [SPOTLIGHT]: value } });
      const former = [room.localParticipant, ...room.remoteParticipants.values()].filter((p) => p.attributes[SPOTLIGHT] && p.identity !== identity);
      if (identity !== undefined) await choose(identity, String(Date.now()));
      await Promise.all(former.map((p) => choose(p.identity, '')));
    },
    makeHost: async (identity) => void (await shared.request('entry/cohost', { identity })),
    demote: async (identity) => void (await shared.request('entry/demote', { identity })),
    remove: (identity) => call('RemoveParticipant', { identity }),
    ban: async (identity) => void (await shared.request('entry/ban', { identity })),
    endForAll: () => call('DeleteRoom', {}),
  };
}
