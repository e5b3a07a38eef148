//! Times at which this node pushes its metadata, starts an exchange, and reads the metadata of the others. The pauses
//! grow with the cluster, so that the cost per second does not. Pure.

use crate::limits::{
    LOAD_PAUSE_PER_NODE, LOAD_PUSH_PAUSE_MAX, LOAD_READ_PAUSE_MAX, METADATA_EXCHANGE_MIN, METADATA_EXCHANGE_PER_NODE,
    METADATA_POLL_INTERVAL, METADATA_PUSH_REPEAT, METADATA_READ_PAUSE_PER_NODE, SMALL_CLUSTER_MAX,
};
use crate::member::{Load, NodeMetadata};
use std::time::Instant;

/// Work that is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Task {
    /// Push this node's metadata to all members.
    Push,
    /// Start an exchange with a random member.
    Exchange,
    /// Read chitchat's state.
    Read,
}

#[derive(Debug)]
pub(super) struct Pacing {
    /// Living members, including this node.
    nodes: u32,
    push_at: Option<Instant>,
    repeats_push: bool,
    pushed_at: Instant,
    exchanged_at: Instant,
    read_at: Instant,
    last_read_at: Instant,
}

impl Pacing {
    pub(super) fn new(now: Instant) -> Self {
        let push_at = None;
        let repeats_push = false;
        Self { nodes: 1, push_at, repeats_push, pushed_at: now, exchanged_at: now, read_at: now, last_read_at: now }
    }

    pub(super) fn set_other_members(&mut self, count: usize) {
        self.nodes = u32::try_from(count + 1).unwrap_or(u32::MAX);
    }

    /// This node's metadata has changed. In a large cluster a change of the lag alone is left to the exchanges: its
    /// push would cause lag on nodes that share a machine, and so further pushes.
    pub(super) fn own_changed(&mut self, before: &NodeMetadata, after: &NodeMetadata, now: Instant) {
        let is_large = self.nodes as usize > SMALL_CLUSTER_MAX;
        let pushed = |load: Load| if is_large { Load { control_lag_ms: 0, media_lag_ms: 0, ..load } } else { load };
        if *before != (NodeMetadata { load: before.load, ..after.clone() }) {
            self.push_at = Some(now);
            self.repeats_push = true;
        } else if (before.load.shedding == 0) != (after.load.shedding == 0) {
            self.push_at = Some(now);
        } else if pushed(before.load) != pushed(after.load) {
            self.push_at.get_or_insert(self.pushed_at + (LOAD_PAUSE_PER_NODE * self.nodes).min(LOAD_PUSH_PAUSE_MAX));
        }
    }

    /// A load has arrived. `jitter`, from 0.5 to 1, keeps the receivers of one push from reading at the same time.
    pub(super) fn load_received(&mut self, jitter: f64, now: Instant) {
        let pause = (LOAD_PAUSE_PER_NODE * self.nodes).min(LOAD_READ_PAUSE_MAX);
        self.read_at = self.read_at.min(now + pause.mul_f64(jitter));
    }

    /// Another key has arrived.
    pub(super) fn key_received(&mut self) {
        self.read_at = self.read_at.min(self.last_read_at + METADATA_READ_PAUSE_PER_NODE * self.nodes);
    }

    /// Time at which [`Self::due`] returns a task; it may be in the past.
    pub(super) fn next_deadline(&self) -> Instant {
        [self.push_at, self.exchange_at()].into_iter().flatten().fold(self.read_at, Instant::min)
    }

    /// The next task that is due.
    pub(super) fn due(&mut self, now: Instant) -> Option<Task> {
        if self.push_at.is_some_and(|at| at <= now) {
            self.push_at = std::mem::take(&mut self.repeats_push).then(|| now + METADATA_PUSH_REPEAT);
            self.pushed_at = now;
            Some(Task::Push)
        } else if self.read_at <= now {
            self.read_at = now + METADATA_POLL_INTERVAL;
            self.last_read_at = now;
            Some(Task::Read)
        } else if self.exchange_at().is_some_and(|at| at <= now) {
            self.exchanged_at = now;
            Some(Task::Exchange)
        } else {
            None
        }
    }

    fn exchange_at(&self) -> Option<Instant> {
        let interval = (METADATA_EXCHANGE_PER_NODE * self.nodes).max(METADATA_EXCHANGE_MIN);
        (self.nodes > 1).then(|| self.exchanged_at + interval)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::testing::member;
    use std::time::Duration;

    /// Milliseconds after the last push at which a change is pushed.
    fn pushes(nodes: usize, change: impl FnOnce(&mut NodeMetadata)) -> Vec<u64> {
        let start = crate::clock::now();
        let before = NodeMetadata::new(member("a", 1));
        let mut pacing = Pacing::new(start);
        let mut after = before.clone();
        pacing.set_other_members(nodes - 1);
        change(&mut after);
        pacing.own_changed(&before, &after, start);

        let is_pushed = |ms: &u64| {
            let tasks: Vec<_> = std::iter::from_fn(|| pacing.due(start + Duration::from_millis(*ms))).collect();
            tasks.contains(&Task::Push)
        };
        (0..10_000).step_by(10).filter(is_pushed).collect()
    }

    #[test]
    fn a_drain_is_pushed_at_once_and_repeated() {
        assert_eq!(pushes(500, |metadata| metadata.draining = true), [0, 250]);
    }

    #[test]
    fn start_of_an_overload_is_pushed_at_once() {
        assert_eq!(pushes(500, |metadata| metadata.load.shedding = 1), [0]);
    }

    #[test]
    fn larger_clusters_push_loads_less_often_and_lags_never() {
        let load = |nodes| pushes(nodes, |metadata| metadata.load.rooms = 1);
        assert_eq!([3, 100, 1_000].map(load), [[30], [1_000], [5_000]]);
        let lag = |nodes| pushes(nodes, |metadata| metadata.load.media_lag_ms = 64);
        assert_eq!([3, 100].map(lag), [vec![30], vec![]]);
    }
}
