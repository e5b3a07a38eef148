//! Limits, timeouts and intervals of this crate, each with its unit, its reason, and the effect of exceeding it.

use starling_backoff::Backoff;
pub use starling_cluster_types::{BODY_BYTES_MAX, WINDOW_BYTES};
use std::time::Duration;

/// Nodes of a small cluster. In a larger one, costs that grow with the number of members are cut: idle links rest, and
/// changes of the lag alone are not pushed.
pub const SMALL_CLUSTER_MAX: usize = 10;

/// A link without received data for this long makes its member suspect: new rooms are placed elsewhere.
pub const LINK_SILENCE: Duration = Duration::from_millis(1_500);
/// Bodies above this size are sent in parts, so that small messages can pass between the parts, bytes.
pub const PART_BYTES: usize = 256 * 1024;
/// Unacknowledged messages to one node; further messages are refused to their sender.
pub const WINDOW_MESSAGES: usize = 1_024;
/// Largest difference between the clocks of two nodes, milliseconds. Nodes further apart refuse each other, because
/// tokens and boot ids compare wall clocks.
pub const CLOCK_SKEW_MS_MAX: u64 = 30_000;
/// Simultaneous connections to the cluster port that have not proved the cluster key; further ones are closed at once.
/// Each costs a socket and a TLS session, some 40 KB.
pub const HANDSHAKES_MAX: usize = 64;
/// Unproved connections from one IP address, so that one host cannot use up [`HANDSHAKES_MAX`].
pub const HANDSHAKES_PER_IP_MAX: usize = 32;
/// Shortest time between two log warnings about a wrong cluster key; the others are only counted, so that port scanners
/// cannot fill the log.
pub const WRONG_KEY_LOG_INTERVAL: Duration = Duration::from_secs(10);
/// Timeout for TLS and the proof of the cluster key, and again for the greeting after it; then the connection is
/// closed.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for connecting by TCP.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// `TCP_USER_TIMEOUT`: TCP closes a connection whose data stayed unacknowledged for this long. Measured: it closes
/// after 4.3 s, and by default after 938 s.
pub const TCP_USER_TIMEOUT: Duration = Duration::from_secs(4);
/// Idle time before the first TCP keepalive probe, and between probes.
pub const TCP_KEEPALIVE: Duration = Duration::from_secs(2);
/// A connection that has sent nothing for this long is idle: keepalive probes start, and [`TCP_IDLE_TIMEOUT`] applies.
/// A peer that has closed the connection unnoticed is detected within this time.
pub const TCP_IDLE_AFTER: Duration = Duration::from_secs(5);
/// `TCP_USER_TIMEOUT` of an idle connection. Under [`TCP_USER_TIMEOUT`] one lost keepalive probe would close it.
pub const TCP_IDLE_TIMEOUT: Duration = Duration::from_secs(15);
/// Largest frame on a link, bytes: an envelope around one part. A longer one ends the link.
pub const FRAME_BYTES_MAX: usize = 2 * PART_BYTES;
/// Largest greeting, bytes; a longer one ends the connection.
pub const GREETING_BYTES_MAX: usize = 4 * 1024;
/// Largest answer to a greeting, with the list of members, bytes.
pub const WELCOME_BYTES_MAX: usize = 16 * 1024;
/// Members listed in the answer to a joining node; it learns of the others by gossip.
pub const WELCOME_MEMBERS_MAX: usize = 128;
/// Timeout for the first message on a proved link; then the link is closed and dialled again.
pub const LINK_OPEN_TIMEOUT: Duration = Duration::from_secs(3);
/// Time for the previous link to a member to end before its replacement opens; after it the replacement opens anyway.
pub const LINK_REPLACE_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause before a failed dial is repeated; doubles with each failure.
pub const DIAL_BACKOFF: Backoff = Backoff::from_millis(50, 2_000);
/// A refused dial or probe counts as a sign that the member's process ended only within this time after its link was
/// lost.
pub const REFUSAL_HINT_TIME: Duration = Duration::from_secs(5);
/// Connection attempts to a member that ended its link, by the side that does not dial. Several are needed, since an
/// ending process closes its port last.
pub const PROBES_MAX: u32 = 4;
/// Queued commands and outcomes of the link manager's task; handshakes wait for space.
pub const LINK_COMMANDS_MAX: usize = 256;
/// Interval of pings on a link that does not rest; without them silence would mean nothing.
pub const PING_INTERVAL: Duration = Duration::from_millis(500);
/// Interval of pings on a resting link, for firewalls that ignore TCP's keepalive probes.
pub const RESTING_PING_INTERVAL: Duration = Duration::from_secs(600);
/// In a large cluster, a member without a link for this long is suspected. A node that joins may learn of a member and
/// miss its end, and foca would probe that member only after minutes.
pub const UNLINKED_SUSPECT_AFTER: Duration = Duration::from_secs(10);
/// Longest delay of an acknowledgement …
pub const ACK_DELAY: Duration = Duration::from_millis(50);
/// … which is sent earlier after this many messages …
pub const ACK_MESSAGES: u64 = 64;
/// … or this many bytes.
pub const ACK_BYTES: usize = PART_BYTES / 2;
/// Unacknowledged parts of large bodies on one link; further parts wait at the sender, so that small messages can pass
/// between them.
pub const PARTS_IN_FLIGHT: usize = 4;
/// A node whose window stays full for this long gets its link closed: its process is frozen or overloaded.
pub const WINDOW_STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Unanswered calls to one node, and unanswered calls from one node; further calls are refused. It is far above the budget of any
/// one service, so that the slow calls of that service leave space for all others.
pub const CALLS_MAX: usize = 16_384;
/// Longest timeout of a call; longer ones are reduced to it.
pub const CALL_TIMEOUT_MAX: Duration = Duration::from_secs(120);

