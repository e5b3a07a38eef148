//! Links between nodes: they deliver in order and with a delay, hold payloads during a partition, and lose them when
//! they break.

use crate::payload::Payload;
use rand::RngExt;
use rand::rngs::SmallRng;
use std::collections::VecDeque;

/// All links.
#[derive(Debug)]
pub(crate) struct Network {
    nodes: usize,
    /// The side of a partition on which each node is.
    pub(crate) side: Vec<u8>,
    /// Until then no client reaches the node.
    pub(crate) private_until: Vec<u64>,
    /// Until then the node is overloaded, and payloads from and to it wait for hundreds of milliseconds.
    pub(crate) slow_until: Vec<u64>,
    /// Incremented when a link breaks, so that earlier payloads are lost. By unordered pair.
    generation: Vec<u64>,
    /// Time at which a broken link returns, by unordered pair.
    down_until: Vec<u64>,
    /// Arrival of the last payload, by ordered pair.
    last: Vec<u64>,
    /// Payloads that a partition holds, each with its boot and generation, by ordered pair.
    held: Vec<VecDeque<(u64, u64, Payload)>>,
}

impl Network {
    pub(crate) fn new(nodes: usize) -> Self {
        let pairs = nodes * nodes;
        Self {
            nodes,
            side: vec![0; nodes],
            private_until: vec![0; nodes],
            slow_until: vec![0; nodes],
            generation: vec![0; pairs],
            down_until: vec![0; pairs],
            last: vec![0; pairs],
            held: std::iter::repeat_with(VecDeque::new).take(pairs).collect(),
        }
    }

    fn pair(&self, a: usize, b: usize) -> usize {
        a.min(b) * self.nodes + a.max(b)
    }

    pub(crate) fn same_side(&self, a: usize, b: usize) -> bool {
        self.side[a] == self.side[b]
    }

    pub(crate) fn generation(&self, a: usize, b: usize) -> u64 {
        self.generation[self.pair(a, b)]
    }

    pub(crate) fn is_linked(&self, a: usize, b: usize, now: u64) -> bool {
        self.down_until[self.pair(a, b)] <= now
    }

    pub(crate) fn break_link(&mut self, a: usize, b: usize, until: u64) {
        let pair = self.pair(a, b);
        self.generation[pair] += 1;
        self.down_until[pair] = self.down_until[pair].max(until);
    }

    /// The payloads that wait on this link for the end of a partition, in the order of sending.
    pub(crate) fn held(&mut self, from: usize, to: usize) -> &mut VecDeque<(u64, u64, Payload)> {
        &mut self.held[from * self.nodes + to]
    }

    /// The arrival of a payload sent now, behind all earlier ones.
    pub(crate) fn arrival(&mut self, from: usize, to: usize, now: u64, random: &mut SmallRng) -> u64 {
        let slow = if random.random_ratio(1, 50) { random.random_range(20..200) } else { 0 };
        let is_overloaded = now < self.slow_until[from].max(self.slow_until[to]);
        let lag = if is_overloaded { random.random_range(50..500) } else { 0 };
        let at = (now + random.random_range(1..6) + slow + lag).max(self.last[from * self.nodes + to]);
        self.last[from * self.nodes + to] = at;
        at
    }
}
