//! A node's placement state, for operators.

use crate::epoch::Epoch;
use serde::Serialize;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;

/// A node's placement state, for operators.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct PlacementSnapshot {
    /// Rooms that this node hosts, by name.
    pub rooms: Vec<HostedRoom>,
    /// Entries in this node's part of the directory, by room name.
    pub entries: Vec<DirectoryEntry>,
    /// Number of redirects for rooms that left this node.
    pub redirects: usize,
    /// Number of rooms with a recorded epoch.
    pub floors: usize,
    /// Number of pending locate requests of this node.
    pub locates: usize,
    /// Number of locate requests that wait at this directory node.
    pub waiting: usize,
    /// Migrations that this directory node controls, by room name.
    pub moves: Vec<MovingRoom>,
    /// Number of replicas for migrations to this node.
    pub prepared: usize,
    /// Whether this node drains. It may leave when `rooms` is empty and `prepared` is 0 (rule 12).
    pub draining: bool,
}

/// A migration that this directory node controls.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MovingRoom {
    /// The room's name.
    pub room: RoomName,
    /// The source.
    pub from: MemberId,
    /// The target.
    pub to: MemberId,
    /// The room's epoch at the target if the migration is committed.
    pub epoch: Epoch,
    /// Whether the room is frozen while the target receives the last changes.
    pub freezing: bool,
}

/// A room that this node hosts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HostedRoom {
    /// The room's name.
    pub room: RoomName,
    /// The room's epoch.
    pub epoch: Epoch,
    /// The last reported number of participants.
    pub participants: u32,
    /// The room's standby.
    pub standby: Option<MemberId>,
    /// Whether the room has reported subrooms.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_subrooms: bool,
}

/// An entry of the directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DirectoryEntry {
    /// The room's name.
    pub room: RoomName,
    /// The room's host.
    pub host: MemberId,
    /// The room's epoch.
    pub epoch: Epoch,
    /// The last registered number of participants.
    pub participants: u32,
    /// The last registered standby.
    pub standby: Option<MemberId>,
}

/// A room of this node, and where a drain takes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DrainMove {
    /// The room's name.
    pub room: RoomName,
    /// The number of participants.
    pub participants: u32,
    /// The target, or the reason why the room has none.
    pub to: Result<MemberId, String>,
}