const _: () = assert!(HANDSHAKES_PER_IP_MAX < HANDSHAKES_MAX);
const _: () = assert!(PARTS_IN_FLIGHT * PART_BYTES < WINDOW_BYTES / 2 && ACK_BYTES < PARTS_IN_FLIGHT * PART_BYTES);
const _: () = assert!(PING_INTERVAL.as_millis() * 2 < LINK_SILENCE.as_millis());
const _: () = assert!((ACK_MESSAGES as usize) * 4 < WINDOW_MESSAGES);

/// Time that a dead member stays in the view, so that operators see it and sessions that are redirected to it learn of
/// its death.
pub const DEAD_MEMBER_KEPT: Duration = Duration::from_secs(600);
/// Time that a member which left the cluster stays in the view.
pub const LEFT_MEMBER_KEPT: Duration = Duration::from_secs(60);
/// Ended members in the view. Beyond it the earliest is removed, and a listed dead one only if there is no other.
pub const DEAD_MEMBERS_MAX: usize = 256;
/// Pause before gossip asks again for something missing (a member's metadata, or foca's record of a node that
/// only chitchat has); doubles with each attempt.
pub const REPAIR_BACKOFF: Backoff = Backoff::from_secs(1, 30);

/// Time for which an earlier process with this node id may stay alive and unsuspected for foca without answering a
/// greeting; then this process ends as its duplicate. Several times what foca needs to notice that a restarted process
/// is gone.
pub const EARLIER_PROCESS_TIMEOUT: Duration = Duration::from_secs(30);

