// The steps of the connection check about the browser and the devices. Their sound and pictures stay in the browser.
import { isBrowserSupported } from 'livekit-client';
import type { Finding } from '../core/check';
import { LEVEL_MS } from '../core/microphone-warning';
import { deviceProblem } from '../core/problems';
import { listDevices, openCamera, openMicrophone } from '../devices';
import { LevelMeter } from '../level-meter';
import { t } from '../text';

/** Moments in which the microphone has to deliver a signal: 3 s. */
const MOMENTS = 30;

function failure(subject: 'microphone' | 'camera', error: unknown): Finding {
  const name = error instanceof Error ? error.name : '';
  return { subject, verdict: 'checkFailed', advice: deviceProblem(subject, name), facts: name };
}

export async function checkBrowser(): Promise<Finding> {
  const facts = navigator.userAgent;
  if (isBrowserSupported()) return { subject: 'browser', verdict: 'checkPassed', facts };
  return { subject: 'browser', verdict: 'checkFailed', advice: t('browserUnsupported'), facts };
}

async function hasSignal(track: MediaStreamTrack): Promise<boolean> {
  const meter = new LevelMeter(track);
  try {
    for (let moment = 0; moment < MOMENTS; moment++) {
      await new Promise(resolve => setTimeout(resolve, LEVEL_MS));
      if (meter.level()) return true;
    }
    return false;
  } finally {
    meter.close();
  }
}

export async function checkMicrophone(): Promise<Finding> {
  try {
    const track = await openMicrophone(undefined);
    const facts = track.mediaStreamTrack.label;
    const works = await hasSignal(track.mediaStreamTrack).finally(() => track.stop());
    return { subject: 'microphone', verdict: works ? 'checkPassed' : 'checkWarning', advice: works ? undefined : t('micSilent'), facts };
  } catch (error) {
    return failure('microphone', error);
  }
}

export async function checkCamera(): Promise<Finding> {
  try {
    const track = await openCamera(undefined);
    const { width, height } = track.mediaStreamTrack.getSettings();
    const facts = `${track.mediaStreamTrack.label}, ${width}×${height}`;
    track.stop();
    return { subject: 'camera', verdict: 'checkPassed', facts };
  } catch (error) {
    return failure('camera', error);
  }
}

/** Only the user can tell whether the speaker sounds. */
export async function checkSpeaker(): Promise<Finding> {
  const [speaker] = (await listDevices()).audiooutput;
  return { subject: 'speaker', verdict: 'checkSkipped', facts: speaker?.label };
}
