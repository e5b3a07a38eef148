//! Members of the cluster: identity, metadata, load, and state.

pub use crate::health::{Fault, Health};
pub use crate::problem::Problem;
use serde::{Deserialize, Serialize};
pub use starling_protocol::id::NodeId;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

/// Identifies one process of a node: its start in milliseconds since the epoch. Each later process of the node has a
/// higher id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct BootId(u64);

impl BootId {
    /// The id of a process that starts at `started_ms` (milliseconds since the epoch), higher than that of the
    /// `previous` process.
    #[must_use]
    pub fn after(previous: Option<Self>, started_ms: u64) -> Self {
        Self(previous.map_or(started_ms, |previous| started_ms.max(previous.0.saturating_add(1))))
    }

    /// The number.
    #[must_use]
    pub fn number(self) -> u64 {
        self.0
    }
}

/// One process of one node. A node that was restarted is another member.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct MemberId {
    /// The node's id, which stays the same over restarts.
    pub node_id: NodeId,
    /// The node's process.
    pub boot_id: BootId,
}

impl std::fmt::Display for MemberId {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}@{}", self.node_id, self.boot_id.number())
    }
}

/// Work that a node takes on (`--roles`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Hosts rooms.
    Room,
    /// Captures recordings.
    Record,
    /// Composes recordings.
    Transcode,
}

/// Largest load of a node (`--capacity`; detected by default).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capacity {
    /// Thousandths of a CPU core.
    pub cpu_millicores: u32,
    /// Outgoing megabits per second.
    pub egress_mbps: u32,
}

/// Current load of a node, rounded so that idle nodes have nothing to gossip.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Load {
    /// Thousandths of a CPU core that this process uses.
    pub cpu_millicores: u32,
    /// Outgoing megabits per second.
    pub egress_mbps: u32,
    /// Outgoing kilobits per second, for operators: `egress_mbps` is too coarse for a few small rooms.
    pub egress_kbps: u32,
    /// Hosted rooms.
    pub rooms: u32,
    /// Participants of hosted rooms.
    pub participants: u32,
    /// Recent scheduling delay of the node's control plane, milliseconds.
    pub control_lag_ms: u32,
    /// Recent time that datagrams waited for a media worker, milliseconds.
    pub media_lag_ms: u32,
    /// Work on recordings.
    pub recordings: RecordingLoad,
    /// Participants whose clients would notice a move of their room.
    pub noticing_participants: u32,
    /// Rooms that this process has refused for lack of capacity since its start.
    pub refused_rooms: u32,
    /// How far the node has reduced video because it is overloaded: 0 not at all, 1 no high layers, 2 lowest layers only,
    /// 3 also lowest frame rate, 4 only cameras of speakers, 5 no cameras, 6 shared screens at their lowest rate, 7 no video.
    pub shedding: u8,
    /// Telephone calls.
    pub calls: u32,
}

impl Load {
    /// CPU of the node with its ffmpeg processes. Placement counts only the node's own, because ffmpeg runs at a lower priority.
    #[must_use]
    pub fn total_cpu_millicores(&self) -> u32 {
        self.cpu_millicores.saturating_add(self.recordings.ffmpeg_millicores)
    }
}

/// A node's work on recordings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingLoad {
    /// Rooms that are being captured.
    pub capturing: u32,
    /// Captured recordings that wait to be composed.
    pub waiting: u32,
    /// Recordings that are being composed.
    pub composing: u32,
    /// Recordings that the node composes at the same time at most; 0 without the role `transcode`.
    pub slots: u32,
    /// Thousandths of a CPU core that the ffmpeg processes of compositions use.
    pub ffmpeg_millicores: u32,
    /// Recordings that the node captures at the same time at most; 0 = no limit.
    pub capture_slots: u32,
    /// Recordings of the node's rooms that have not started, because no node can store them.
    pub unstarted: u32,
    /// Thousandths of a CPU core that live streams have reserved. The node's load includes them.
    pub stream_millicores: u32,
    /// Thousandths of a CPU core that streams of the node's rooms need, which no node has free.
    pub waiting_stream_millicores: u32,
    /// Cores on which the node encodes parts of compositions; 0 without the role `transcode`.
    pub cores: u32,
    /// Minutes of one core that the waiting and running compositions still need; at least 1 if there is any.
    pub work_minutes: u32,
    /// Recordings of which the node encodes parts early, or for another node.
    pub assisting: u32,
}

