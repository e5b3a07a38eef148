//! A simulated node: its placement core, its rooms, and its view of the cluster.

use crate::actors::{Connections, Replica, ReplicaStore, Room};
use crate::event::Event;
use starling_cluster_types::member::{BootId, MemberId, NodeId};
use starling_heartbeats::{Heartbeats, Message};
use starling_placement::{Epoch, PlacementCore};
use starling_protocol::RoomName;
use starling_room_logic::{LateReplicas, MemberLosses};
use std::collections::{BTreeMap, BTreeSet};

/// A simulated node.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) node_id: NodeId,
    /// Number of the current or last process, unique among all nodes.
    pub(crate) boot: u64,
    pub(crate) up: bool,
    /// Without a machine, the node does not start.
    pub(crate) has_machine: bool,
    /// The last process that has left the cluster on purpose.
    pub(crate) left_as: Option<u64>,
    /// Another process with the same node id.
    pub(crate) duplicate: Option<DuplicateNode>,
    /// The last crash ended only the process, so its peers receive a reset and refused connections.
    pub(crate) refused: bool,
    pub(crate) paused_until: u64,
    /// End of the last pause.
    pub(crate) resumed_at: u64,
    /// Events that arrived during a pause.
    pub(crate) held: Vec<Event>,
    pub(crate) ready_at: u64,
    pub(crate) draining: bool,
    pub(crate) heartbeats: Heartbeats,
    /// Datagrams for the heartbeats, with their senders.
    pub(crate) datagrams: Vec<(MemberId, Message)>,
    pub(crate) core: Option<PlacementCore>,
    pub(crate) rooms: BTreeMap<RoomName, Box<RoomActor>>,
    /// This node's information about each node, itself included.
    pub(crate) peers: Vec<Seen>,
    pub(crate) generation: u64,
    pub(crate) tick_at: Option<u64>,
    /// Greatest epoch per room that this process has served.
    pub(crate) served: BTreeMap<RoomName, Epoch>,
    /// Epochs of prepared replicas, by room.
    pub(crate) prepared: BTreeMap<RoomName, Epoch>,
    /// Start of the freeze, by room.
    pub(crate) frozen: BTreeMap<RoomName, u64>,
    /// Replicas of other nodes' rooms.
    pub(crate) replica_store: ReplicaStore,
    pub(crate) replica_store_timer_at: Option<u64>,
    pub(crate) losses: MemberLosses,
    /// Rooms that look for a replica to start from.
    pub(crate) starting: BTreeMap<RoomName, Starting>,
    /// Rooms that look for later replicas after their start.
    pub(crate) late_searches: BTreeMap<RoomName, LateSearch>,
    /// Rooms that moved to other nodes, by a number of their own.
    pub(crate) retired: BTreeMap<u64, Retired>,
    /// Connections of roots and subrooms, of which this node is the host, the standby or the witness.
    pub(crate) connections: BTreeMap<RoomName, Connections>,
    /// Number of times that each room ended here or moved away.
    pub(crate) ends: BTreeMap<RoomName, u64>,
    /// Moves that this node's operators wait for.
    pub(crate) moves: BTreeSet<u64>,
    /// The node has reported that it is drained.
    pub(crate) reported_drained: bool,
}

/// A process with the node id of a running node, as on a machine restored from an image. It ends once it detects that.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DuplicateNode {
    pub(crate) boot: u64,
    pub(crate) ends_at: u64,
}

/// A room's actor.
#[derive(Debug)]
pub(crate) struct RoomActor {
    /// Connected clients with their `PA_…`.
    pub(crate) participants: BTreeMap<usize, String>,
    pub(crate) began: u64,
    pub(crate) timer_at: Option<u64>,
    pub(crate) core: Room,
}

/// A room that started without the replicas of some nodes.
#[derive(Debug)]
pub(crate) struct LateSearch {
    /// The epoch under which it started.
    pub(crate) epoch: Epoch,
    pub(crate) replicas: LateReplicas,
    pub(crate) ends_at: u64,
}

/// A room that moved to another node and serves no clients.
#[derive(Debug)]
pub(crate) struct Retired {
    pub(crate) room: RoomName,
    pub(crate) actor: Box<RoomActor>,
    /// The room has been transferred completely.
    pub(crate) is_transferred: bool,
}

