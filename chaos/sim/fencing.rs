//! A model of the fencing of SRTP indices (`docs/design/continuity.md#checkpoints`). Each of four nodes may take over a
//! room's connections from their host, which is frozen, disconnected, killed or drained, or only suspected. No index
//! may encrypt two packets.

use crate::actors::{Connections, FencingBug, FencingMessage};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use starling_cluster_types::member::{BootId, MemberId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

const NODES: usize = 4;
/// One step of a history.
const STEP: Duration = Duration::from_millis(10);
/// The duration of a history: 20 seconds.
const STEPS: u64 = 2_000;
/// Most packets per step.
const PACKETS_MAX: u64 = 60;
/// One in this many messages is the last one on its link, and late.
const OVERTAKEN_ONE_IN: u32 = 20;

/// Statistics of one or more histories.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FencingReport {
    /// Encrypted packets.
    pub packets: u64,
    /// Takeovers of the connections by another node.
    pub takeovers: u64,
    /// Takeovers while the former host was still sending.
    pub beside: u64,
    /// Steps in which a host had no permitted index left.
    pub stopped: u64,
    /// Times that all clients had to connect again.
    pub reconnects: u64,
}

/// An index that encrypted two packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReusedIndex {
    /// The index.
    pub index: u64,
    /// The time in the history, milliseconds.
    pub at_ms: u64,
}

struct Node {
    id: MemberId,
    connections: Connections,
    frozen_until: u64,
    /// Messages that arrived while the node was frozen.
    waiting: VecDeque<(MemberId, FencingMessage)>,
    /// The last step in which this process encrypted packets.
    sent_at: Option<u64>,
}

struct History {
    random: SmallRng,
    bug: Option<FencingBug>,
    start: Instant,
    step: u64,
    nodes: Vec<Node>,
    /// Messages by the step of their arrival, in order. Each link preserves the order.
    wire: BTreeMap<(u64, u64), (MemberId, MemberId, FencingMessage)>,
    /// Messages sent so far: numbers that order those with the same step of arrival.
    order: u64,
    /// Arrival of the last message, by sender and receiver.
    link_free: BTreeMap<(usize, usize), u64>,
    /// Pairs of nodes without a link, and the end of the interruption.
    cut: BTreeMap<(usize, usize), u64>,
    /// Indices that have encrypted a packet with the current keys.
    encrypted: BTreeSet<u64>,
    report: FencingReport,
}

/// Runs one history.
///
/// # Errors
/// [`ReusedIndex`]: the first index that encrypted two packets.
pub fn simulate_fencing(seed: u64, bug: Option<FencingBug>, start: Instant) -> Result<FencingReport, ReusedIndex> {
    let mut history = History {
        random: SmallRng::seed_from_u64(seed),
        bug,
        start,
        step: 0,
        nodes: Vec::new(),
        wire: BTreeMap::new(),
        order: 0,
        link_free: BTreeMap::new(),
        cut: BTreeMap::new(),
        encrypted: BTreeSet::new(),
        report: FencingReport::default(),
    };

    for number in 0..NODES {
        let node = history.start_process(number, 1);
        history.nodes.push(node);
    }

    history.nodes[0].connections.host(0);
    while history.step < STEPS {
        history.step += 1;
        history.reconnect_clients();
        history.inject_fault();
        history.deliver();
        for node in 0..NODES {
            history.act(node)?;
        }
    }

    Ok(history.report)
}

impl History {
    fn now(&self) -> Instant {
        self.start + STEP * u32::try_from(self.step).unwrap_or(u32::MAX)
    }

    fn start_process(&self, number: usize, boot: u64) -> Node {
        let node_id = format!("ND_{number}").try_into().expect("a node id");
        let id = MemberId { node_id, boot_id: BootId::after(None, boot) };
        let connections = Connections::new(id.clone(), self.bug);
        Node { id, connections, frozen_until: 0, waiting: VecDeque::new(), sent_at: None }
    }

    fn any(&mut self) -> usize {
        self.random.random_range(0..NODES)
    }

    fn two_others(&mut self, node: usize) -> (MemberId, MemberId) {
        let first = (node + self.random.random_range(1..NODES)) % NODES;
        let second = (0..NODES).filter(|other| *other != node && *other != first);
        let second: Vec<usize> = second.collect();
        let second = second[self.random.random_range(0..second.len())];
        (self.nodes[first].id.clone(), self.nodes[second].id.clone())
    }

    /// When no node has the connections any more, clients create new ones with new keys.
    fn reconnect_clients(&mut self) {
        let node = self.any();
        let is_out = |node: &Node| node.waiting.is_empty() && !node.connections.is_involved();
        if self.wire.is_empty() && self.nodes.iter().all(is_out) {
            self.encrypted.clear();
            self.report.reconnects += 1;
            self.nodes[node].connections.host(0);
        }
    }

    /// Causes a random fault, or makes a node suspect one.
    fn inject_fault(&mut self) {
        let node = self.any();
        let now = self.now();
        let until = self.step + self.random.random_range(1..600);
        match self.random.random_range(0..400) {
            0..4 => self.nodes[node].frozen_until = until,
            4..8 => {
                let other = self.any();
                self.cut.insert((node.min(other), node.max(other)), until);
            }
            8..10 => {
                for other in (0..NODES).filter(|other| *other != node) {
                    self.cut.insert((node.min(other), node.max(other)), until);
                }
            }
            10 => {
                let boot = self.nodes[node].id.boot_id.number() + 1;
                self.nodes[node] = self.start_process(node, boot);
            }
            // A node with checkpoints takes over the room, because its host is believed to be dead.
            11..16 if self.nodes[node].frozen_until <= self.step => self.nodes[node].connections.take_over(now),
            16..18 if self.nodes[node].frozen_until <= self.step => {
                let (to, _) = self.two_others(node);
                self.nodes[node].connections.migrate(to, now);
            }
            18 if self.nodes[node].frozen_until <= self.step => {
                self.nodes[node].connections.cancel_migration();
                self.nodes[node].connections.cancel_takeover();
            }
            19..24 if self.nodes[node].frozen_until <= self.step => {
                let (standby, witness) = self.two_others(node);
                self.nodes[node].connections.set_candidates(standby, witness, now);
            }
            _ => {}
        }
    }

