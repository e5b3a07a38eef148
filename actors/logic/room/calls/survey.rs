//! The rooms and replicas that the living nodes hold. A room that moves or has lost its host is in no host's list for a moment,
//! but some node has its replica.

use serde::{Deserialize, Serialize};
use starling_cluster_types::View;
use starling_cluster_types::member::{Member, MemberId};
use starling_protocol::RoomName;
use std::collections::{BTreeMap, BTreeSet};

/// A room, or its replica, on one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HeldRoom {
    /// Name of the room.
    pub name: RoomName,
    /// The room's host, if this node only has a replica.
    pub replica_of: Option<MemberId>,
    /// This node is the host, and still searches for the room's document; or it was, and the new host has not confirmed its start.
    pub is_starting: bool,
}

/// The answers of all nodes.
#[derive(Debug)]
pub struct Survey {
    answers: BTreeMap<MemberId, Vec<HeldRoom>>,
    /// Every living node has answered.
    is_unanimous: bool,
}

impl Survey {
    /// Combines the answers; `None` if a room could be missing from all of them. One living node need not answer if another one
    /// besides this node does and accepts rooms, because then the silent node's rooms have a standby.
    #[must_use]
    pub fn of(view: &View, answers: BTreeMap<MemberId, Vec<HeldRoom>>) -> Option<Self> {
        let (answered, silent): (Vec<_>, Vec<_>) = view.living().partition(|member| answers.contains_key(&member.id));
        let is_standby = |member: &&Member| member.id != view.me && member.takes_rooms();
        (silent.is_empty() || (silent.len() == 1 && answered.iter().any(is_standby)))
            .then_some(Self { answers, is_unanimous: silent.is_empty() })
    }

    /// Names of all rooms that may exist.
    #[must_use]
    pub fn names(&self) -> BTreeSet<RoomName> {
        self.rooms().map(|room| room.name.clone()).collect()
    }

    /// Names of rooms that are starting, or whose host has not answered.
    #[must_use]
    pub fn unsettled(&self) -> BTreeSet<RoomName> {
        let unsettled = self.rooms().filter(|room| room.is_starting || self.lacks_host(room));
        unsettled.map(|room| room.name.clone()).collect()
    }

    /// Whether the room does not exist. A replica whose host has answered without the room is a leftover.
    #[must_use]
    pub fn is_absent(&self, name: &RoomName) -> bool {
        !self.rooms().any(|room| room.name == *name && (room.replica_of.is_none() || self.lacks_host(room)))
    }

    /// Whether every living node has answered, and none but `host` runs or starts the room.
    #[must_use]
    pub fn has_no_other_host(&self, name: &RoomName, host: &MemberId) -> bool {
        let mut others = self.answers.iter().filter(|(node, _)| *node != host).flat_map(|(_, rooms)| rooms);
        self.is_unanimous && !others.any(|room| room.name == *name && room.replica_of.is_none())
    }

    fn rooms(&self) -> impl Iterator<Item = &HeldRoom> {
        self.answers.values().flatten()
    }

    fn lacks_host(&self, room: &HeldRoom) -> bool {
        room.replica_of.as_ref().is_some_and(|host| !self.answers.contains_key(host))
    }
}
