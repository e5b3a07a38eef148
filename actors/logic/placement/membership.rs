//! The cluster as placement needs it: living members, the directory node of each room name, draining members.

use crate::rendezvous::{NodeKey, RoomKey, weight};
use crate::standby::{first_by_rank, is_draining, standby_among};
use starling_cluster_types::View;
use starling_cluster_types::member::{LinkState, Member, MemberId, MemberState, NodeMetadata};
use starling_protocol::RoomName;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Members with a share of the directory.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct DirectoryNodes(Vec<(NodeKey, MemberId)>);

impl DirectoryNodes {
    fn new(view: &View) -> Self {
        let staying: Vec<_> = view.living().filter(|member| !is_draining(member)).map(ranked).collect();
        Self(if staying.is_empty() { view.living().map(ranked).collect() } else { staying })
    }

    /// The directory node of a room name.
    pub(super) fn of(&self, room: &RoomName) -> Option<&MemberId> {
        first_by_rank(keys(&self.0), RoomKey::in_directory(room))
    }
}

/// A change of the living members, the directory nodes or the draining members.
#[derive(Debug)]
pub(super) struct Change {
    pub(super) directory_nodes_before: DirectoryNodes,
    /// A member has appeared that may host rooms of any name: this node was alone, or the member was considered ended,
    /// or it started before this node. A process that started later and is seen for the first time counts as empty.
    pub(super) may_bring_rooms: bool,
    /// A member has ended without a drain.
    pub(super) has_lost_member: bool,
}

/// The members of the latest view, grouped for placement.
#[derive(Debug, Default)]
pub(super) struct Membership {
    view: Option<Arc<View>>,
    living: BTreeSet<MemberId>,
    /// Members with a share of the directory: alive and not draining, or all living ones when all drain.
    directory_nodes: DirectoryNodes,
    /// Members that accept rooms. Their keys are kept, because hosts rank them for each room every second.
    able: Vec<(NodeKey, MemberId)>,
    draining: BTreeSet<MemberId>,
}

impl Membership {
    /// Stores a view; returns the change of the living members, the directory nodes or the draining members.
    pub(super) fn update(&mut self, mut view: Arc<View>) -> Option<Change> {
        // An unresponsive member counts as dead here, so that neither its rooms nor its share of the directory wait for the membership.
        if view.living().any(|member| member.link == LinkState::Unresponsive) {
            let members = Arc::make_mut(&mut view).members.values_mut();
            members.filter(|it| it.link == LinkState::Unresponsive).for_each(|it| it.state = MemberState::Dead);
        }

        let living: BTreeSet<MemberId> = view.living().map(|member| member.id.clone()).collect();
        let draining = view.living().filter(|member| is_draining(member)).map(|member| member.id.clone()).collect();
        let directory_nodes = DirectoryNodes::new(&view);
        let changed = living != self.living || draining != self.draining;
        let may_have_rooms = |id: &MemberId| id.boot_id <= view.me.boot_id || self.has_ended(id);
        let may_bring_rooms = self.living.len() < 2 || living.difference(&self.living).any(may_have_rooms);
        let has_lost_member = self.living.difference(&living).any(|id| !self.draining.contains(id));

        self.able = view.living().filter(|member| member.takes_rooms()).map(ranked).collect();
        self.view = Some(view);
        self.draining = draining;
        self.living = living;

        let directory_nodes_before = std::mem::replace(&mut self.directory_nodes, directory_nodes);
        changed.then_some(Change { directory_nodes_before, may_bring_rooms, has_lost_member })
    }

    /// Whether this node has a link to every living member.
    pub(super) fn is_linked(&self) -> bool {
        self.members()
            .filter(|member| member.is_alive())
            .all(|member| matches!(member.link, LinkState::Own | LinkState::Up))
    }

    pub(super) fn members(&self) -> impl Iterator<Item = &Member> {
        self.view.iter().flat_map(|view| view.members.values())
    }

    pub(super) fn living(&self) -> &BTreeSet<MemberId> {
        &self.living
    }

    pub(super) fn is_alive(&self, id: &MemberId) -> bool {
        self.living.contains(id)
    }