    fn deliver(&mut self) {
        while let Some(entry) = self.wire.first_entry().filter(|entry| entry.key().0 <= self.step) {
            let (to, from, message) = entry.remove();
            if let Some(node) = self.nodes.iter_mut().find(|node| node.id == to) {
                node.waiting.push_back((from, message));
            }
        }
    }

    /// One step of a node: it encrypts packets, handles its messages and sends its own. A frozen node does nothing.
    fn act(&mut self, number: usize) -> Result<(), ReusedIndex> {
        let now = self.now();
        if self.nodes[number].frozen_until > self.step {
            return Ok(());
        }

        let packets = self.random.random_range(0..PACKETS_MAX);
        let sends_checkpoint = self.random.random_bool(0.05);
        let is_lost = self.random.random_bool(0.01);
        let sees_members = self.random.random_bool(0.02);
        if sees_members {
            let (standby, witness) = self.two_others(number);
            if self.nodes[number].sent_at.is_none() {
                self.nodes[number].connections.set_candidates(standby, witness, now);
            }
        }

        // A frozen node first sends the packets in its sockets, and then reads its messages.
        self.send_packets(number, packets)?;
        while let Some((from, message)) = self.nodes[number].waiting.pop_front() {
            self.nodes[number].connections.receive(&from, message, now);
        }
        if sends_checkpoint || is_lost {
            self.nodes[number].connections.send_checkpoint(is_lost);
        }

        self.nodes[number].connections.tick(now);
        for (to, message) in self.nodes[number].connections.take_messages() {
            self.send(number, &to, message);
        }
        Ok(())
    }

    fn send_packets(&mut self, number: usize, packets: u64) -> Result<(), ReusedIndex> {
        let mut sent = 0;
        while sent < packets {
            let Some(index) = self.nodes[number].connections.encrypt() else { break };
            if !self.encrypted.insert(index) {
                return Err(ReusedIndex { index, at_ms: self.step * STEP.as_millis() as u64 });
            }
            sent += 1;
        }

        if sent > 0 {
            let recent = self.step.saturating_sub(10);
            if self.nodes[number].sent_at.is_none() {
                let others = self.nodes.iter().filter(|node| node.sent_at.is_some_and(|at| at >= recent)).count();
                self.report.takeovers += 1;
                self.report.beside += u64::from(others > 0);
            }
            self.nodes[number].sent_at = Some(self.step);
        }

        self.report.packets += sent;
        self.report.stopped += u64::from(sent < packets && self.nodes[number].connections.hosts());
        Ok(())
    }

    /// Sends a message. It is lost if the receiving process has ended or the link is interrupted.
    fn send(&mut self, from: usize, to: &MemberId, message: FencingMessage) {
        let Some(place) = self.nodes.iter().position(|node| node.id == *to) else { return };
        if self.cut.get(&(from.min(place), from.max(place))).is_some_and(|until| *until > self.step) {
            return;
        }

        let delay = self.random.random_range(1..30);
        let free = self.link_free.entry((from, place)).or_default();
        let arrival = (*free).max(self.step + delay);

        // The link is replaced, and the messages on the new one overtake this one.
        let late = if self.random.random_ratio(1, OVERTAKEN_ONE_IN) { self.random.random_range(30..300) } else { 0 };
        *free = arrival;
        self.order += 1;
        let sender = self.nodes[from].id.clone();
        self.wire.insert((arrival + late, self.order), (to.clone(), sender, message));
    }
}

impl FencingReport {
    /// Adds the statistics of another history.
    pub fn add(&mut self, other: Self) {
        self.packets += other.packets;
        self.takeovers += other.takeovers;
        self.beside += other.beside;
        self.stopped += other.stopped;
        self.reconnects += other.reconnects;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[expect(clippy::disallowed_methods, reason = "the start time does not matter")]
    fn all(seeds: u64, bug: Option<FencingBug>) -> (FencingReport, Option<(u64, ReusedIndex)>) {
        let mut report = FencingReport::default();
        let start = Instant::now();
        for seed in 0..seeds {
            match simulate_fencing(seed, bug, start) {
                Ok(encrypted) => report.add(encrypted),
                Err(repeated) => return (report, Some((seed, repeated))),
            }
        }
        (report, None)
    }

    #[test]
    fn no_index_is_sealed_twice_whatever_becomes_of_the_nodes() {
        const SEEDS: u64 = 1_000;
        let (report, repeated) = all(SEEDS, None);
        println!("{report:?}");
        assert_eq!(repeated, None);
        assert!(
            report.takeovers > 2 * SEEDS && report.beside > SEEDS / 10,
            "too few takeovers for a meaningful result: {report:?}"
        );
        assert!(report.stopped > 0 && report.packets > SEEDS * 10_000);
    }

    #[test]
    fn each_deliberate_bug_repeats_an_index() {
        for bug in
            [FencingBug::NoReserve, FencingBug::ReusesReserve, FencingBug::SkipsWitness, FencingBug::IgnoresSerial]
        {
            let (_, repeated) = all(300, Some(bug));
            println!("{bug:?}: {repeated:?}");
            assert!(repeated.is_some(), "{bug:?} is not detected");
        }
    }
}
