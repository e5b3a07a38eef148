//! The limits and timeouts of placement, each with its unit, its reason and its consequence.
//! The deadlines of assignments, probes and freezes are those of a local network, and grow with the round trips of the links.

use starling_backoff::Backoff;
use starling_cluster_types::ROUND_TRIP_MAX;
use std::time::Duration;

/// Retry interval for a locate request without an answer.
pub const LOCATE_RETRY: Duration = Duration::from_millis(1_500);
/// Retry interval after [`crate::DirectoryRefusal::Retry`]: views differ for at most 0.8 s after a change.
pub const LOCATE_RETRY_REFUSED: Duration = Duration::from_millis(250);
/// A locate request without an answer fails after this time, which is longer than the detection of a dead node (5.2 s),
/// a settle window and five tries.
pub const LOCATE_TIMEOUT: Duration = Duration::from_secs(15);
/// Pending locate requests of this node. A further one fails at once.
pub const LOCATES_MAX: usize = 16_384;
/// Directory nodes that forward a locate request before its sender has to retry.
pub const HOPS_MAX: u8 = 3;

/// After a change of the living or draining members, a directory node waits this long for registrations before it
/// places rooms whose names the change concerns.
pub const SETTLE_WINDOW: Duration = Duration::from_millis(600);
/// Changes within one settle window whose names are told apart. After more, all names wait.
pub const SETTLE_CHANGES_MAX: usize = 32;
/// Locate requests that wait at a directory node for the settle window, an assignment or a probe. The sender of a
/// further one has to retry.
pub const WAITING_MAX: usize = 65_536;
/// A host that has not acknowledged an assignment within this time is skipped.
pub const ASSIGN_TIMEOUT: Duration = Duration::from_millis(800);
/// A host that continues a room gets this much longer while its link is up. It may be slow or wait for a replica, and the next host
/// would find neither the replica that this one has taken, nor the checkpoints.
pub const RESCUE_EXTENSION: Duration = Duration::from_secs(10);
/// The same for a silent host that has the replica: the length of a short pause. The next host would start a new room.
pub const SILENT_STANDBY_EXTENSION: Duration = Duration::from_secs(2);
/// A host repeats for this long that it has taken over a room, once the former host has returned. Their link may open later.
pub const TAKEOVER_NOTICE_PERIOD: Duration = Duration::from_secs(5);
/// Silent hosts that a directory node tries for one room. Then the waiting locate requests fail.
pub const ASSIGN_TRIES_MAX: usize = 5;
/// Times that a directory node repeats one assignment because the host has recorded a higher epoch. Each repetition
/// raises the epoch, so a second one is rare and a fifth indicates a bug.
pub const TOO_LOW_MAX: usize = 5;
/// Entries of one directory node, as many as 40 nodes with full tables register. Of further registrations only the
/// epoch is recorded.
pub const ENTRIES_MAX: usize = 400_000;
/// A directory entry without a registration from its host for this long is dropped. Hosts register each second.
pub const ENTRY_STALE: Duration = Duration::from_secs(15);
/// An entry that has missed two registrations does not compete with another host's claim.
pub const ENTRY_OVERDUE: Duration = Duration::from_millis(2_500);
/// For this long a directory node repeats its decision to a host that has not followed it. Afterwards it decides again.
pub const DECISION_REPEAT: Duration = Duration::from_secs(2);

/// A timer that is this late indicates a stall of the process. Other nodes may declare a host dead after a stall of
/// more than 2 s. A host has a timer at least each second, so such a stall delays one by at least a second.
pub const STALL_THRESHOLD: Duration = Duration::from_secs(1);
/// Longest recovery after a stall. The recovery normally ends [`SETTLE_WINDOW`] after the node's links have returned.
pub const STALL_RECOVERY_MAX: Duration = Duration::from_secs(3);

/// A session waits this long for its room to leave a node that is out of service. Admitted there, its client would have no media, and
/// could not resume again for seconds.
pub const OUT_OF_SERVICE_WAIT: Duration = Duration::from_secs(2);

/// Time for which a room that people need is placed regardless of capacity.
pub const NEEDED_TIME: Duration = Duration::from_secs(10);

/// A probed host that has not answered within this time has failed.
pub const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
/// Third nodes that forward each probe.
pub const PROBE_RELAYS: usize = 2;
/// Hosts probed at the same time. A report about a further unreachable host is ignored.
pub const PROBES_MAX: usize = 64;
/// For this long, or until it registers, a failed host receives no rooms and its directory entries are ignored. This is
/// longer than foca needs to declare a member down.
pub const FAILED_HOST_EXPIRY: Duration = Duration::from_secs(6);

