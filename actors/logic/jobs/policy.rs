//! The policy of each service.

use starling_cluster_types::member::{NodeMetadata, Role};
use std::time::Duration;

/// The order of the members for a job. All nodes must use the same, or each of two nodes could leave a job to the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Rendezvous hashing, as for rooms.
    Rendezvous,
    /// Rendezvous hashing with SHA-256.
    Sha256,
    /// The oldest process comes first for all jobs, which so keep their order.
    OldestProcess,
    /// The lowest id comes first for all jobs.
    LowestId,
}

/// The rules for the jobs of one service.
#[derive(Clone, Copy, Debug)]
pub struct Policy {
    /// Whether a node can do such jobs.
    pub is_able: fn(&NodeMetadata) -> bool,
    /// The order of the nodes that can.
    pub order: Order,
    /// A draining node starts no jobs, and hands over those that it has.
    pub moves_in_drain: bool,
    /// A successor starts before the owner is declared dead.
    pub acts_on_suspicion: bool,
    /// Time for which a node on the smaller side of a partition leaves the jobs to the other side.
    pub minority_wait: Duration,
    /// Time in which an owner that is not in the view may still appear there.
    pub unknown_wait: Duration,
    /// Delay for each place in the rank, if later members take the jobs for which the first has no time.
    pub stagger: Option<Duration>,
    /// Time after which a job that still lacks an owner is started again.
    pub retry: Duration,
}

const USUAL: Policy = Policy {
    is_able: |_| true,
    order: Order::Rendezvous,
    moves_in_drain: true,
    acts_on_suspicion: false,
    minority_wait: Duration::from_secs(30),
    unknown_wait: Duration::from_secs(1),
    stagger: None,
    retry: Duration::from_secs(1),
};

/// Time in which a starting node meets all others. A needless takeover before it would disturb people.
const JOIN_TIME: Duration = Duration::from_secs(30);

/// Minority wait for jobs whose false takeover ends something that goes on. The entry of a call expires within this time.
const LONG_MINORITY_WAIT: Duration = Duration::from_secs(300);

/// The replica of a room whose host is lost, as long as no client asks for the room. Placement selects the next host.
pub const ROOMS: Policy = Policy { minority_wait: LONG_MINORITY_WAIT, ..USUAL };

/// Telephone calls. Callers notice each second, and a minority would pull them out of the majority's meetings.
pub const CALLS: Policy = Policy {
    is_able: |node| node.has_telephone,
    acts_on_suspicion: true,
    minority_wait: LONG_MINORITY_WAIT,
    unknown_wait: JOIN_TIME,
    // Longer than the phone has for its answer.
    retry: Duration::from_secs(40),
    ..USUAL
};

/// The registration of an account at a telephone provider.
pub const REGISTRATIONS: Policy = Policy { is_able: |node| node.has_telephone, ..USUAL };

/// Meetings of BigBlueButton's API. Lessons start on both sides of a partition, and each step can be repeated.
pub const MEETINGS: Policy =
    Policy { order: Order::Sha256, moves_in_drain: false, minority_wait: Duration::ZERO, ..USUAL };

/// Undelivered webhook events.
pub const WEBHOOKS: Policy =
    Policy { order: Order::OldestProcess, moves_in_drain: false, retry: Duration::ZERO, ..USUAL };

/// The senders of ingresses. Their connections end with their node, so a successor only records and announces the end.
pub const INGRESSES: Policy = Policy {
    // The node that adopts the events of the lost one announces the end behind them.
    order: Order::OldestProcess,
    moves_in_drain: false,
    minority_wait: LONG_MINORITY_WAIT,
    unknown_wait: JOIN_TIME,
    ..USUAL
};

/// Recordings whose capture has lost its node. A node with a replica continues them, once no other one reports that it does.
pub const CAPTURES: Policy = Policy {
    order: Order::LowestId,
    moves_in_drain: false,
    minority_wait: LONG_MINORITY_WAIT,
    retry: Duration::from_secs(30),
    ..USUAL
};

/// The log of a running capture, if the room's host does not store it.
pub const LOGS: Policy = Policy { is_able: |node| node.roles.contains(&Role::Record), ..USUAL };

/// The replicas of recordings.
pub const REPLICAS: Policy =
    Policy { is_able: |node| node.roles.contains(&Role::Record) || node.roles.contains(&Role::Transcode), ..USUAL };

/// Compositions of recordings. The node that has a recording takes it back from a lost composer, and offers it again.
pub const COMPOSITIONS: Policy = Policy { moves_in_drain: false, unknown_wait: Duration::ZERO, ..USUAL };

/// Work for nodes with the role `transcode`, which another node directs: the composing of recordings, live streams and captions.
pub const TRANSCODING: Policy = Policy { is_able: |node| node.roles.contains(&Role::Transcode), ..USUAL };

/// Transcripts. A node makes one at a time, so it is reminded of the waiting ones in each round.
pub const TRANSCRIPTS: Policy = Policy { stagger: Some(Duration::from_secs(1)), retry: Duration::ZERO, ..TRANSCODING };
