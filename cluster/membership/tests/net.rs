//! Shortcuts of the tests for the simulated network.

use crate::membership::MembershipChange;
pub(super) use crate::membership::simulation::{Net, address, member};
use rand::RngExt as _;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

pub(super) const MS: Duration = Duration::from_millis(1);
pub(super) const SECOND: Duration = Duration::from_secs(1);

impl Net {
    pub(super) fn new(nodes: usize, loss: f64, seed: u64) -> Self {
        Self::starting_at(crate::clock::now(), nodes, loss, seed)
    }

    pub(super) fn forget(&mut self) {
        self.log.clear();
    }

    /// Starts all nodes within `nodes × 20 ms` and waits until each has all members.
    pub(super) fn joined(nodes: usize, loss: f64, seed: u64) -> Self {
        let mut net = Self::new(nodes, loss, seed);
        net.start_all();
        let full = net.run_until(10 * SECOND, Net::is_full);
        assert!(full.is_some(), "seed {seed}: not all nodes joined");
        let jitter = Duration::from_micros(net.rng.random_range(0..2_000_000));
        net.run(2 * SECOND + jitter);
        net.forget();
        net
    }

    /// Partitions the network by the number that `side` returns for each node.
    pub(super) fn partition(&mut self, side: impl Fn(usize) -> usize) {
        for (number, node) in self.nodes.iter_mut().enumerate() {
            node.side = side(number);
        }
    }

    /// Number of nodes that have reported such a change.
    pub(super) fn nodes_with(&self, wanted: impl Fn(&MembershipChange) -> bool) -> usize {
        let nodes: BTreeSet<usize> =
            self.log.iter().filter(|(_, _, change)| wanted(change)).map(|(_, node, _)| *node).collect();
        nodes.len()
    }

    pub(super) fn count(&self, wanted: impl Fn(&MembershipChange) -> bool) -> usize {
        assert_eq!(self.refused, 0, "nodes send only valid datagrams");
        self.log.iter().filter(|(_, _, change)| wanted(change)).count()
    }

    pub(super) fn rejoins(&self) -> u64 {
        self.nodes.iter().map(|node| node.membership.counts().rejoins).sum()
    }

    /// The log as text with times before now, for comparing histories.
    pub(super) fn history(&self) -> String {
        let line = |(at, node, change): &(Instant, usize, MembershipChange)| {
            format!("-{:?} {node} {change:?}\n", self.now - *at)
        };
        self.log.iter().map(line).collect()
    }
}
