//! Several placement cores with instant links and rooms that start and move at once.

use crate::tests::{TestNode, member, serving, view_of};
use crate::{
    BalanceReport, DrainMove, Effect, HostedRoom, Input, LocateError, Located, MoveCause, MoveRefusal, PlacementEvent,
    PlacementSettings, RoomHints,
};
use starling_cluster_types::View;
use starling_cluster_types::member::{LinkState, Load, Member, MemberId, NodeMetadata};
use starling_protocol::RoomName;
use starling_protocol::subroom::{self, is_subroom};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

const STEP_MS: u64 = 100;

/// The name of a room's subroom with this number.
pub(super) fn subroom_of(root: &str, number: usize) -> RoomName {
    subroom::name(&root.into(), &format!("SR_{number:012}"))
}

/// Nodes by number.
pub(super) struct Cluster {
    pub(super) nodes: Vec<TestNode>,
    pub(super) members: Vec<Member>,
    /// Participants that rooms report after a start.
    participants: BTreeMap<RoomName, u32>,
    /// Rooms that report subrooms after a start.
    roots: BTreeSet<RoomName>,
    pub(super) events: Vec<PlacementEvent>,
    /// The number of next freezes that fail.
    pub(super) failing_freezes: u32,
    requests: u64,
    report: Option<BalanceReport>,
    drain_moves: Vec<DrainMove>,
    located: BTreeMap<u64, Result<Located, LocateError>>,
    moved: BTreeMap<u64, Result<Located, MoveRefusal>>,
}

impl Cluster {
    /// A settled cluster of equal nodes.
    pub(super) fn new(nodes: usize, capacity: u32) -> Self {
        let ids: Vec<_> = (0..nodes).map(|node| member(&format!("ND_{node}"), 1)).collect();
        let settings = PlacementSettings { rebalance_percent: 15, ..PlacementSettings::default() };
        let mut cluster = Self {
            nodes: ids.iter().map(|id| TestNode::with_settings(id, &[], settings.clone())).collect(),
            members: ids.iter().map(|id| serving(id, id, capacity, Load::default())).collect(),
            participants: BTreeMap::new(),
            roots: BTreeSet::new(),
            events: Vec::new(),
            failing_freezes: 0,
            requests: 0,
            report: None,
            drain_moves: Vec::new(),
            located: BTreeMap::new(),
            moved: BTreeMap::new(),
        };

        cluster.gossip();
        cluster.run(1_000);
        cluster
    }

    pub(super) fn id(&self, node: usize) -> MemberId {
        self.members[node].id.clone()
    }

    pub(super) fn number(&self, id: &MemberId) -> usize {
        self.members.iter().position(|member| member.id == *id).unwrap()
    }

    pub(super) fn metadata(&mut self, node: usize) -> &mut NodeMetadata {
        self.members[node].metadata.as_mut().unwrap()
    }

