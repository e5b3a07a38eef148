// The steps of the connection check about the network. A generated picture goes to a node, which forwards it to nobody.
import { Room, Track } from 'livekit-client';
import type { CheckAccess } from '../../api/routes';
import { type Finding, judgeMedia, type MediaMeasurement } from '../core/check';
import { isBusy } from '../core/join-retry';
import { joinProblem } from '../core/problems';
import { request } from '../entry';
import { joinFailure } from '../live';
import { t } from '../text';

/** Time for which the picture is sent, milliseconds. The node reports once a second what it has received. */
const SEND_MS = 6000;
const FRAME_MS = 66;
const PICTURE = { width: 640, height: 360 };

export async function checkServer(): Promise<Finding> {
  const began = performance.now();
  const response = await request('/meet/session', 'GET').catch(() => undefined);
  if (response?.ok) return { subject: 'server', verdict: 'checkPassed', facts: `${location.host}, ${Math.round(performance.now() - began)} ms` };
  return { subject: 'server', verdict: 'checkFailed', advice: t('serverUnreachable'), facts: response && `HTTP ${response.status}` };
}

/** Paints coloured squares, which keep the encoder as busy as a camera does. */
function paint(context: CanvasRenderingContext2D | null): void {
  for (let square = 0; context && square < 100; square++) {
    context.fillStyle = `hsl(${Math.random() * 360} 60% 50%)`;
    context.fillRect(Math.random() * PICTURE.width, Math.random() * PICTURE.height, 24, 24);
  }
}

function measurementOf(report: RTCStatsReport): MediaMeasurement | undefined {
  const all = [...(report as unknown as Map<string, Record<string, unknown>>).values()];
  const find = (type: string) => all.find(entry => entry.type === type);
  const byId = (id: unknown) => all.find(entry => entry.id === id);
  const sent = find('outbound-rtp');
  const received = find('remote-inbound-rtp');
  if (!sent || !received) return undefined;

  // Firefox marks the pair instead.
  const pair = byId(find('transport')?.selectedCandidatePairId) ?? all.find(entry => entry.selected);
  const local = byId(pair?.localCandidateId);
  const route = local?.relayProtocol ? `TURN/${local.relayProtocol}` : String(local?.protocol ?? 'udp');
  return {
    route: route.toUpperCase(),
    roundTripMs: 1000 * Number(pair?.currentRoundTripTime ?? received.roundTripTime ?? 0),
    loss: Math.max(0, Number(received.packetsLost ?? 0), Number(sent.retransmittedPacketsSent ?? 0)) / Math.max(1, Number(sent.packetsSent)),
    kbps: (8 * Number(sent.bytesSent)) / SEND_MS,
  };
}

async function sendPicture({ url, token }: CheckAccess): Promise<MediaMeasurement | undefined> {
  const room = new Room();
  const canvas = Object.assign(document.createElement('canvas'), PICTURE);
  const context = canvas.getContext('2d');
  const painter = setInterval(() => paint(context), FRAME_MS);
  try {
    await room.connect(url, token);
    const [picture] = canvas.captureStream().getVideoTracks();
    const publication = picture && (await room.localParticipant.publishTrack(picture, { source: Track.Source.Camera, simulcast: false }));
    await new Promise(resolve => setTimeout(resolve, SEND_MS));
    const report = await publication?.track?.getRTCStatsReport();
    return report && measurementOf(report);
  } finally {
    clearInterval(painter);
    await room.disconnect();
  }
}

export async function checkMedia(): Promise<Finding> {
  const subject = 'soundAndVideo';
  const response = await request('/meet/check', 'POST').catch(() => undefined);
  if (response?.status === 404) return { subject, verdict: 'checkSkipped', advice: t('checkNotOffered') };
  if (!response?.ok) return { subject, verdict: 'checkFailed', advice: t(response ? 'serverBusy' : 'serverUnreachable') };

  try {
    const measurement = await sendPicture((await response.json()) as CheckAccess);
    return measurement ? judgeMedia(measurement) : { subject, verdict: 'checkFailed', advice: t('mediaBlocked') };
  } catch (error) {
    const failure = joinFailure(error);
    const isFull = isBusy(failure) || joinProblem(failure) === t('roomFull');
    return {
      subject,
      verdict: isFull ? 'checkSkipped' : 'checkFailed',
      advice: isFull ? t('checkBusy') : joinProblem(failure),
      facts: failure.message,
    };
  }
}
