// The user's background and noise suppression in a meeting.
import { LocalAudioTrack, type Room, RoomEvent, Track } from 'livekit-client';
import { cameraBackground } from './background.svelte';
import { deviceProblem } from './core/problems';
import { openCamera, prepareCamera } from './devices';
import { noiseSuppression } from './noise.svelte';
import { t } from './text';

/** Applies the user's settings to the tracks that the room publishes from now on. */
export function applyEffects(room: Room, problem: (text: string) => void): void {
  cameraBackground.ended = (error) => {
    void room.localParticipant.setCameraEnabled(false);
    problem(deviceProblem('camera', error));
  };
  noiseSuppression.ended = (key) => problem(t(key));
  room.on(RoomEvent.LocalTrackPublished, ({ source, track }) => {
    if (source === Track.Source.Microphone && track instanceof LocalAudioTrack) noiseSuppression.use(track);
  });
}

/** Turns the camera on. Its first frame has the background that the user has selected. */
export async function turnCameraOn(room: Room): Promise<void> {
  const own = room.localParticipant;
  const track = own.getTrackPublication(Track.Source.Camera)?.videoTrack;
  if (track && cameraBackground.isReadyOn(track)) return void (await own.setCameraEnabled(true));
  if (track) await own.unpublishTrack(track);
  const opened = await openCamera(room.getActiveDevice('videoinput'));
  await prepareCamera(opened);
  await own.publishTrack(opened, { source: Track.Source.Camera });
}