/// Interval at which a node with a replica reports a room without a host to the directory node.
pub const ORPHAN_RETRY: Duration = Duration::from_secs(1);
/// Duration of these reports. A room that found no host by then is abandoned.
pub const ORPHAN_REPORT_MAX: Duration = Duration::from_secs(30);
/// A directory node drops a reported room without a host after this time: reports arrive each second.
pub const ORPHAN_EXPIRY: Duration = Duration::from_secs(3);
/// Retry interval for a room without a host that no node could take: each try sends a message to every node.
pub const ORPHAN_BACKOFF: Duration = Duration::from_millis(250);
/// Rooms without a host that one node reports or one directory node stores, as many as two nodes with full tables
/// leave. Further ones are ignored until the next report.
pub const ORPHANS_MAX: usize = 2 * ROOMS_MAX;

/// A migration is cancelled when the target has no replica after this time. A room document has a few hundred
/// kilobytes; a link that needs more than a second for it is too slow for a drain.
pub const PREPARE_TIMEOUT: Duration = Duration::from_secs(2);
/// The last changes of a frozen room have to reach the target within this time. Participants notice a longer freeze.
pub const FREEZE_TIMEOUT: Duration = Duration::from_millis(200);
/// Time from the freeze request to the latest commit: [`FREEZE_TIMEOUT`] and a round trip.
pub const COMMIT_TIMEOUT: Duration = Duration::from_millis(300);
/// A frozen room without a decision thaws after this time. It exceeds [`COMMIT_TIMEOUT`], because a late commit may
/// still be on its way.
pub const FROZEN_MAX: Duration = Duration::from_millis(400);
/// Rooms of one node that are frozen at the same time. A further freeze is refused, and the directory node retries the
/// migration later.
pub const FROZEN_ROOMS_MAX: usize = 5;
/// The target drops a replica without a commit after this time. The directory node has cancelled the migration long
/// before.
pub const PREPARED_MAX: Duration = Duration::from_secs(5);
/// A source that has thawed a room accepts a late commit for this long: as long as the target may keep its replica.
pub const OFFER_EXPIRY: Duration = PREPARED_MAX;
/// Rooms that one directory node moves away from one draining node at the same time.
pub const MOVES_PER_SOURCE: usize = 5;
/// Migrations of one directory node, and moves that one node's operators wait for. A further one is refused.
pub const MOVES_MAX: usize = 1_024;
/// Pause before a drain moves a room again after a failed migration, doubled with each further failure. A message that
/// was 200 ms late has arrived by then.
pub const MOVE_BACKOFF: Backoff = Backoff::from_millis(500, 4_000);
/// Failed migrations to the target that a draining host has selected. Then the directory node selects one.
pub const DRAIN_TARGET_TRIES: u32 = 3;
/// A drain or a rebalance that starts within this time after its preview keeps the moves of that.
pub const PREVIEW_KEPT: Duration = Duration::from_secs(300);

/// The default of `cluster.rebalance_percent`: the difference between two nodes above which rooms move, percent of capacity.
pub const REBALANCE_PERCENT: u8 = 15;
/// Loads have to differ for this long before rooms move. Joins and takeovers are over sooner.
pub const REBALANCE_AFTER: Duration = Duration::from_secs(10);
/// Time until a move shows in the gossiped loads. Its nodes take no part in a plan meanwhile, and the planner pauses for as long.
pub const LOAD_SETTLE_TIME: Duration = Duration::from_secs(8);
/// A room does not move for balance for this long after a move. Drains and failures do not count: their rooms may have to return.
pub const REBALANCE_COOLDOWN: Duration = Duration::from_secs(600);
/// A room whose move for balance has failed is left out of the plans for this long.
pub const FAILED_MOVE_REST: Duration = Duration::from_secs(30);
/// Resting rooms that a node records; they fit into one message. Further ones may move again early.
pub const RESTS_MAX: usize = 15_000;
/// A node that has reduced video receives no rooms for balance for this long. Its load may be low only because rooms have fled.
pub const OVERLOAD_MEMORY: Duration = Duration::from_secs(120);
/// A plan is made without the hosts that have not listed their rooms within this time.
pub const SURVEY_TIMEOUT: Duration = Duration::from_secs(1);
/// Encoded size of a host's list of rooms, or of a batch of its drain's targets, bytes. A list leaves out the smallest rooms.
pub const LISTED_BYTES_MAX: usize = 100 * 1_000;
/// Moves of one plan for one region. The next round plans further ones.
pub const BALANCE_MOVES_MAX: usize = 1_024;
/// Moves for balance of which one node is the source or the target at the same time; fewer than [`FROZEN_ROOMS_MAX`].
pub const BALANCE_MOVES_PER_NODE: usize = 3;
/// Tries of one move for balance. The usual cause of a cancelled one is a single late message.
pub const BALANCE_MOVE_TRIES: u32 = 3;
/// Time in which the moves of a plan have to start.
pub const BALANCE_MOVES_TIME: Duration = Duration::from_secs(20);
/// Interval at which a directory node moves one small subroom to another part of its room.
pub const GATHER_INTERVAL: Duration = Duration::from_secs(15);
/// A subroom with fewer participants moves to another part of its room, and never for balance: its node receives the room's
/// tracks for only a few people.
pub const SMALL_SUBROOM: u32 = 10;
/// Interval at which a host repeats that a room is pinned; well within [`REBALANCE_COOLDOWN`], so that a message may be lost.
pub const PIN_INTERVAL: Duration = Duration::from_secs(60);
/// An operator's move without an answer fails after this time, which is longer than a directory node needs to cancel a
/// migration.
pub const MOVE_TIMEOUT: Duration = Duration::from_secs(4);

