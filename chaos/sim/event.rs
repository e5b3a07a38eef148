//! Scheduled events of a simulated world, and faults that wait for a phase of a migration.

use crate::actors::Answer;
use crate::jobs::service::Service;
use crate::payload::Payload;
use starling_cluster_types::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use std::cmp::Ordering;

/// A scheduled event. Earlier events come first, and simultaneous ones in the order in which they were scheduled.
#[derive(Debug)]
pub(crate) struct Due {
    pub(crate) at: u64,
    pub(crate) number: u64,
    pub(crate) event: Box<Event>,
}

impl Ord for Due {
    fn cmp(&self, other: &Self) -> Ordering {
        (other.at, other.number).cmp(&(self.at, self.number))
    }
}

impl PartialOrd for Due {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Due {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Due {}

/// An event of a simulated world. `boot` is the process for which the event is meant: after a restart of the node it
/// has no effect.
#[derive(Debug)]
pub(crate) enum Event {
    /// A link delivers a payload.
    Deliver {
        from: usize,
        to: usize,
        boot: u64,
        generation: u64,
        payload: Payload,
    },
    /// A link tries again to deliver what a partition has held.
    Release {
        from: usize,
        to: usize,
    },
    /// A node handles its own payload or timer.
    Local {
        node: usize,
        boot: u64,
        payload: Payload,
    },
    /// A timer of a room.
    RoomTimer {
        node: usize,
        boot: u64,
        room: RoomName,
    },
    /// A timer of a room that moved to another node.
    RetiredRoomTimer {
        node: usize,
        boot: u64,
        number: u64,
    },
    /// A timer of a node's replica store.
    ReplicaStoreTimer {
        node: usize,
        boot: u64,
    },
    /// A client's transports are connected.
    DataChannelOpen {
        client: usize,
        host: MemberId,
    },
    /// A client receives its room's response.
    Response(Response),
    /// A timer of a placement core.
    Tick {
        node: usize,
        boot: u64,
    },
    /// A node updates its view of the others.
    MembershipPoll {
        node: usize,
        boot: u64,
    },
    /// A node detects clients that have disconnected from it.
    DetectLostClients {
        node: usize,
        boot: u64,
    },
    /// A node encrypts packets and sends checkpoints.
    MediaTick {
        node: usize,
        boot: u64,
    },
    /// A node's link to another process ends.
    Lost {
        node: usize,
        boot: u64,
        member: MemberId,
    },
    /// A node starts after a crash.
    Boot {
        node: usize,
    },
    /// A paused node continues.
    Resume {
        node: usize,
    },
    /// All nodes update their jobs.
    Jobs(Service),
    /// A client checks its connection.
    ClientTick {
        client: usize,
    },
    /// An application starts a call, or checks the pending one.
    ApplicationTick {
        application: usize,
    },
    /// A client receives the new host of its room.
    ClientRedirected {
        client: usize,
        room: RoomName,
        host: usize,
        winner: MemberId,
        epoch: Epoch,
    },
    /// A random fault; its number determines the random choices.
    Fault {
        number: usize,
    },
    /// A client disappears and does not return.
    ClientVanishes {
        client: usize,
    },
    /// A client leaves and joins again later.
    ClientLeaves {
        client: usize,
    },
    /// An additional random fault without a number.
    ExtraFault,
    /// A node of a balanced cluster crashes.
    Crash {
        node: usize,
    },
    /// A fault during a migration; `other` is the far end of a failing link.
    MigrationFault {
        hit: MemberId,
        other: MemberId,
        kind: FaultKind,
    },
    /// Checks that a room is still at its host after its migration was cancelled.
    JudgeAborted {
        source: usize,
        boot: u64,
        room: RoomName,
        ends: u64,
        since: u64,
    },
    /// An operator moves a room.
    Move {
        number: usize,
    },
    /// A node runs its heartbeats.
    Heartbeats {
        node: usize,
        boot: u64,
    },
    /// A node finds that clients do not reach it, and drains.
    OutOfService {
        node: usize,
    },
    HealPartition,
    EndDrain {
        node: usize,
    },
}

/// A response on its way to a client.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) host: usize,
    pub(crate) boot: u64,
    /// The root or subroom that responds.
    pub(crate) room: RoomName,
    /// The number of the client's request.
    pub(crate) number: u64,
    pub(crate) answer: Answer,
    /// The standby whose acknowledgement the room had waited for.
    pub(crate) replica_store: Option<MemberId>,
}

/// The phase of a migration, seen from outside.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// The directory node has requested a replica.
    Requested,
    /// The target creates the replica.
    Replicating,
    /// The replica exists, and the directory node requests the freeze.
    Replicated,
    /// The source has frozen the room.
    Freezing,
    /// The source reports that the replica has every change.
    Synced,
    /// The directory node has committed, and no other node has received that yet.
    Committed,
    /// The target serves the room; the source may not have received that yet.
    Serving,
}

/// The node with the fault.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Victim {
    DirectoryNode,
    Source,
    Target,
}

/// The kind of fault.
#[derive(Clone, Copy, Debug)]
pub(crate) enum FaultKind {
    Crash,
    Pause,
    /// Its link to the next of the three nodes fails, with all messages on it.
    LinkLoss,
}

/// A fault that waits for a migration to reach a phase.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MigrationFault {
    pub(crate) after: u64,
    pub(crate) phase: Phase,
    pub(crate) victim: Victim,
    pub(crate) kind: FaultKind,
}