    pub(super) fn living(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|node| self.members[*node].is_alive()).collect()
    }

    pub(super) fn view(&self, node: usize) -> Arc<View> {
        let mut members = self.members.clone();
        for (other, member) in members.iter_mut().enumerate() {
            member.link = if other == node { LinkState::Own } else { LinkState::Up };
        }
        view_of(&self.id(node), members)
    }

    /// Gives all nodes the present members.
    pub(super) fn gossip(&mut self) {
        let mut effects = VecDeque::new();
        for node in self.living() {
            let view = self.view(node);
            effects.extend(self.nodes[node].input(Input::View(view)).into_iter().map(|effect| (node, effect)));
        }
        self.perform(effects);
    }

    pub(super) fn input(&mut self, node: usize, input: Input) {
        let effects = self.nodes[node].input(input);
        self.perform(effects.into_iter().map(|effect| (node, effect)).collect());
    }

    pub(super) fn run(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds / STEP_MS {
            let mut effects = VecDeque::new();
            for node in self.living() {
                effects.extend(self.nodes[node].advance(STEP_MS).into_iter().map(|effect| (node, effect)));
            }
            self.perform(effects);
        }
    }

    fn perform(&mut self, mut effects: VecDeque<(usize, Effect)>) {
        while let Some((node, effect)) = effects.pop_front() {
            for (node, input) in self.inputs_for(node, effect) {
                effects.extend(self.nodes[node].input(input).into_iter().map(|effect| (node, effect)));
            }
        }
    }

    fn inputs_for(&mut self, node: usize, effect: Effect) -> Vec<(usize, Input)> {
        match effect {
            Effect::Send { to, message, .. } => {
                let to = self.number(&to);
                let received = (to, Input::Received { from: self.id(node), message });
                return Vec::from_iter(self.members[to].is_alive().then_some(received));
            }
            Effect::StartRoom { room, epoch, .. } | Effect::ServeRoom { room, epoch } => {
                let participants = self.participants.get(&room).copied().unwrap_or_default();
                return vec![
                    (node, Input::RoomLoad { room: room.clone(), participants, is_pinned: false }),
                    (node, Input::RoomSubrooms { room: room.clone(), has_subrooms: self.roots.contains(&room) }),
                    (node, Input::RoomStarted { room, epoch }),
                ];
            }
            Effect::PrepareRoom { room, epoch, .. } => return vec![(node, Input::Prepared { room, epoch })],
            Effect::FreezeRoom { room, epoch, .. } if self.failing_freezes > 0 => {
                self.failing_freezes -= 1;
                return vec![(node, Input::FreezeFailed { room, epoch })];
            }
            Effect::FreezeRoom { room, epoch, .. } => return vec![(node, Input::Synced { room, epoch })],
            Effect::Located { request, result } => drop(self.located.insert(request, result)),
            Effect::Moved { request, result } => drop(self.moved.insert(request, result)),
            Effect::Rebalanced { report, .. } => self.report = Some(report),
            Effect::DrainMoves { moves, .. } => self.drain_moves = moves,
            Effect::Event(event) => self.events.push(event),
            _ => {}
        }

        Vec::new()
    }

    /// Locates or creates a room, and returns its host.
    pub(super) fn locate(&mut self, asker: usize, room: &str, hints: RoomHints) -> Result<usize, LocateError> {
        self.requests += 1;
        let request = self.requests;
        self.input(asker, Input::Locate { request, room: room.into(), create: true, hints, failed_host: None });
        while !self.located.contains_key(&request) {
            self.run(STEP_MS);
        }
        self.located[&request].clone().map(|located| self.number(&located.host))
    }

    pub(super) fn move_room(&mut self, asker: usize, room: &str, to: Option<usize>) -> Result<usize, MoveRefusal> {
        self.requests += 1;
        let request = self.requests;
        self.input(
            asker,
            Input::Move { request, room: room.into(), to: to.map(|to| self.id(to)), cause: MoveCause::Ordered },
        );
        while !self.moved.contains_key(&request) {
            self.run(STEP_MS);
        }
        self.moved[&request].clone().map(|located| self.number(&located.host))
    }

    pub(super) fn rebalance(&mut self, asker: usize, is_preview: bool) -> BalanceReport {
        self.input(asker, Input::Rebalance { request: 1, is_preview });
        while self.report.is_none() {
            self.run(STEP_MS);
        }
        self.report.take().unwrap()
    }

    pub(super) fn preview_drain(&mut self, node: usize) -> Vec<DrainMove> {
        self.input(node, Input::ListDrainMoves { request: 1, is_preview: true });
        std::mem::take(&mut self.drain_moves)
    }

    /// Creates a room with participants at a given node. A room that is no subroom reports subrooms if `is_root`.
    pub(super) fn put(&mut self, node: usize, room: &str, participants: u32, is_root: bool) {
        self.locate(node, room, RoomHints::default()).unwrap();
        assert_eq!(self.move_room(node, room, Some(node)), Ok(node));
        self.participants.insert(room.into(), participants);
        self.input(node, Input::RoomLoad { room: room.into(), participants, is_pinned: false });
        if is_root {
            self.roots.insert(room.into());
            self.input(node, Input::RoomSubrooms { room: room.into(), has_subrooms: true });
        }
        self.run(1_000);
    }

    pub(super) fn rooms(&self, node: usize) -> Vec<HostedRoom> {
        self.nodes[node].snapshot().rooms
    }

    pub(super) fn hosts(&self, room: &str) -> Vec<usize> {
        self.living().into_iter().filter(|node| self.nodes[*node].hosted_epoch(room).is_some()).collect()
    }

    /// The number of subrooms of each node.
    pub(super) fn subrooms(&self) -> Vec<usize> {
        let count = |node| self.rooms(node).iter().filter(|hosted| is_subroom(&hosted.room)).count();
        (0..self.nodes.len()).map(count).collect()
    }
}
