// Entries of the audit trail, the names of their actions, and their rows in a spreadsheet. Pure.
import type { AuditEntry } from '../api/types';

export const ACTIONS: Record<string, string> = {
  login: 'Logged in',
  login_refused: 'Login refused',
  logout: 'Logged out',
  host_joined: 'Joined as host',
  host_made: 'Made somebody a host',
  host_taken_back: 'Took the host role back',
  owners_changed: 'Changed the owners',
  removed: 'Removed somebody',
  banned: 'Removed somebody for good',
  meeting_ended: 'Ended the meeting',
  meeting_deleted: 'Deleted a meeting',
  link_created: 'Created a link',
  link_withdrawn: 'Withdrew links',
  recording_started: 'Started a recording',
  recording_link_created: 'Shared a recording',
  recording_watched: 'Watched a recording',
  recording_downloaded: 'Downloaded a recording',
  recording_deleted: 'Deleted a recording',
  operator_change: 'Operator’s change',
};

const utc = (ms: number): string => new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z');

/** The same columns as `starling audit --csv`. */
export function auditRows(entries: readonly AuditEntry[]): (string | number)[][] {
  const headings = ['time', 'actor', 'action', 'room', 'object', 'detail', 'address', 'count', 'last_time'];
  const rows = entries.map(it => [utc(it.time_ms), it.actor, it.action, it.room, it.object, it.detail, it.address, it.count, utc(it.last_ms)]);
  return [headings, ...rows];
}
