// Types of the admin API under the page's names. All corrections to the generated types are here.
import type { components } from './openapi';

type Schemas = components['schemas'];

/** `T` with narrower types for some of its fields. A field that `T` lacks is an error. */
type Narrow<T, Fields extends { [Name in keyof Fields]: Name extends keyof T ? T[Name] : never }> = Omit<T, keyof Fields> & Fields;
/** `T` with fields that the node always sends, if only as `null`. The OpenAPI document marks every `Option` as optional. */
type AlwaysSent<T, Name extends keyof T> = T & Required<Pick<T, Name>>;

export type Actor = Schemas['ActorBody'];
export type ActorKind = Schemas['KindBody'];
export type Attendance = Schemas['AttendanceBody'];
export type AuditEntry = Schemas['AuditEntryBody'];
export type CallEvent = Schemas['ConnectionEventBody'];
export type CallQuality = Schemas['ConnectionsBody'];
export type ClusterEvent = Schemas['EventBody'];
export type Drain = Schemas['DrainBody'];
export type DrainPreview = Schemas['PreviewBody'];
export type Identity = Schemas['Identity'];
export type LoadMinute = Schemas['LoadMinuteBody'];
export type Login = Schemas['Login'];
export type MovedRoom = Schemas['MovedBody'];
export type Quality = Schemas['PersonQuality'];
export type Rebalance = Schemas['RebalanceBody'];
export type Recording = Schemas['RecordingBody'];
export type Report = Schemas['ReportSummary'];
export type Role = Schemas['RoleName'];
export type Sample = Schemas['SampleBody'];
export type SizeChange = Schemas['SizeChange'];
export type StartedStream = Schemas['StreamBody'];
export type StreamRequest = Schemas['StreamRequest'];
export type TelephoneStatus = Schemas['TelephoneBody'];

export type Member = Narrow<Schemas['MemberBody'], { state: 'serving' | 'suspect' | 'draining' | 'dead' | 'left' }>;
export type Part = AlwaysSent<Schemas['PartBody'], 'id'>;
export type RoomDetails = Narrow<Schemas['RoomBody'], { parts?: Part[] }>;
export type Trunk = Narrow<Schemas['TrunkBody'], { state: 'up' | 'congested' | 'down'; round_trip_ms: number | null }>;
export type Trunks = Narrow<Schemas['TrunksBody'], { trunks: Trunk[] }>;
export type Headroom = AlwaysSent<Schemas['Headroom'], 'people' | 'recording_slots'>;
type PoolAdvice = Narrow<Schemas['PoolAdvice'], { headroom: Headroom }>;
export type Advice = Narrow<Schemas['Advice'], { pools: PoolAdvice[]; missing_kept_nodes: string[] }>;

/** Responses that contain a narrowed type, by the path of their GET request. */
export interface NarrowedResponses {
  '/rooms/{room}': RoomDetails;
  '/scaling': Advice;
  '/trunks': Trunks;
}

// The OpenAPI document has no schemas for the messages of the live stream.

/** `LiveRoom` of src/http/admin/body/room.rs. */
export interface Room {
  name: string;
  /** Title of the room's meeting. Monitors get none, and the parts of a large room have none. */
  title?: string;
  host: string;
  epoch: number;
  standby: string | null;
  participants: number;
  tracks: number;
  subscriptions: number;
  /** Number of active recordings. */
  recordings?: number;
  /** Root and subrooms of a large room, whose numbers are their sums. */
  parts?: Room[];
}

/** Result of `report` in src/monitoring/audit.rs. */
interface SelfAudit {
  participants_by_room: number;
  participants_by_node: number;
  connected: number;
  sessions: number;
  rooms_twice: number;
  mismatches: string[];
  /** Descriptions of the mismatches. */
  found: string[];
}

/** The first message of a feed, from src/http/admin/live_feed.rs. */
export interface Snapshot {
  type: 'snapshot';
  feed: string;
  sequence: number;
  node: string;
  nodes: Record<string, Member>;
  rooms: Record<string, Room>;
  missing: string[];
  audit: SelfAudit | null;
  events: ClusterEvent[];
}

/** Changed entries by key; `null` removes an entry. */
export type Patch<T> = Record<string, T | null>;

export interface Change {
  type: 'change';
  sequence: number;
  nodes?: Patch<Member>;
  rooms?: Patch<Room>;
  missing?: string[];
  audit?: SelfAudit | null;
  events?: ClusterEvent[];
}

export type LiveMessage = Snapshot | Change | { type: 'alive' } | { type: 'ticket'; ticket: string };
