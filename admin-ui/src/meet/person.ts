// Translates participants of the LiveKit client into the model of the page.
import { ConnectionQuality, type Participant, ParticipantKind, Track, type TrackPublication } from 'livekit-client';
import type { Lock } from '../api/room';
import { newId } from '../shared/new-id';
import type { CameraSubscriptions } from './camera-subscriptions';
import { locksOf } from './core/locks';
import type { Person, Picture, Quality } from './core/model';
import { webAddress } from './core/page-options';
import { SPOTLIGHT, spotlightTime } from './core/spotlight';

/** The attribute of participants whom a host keeps muted. */
const KEPT_MUTED = 'starling.muted';

/** Attributes that only the server sets. */
const HOST = 'starling.host';
const COHOST = 'starling.cohost';
const LOCKS = 'starling.locks';
const VIEWER = 'starling.viewer';
const AVATAR = 'starling.avatar';

/** A picture that its participant has chosen. Its server learns the address of each browser, so only Jitsi's frames load it. */
export const OWN_AVATAR = 'starling.own_avatar';

/** The attribute that a host changes to ask its participant to unmute. */
export const ASK_UNMUTE = 'starling.ask_unmute';

const QUALITIES: Record<ConnectionQuality, Quality> = {
  [ConnectionQuality.Excellent]: 'excellent',
  [ConnectionQuality.Good]: 'good',
  [ConnectionQuality.Poor]: 'poor',
  [ConnectionQuality.Lost]: 'lost',
  [ConnectionQuality.Unknown]: 'unknown',
};

const trackKeys = new WeakMap<object, string>();

export const mayUnmute = (p: Participant): boolean => !p.attributes[KEPT_MUTED];

export const isHost = (p: Participant | undefined): boolean => p?.attributes[HOST] === 'true';
export const isViewer = (p: Participant): boolean => p.attributes[VIEWER] === 'true';
export const isLocked = (p: Participant, lock: Lock): boolean => locksOf(p.attributes[LOCKS]).includes(lock);

export function personOf(p: Participant, handAt: number, cameras: CameraSubscriptions, showsOwnAvatar = false): Person {
  return {
    identity: p.identity,
    name: p.name || p.identity,
    avatar: webAddress((showsOwnAvatar && p.attributes[OWN_AVATAR]) || p.attributes[AVATAR]),
    isLocal: p.isLocal,
    isHost: isHost(p),
    isCohost: p.attributes[COHOST] === 'true',
    isEncoder: p.kind === ParticipantKind.INGRESS,
    isPhone: p.kind === ParticipantKind.SIP,
    isAgent: p.isAgent,
    isViewer: isViewer(p),
    locks: locksOf(p.attributes[LOCKS]),
    joinedAt: p.joinedAt?.getTime() ?? 0,
    micOn: p.isMicrophoneEnabled,
    mayUnmute: mayUnmute(p),
    unmuteRequest: p.attributes[ASK_UNMUTE],
    cameraOn: p.isCameraEnabled,
    screenOn: p.isScreenShareEnabled,
    speaking: p.isSpeaking && p.isMicrophoneEnabled,
    lastSpokeAt: p.lastSpokeAt?.getTime() ?? 0,
    handAt,
    spotlightAt: spotlightTime(p.attributes[SPOTLIGHT]),
    quality: QUALITIES[p.connectionQuality],
    camera: cameraOf(p.getTrackPublication(Track.Source.Camera), cameras),
    screen: pictureOf(p.getTrackPublication(Track.Source.ScreenShare)),
  };
}

/** A camera tells `cameras` where it is shown. Until its track is subscribed, it has no frames. */
function cameraOf(publication: TrackPublication | undefined, cameras: CameraSubscriptions): Picture | undefined {
  if (!publication || publication.isMuted) return undefined;
  const picture = pictureOf(publication);
  if (!picture && !cameras.comesOnRequest(publication)) return undefined;
  return {
    ...picture,
    key: picture?.key ?? publication.trackSid,
    attach(element) {
      cameras.show(publication, element);
      picture?.attach(element);
    },
    detach(element) {
      cameras.hide(publication, element);
      picture?.detach(element);
    },
  };
}

function pictureOf(publication: TrackPublication | undefined): Picture | undefined {
  const track = publication?.videoTrack;
  if (!track || publication.isMuted) return undefined;
  const key = trackKeys.get(track) ?? newId();
  trackKeys.set(track, key);
  const { width, height } = publication.dimensions ?? {};
  const isPaused = track.streamState === Track.StreamState.Paused;
  return { key, isPaused, aspect: width && height ? width / height : undefined, attach: (element) => void track.attach(element), detach: (element) => void track.detach(element) };
}
