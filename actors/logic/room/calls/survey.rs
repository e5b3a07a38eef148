//! The rooms and replicas that the living nodes hold. A room that moves or has lost its host is in no host's list for a moment,
//! but some node has its replica.

use serde::{Deserialize, Serialize};
use starling_cluster_types::View;
use starling_cluster_types::member::{Member, MemberId};
use starling_placement::limits::ORPHAN_REPORT_MAX;
use starling_protocol::RoomName;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

/// A room, or its replica, on one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HeldRoom {
    /// Name of the room.
    pub name: RoomName,
    /// The room's host, if this node only has a replica.
    pub replica_of: Option<MemberId>,
    /// This node is the host, and still searches for the room's document; or it waits for the room to start at a new host.
    pub is_starting: bool,
}

/// The answer of one node.
#[derive(Clone, Debug, Default)]
pub struct Holdings {
    /// The node's rooms and replicas.
    pub rooms: Vec<HeldRoom>,
    /// The node's [`MemberLosses::has_recent`]. The asking node may have started after the loss.
    pub has_recent_loss: bool,
}

/// The latest end of a member. For a while after it, a room may have only one copy: its replica, or the room itself.
#[derive(Debug, Default)]
pub struct MemberLosses {
    living: BTreeSet<MemberId>,
    lost_at: Option<Instant>,
}

impl MemberLosses {
    /// Handles a change of the cluster.
    pub fn view_changed(&mut self, view: &View, now: Instant) {
        if self.is_lost_in(view) {
            self.lost_at = Some(now);
        }
        self.living = view.living().map(|member| member.id.clone()).collect();
    }

    /// Whether a room may still have only one copy. `view` may be later than the last change that was handled.
    #[must_use]
    pub fn has_recent(&self, view: &View, now: Instant) -> bool {
        self.is_lost_in(view) || self.lost_at.is_some_and(|at| now < at + ORPHAN_REPORT_MAX)
    }

    fn is_lost_in(&self, view: &View) -> bool {
        self.living.iter().any(|member| view.alive(member).is_none())
    }
}

/// The answers of all nodes.
#[derive(Debug)]
pub struct Survey {
    answers: BTreeMap<MemberId, Holdings>,
    /// Every living node has answered.
    is_unanimous: bool,
}

impl Survey {
    /// Combines the answers; `None` if a room could be missing from all of them. One living node need not answer if another one
    /// besides this node does and accepts rooms, because then the silent node's rooms have a standby. That does not hold after the
    /// recent loss of a member.
    #[must_use]
    pub fn of(view: &View, answers: BTreeMap<MemberId, Holdings>) -> Option<Self> {
        let (answered, silent): (Vec<_>, Vec<_>) = view.living().partition(|member| answers.contains_key(&member.id));
        let is_standby = |member: &&Member| member.id != view.me && member.takes_rooms();
        let has_recent_loss = answers.values().any(|answer| answer.has_recent_loss);
        let is_complete = match silent.len() {
            0 => true,
            1 => answered.iter().any(is_standby) && !has_recent_loss,
            _ => false,
        };
        is_complete.then_some(Self { answers, is_unanimous: silent.is_empty() })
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

    /// Whether a node has a replica of the room. The nodes do not answer at the same time, so a replica also looks like a leftover
    /// if the room has started at its host since that host answered.
    #[must_use]
    pub fn has_replica(&self, name: &RoomName) -> bool {
        self.rooms().any(|room| room.name == *name && room.replica_of.is_some())
    }

    /// Whether every living node has answered, and none but `host` runs or starts the room.
    #[must_use]
    pub fn has_no_other_host(&self, name: &RoomName, host: &MemberId) -> bool {
        let mut others = self.answers.iter().filter(|(node, _)| *node != host).flat_map(|(_, answer)| &answer.rooms);
        self.is_unanimous && !others.any(|room| room.name == *name && room.replica_of.is_none())
    }

    fn rooms(&self) -> impl Iterator<Item = &HeldRoom> {
        self.answers.values().flat_map(|answer| &answer.rooms)
    }

    fn lacks_host(&self, room: &HeldRoom) -> bool {
        room.replica_of.as_ref().is_some_and(|host| !self.answers.contains_key(host))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{node_metadata, now, view};
    use starling_cluster_types::member::BootId;

    fn answers(nodes: &[(&str, Holdings)]) -> BTreeMap<MemberId, Holdings> {
        nodes.iter().map(|(node, answer)| (node_metadata(node).member, answer.clone())).collect()
    }

    #[test]
    fn restart_of_a_member_is_a_recent_loss_for_a_while() {
        let before = view(&["ND_me", "ND_host"]);
        let mut restarted = before.clone();
        let host = restarted.members.get_mut(&node_metadata("ND_host").member.node_id).unwrap();
        host.id.boot_id = BootId::after(Some(host.id.boot_id), 0);
        let start = now();
        let mut losses = MemberLosses::default();

        losses.view_changed(&before, start);
        assert!(!losses.has_recent(&before, start));
        assert!(losses.has_recent(&restarted, start), "before the change is handled");

        losses.view_changed(&restarted, start);
        assert!(losses.has_recent(&restarted, start + ORPHAN_REPORT_MAX / 2));
        assert!(!losses.has_recent(&restarted, start + ORPHAN_REPORT_MAX));
    }

    #[test]
    fn silent_node_is_awaited_if_any_node_reports_a_recent_loss() {
        let view = view(&["ND_me", "ND_other", "ND_standby"]);
        let me = ("ND_me", Holdings::default());
        let calm = ("ND_other", Holdings::default());
        let after_loss = ("ND_other", Holdings { has_recent_loss: true, ..Holdings::default() });
        let standby = ("ND_standby", Holdings::default());

        assert!(Survey::of(&view, answers(&[me.clone(), calm])).is_some());
        assert!(Survey::of(&view, answers(&[me.clone(), after_loss.clone()])).is_none());
        assert!(Survey::of(&view, answers(&[me, after_loss, standby])).is_some());
    }

    #[test]
    fn replica_of_a_host_without_the_room_is_a_leftover() {
        let view = view(&["ND_me", "ND_host"]);
        let name = RoomName::from("lobby");
        let host = ("ND_host", Holdings::default());
        let without = Survey::of(&view, answers(&[("ND_me", Holdings::default()), host.clone()])).unwrap();
        assert!(without.is_absent(&name));
        assert!(!without.has_replica(&name));

        let replica_of = Some(node_metadata("ND_host").member);
        let rooms = vec![HeldRoom { name: name.clone(), replica_of, is_starting: false }];
        let with = Survey::of(&view, answers(&[("ND_me", Holdings { rooms, has_recent_loss: false }), host])).unwrap();
        assert!(with.is_absent(&name));
        assert!(with.has_replica(&name));
    }
}
