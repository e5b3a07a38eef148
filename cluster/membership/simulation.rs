//! Memberships in a simulated network with virtual time, packet loss, delays, partitions, stalls and deaths, for tests
//! and benchmarks. The same random seed gives the same history.

use super::{Membership, MembershipChange, Output};
use crate::encryption::OVERHEAD_BYTES;
use crate::limits::SWIM_PAYLOAD_BYTES_MAX;
use crate::member::{BootId, MemberId, NodeId};
use bytes::Bytes;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

/// IP address of the first node.
const FIRST_IP: u32 = Ipv4Addr::new(10, 0, 0, 1).to_bits();
/// Bytes of the UDP and IPv4 headers.
const HEADER_BYTES: usize = 28;

/// The network with its nodes.
#[derive(Debug)]
pub struct Net {
    /// The virtual time.
    pub now: Instant,
    /// All nodes that were ever added.
    pub nodes: Vec<Node>,
    /// Share of datagrams that are lost.
    pub loss: f64,
    /// Models pushes of metadata: a node sends one to each new member, which announces itself to an unknown sender.
    pub has_pushes: bool,
    /// Changes of the memberships: time, reporting node, change.
    pub log: Vec<(Instant, usize, MembershipChange)>,
    /// Sent datagrams of foca.
    pub datagrams: u64,
    /// Their bytes, including encryption, UDP and IPv4 headers.
    pub bytes: u64,
    /// Datagrams that their receivers refused.
    pub refused: u64,
    seed: u64,
    pub(super) rng: SmallRng,
    in_flight: BTreeMap<(Instant, u64), (usize, Packet)>,
    wakes: BTreeSet<(Instant, usize)>,
    sent: u64,
}

/// One node of the network.
#[derive(Debug)]
pub struct Node {
    /// Membership of its latest process.
    pub membership: Membership,
    /// False before its start and after its end.
    pub alive: bool,
    /// Side of a partition; datagrams cross only between nodes of the same side.
    pub side: usize,
    /// The node receives nothing, but its datagrams arrive.
    pub is_deaf: bool,
    boot: u64,
    paused_until: Option<Instant>,
    wake_at: Option<Instant>,
    /// Packets that arrived during a pause.
    socket: Vec<Packet>,
}

#[derive(Debug)]
enum Packet {
    Foca(Bytes),
    Push { from: SocketAddr },
}

/// Address of a node.
#[must_use]
pub fn address(node: usize) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::from_bits(FIRST_IP + node as u32), 7946))
}

/// Id of a node's process.
#[must_use]
pub fn member(node: usize, boot: u64) -> MemberId {
    let node_id = NodeId::try_from(format!("ND_testing{node:05}")).expect("letters and digits make a node id");
    MemberId { node_id, boot_id: BootId::after(None, 1_790_000_000_000 + boot) }
}

impl Net {
    /// Creates nodes without starting them. The first three are the seeds of all.
    #[must_use]
    pub fn starting_at(now: Instant, nodes: usize, loss: f64, seed: u64) -> Self {
        let mut net = Self {
            now,
            nodes: Vec::new(),
            loss,
            has_pushes: false,
            log: Vec::new(),
            datagrams: 0,
            bytes: 0,
            refused: 0,
            seed,
            rng: SmallRng::seed_from_u64(seed),
            in_flight: BTreeMap::new(),
            wakes: BTreeSet::new(),
            sent: 0,
        };
        net.nodes = (0..nodes).map(|node| Node { alive: false, ..net.boot(node, 0, nodes) }).collect();

        net
    }

    fn boot(&self, node: usize, boot: u64, nodes: usize) -> Node {
        let random = self.seed * 1_000 + node as u64 + boot * 77;
        let mut membership = Membership::new(member(node, boot), address(node), random, self.now);
        membership.set_seeds((0..nodes.min(3)).map(address));
        Node {
            membership,
            alive: true,
            side: 0,
            is_deaf: false,
            boot,
            paused_until: None,
            wake_at: None,
            socket: Vec::new(),
        }
    }

    /// Starts all nodes, one each 20 ms.
    pub fn start_all(&mut self) {
        for node in 0..self.nodes.len() {
            self.nodes[node] = Node { side: self.nodes[node].side, ..self.boot(node, 0, self.nodes.len()) };
            self.run(Duration::from_millis(20));
        }
    }

    /// Starts a further node, with a later boot id than all that were added before, and returns its number.
    pub fn add(&mut self) -> usize {
        let node = self.nodes.len();
        self.nodes.push(self.boot(node, node as u64, node + 1));
        node
    }

    /// Ends a node's process without a word to the others.
    pub fn kill(&mut self, node: usize) {
        self.nodes[node].alive = false;
    }

    /// Starts the next process of a node.
    pub fn restart(&mut self, node: usize) {
        self.nodes[node] = self.boot(node, self.nodes[node].boot + 1, self.nodes.len());
    }

