//! Random faults, and their repair at the end of a history.

use crate::actors::ReplicaStore;
use crate::event::Event;
use crate::invariant::acknowledged::REPLICATED_AGAIN_MS;
use crate::media::MEDIA_MS;
use crate::node::{DuplicateNode, Seen};
use crate::world::World;
use rand::RngExt;
use starling_placement::limits::REBALANCE_PERCENT;
use starling_placement::{Input, PlacementCore, PlacementSettings};
use starling_room_logic::MemberLosses;
use std::collections::{BTreeMap, BTreeSet};

/// Time from a node's start until it is ready for rooms, milliseconds: by then it has joined the cluster.
pub(crate) const READY_MS: u64 = 800;
/// Time within which a duplicate, a process with the node id of another one, detects that and ends, milliseconds.
const DUPLICATE_ENDS_MS: u64 = 5_000;

/// Time after which a partition has no effects any more, because all rooms with two hosts are merged, milliseconds.
const MERGED_AFTER_MS: u64 = 10_000;

impl World {
    /// Causes a random fault.
    pub(crate) fn fault(&mut self) {
        let node = self.random.random_range(0..self.nodes.len());
        match self.random.random_range(0..10) {
            0 | 1 => self.crash(node),
            2 => self.partition(),
            3 => self.pause(node),
            4 => self.break_link(node),
            5 => self.start_duplicate(node),
            6 => self.cut_private_link(node),
            7 => self.cut_public_link(node),
            8 => self.overload(node),
            _ => self.drain(node),
        }
    }

    /// Ends a node's process with everything in its memory, unless it is the last one. The node starts again later. In
    /// half of the cases only the process dies, and the machine refuses connections, which other nodes detect sooner.
    /// The others are power losses.
    pub(crate) fn crash(&mut self, node: usize) {
        let up = self.nodes.iter().filter(|node| node.up).count();
        if !self.nodes[node].up || up <= 1 {
            return;
        }

        self.report.faults[0] += 1;
        self.narrate(format_args!("node {node} crashes ({})", self.nodes[node].member()));
        let refused = self.random.random_bool(0.5);
        self.end_process(node, refused);

        // In a balanced plan nodes stay away for longer, so that loads become uneven.
        let late = if self.plan.balanced { 60_000 } else { 0 };
        let back = self.now + late + self.random.random_range(300..10_000);
        self.schedule(back, Event::Boot { node });
    }

    /// Ends a running node's process. `refused`: its machine refuses connections afterwards.
    pub(crate) fn end_process(&mut self, node: usize, refused: bool) {
        self.record_fault(self.now, false);
        self.judge_death(node);
        self.crashed_at = self.now;
        self.note_two_hosts(node);

        let dead = &mut self.nodes[node];
        dead.up = false;
        dead.refused = refused;
        dead.core = None;
        dead.tick_at = None;
        dead.duplicate = None;
        dead.rooms.clear();
        dead.prepared = BTreeMap::new();
        dead.frozen = BTreeMap::new();
        dead.moves = BTreeSet::new();
        dead.replica_store = ReplicaStore::default();
        dead.replica_store_timer_at = None;
        dead.losses = MemberLosses::default();
        dead.starting = BTreeMap::new();
        dead.retired = BTreeMap::new();
        dead.late_searches = BTreeMap::new();
        dead.connections = BTreeMap::new();

        let member = dead.member();
        for event in std::mem::take(&mut dead.held) {
            self.schedule(self.now, event);
        }

        for peer in (0..self.nodes.len()).filter(|peer| *peer != node) {
            self.network.break_link(node, peer, self.now);
            if refused && self.network.same_side(node, peer) && self.nodes[peer].up {
                let boot = self.nodes[peer].boot;
                let at = self.now + self.random.random_range(1..20);
                self.schedule(at, Event::Lost { node: peer, boot, member: member.clone() });
            }
        }
    }

    /// Starts a new process of a node.
    pub(crate) fn boot(&mut self, node: usize) {
        if self.nodes[node].up || !self.nodes[node].has_machine {
            return;
        }

        // A node that has just started has no replicas yet.
        self.record_fault(self.now, false);
        self.boots += 1;
        let seed: u64 = self.random.random();
        let peers = self.nodes.len();
        let rebalance_percent = if self.plan.balanced { REBALANCE_PERCENT } else { 0 };
        let settings = PlacementSettings { rebalance_percent, ..PlacementSettings::default() };
        let born = &mut self.nodes[node];
        born.boot = self.boots;
        born.up = true;
        born.paused_until = 0;
        born.ready_at = self.now + READY_MS;
        born.draining = false;
        born.peers = vec![Seen::default(); peers];
        born.rooms = BTreeMap::new();
        born.served = BTreeMap::new();
        born.tick_at = None;
        (born.heartbeats, born.datagrams) = Default::default();
        born.generation = 1;
        born.core = Some(PlacementCore::new(born.member(), settings, seed));

        let boot = born.boot;
        self.narrate(format_args!("node {node} starts as {}", self.nodes[node].member()));
        self.nodes[node].peers[node].metadata = self.nodes[node].metadata(self.now);

        let view = self.view_for_core(node);
        self.input(node, Input::View(view));
        self.schedule(self.now + 1, Event::MembershipPoll { node, boot });
        self.schedule(self.now + 1, Event::Heartbeats { node, boot });
        self.schedule(self.now + 500, Event::DetectLostClients { node, boot });

        if self.has_subrooms() {
            self.schedule(self.now + MEDIA_MS, Event::MediaTick { node, boot });
        }
    }

