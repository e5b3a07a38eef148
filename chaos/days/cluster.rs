//! The placement cores of all machines, with instant links, and rooms that start and move at once.

use crate::timetable::Machine;
use starling_cluster_types::View;
use starling_cluster_types::member::{BootId, MemberId, MemberState, NodeId, NodeMetadata};
use starling_placement::{Effect, Input, PlacementCore, PlacementSettings};
use starling_protocol::RoomName;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Instant;

/// A machine with its latest process.
#[derive(Debug)]
pub(crate) struct Node {
    /// The metadata in the views of all nodes.
    pub(crate) metadata: NodeMetadata,
    /// `None` while the machine is off.
    pub(crate) core: Option<PlacementCore>,
    pub(crate) rooms: BTreeSet<RoomName>,
    has_run: bool,
}

/// All machines.
#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) nodes: Vec<Node>,
    pub(crate) now: Instant,
    /// The answers and events of the cores, with their nodes.
    pub(crate) outputs: Vec<(usize, Effect)>,
    /// Rooms that have started at a node, and have yet to report their participants.
    pub(crate) started: Vec<(usize, RoomName)>,
    settings: PlacementSettings,
    boots: u64,
}

impl Cluster {
    #[expect(clippy::disallowed_methods, reason = "the start time does not matter")]
    pub(crate) fn new(machines: &[Machine], settings: PlacementSettings) -> Self {
        let node = |(number, machine): (usize, &Machine)| {
            let node_id = NodeId::try_from(format!("n{number}")).expect("a valid node id");
            let metadata = NodeMetadata {
                capacity: machine.capacity,
                zone: machine.zone.clone(),
                ..NodeMetadata::new(MemberId { node_id, boot_id: BootId::after(None, 0) })
            };
            Node { metadata, core: None, rooms: BTreeSet::new(), has_run: false }
        };

        let nodes = machines.iter().enumerate().map(node).collect();
        Self { nodes, now: Instant::now(), outputs: Vec::new(), started: Vec::new(), settings, boots: 0 }
    }

    pub(crate) fn running(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|node| self.nodes[*node].core.is_some()).collect()
    }

    /// The running nodes that do not drain.
    pub(crate) fn serving(&self) -> Vec<usize> {
        self.running().into_iter().filter(|node| !self.nodes[*node].metadata.draining).collect()
    }

    pub(crate) fn find(&self, member: &MemberId) -> Option<usize> {
        self.nodes.iter().position(|node| node.core.is_some() && node.metadata.member == *member)
    }

    /// Starts a process. The others see it with the next gossip.
    pub(crate) fn start(&mut self, node: usize, seed: u64) {
        self.boots += 1;
        let Node { metadata, core, has_run, .. } = &mut self.nodes[node];
        metadata.member.boot_id = BootId::after(None, self.boots);
        metadata.load = Default::default();
        metadata.draining = false;
        *core = Some(PlacementCore::new(metadata.member.clone(), self.settings.clone(), seed));
        *has_run = true;
    }

    pub(crate) fn stop(&mut self, node: usize) {
        self.nodes[node].core = None;
        self.nodes[node].rooms.clear();
    }

    /// Gives all running nodes the present metadata.
    pub(crate) fn gossip(&mut self) {
        let view_of = |me: usize| {
            let members = self.nodes.iter().filter(|node| node.has_run).map(|node| node.metadata.clone());
            let mut view = View::of_serving(self.nodes[me].metadata.member.clone(), members);
            for node in &self.nodes {
                let Some(member) = view.members.get_mut(&node.metadata.member.node_id) else { continue };
                if node.core.is_none() {
                    member.state = MemberState::Dead;
                } else if node.metadata.draining {
                    member.state = MemberState::Draining;
                }
            }
            (me, Input::View(Arc::new(view)))
        };
        let views = self.running().into_iter().map(view_of).collect();
        self.deliver(views);
    }

    pub(crate) fn input(&mut self, node: usize, input: Input) {
        self.deliver(VecDeque::from([(node, input)]));
    }

    /// Advances the clock, with every tick that a core requests.
    pub(crate) fn run_until(&mut self, end: Instant) {
        loop {
            let deadline = |(number, node): (usize, &Node)| Some((node.core.as_ref()?.next_deadline()?, number));
            match self.nodes.iter().enumerate().filter_map(deadline).min() {
                Some((at, node)) if at <= end => {
                    self.now = self.now.max(at);
                    self.input(node, Input::Tick);
                }
                _ => break,
            }
        }
        self.now = end;
    }

    fn deliver(&mut self, mut inputs: VecDeque<(usize, Input)>) {
        let mut effects = Vec::new();
        while let Some((node, input)) = inputs.pop_front() {
            if let Some(core) = &mut self.nodes[node].core {
                core.handle(input, self.now, &mut effects);
            }
            inputs.extend(effects.drain(..).filter_map(|effect| self.perform(node, effect)));
        }
    }

    fn perform(&mut self, node: usize, effect: Effect) -> Option<(usize, Input)> {
        match effect {
            Effect::Send { to, message, .. } => {
                let from = self.nodes[node].metadata.member.clone();
                Some((self.find(&to)?, Input::Received { from, message }))
            }
            Effect::StartRoom { room, epoch, .. } | Effect::ServeRoom { room, epoch } => {
                self.nodes[node].rooms.insert(room.clone());
                self.started.push((node, room.clone()));
                Some((node, Input::RoomStarted { room, epoch }))
            }
            Effect::PrepareRoom { room, epoch, .. } => Some((node, Input::Prepared { room, epoch })),
            Effect::FreezeRoom { room, epoch, .. } => Some((node, Input::Synced { room, epoch })),
            Effect::Retire { room, .. } => {
                self.nodes[node].rooms.remove(&room);
                None
            }
            output => {
                self.outputs.push((node, output));
                None
            }
        }
    }
}