/// Interval of chitchat's own rounds, in which it gossips with three nodes and removes ended ones. Changes do not wait
/// for it: a node pushes them to all members.
pub const METADATA_GOSSIP_INTERVAL: Duration = Duration::from_secs(20);
/// Interval of further exchanges with a random member, for each node of the cluster: the cost of an exchange grows with
/// the cluster. Exchanges repair lost pushes.
pub const METADATA_EXCHANGE_PER_NODE: Duration = Duration::from_millis(100);
/// Shortest interval of these exchanges.
pub const METADATA_EXCHANGE_MIN: Duration = Duration::from_millis(400);
/// Time after which a push of anything but the load is repeated, in case it was lost.
pub const METADATA_PUSH_REPEAT: Duration = Duration::from_millis(250);
/// Pause between two pushes of the load, and between two views with new loads, for each node of the cluster. So a node
/// receives about 100 pushes per second when all loads change all the time.
pub const LOAD_PAUSE_PER_NODE: Duration = Duration::from_millis(10);
/// Longest pause between two pushes of the load.
pub const LOAD_PUSH_PAUSE_MAX: Duration = Duration::from_secs(5);
/// Longest time that a received load waits for the next view.
pub const LOAD_READ_PAUSE_MAX: Duration = Duration::from_secs(2);
/// Pause between two views with other new metadata, for each node of the cluster: a joining node receives the metadata
/// of all members at once.
pub const METADATA_READ_PAUSE_PER_NODE: Duration = Duration::from_micros(500);
/// Interval at which chitchat's state is read without a change of a key, which shows the nodes that it has removed.
pub const METADATA_POLL_INTERVAL: Duration = Duration::from_secs(10);
/// Longest time between two heartbeats that chitchat's failure detector accepts as a sample.
pub const METADATA_HEARTBEAT_MAX: Duration = Duration::from_secs(60);
/// Samples that the failure detector keeps of each node, 8 bytes each.
pub const METADATA_HEARTBEAT_SAMPLES: usize = 16;
/// Threshold of chitchat's failure detector (phi accrual). chitchat only gossips less often with a node that it
/// considers dead; foca decides which members are alive.
pub const METADATA_PHI: f64 = 8.0;
/// Heartbeat interval that chitchat's failure detector starts from, see [`METADATA_PHI`].
pub const METADATA_INITIAL_INTERVAL: Duration = Duration::from_secs(5);
/// Time that chitchat keeps the metadata of a node without heartbeats. The view keeps that of a dead member longer.
pub const METADATA_DEAD_GRACE: Duration = Duration::from_secs(180);
/// Largest metadata value, bytes. A larger own value is refused, since chitchat would block every later key of this
/// node; a received message with a larger one is dropped.
pub const METADATA_VALUE_BYTES_MAX: usize = 1_024;
/// Port ranges in the metadata of a node. Each has at most 52 characters, so that they fit into one value.
pub const MEDIA_ADDRESSES_MAX: usize = 16;
/// Longest metadata key in a received message, bytes; a message with a longer one is dropped.
pub const METADATA_KEY_BYTES_MAX: usize = 64;
/// Nodes in one chitchat message, and nodes whose metadata is read; a message with more is dropped. Enough for all
/// members, with two processes of each.
pub const METADATA_NODES_MAX: usize = 2 * SWIM_MEMBERS_MAX;
/// Largest digest with which this node answers an exchange, bytes: chitchat panics if it leaves no space for a delta.
/// Enough for 1,100 nodes with generated ids and IPv4, or for 550 with the longest ids and IPv6.
pub const METADATA_DIGEST_BYTES_MAX: usize = 64_500;
/// Operations in one chitchat delta; a message with more is dropped. A node needs 8 for its keys and up to 2 others,
/// which leaves 6 for the keys of later versions.
pub const METADATA_OPERATIONS_MAX: usize = METADATA_NODES_MAX * 16;
/// Largest chitchat delta after decompression, bytes; a message with a larger one is dropped.
pub const METADATA_DELTA_BYTES_MAX: usize = 512 * 1024;
/// Shortest time between two published loads of this node.
pub const LOAD_INTERVAL: Duration = Duration::from_secs(1);
/// Step to which the published CPU load is rounded, thousandths of a core, so that idle nodes have nothing to gossip.
pub const LOAD_CPU_STEP: u32 = 50;
/// Step to which the published traffic is rounded, megabits per second.
pub const LOAD_EGRESS_STEP: u32 = 5;
/// Lags below this are published as 0, milliseconds; longer ones are rounded up to a power of two. So a node without a
/// backlog has nothing to gossip.
pub const LOAD_LAG_MS_MIN: u32 = 16;
/// Largest chitchat message after decompression, bytes: the payload limit of UDP, which chitchat keeps to.
pub const METADATA_MESSAGE_BYTES_MAX: usize = 65_507;
/// Datagrams queued between the UDP socket and chitchat, each way; further ones are dropped and counted, since gossip
/// repeats itself.
pub const METADATA_DATAGRAMS_QUEUED: usize = 256;