    /// Splits the nodes into two sides. Each client reaches one side, or both.
    fn partition(&mut self) {
        self.report.faults[1] += 1;
        for node in 0..self.nodes.len() {
            self.network.side[node] = self.random.random_range(0..2);
        }

        for client in &mut self.clients {
            client.side = match self.random.random_range(0..3) {
                0 => None,
                side => Some(side - 1),
            };
        }

        self.schedule_healing();
    }

    /// Cuts one node off from the others, but not from clients.
    fn cut_private_link(&mut self, node: usize) {
        self.report.faults[6] += 1;
        self.network.side.fill(0);
        self.network.side[node] = 1;
        self.clients.iter_mut().for_each(|client| client.side = None);
        self.schedule_healing();
    }

    /// Cuts one node off from clients, but not from the others. It drains once it has noticed.
    fn cut_public_link(&mut self, node: usize) {
        self.report.faults[7] += 1;
        let noticed = self.now + self.random.random_range(1_000..3_000);
        let until = self.now + self.random.random_range(500..8_000);
        self.record_fault(until, true);
        self.narrate(format_args!("no client reaches node {node} until {until}"));
        self.network.private_until[node] = until;
        self.schedule(noticed, Event::OutOfService { node });
        self.schedule(until, Event::EndDrain { node });
    }

    /// Delays a node's messages, but not its heartbeats. It may miss a directory node's probe, so that a room gets a second host.
    fn overload(&mut self, node: usize) {
        self.report.faults[8] += 1;
        let until = self.now + self.random.random_range(1_000..7_000);
        self.record_fault(until, true);
        self.narrate(format_args!("node {node} is overloaded until {until}"));
        self.network.slow_until[node] = until;
    }

    fn schedule_healing(&mut self) {
        let heals = self.now + self.random.random_range(500..self.plan.partition_max_ms);
        let sides = self.network.side.clone();
        self.narrate(format_args!("partition {sides:?} until {heals}"));
        self.record_fault(heals, true);
        self.schedule(heals, Event::HealPartition);
    }

    pub(crate) fn heal_partition(&mut self) {
        self.record_fault(self.now, true);
        self.narrate(format_args!("heal"));
        self.network.side.fill(0);
        for client in &mut self.clients {
            client.side = None;
        }
    }

    /// Stops a node's process for a while. It handles what arrived meanwhile when it continues.
    pub(crate) fn pause(&mut self, node: usize) {
        // A second pause never ends the first one earlier: pending work is due at the end of the first.
        self.report.faults[2] += 1;
        let until = self.now + self.random.random_range(300..12_000);
        self.record_fault(until, true);
        self.narrate(format_args!("node {node} pauses until {until}"));
        self.nodes[node].paused_until = self.nodes[node].paused_until.max(until);
        self.schedule(until, Event::Resume { node });
    }

    /// A link fails together with its messages, and returns later.
    fn break_link(&mut self, node: usize) {
        let peer = (node + self.random.random_range(1..self.nodes.len())) % self.nodes.len();
        self.break_link_to(node, peer);
    }

    pub(crate) fn break_link_to(&mut self, node: usize, peer: usize) {
        self.report.faults[3] += 1;
        let until = self.now + self.random.random_range(20..2_500);
        self.record_fault(until, true);
        self.narrate(format_args!("fault: link {node}-{peer} broken until {until}"));
        self.network.break_link(node, peer, until);

        for (one, other) in [(node, peer), (peer, node)] {
            let boot = self.nodes[one].boot;
            let member = self.nodes[other].member();
            self.schedule(self.now, Event::Lost { node: one, boot, member });
        }
    }

    /// Starts another process with the id of a running node.
    fn start_duplicate(&mut self, node: usize) {
        if !self.nodes[node].up {
            return;
        }

        self.report.faults[5] += 1;
        self.boots += 1;
        let copy =
            DuplicateNode { boot: self.boots, ends_at: self.now + self.random.random_range(500..DUPLICATE_ENDS_MS) };
        self.record_fault(copy.ends_at, true);
        self.narrate(format_args!("node {node} has a duplicate: {copy:?}"));
        self.nodes[node].duplicate = Some(copy);
    }

    fn drain(&mut self, node: usize) {
        self.report.faults[4] += 1;
        self.nodes[node].draining = true;
        let ends = self.now + self.random.random_range(1_000..8_000);
        self.narrate(format_args!("node {node} drains until {ends}"));
        self.schedule(ends, Event::EndDrain { node });
    }

    pub(crate) fn heal_everything(&mut self) {
        self.healed = true;
        self.network.private_until.fill(0);
        self.network.slow_until.fill(0);
        self.heal_partition();

        for node in 0..self.nodes.len() {
            self.boot(node);
            let healed = &mut self.nodes[node];
            healed.paused_until = healed.paused_until.min(self.now);
            healed.draining = false;
            healed.duplicate = None;
            self.schedule(self.now, Event::Resume { node });
        }
    }

    /// Records a fault that lasts until then; `splits` = rooms may have two hosts afterwards.
    pub(crate) fn record_fault(&mut self, until: u64, splits: bool) {
        if self.disturbed_until < self.now {
            self.note_replicated();
        }

        let again = until + REPLICATED_AGAIN_MS;
        self.disturbed_until = self.disturbed_until.max(again);
        if splits {
            self.split_at = self.split_at.max(Some(until));
        }
        if until > self.now {
            self.exempt_unreplicated();
        }
    }

    /// Whether rooms may have had two hosts at any time since `since`.
    pub(crate) fn was_split_since(&self, since: u64) -> bool {
        self.split_at.is_some_and(|at| at + MERGED_AFTER_MS >= since)
    }
}
