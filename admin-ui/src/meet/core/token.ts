// Reads an access token without verifying it, to show its room and errors before the request.
import { t } from '../text';

export interface TokenClaims {
  readonly room: string | undefined;
  readonly identity: string | undefined;
  readonly name: string | undefined;
  /** Milliseconds since the epoch. */
  readonly expiresAt: number | undefined;
  /** Whether the token allows starting and stopping recordings. */
  readonly mayRecord: boolean;
  /** Whether the token allows controlling the other participants, and ending the meeting. */
  readonly mayHost: boolean;
  readonly mayEnd: boolean;
  /** Whether another host has granted the role. */
  readonly isCohost: boolean;
  /** Whether the token allows creating stream keys for its room. */
  readonly mayStreamIn: boolean;
}

/** `undefined` when the text is not a JSON Web Token. */
export function claimsOf(token: string): Record<string, unknown> | undefined {
  const parts = token.trim().split('.');
  if (parts.length !== 3 || !parts[1]) return undefined;
  try {
    const binary = atob(parts[1].replaceAll('-', '+').replaceAll('_', '/'));
    const bytes = Uint8Array.from(binary, (char) => char.charCodeAt(0));
    const claims: unknown = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
    return isRecord(claims) ? claims : undefined;
  } catch {
    return undefined;
  }
}

export function readToken(token: string): TokenClaims | undefined {
  const claims = claimsOf(token);
  if (!claims) return undefined;
  const video = isRecord(claims['video']) ? claims['video'] : {};
  return {
    room: text(video['room']),
    identity: text(claims['sub']),
    name: text(claims['name']),
    expiresAt: typeof claims['exp'] === 'number' ? claims['exp'] * 1000 : undefined,
    mayRecord: video['roomRecord'] === true,
    mayHost: video['roomAdmin'] === true,
    mayEnd: video['roomCreate'] === true,
    isCohost: video['cohost'] === true,
    mayStreamIn: video['ingressAdmin'] === true || (video['roomAdmin'] === true && video['onlyRoom'] === true),
  };
}

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const text = (value: unknown): string | undefined => (typeof value === 'string' && value !== '' ? value : undefined);

/** Why the server would reject this token; `undefined` for a usable one. */
export function tokenProblem(token: string, now: number): string | undefined {
  const claims = readToken(token);
  if (!claims) return t('tokenInvalid');
  if (claims.expiresAt !== undefined && claims.expiresAt <= now) return t('tokenExpired');
  if (!claims.room) return t('tokenWithoutRoom');
  return undefined;
}