/// Interval at which hosts register all their rooms. Without repeated registrations, 278 of 300 simulated partitions
/// did not heal.
pub const REGISTER_INTERVAL: Duration = Duration::from_secs(1);
/// Interval during [`REGISTER_FAST_PERIOD`] after a change. Directory nodes ignore registrations from processes that
/// are not in their view yet, and their view may be 0.8 s behind that of the host.
pub const REGISTER_FAST_INTERVAL: Duration = Duration::from_millis(300);
/// Duration of the faster registrations.
pub const REGISTER_FAST_PERIOD: Duration = Duration::from_secs(2);
/// Encoded size of one batch of registrations, bytes: less than one part of a link's message, so that a batch does not
/// block the link.
pub const REGISTER_BYTES_MAX: usize = 200 * 1_000;
/// Registrations in one message; a longer message is refused. Normally the size ends a batch earlier.
pub const REGISTRATIONS_MAX: usize = 4_096;
/// Rooms of one node. Further assignments are refused, and the directory node tries another host.
pub const ROOMS_MAX: usize = 10_000;
/// A former host redirects sessions to the new host for this long.
pub const REDIRECT_EXPIRY: Duration = Duration::from_secs(600);
/// Redirects of one node. Beyond it the oldest is dropped, and the sessions of that room locate it again.
pub const REDIRECTS_MAX: usize = 20_000;
/// Sessions that wait for one room to start. Further ones have to locate the room again.
pub const ATTACHES_MAX: usize = 1_024;

/// Rooms with a recorded epoch. Beyond it the least recently updated one is dropped, and its next placement may get an
/// epoch that a host refuses once (`EpochTooLow`).
pub const FLOORS_MAX: usize = 100_000;
/// The epoch of an ended room is kept for one to two of these intervals, which outlasts its redirects and replicas.
pub const EPOCH_SWEEP_INTERVAL: Duration = Duration::from_mins(15);
/// Later room names for which the peak of participants of a name is kept at least. It is dropped after twice as many.
pub const PEAKS_MAX: usize = 20_000;

/// Interval at which pending deadlines are checked.
pub const TICK: Duration = Duration::from_millis(50);
/// Longest room name, bytes, without the suffix of a subroom. A message with a longer one is refused. LiveKit's default limit is 256 characters.
pub const ROOM_NAME_BYTES_MAX: usize = 4 * 1_024;
/// Largest encoded placement message, bytes. A larger one is refused.
pub const MESSAGE_BYTES_MAX: usize = 256 * 1_024;

const _: () = assert!(REGISTER_BYTES_MAX + ROOM_NAME_BYTES_MAX < MESSAGE_BYTES_MAX);
const _: () = assert!(REGISTER_FAST_INTERVAL.as_millis() < SETTLE_WINDOW.as_millis());
const _: () = assert!(ENTRY_STALE.as_millis() > 5 * REGISTER_INTERVAL.as_millis());
const _: () = assert!(ENTRY_OVERDUE.as_millis() > 2 * REGISTER_INTERVAL.as_millis());
const _: () = assert!(DECISION_REPEAT.as_millis() > REGISTER_INTERVAL.as_millis());
const _: () = assert!(FREEZE_TIMEOUT.as_millis() < COMMIT_TIMEOUT.as_millis());
const _: () = assert!(COMMIT_TIMEOUT.as_millis() < FROZEN_MAX.as_millis());
const _: () = assert!(
    PREPARE_TIMEOUT.as_millis() + COMMIT_TIMEOUT.as_millis() + 4 * ROUND_TRIP_MAX.as_millis()
        < MOVE_TIMEOUT.as_millis()
);
const _: () = assert!(MOVE_TIMEOUT.as_millis() < PREPARED_MAX.as_millis());
const _: () = assert!(ORPHAN_EXPIRY.as_millis() > 2 * ORPHAN_RETRY.as_millis());
const _: () = assert!(TICK.as_millis() < LOCATE_RETRY_REFUSED.as_millis());

/// A room whose migration the target has not confirmed counts as existing for this long: longer than its source keeps the document from
/// which a client can start it again.
pub(crate) const UNCONFIRMED_MAX: Duration = Duration::from_secs(12);
