// Has the LiveKit client resume as soon as its server has fallen silent.
import { ConnectionState, type Room } from 'livekit-client';
import { Silence, WATCH_MS } from './core/silence';

/** Tracks that are watched. Each costs a call to another thread. */
const TRACKS_MAX = 6;
/** Stands in the client's round-trip time until a pong replaces it. */
const NO_PONG = -1;

/** The time of the latest media that any watched track has played. */
function latestMedia(room: Room): number {
  const publications = [...room.remoteParticipants.values()].flatMap(person => person.getTrackPublications());
  const receivers = publications.flatMap(({ track, isMuted }) =>
    track && !isMuted && 'receiver' in track && track.receiver instanceof RTCRtpReceiver ? [track.receiver] : [],
  );
  const sources = receivers.slice(0, TRACKS_MAX).flatMap(receiver => receiver.getSynchronizationSources());
  return Math.max(0, ...sources.map(source => source.timestamp));
}

/** Watches until the returned function is called. */
export function watchSilence(room: Room): () => void {
  const silence = new Silence();
  let roundTripMs = 0;
  const timer = setInterval(() => {
    if (room.state !== ConnectionState.Connected) return;
    const { client } = room.engine;
    const hasPong = client.rtt !== NO_PONG;
    if (hasPong) roundTripMs = client.rtt;

    const action = silence.observe({ media: latestMedia(room), hasPong, roundTripMs }, performance.now());
    if (action === 'ping') {
      void client.sendPing();
      client.rtt = NO_PONG;
    } else if (action === 'resume') {
      client.rtt = roundTripMs;
      // The client's only public way to resume.
      room.simulateScenario('signal-reconnect').catch((error: unknown) => console.warn('resuming after a silence', error));
    }
  }, WATCH_MS);
  return () => clearInterval(timer);
}