    /// Stalls a node's process.
    pub fn pause(&mut self, node: usize, time: Duration) {
        self.nodes[node].paused_until = Some(self.now + time);
    }

    /// Calls a function of a node's membership and handles its outputs.
    pub fn at<T>(&mut self, node: usize, act: impl FnOnce(&mut Membership, Instant) -> T) -> T {
        let result = act(&mut self.nodes[node].membership, self.now);
        while let Some(output) = self.nodes[node].membership.poll_output() {
            match output {
                Output::Send { to, payload } => {
                    assert!(payload.len() <= SWIM_PAYLOAD_BYTES_MAX, "{} bytes", payload.len());
                    self.datagrams += 1;
                    self.bytes += (payload.len() + OVERHEAD_BYTES + HEADER_BYTES) as u64;
                    self.send(node, to, Packet::Foca(payload));
                }
                Output::Changed(change) => {
                    if self.has_pushes
                        && let MembershipChange::Up { address: to, .. } = &change
                    {
                        self.send(node, *to, Packet::Push { from: address(node) });
                    }
                    self.log.push((self.now, node, change));
                }
            }
        }

        self.schedule(node);
        result
    }

    /// Numbers of the living nodes.
    pub fn living(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes.len()).filter(|node| self.nodes[*node].alive)
    }

    /// True if the members of every living node are exactly the living nodes.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let living: Vec<&MemberId> = self.living().map(|node| self.nodes[node].membership.me()).collect();
        self.living().map(|node| &self.nodes[node].membership).all(|membership| {
            let others = living.iter().filter(|id| **id != membership.me());
            membership.swim.num_members() + 1 == living.len()
                && membership.members().zip(others).all(|((known, ..), id)| known == **id)
        })
    }

    /// Advances the time.
    pub fn run(&mut self, time: Duration) {
        self.run_until(time, |_| false);
    }

    /// Runs until the condition holds and returns the elapsed time, or `None` after `time`.
    pub fn run_until(&mut self, time: Duration, done: impl Fn(&Self) -> bool) -> Option<Duration> {
        let begin = self.now;
        let end = self.now + time;

        // The caller may have changed any node.
        self.wakes.clear();
        for node in 0..self.nodes.len() {
            self.nodes[node].wake_at = None;
            self.schedule(node);
        }

        loop {
            if done(self) {
                return Some(self.now - begin);
            }

            let next_flight = self.in_flight.first_key_value().map(|((at, _), _)| *at);
            let next_wake = self.wakes.first().copied();
            let next = [next_flight, next_wake.map(|(at, _)| at)].into_iter().flatten().min();
            let Some(next) = next.filter(|next| *next <= end) else { break };

            self.now = self.now.max(next);
            if let Some((_, node)) = next_wake.filter(|(at, _)| *at == next) {
                self.wake(node);
            } else if let Some((_, (node, packet))) = self.in_flight.pop_first() {
                self.deliver(node, packet);
            }
        }

        self.now = end;
        None
    }

    fn schedule(&mut self, number: usize) {
        let node = &mut self.nodes[number];
        let at = node.alive.then(|| node.paused_until.or_else(|| node.membership.next_deadline())).flatten();
        let before = std::mem::replace(&mut node.wake_at, at);
        if before != at {
            if let Some(before) = before {
                self.wakes.remove(&(before, number));
            }
            self.wakes.extend(at.map(|at| (at, number)));
        }
    }

    fn wake(&mut self, node: usize) {
        if self.nodes[node].paused_until.take().is_some() {
            for packet in std::mem::take(&mut self.nodes[node].socket) {
                self.deliver(node, packet);
            }
        }
        self.at(node, Membership::tick);
    }

    fn deliver(&mut self, node: usize, packet: Packet) {
        let receiver = &mut self.nodes[node];
        match packet {
            _ if !receiver.alive => {}
            _ if receiver.paused_until.is_some() => receiver.socket.push(packet),
            Packet::Foca(payload) => {
                let result = self.at(node, |membership, now| membership.datagram(&payload, now));
                self.refused += u64::from(result.is_err());
            }
            Packet::Push { from } if receiver.membership.published.contains(from) => {}
            Packet::Push { from } => self.at(node, |membership, now| membership.announce(from, now)),
        }
    }

    fn send(&mut self, from: usize, to: SocketAddr, packet: Packet) {
        let IpAddr::V4(ip) = to.ip() else { return };
        let number = ip.to_bits().wrapping_sub(FIRST_IP) as usize;
        let Some(receiver) = self.nodes.get(number) else { return };
        if address(number) != to {
            return;
        }

        let lost = self.rng.random::<f64>() < self.loss;
        let delay = Duration::from_micros(self.rng.random_range(100..2_000));
        if !lost && !receiver.is_deaf && self.nodes[from].side == receiver.side {
            self.sent += 1;
            self.in_flight.insert((self.now + delay, self.sent), (number, packet));
        }
    }
}