/// A room that looks for a replica.
#[derive(Debug)]
pub(crate) struct Starting {
    /// Placements that wait for the room.
    pub(crate) epochs: Vec<Epoch>,
    /// The latest replica so far.
    pub(crate) found: Option<Replica>,
    /// Nodes that have not answered yet.
    pub(crate) awaited: BTreeSet<usize>,
    /// Nodes that have answered.
    pub(crate) answered: BTreeSet<MemberId>,
    /// The node with the replica that the directory node named.
    pub(crate) replica_at: Option<usize>,
    /// Until then the room waits for slow nodes, unless it has a replica.
    pub(crate) gives_up_at: u64,
    /// The previous host was lost.
    pub(crate) is_rescued: bool,
}

/// A node's information about a peer.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seen {
    /// The boot id of the peer, if it is alive.
    pub(crate) boot: Option<u64>,
    /// A change that this node has not detected yet.
    pub(crate) differs: Option<Differs>,
    /// Start of the link's silence.
    pub(crate) silent_since: Option<u64>,
    pub(crate) silent: bool,
    pub(crate) linked: bool,
    pub(crate) metadata: SeenMetadata,
    /// Time of the next update of `metadata`: gossip is late.
    pub(crate) metadata_at: u64,
}

/// A change of a peer that a node has not detected yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Differs {
    /// The actual process of the peer; `None` = no process can be reached.
    pub(crate) truth: Option<u64>,
    /// The node detects the change at this time.
    pub(crate) seen_at: u64,
}

/// A peer's metadata, as last received.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SeenMetadata {
    pub(crate) boot: u64,
    pub(crate) ready: bool,
    pub(crate) draining: bool,
    pub(crate) rooms: u32,
    pub(crate) participants: u32,
    /// Measured load of a crowded node.
    pub(crate) egress_mbps: u32,
}

impl Node {
    pub(crate) fn new(node_id: NodeId, nodes: usize) -> Self {
        Self {
            node_id,
            boot: 0,
            up: false,
            has_machine: true,
            left_as: None,
            duplicate: None,
            refused: false,
            paused_until: 0,
            resumed_at: 0,
            held: Vec::new(),
            replica_store: ReplicaStore::default(),
            replica_store_timer_at: None,
            losses: MemberLosses::default(),
            starting: BTreeMap::new(),
            late_searches: BTreeMap::new(),
            retired: BTreeMap::new(),
            ends: BTreeMap::new(),
            connections: BTreeMap::new(),
            ready_at: 0,
            draining: false,
            heartbeats: Heartbeats::default(),
            datagrams: Vec::new(),
            core: None,
            rooms: BTreeMap::new(),
            peers: vec![Seen::default(); nodes],
            generation: 0,
            tick_at: None,
            served: BTreeMap::new(),
            prepared: BTreeMap::new(),
            frozen: BTreeMap::new(),
            moves: BTreeSet::new(),
            reported_drained: false,
        }
    }

    pub(crate) fn runs(&self, now: u64) -> bool {
        self.up && self.paused_until <= now
    }

    pub(crate) fn member(&self) -> MemberId {
        self.member_of(self.boot)
    }

    /// Whether the member is this node's current or last process.
    pub(crate) fn is(&self, member: &MemberId) -> bool {
        member.boot_id.number() == self.boot && member.node_id == self.node_id
    }

    pub(crate) fn member_of(&self, boot: u64) -> MemberId {
        MemberId { node_id: self.node_id.clone(), boot_id: BootId::after(None, boot) }
    }

    pub(crate) fn metadata(&self, now: u64) -> SeenMetadata {
        let participants: usize = self.rooms.values().map(|room| room.participants.len()).sum();
        let tenths: u32 = self.rooms.values().map(|room| egress_tenths(room.participants.len())).sum();
        SeenMetadata {
            boot: self.boot,
            ready: now >= self.ready_at,
            draining: self.draining,
            rooms: u32::try_from(self.rooms.len()).unwrap_or(u32::MAX),
            participants: u32::try_from(participants).unwrap_or(u32::MAX),
            egress_mbps: tenths.div_ceil(10),
        }
    }
}

/// Load of a room with this many participants, tenths of a megabit per second.
pub(crate) fn egress_tenths(participants: usize) -> u32 {
    u32::try_from(participants * participants.saturating_sub(1) * 6).unwrap_or(u32::MAX)
}
