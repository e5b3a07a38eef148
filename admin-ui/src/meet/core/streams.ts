// Live streams of a meeting: the URLs of their destinations, and their state in LiveKit's `EgressInfo`. Pure.

/** The fields of LiveKit's `EgressInfo` that the page reads. 64-bit numbers are strings. */
export interface Egress {
  readonly egress_id: string;
  readonly status?: string;
  readonly details?: string;
  readonly error?: string;
  readonly file_results?: readonly unknown[];
  readonly stream_results?: readonly StreamResult[];
  readonly segment_results?: readonly unknown[];
  readonly image_results?: readonly unknown[];
}

interface StreamResult {
  /** Without the key. */
  readonly url?: string;
  readonly status?: string;
  readonly started_at?: string | number;
  readonly error?: string;
}

export const DESTINATIONS = ['youtube', 'twitch', 'facebook', 'custom', 'watch'] as const;
export type Destination = (typeof DESTINATIONS)[number];

/** The part of a platform's URL before the key. The server resolves `twitch://`. */
const PLATFORMS = {
  youtube: 'rtmps://a.rtmps.youtube.com:443/live2/',
  twitch: 'twitch://',
  facebook: 'rtmps://live-api-s.facebook.com:443/rtmp/',
} as const;

/** The URL to stream to. `server` applies to `custom` only, and may contain the key already. */
export function streamUrl(destination: Exclude<Destination, 'watch'>, server: string, key: string): string {
  const [address, secret] = [server.trim(), key.trim()];
  if (destination !== 'custom') return PLATFORMS[destination] + secret;
  if (!secret) return address;
  if (/^srt:/i.test(address)) return `${address}${address.includes('?') ? '&' : '?'}streamid=${encodeURIComponent(secret)}`;
  const base = address.replace(/\/+$/, '');
  // The key has been pasted into both fields.
  const hasKey = base.endsWith(`/${secret}`) && base.split('/').length > 4;
  return hasKey ? base : `${base}/${secret}`;
}

export const isRunning = ({ status = 'EGRESS_STARTING' }: Egress): boolean => status === 'EGRESS_STARTING' || status === 'EGRESS_ACTIVE';
export const hasFile = (egress: Egress): boolean => Boolean(egress.file_results?.length);
export const hasWatchPage = (egress: Egress): boolean => Boolean(egress.segment_results?.length);

/** Whether stopping the egress would end a live stream. A file whose destinations have all ended is only a recording. */
export function isStream(egress: Egress): boolean {
  const results = egress.stream_results ?? [];
  return hasWatchPage(egress) || results.some(({ status = 'ACTIVE' }) => status === 'ACTIVE' || !hasFile(egress));
}

/** Whether the controls of recordings apply to the egress. */
export const isOnlyRecording = (egress: Egress): boolean => !isStream(egress) && (hasFile(egress) || !egress.image_results?.length);

export interface Output {
  /** URL without the key; `undefined` for the watch page. */
  readonly url: string | undefined;
  readonly state: 'connecting' | 'live' | 'failed';
  /** The server's text. */
  readonly reason: string;
}

/** The destinations of an egress that are running or have failed. */
export function outputsOf(egress: Egress): Output[] {
  const hasFailed = egress.status === 'EGRESS_FAILED';
  const output = (url: string | undefined, isLive: boolean, error = '', isFailed = hasFailed): Output => {
    if (isFailed) return { url, state: 'failed', reason: error || (egress.error ?? '') };
    return isLive ? { url, state: 'live', reason: '' } : { url, state: 'connecting', reason: error || (egress.details ?? '') };
  };
  if (!hasFailed && !isRunning(egress)) return [];
  const servers = (egress.stream_results ?? [])
    .filter(({ status }) => status !== 'FINISHED' || hasFailed)
    .map(({ url = '', status, started_at, error }) => output(url, Number(started_at) > 0 && !error, error, hasFailed || status === 'FAILED'));
  return hasWatchPage(egress) ? [...servers, output(undefined, egress.status === 'EGRESS_ACTIVE')] : servers;
}
