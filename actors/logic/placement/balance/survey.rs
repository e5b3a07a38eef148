//! The loads of the regions, and the rooms that their nodes list for a plan.

use crate::balance::plan::{Move, Node, plan};
use crate::cost::Cost;
use crate::membership::Membership;
use serde::{Deserialize, Serialize};
use starling_cluster_types::member::{MemberId, NodeMetadata};
use starling_protocol::RoomName;
use std::collections::BTreeMap;

/// A host's answer to [`crate::Message::ListRooms`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing {
    /// The rooms with participants, if they were requested.
    pub rooms: Vec<ListedRoom>,
    /// A room has just arrived or left, which the node's load may not show yet.
    pub is_settling: bool,
    /// The node has recently reduced video. It may have less capacity than it declares.
    pub was_overloaded: bool,
}

/// A room with its part of its host's measured load.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedRoom {
    /// The room's name.
    pub room: RoomName,
    /// The number of participants.
    pub participants: u32,
    /// Millionths of a core.
    pub cpu_microcores: u32,
    /// Outgoing kilobits per second.
    pub egress_kbps: u32,
    /// A client would have to resume.
    pub is_noticed: bool,
    /// A move would end a session.
    pub is_pinned: bool,
}

impl ListedRoom {
    pub(super) fn cost(&self) -> Cost {
        Cost {
            cpu_millicores: f64::from(self.cpu_microcores) / 1_000.0,
            egress_mbps: f64::from(self.egress_kbps) / 1_000.0,
        }
    }
}

/// The nodes of one region that accept rooms. A move to another region would take a room away from its people.
#[derive(Debug)]
pub(super) struct Region<'a> {
    pub(super) name: &'a str,
    pub(super) nodes: Vec<&'a NodeMetadata>,
    lowest: f64,
    limit: f64,
}

impl<'a> Region<'a> {
    /// All regions. In an even one, the shares of capacity differ by `limit` at most.
    pub(super) fn all(cluster: &'a Membership, limit: f64) -> impl Iterator<Item = Self> {
        let mut regions: BTreeMap<&str, Vec<&NodeMetadata>> = BTreeMap::new();
        for node in cluster.members().filter(|it| it.takes_rooms()).filter_map(|it| it.metadata.as_ref()) {
            regions.entry(&node.region).or_default().push(node);
        }

        regions.into_iter().map(move |(name, nodes)| {
            let lowest = nodes.iter().map(|node| share(node)).fold(f64::INFINITY, f64::min);
            Self { name, nodes, lowest, limit }
        })
    }

    pub(super) fn is_uneven(&self) -> bool {
        self.nodes.iter().any(|node| self.is_high(node))
    }

    /// Whether the node's share exceeds the lowest by more than the limit. Only such nodes give rooms away.
    pub(super) fn is_high(&self, node: &NodeMetadata) -> bool {
        share(node) - self.lowest > self.limit + f64::EPSILON
    }

    /// The moves of the listed rooms that `may_move`. A node that has not answered keeps its rooms, but may receive others.
    pub(super) fn plan(
        &self,
        listings: &BTreeMap<MemberId, Listing>,
        may_move: impl Fn(&ListedRoom) -> bool,
    ) -> Vec<Move> {
        // Without the least loaded node, rooms would take a detour and then rest there.
        let is_settling = |node: &&NodeMetadata| listings.get(&node.member).is_some_and(|listing| listing.is_settling);
        if self.nodes.iter().filter(|node| share(node) <= self.lowest).all(is_settling) {
            return Vec::new();
        }

        let silent = Listing::default();
        let node = |metadata: &&NodeMetadata| {
            let listing = listings.get(&metadata.member).unwrap_or(&silent);
            let is_source = self.is_high(metadata) && !listing.is_settling;
            Node {
                id: metadata.member.clone(),
                capacity: metadata.capacity,
                load: Cost::measured(&metadata.load),
                is_target: !listing.is_settling && !listing.was_overloaded && metadata.load.shedding == 0,
                rooms: listing.rooms.iter().filter(|room| is_source && may_move(room)).cloned().collect(),
            }
        };
        plan(self.nodes.iter().map(node).collect(), self.limit)
    }
}

/// The used share of the node's capacity, as measured.
pub(super) fn share(node: &NodeMetadata) -> f64 {
    Cost::measured(&node.load).utilisation(&node.capacity)
}