    /// Whether this process has ended, by this node's view: it is not alive, or a later process of its node is a
    /// member.
    pub(super) fn has_ended(&self, id: &MemberId) -> bool {
        let known = self.view.as_ref().and_then(|view| view.members.get(&id.node_id));
        known.is_some_and(|member| member.id.boot_id > id.boot_id || (member.id == *id && !member.is_alive()))
    }

    /// Whether the member's heartbeats have stopped, and the membership has not declared it dead yet.
    pub(super) fn is_unresponsive(&self, id: &MemberId) -> bool {
        self.link(id) == Some(LinkState::Unresponsive)
    }

    /// Whether messages of the member arrive.
    pub(super) fn is_reachable(&self, id: &MemberId) -> bool {
        matches!(self.link(id), Some(LinkState::Own | LinkState::Up))
    }

    /// That process, alive or not.
    pub(super) fn member(&self, id: &MemberId) -> Option<&Member> {
        self.view.as_ref()?.members.get(&id.node_id).filter(|member| member.id == *id)
    }

    fn link(&self, id: &MemberId) -> Option<LinkState> {
        self.member(id).map(|member| member.link)
    }

    /// Whether this node drains.
    pub(super) fn is_draining(&self) -> bool {
        self.view.as_ref().is_some_and(|view| self.draining.contains(&view.me))
    }

    /// Whether the member accepts rooms, by this node's view.
    pub(super) fn takes_rooms(&self, id: &MemberId) -> bool {
        self.member(id).is_some_and(Member::takes_rooms)
    }

    /// The metadata that this node publishes.
    pub(super) fn own_metadata(&self) -> Option<&NodeMetadata> {
        let view = self.view.as_ref()?;
        view.members.get(&view.me.node_id)?.metadata.as_ref()
    }

    /// Whether that living member drains.
    pub(super) fn is_member_draining(&self, id: &MemberId) -> bool {
        self.draining.contains(id)
    }

    /// Living members that drain.
    pub(super) fn draining(&self) -> impl Iterator<Item = &MemberId> {
        self.draining.iter()
    }

    /// Time that an exchange with this member needs on the network.
    pub(super) fn round_trip(&self, id: &MemberId) -> Duration {
        self.view.as_ref().map_or(Duration::ZERO, |view| view.round_trip(id))
    }

    /// The same for the most distant member.
    pub(super) fn longest_round_trip(&self) -> Duration {
        self.view.as_ref().map_or(Duration::ZERO, |view| view.longest_round_trip())
    }

    /// The directory node of a room name; `None` before the first view.
    pub(super) fn directory_node(&self, room: &RoomName) -> Option<&MemberId> {
        self.directory_nodes.of(room)
    }

    /// The member that plans the automatic moves for balance.
    pub(super) fn planner(&self) -> Option<&MemberId> {
        first_by_rank(keys(&self.directory_nodes.0), RoomKey::of(""))
    }

    /// The standby of a room at `host`, as [`crate::standby()`] selects it.
    pub(super) fn standby(&self, room: &RoomName, host: &MemberId) -> Option<MemberId> {
        standby_among(self.view.as_ref()?, keys(&self.able), keys(&self.directory_nodes.0), room, host)
    }

    /// The directory node of a room name, and the member that follows it when it leaves.
    pub(super) fn directory_and_successor(&self, room: &RoomName) -> [Option<&MemberId>; 2] {
        let room = RoomKey::in_directory(room);
        let mut best: [Option<(u64, &MemberId)>; 2] = [None, None];
        for (node, id) in &self.directory_nodes.0 {
            let ranked = Some((weight(*node, room), id));
            if ranked > best[0] {
                best = [ranked, best[0]];
            } else if ranked > best[1] {
                best[1] = ranked;
            }
        }

        best.map(|ranked| ranked.map(|(_, id)| id))
    }
}

fn ranked(member: &Member) -> (NodeKey, MemberId) {
    (NodeKey::of(&member.id.node_id), member.id.clone())
}

fn keys(members: &[(NodeKey, MemberId)]) -> impl Iterator<Item = (NodeKey, &MemberId)> + Clone {
    members.iter().map(|(key, id)| (*key, id))
}
