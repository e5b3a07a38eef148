// JSON requests to LiveKit's server API and Starling's additions to it, with the meeting's token.
import type { RefusalBody, RefusalCode } from '../api/routes';

/** Timeout of a request, milliseconds. */
const TIMEOUT = 8000;

/** The server has refused a request; `message` is its text. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string,
    /** Twirp has further codes, which the page does not use. */
    readonly code?: RefusalCode,
  ) {
    super(message);
  }
}

/** `url` is a complete HTTP URL. */
export async function post<T>(url: string, token: string, request: object, timeoutMs = TIMEOUT): Promise<T> {
  const response = await fetch(url, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify(request),
    signal: AbortSignal.timeout(timeoutMs),
  });
  if (response.ok) return (await response.json()) as T;
  throw await refusal(response);
}

/** The error for a response, whose body is JSON with `msg`, or plain text. */
export async function refusal(response: Response): Promise<ApiError> {
  const text = await response.text().catch(() => '');
  const isPlain = response.headers.get('content-type')?.startsWith('text/plain');
  try {
    const { msg, code }: Partial<RefusalBody> = isPlain ? { msg: text } : JSON.parse(text);
    return new ApiError(response.status, msg || `HTTP ${response.status}`, code ?? undefined);
  } catch {
    return new ApiError(response.status, `HTTP ${response.status}`);
  }
}