/// Consecutive UDP ports of the media workers at one IP address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MediaAddresses {
    /// IP address.
    pub ip: IpAddr,
    /// First port.
    pub first: u16,
    /// Last port.
    pub last: u16,
}

impl MediaAddresses {
    /// Combines addresses with consecutive ports.
    #[must_use]
    pub fn ranges(mut addresses: Vec<SocketAddr>) -> Vec<Self> {
        addresses.sort_unstable();
        let mut ranges: Vec<Self> = Vec::new();
        for address in addresses {
            match ranges.last_mut() {
                Some(range) if range.ip == address.ip() && address.port().saturating_sub(range.last) <= 1 => {
                    range.last = address.port();
                }
                _ => ranges.push(Self { ip: address.ip(), first: address.port(), last: address.port() }),
            }
        }

        ranges
    }

    /// Whether the address is one of these.
    #[must_use]
    pub fn contains(&self, address: SocketAddr) -> bool {
        self.ip == address.ip() && (self.first..=self.last).contains(&address.port())
    }
}

/// A node's own description, which it gossips to the others. Keep it small.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeMetadata {
    /// The process that this metadata describes.
    pub member: MemberId,
    /// Region that the operator configured; may be empty.
    pub region: String,
    /// Rack or availability zone, whose machines may fail together; may be empty.
    pub zone: String,
    /// Version of the software.
    pub version: String,
    /// Work that the node takes on.
    pub roles: BTreeSet<Role>,
    /// Largest load.
    pub capacity: Capacity,
    /// Current load.
    pub load: Load,
    /// URL of the node's HTTP and WebSocket port as other nodes reach it, such as `http://10.0.0.1:7880`; may be empty.
    pub http: String,
    /// Addresses at which clients send media to the node. Relays of other nodes send to no other ones.
    pub media: Vec<MediaAddresses>,
    /// The node has a SIP port.
    pub has_telephone: bool,
    /// The node accepts rooms. False until it has joined the cluster.
    pub ready: bool,
    /// The node accepts no new rooms and migrates those that it hosts.
    pub draining: bool,
    /// Whether clients can use the node.
    pub health: Health,
    /// The problems that need an operator.
    pub problems: BTreeSet<Problem>,
    /// When the node last served before the whole cluster was off for months, milliseconds since the epoch.
    pub paused_since_ms: Option<i64>,
}

impl NodeMetadata {
    /// Metadata of a ready node with the role `room`, without capacity, load or addresses.
    #[must_use]
    pub fn new(member: MemberId) -> Self {
        Self {
            member,
            region: String::new(),
            zone: String::new(),
            version: String::new(),
            roles: BTreeSet::from([Role::Room]),
            capacity: Capacity::default(),
            load: Load::default(),
            http: String::new(),
            media: Vec::new(),
            has_telephone: false,
            ready: true,
            draining: false,
            health: Health::default(),
            problems: BTreeSet::new(),
            paused_since_ms: None,
        }
    }

    /// Starts or cancels a drain that an operator or the end of the process has requested.
    pub fn set_draining(&mut self, draining: bool) {
        self.health.is_out_of_service &= !draining;
        self.draining = draining || self.health.is_out_of_service;
    }

    /// Sets the health. A node that is out of service drains, so that nodes of every version move its rooms. A requested
    /// drain continues whatever the health is.
    pub fn set_health(&mut self, health: Health) {
        let is_requested = self.draining && !self.health.is_out_of_service;
        self.health = health;
        self.set_draining(is_requested);
    }
}