/// Timeout of one DNS look-up of a seed; after it the last addresses stay in use.
pub const SEED_LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);
/// Interval of DNS look-ups of the seeds while this node has no other members …
pub const SEED_LOOKUP_ALONE: Duration = Duration::from_secs(5);
/// … and once it has joined.
pub const SEED_LOOKUP_JOINED: Duration = Duration::from_secs(60);
/// Addresses that are greeted in one round of joining; more are left out. As many as foca announces to.
pub const JOIN_ADDRESSES_MAX: usize = 64;
/// Pause between two rounds of joining at the start, short enough for nodes that start together to find each other at
/// once.
pub const JOIN_PAUSE_AT_START: Duration = Duration::from_millis(200);
/// Pause between two rounds of joining while this node serves alone …
pub const JOIN_PAUSE_ALONE: Duration = Duration::from_secs(1);
/// … and once it has joined. Seeds that are no members are still greeted, because two clusters may have started apart.
pub const JOIN_PAUSE_JOINED: Duration = Duration::from_secs(10);
/// Timeout of one round of joining, so that one silent host does not delay the answers of the others.
pub const JOIN_ROUND_TIMEOUT: Duration = Duration::from_secs(2);
/// Time after the first welcome in which the other nodes may still report a duplicate node id.
pub const JOIN_TIME_AFTER_WELCOME: Duration = Duration::from_millis(150);
/// Time for which a duplicate node id is checked again at the start: it may belong to this node's previous process,
/// whose lost link the others have not noticed yet.
pub const DUPLICATE_ID_RETRY_TIME: Duration = Duration::from_secs(2);
/// Attempts to find a port that is free for both UDP and TCP, when the system chooses the port.
pub const PORT_ATTEMPTS: usize = 16;
/// Delay before changed members are saved, so that members which join together are saved once.
pub const SAVE_DELAY: Duration = Duration::from_millis(300);
/// Shortest time between two writes of the saved members.
pub const SAVE_INTERVAL: Duration = Duration::from_secs(5);
/// Timeout for leaving the cluster; after it the process ends without having left.
pub const LEAVE_TIMEOUT: Duration = Duration::from_millis(500);
/// Datagrams that are read before foca's timers run: after a stall they include the answers to probes. As many as a
/// socket buffer of ordinary size holds; the rest waits for the next iteration.
pub const DATAGRAMS_BEFORE_TIMERS: usize = 256;
/// Pause after an error of the UDP socket, so that a broken one does not make the task spin.
pub const SOCKET_ERROR_PAUSE: Duration = Duration::from_millis(10);
/// Queued commands to the cluster's task; each iteration of its loop handles one.
pub const COMMANDS_QUEUED: usize = 64;
/// Queued link events for the cluster's task; beyond it the link manager waits.
pub const LINK_EVENTS_QUEUED: usize = 256;

const _: () = assert!(LINK_SILENCE.as_millis() < DUPLICATE_ID_RETRY_TIME.as_millis());
const _: () = assert!(PART_BYTES < BODY_BYTES_MAX && BODY_BYTES_MAX < WINDOW_BYTES);

/// Largest text of a key file, bytes: two keys and comments. A longer file is refused.
pub const KEY_TEXT_BYTES_MAX: usize = 4_096;
/// Largest `info` of a key derivation, bytes; a longer one is a bug of the caller.
pub const KEY_DERIVED_INFO_BYTES_MAX: usize = 256;

