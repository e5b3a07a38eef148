// The filter of a list of stored things, as a query of the admin API. Pure.
import type { Values } from '../api/requests';

type Parameter = keyof Values<'get', '/audit'> | keyof Values<'get', '/reports'>;

export interface ListFilter {
  search: string;
  identity: string;
  /** Only in the audit trail. */
  actor?: string;
  action?: string;
  room?: string;
  /** First and last day as YYYY-MM-DD, in the browser's time zone; empty = any. */
  from: string;
  until: string;
}

const PAGE = 50;

export function queryOf(
  { search, identity, actor = '', action = '', room = '', from, until }: ListFilter,
  after: string,
  limit: number = PAGE,
): string {
  const fields: Record<Parameter, string> = {
    limit: String(limit),
    search: search.trim(),
    identity: identity.trim(),
    actor: actor.trim(),
    action,
    room: room.trim(),
    since_ms: midnight(from, 0),
    before_ms: midnight(until, 1),
    after,
  };
  return String(new URLSearchParams(Object.entries(fields).filter(([, value]) => value)));
}

function midnight(day: string, daysLater: number): string {
  const at = new Date(`${day}T00:00`);
  return Number.isNaN(at.getTime()) ? '' : String(at.setDate(at.getDate() + daysLater));
}