/// State of a member, derived from foca, its metadata, and the link to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MemberState {
    /// Alive.
    Serving,
    /// Alive, but suspected by a member, or the link to it is silent. It gets no new rooms.
    Suspect,
    /// Alive and draining. It gets no new rooms.
    Draining,
    /// Dead. Listed for a while, so that operators see it.
    Dead,
    /// Left the cluster on purpose. Listed for `LEFT_MEMBER_KEPT`.
    Left,
    /// Dead or left, and no longer listed for operators. It stays in the view, because other nodes may still redirect
    /// sessions to it, and those must learn that it is gone.
    Forgotten,
}

/// State of the link from this node to a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LinkState {
    /// This node itself.
    Own,
    /// No link.
    Down,
    /// The other side closed the link in the middle of its traffic, as an ending process does.
    Closed,
    /// Messages can be sent.
    Up,
    /// Connected, but without received data for longer than `LINK_SILENCE`.
    Silent,
    /// The member's heartbeats have stopped, for this node and another one. Its rooms continue elsewhere while it is still a member.
    #[serde(rename = "silent", skip_deserializing)]
    Unresponsive,
}

/// A member in a [`crate::View`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Member {
    /// The member's process.
    pub id: MemberId,
    /// Address of its cluster port, UDP and TCP.
    pub address: SocketAddr,
    /// State of the member.
    pub state: MemberState,
    /// State of the link to the member.
    pub link: LinkState,
    /// Round trip to the member, measured when the link was opened; zero for this node and before the first link.
    #[serde(skip)]
    pub round_trip: Duration,
    /// The member's metadata; `None` until the metadata of exactly this process has arrived.
    #[serde(rename = "facts")]
    pub metadata: Option<NodeMetadata>,
}

impl Member {
    /// True while foca considers the member alive. Such a member keeps its rooms, and serves as a directory node unless
    /// it drains.
    #[must_use]
    pub fn is_alive(&self) -> bool {
        !matches!(self.state, MemberState::Dead | MemberState::Left | MemberState::Forgotten)
    }

    /// The member's region; empty if it has none, or until its metadata has arrived.
    #[must_use]
    pub fn region(&self) -> &str {
        self.metadata.as_ref().map_or("", |metadata| &metadata.region)
    }

    /// The member's zone; empty if it has none, or until its metadata has arrived.
    #[must_use]
    pub fn zone(&self) -> &str {
        self.metadata.as_ref().map_or("", |metadata| &metadata.zone)
    }

    /// The member's health; without a fault until its metadata has arrived, and after its end.
    #[must_use]
    pub fn health(&self) -> Health {
        match &self.metadata {
            Some(metadata) if self.is_alive() => metadata.health,
            _ => Health::default(),
        }
    }

    /// The member's problems; none until its metadata has arrived, and after its end.
    pub fn problems(&self) -> impl Iterator<Item = Problem> {
        let metadata = if self.is_alive() { self.metadata.as_ref() } else { None };
        metadata.into_iter().flat_map(|metadata| metadata.problems.iter().copied())
    }

    /// True while the member is listed for operators.
    #[must_use]
    pub fn is_listed(&self) -> bool {
        self.state != MemberState::Forgotten
    }

    /// True if new rooms may be placed on the member: alive without suspicion, linked, ready, not draining, and with
    /// the role `room`.
    #[must_use]
    pub fn takes_rooms(&self) -> bool {
        let link = matches!(self.link, LinkState::Own | LinkState::Up);
        let able = self
            .metadata
            .as_ref()
            .is_some_and(|metadata| metadata.ready && !metadata.draining && metadata.roles.contains(&Role::Room));
        self.state == MemberState::Serving && link && able
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn boot_id_increases_when_the_clock_goes_back() {
        let first = BootId::after(None, 1_000);
        assert_eq!(first.number(), 1_000);
        assert_eq!(BootId::after(Some(first), 900).number(), 1_001);
        assert_eq!(BootId::after(Some(first), 2_000).number(), 2_000);
    }
}
