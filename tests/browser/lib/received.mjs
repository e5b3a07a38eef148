// What a meeting page receives from another participant, in Chromium and Firefox.
import { until } from './check.mjs';

/** Runs in a page: the statistics of a track, by the name of its participant. */
async function inboundInPage([name, source]) {
  const person = [...window.starling.room.remoteParticipants.values()].find(other => other.name === name);
  const report = await person?.getTrackPublication(source)?.track?.getRTCStatsReport();
  const { framesDecoded = 0, totalAudioEnergy = 0, bytesReceived = 0 } = [...(report?.values() ?? [])].find(it => it.type === 'inbound-rtp') ?? {};
  return { framesDecoded, totalAudioEnergy, bytesReceived };
}

export const inbound = (page, name, source) => page.evaluate(inboundInPage, [name, source]);

/** Waits until the page has decoded further frames of a camera or a screen. */
export async function sees(page, name, source = 'camera') {
  let least = Number.POSITIVE_INFINITY;
  await until(`the ${source} of ${name} is decoded`, async () => {
    const { framesDecoded } = await inbound(page, name, source);
    // A new connection counts from zero.
    least = Math.min(least, framesDecoded);
    return framesDecoded >= least + 5;
  });
}

/** Waits until the page has played further sound of a microphone. */
export async function hears(page, name) {
  let least = Number.POSITIVE_INFINITY;
  await until(`${name} is heard`, async () => {
    const { totalAudioEnergy } = await inbound(page, name, 'microphone');
    least = Math.min(least, totalAudioEnergy);
    return totalAudioEnergy > least + 0.001;
  });
}