/// Largest encrypted datagram of foca, bytes: the smallest IPv6 MTU (1280) without IPv6 and UDP headers, so that it is
/// never fragmented. Larger ones are refused.
pub const SWIM_DATAGRAM_BYTES_MAX: usize = 1_232;
/// Largest payload that foca may put into a datagram, bytes.
pub const SWIM_PAYLOAD_BYTES_MAX: usize = SWIM_DATAGRAM_BYTES_MAX - crate::encryption::OVERHEAD_BYTES;
/// Largest encrypted datagram of any kind, bytes: the payload limit of UDP over IPv4. Larger ones are refused to the
/// sender.
pub const DATAGRAM_BYTES_MAX: usize = 65_507;
/// Senders whose keys and replay windows are kept, one for each process of a node. Only holders of the cluster key get
/// an entry; beyond the limit the sender that was silent for longest is removed.
pub const SENDERS_MAX: usize = 1_024;
/// Time after which a silent sender is removed; foca removes its dead members after the same time.
pub const SENDER_SILENCE_MAX: Duration = Duration::from_secs(24 * 3_600);
/// Datagrams per second from unknown senders for which a key is derived; further ones are dropped unread. At about 3 µs
/// each that is 3 % of a core, and a joining node gets through 100,000 forgeries per second within seconds.
pub const UNKNOWN_SENDERS_PER_SECOND_MAX: u32 = 10_000;
/// Size of the replay window: a datagram this far behind the newest one of its sender is dropped.
pub const REPLAY_WINDOW: u64 = 1_024;

/// Living members that foca keeps; datagrams that would add more are refused.
pub const SWIM_MEMBERS_MAX: usize = 1_024;
/// Ended members that foca keeps, so that outdated gossip does not revive them and partitions heal. Beyond it the
/// earliest are removed, first those that have left.
pub const SWIM_ENDED_MAX: usize = 256;
/// Time that foca keeps an ended member even beyond that limit. Gossip about its end would otherwise add it again.
pub const SWIM_ENDED_KEPT_MIN: Duration = Duration::from_secs(60);
/// Time that foca keeps a member which has left.
pub const SWIM_LEFT_KEPT: Duration = Duration::from_secs(600);
/// Time that foca keeps a dead member, which may be on the other side of a partition.
pub const SWIM_DEAD_KEPT: Duration = Duration::from_secs(24 * 3_600);
/// Living and ended members together; datagrams that would add more are refused.
pub const SWIM_ENTRIES_MAX: usize = 4 * SWIM_MEMBERS_MAX;
/// Ended members among which foca's random announcements still find a partitioned one quickly. With more, this node
/// also announces itself to the latest dead.
pub const SWIM_ENDED_FEW: usize = 8;
/// Delay between the first update after a quiet time and its gossip, so that updates which arrive together are sent
/// together.
pub const SWIM_GOSSIP_DELAY: Duration = Duration::from_millis(20);
/// Datagrams queued for [`crate::membership::Membership::poll_output`]; further ones are dropped, as a network does.
pub const SWIM_SENDS_WAITING_MAX: usize = 4_096;
/// Interval at which a node without other members announces itself to all seeds. Without these announcements a
/// partition of two nodes never heals.
pub const ISOLATED_ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);
/// Time after joining in which a node asks further members for their lists: one answer holds about 24 members at
/// random, and the rest of a larger cluster would be met only when it is probed.
pub const SETTLING_TIME: Duration = Duration::from_secs(5);
/// Members that certainly fit into one answer; a node with fewer members does not ask further.
pub const SETTLING_MEMBERS_MIN: usize = 16;
/// Members that are asked at each [`ISOLATED_ANNOUNCE_INTERVAL`] during that time.
pub const SETTLING_ANNOUNCEMENTS: usize = 3;
/// Interval at which a node announces itself to seeds that are no living members, so that groups which started apart
/// merge.
pub const ABSENT_SEED_ANNOUNCE_INTERVAL: Duration = Duration::from_secs(10);
/// Dead members that receive an announcement when a member returns from the dead; the latest dead come first.
pub const HEAL_ANNOUNCEMENTS_MAX: usize = 64;
/// Shortest time between two such rounds: a healing cluster of 50 nodes must not flood itself.
pub const HEAL_PAUSE: Duration = Duration::from_millis(200);
/// Seed addresses that foca announces to; more are left out.
pub const SEED_ADDRESSES_MAX: usize = 64;

/// Members that are saved for the next start, living ones first; more are left out.
pub const MEMBERS_SAVED_MAX: usize = 128;
/// Largest state file, bytes; a longer one is refused as corrupt.
pub const STATE_FILE_BYTES_MAX: u64 = 64 * 1024;
