// JSON requests to LiveKit's server API and Starling's additions to it, with the meeting's token.

/** Timeout of a request, milliseconds. */
const TIMEOUT = 8000;

/** The server has refused a request; `message` is its text. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

/** `url` is a complete HTTP URL. */
export async function post<T>(url: string, token: string, request: object): Promise<T> {
  const response = await fetch(url, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify(request),
    signal: AbortSignal.timeout(TIMEOUT),
  });
  if (response.ok) return (await response.json()) as T;
  const refusal = (await response.json().catch(() => undefined)) as { msg?: string } | undefined;
  throw new ApiError(response.status, refusal?.msg ?? `HTTP ${response.status}`);
}
