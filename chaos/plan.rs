//! Plan of a run's faults, drawn from a seed before any node starts: the same seed gives the same plan.

use crate::bot::{BotOptions, MediaKind};
use crate::fault::{
    Crash, Drain, DuplicateNode, Fault, Freeze, FullDisk, JoinBurst, Latency, LowBandwidth, Migration, PacketLoss,
    Partition, PowerLoss, Restart, RestartMode, SlowDisk, Throttle,
};
use crate::history::RECOVERY_MS;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// Fault with its time, milliseconds since the start of the faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// Time of the injection.
    pub from_ms: u64,
    /// Time of the end.
    pub to_ms: u64,
    /// The fault.
    pub fault: Fault,
}

/// Size of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// Number of nodes.
    pub nodes: usize,
    /// Number of rooms.
    pub rooms: usize,
    /// Bots in each room.
    pub bots_per_room: usize,
    /// Period in which faults may start, milliseconds.
    pub duration_ms: u64,
    /// Network namespaces are available.
    pub has_network: bool,
}

/// Plan that a scenario fills.
#[derive(Debug)]
pub struct Plan {
    /// Size of the run.
    pub size: Size,
    random: StdRng,
    steps: Vec<Step>,
    /// End of the planned faults and of the recovery from them.
    at_ms: u64,
}

impl Plan {
    /// A plan without faults.
    #[must_use]
    pub fn new(seed: u64, size: Size) -> Self {
        Self { size, random: StdRng::seed_from_u64(seed), steps: Vec::new(), at_ms: 0 }
    }

    /// The faults in the order of their start.
    #[must_use]
    pub fn steps(mut self) -> Vec<Step> {
        self.steps.sort_by_key(|step| step.from_ms);
        self.steps
    }

    /// True while there is time for another fault.
    #[must_use]
    pub const fn has_time_left(&self) -> bool {
        self.at_ms < self.size.duration_ms
    }

    /// A random number below `count`.
    pub fn random_index(&mut self, count: usize) -> usize {
        self.random.random_range(0..count.max(1))
    }

    /// A random time, milliseconds.
    pub fn random_ms(&mut self, least_ms: u64, most_ms: u64) -> u64 {
        self.random.random_range(least_ms..=most_ms)
    }

    /// A random node.
    pub fn random_node(&mut self) -> usize {
        self.random_index(self.size.nodes)
    }

    /// Adds a pause.
    pub const fn pause(&mut self, time_ms: u64) {
        self.at_ms += time_ms;
    }

    /// Adds a fault after the recovery from all previous ones. Faults that this machine cannot inject are left out.
    pub fn add(&mut self, duration_ms: u64, fault: impl Into<Fault>) {
        self.add_overlapping(vec![(0, duration_ms, fault.into())]);
    }

    /// Adds a fault after which the next one starts within `interval_ms`, without time for recovery.
    pub fn add_with_interval(&mut self, duration_ms: u64, fault: Fault, interval_ms: u64) {
        let to_ms = self.at_ms + duration_ms;
        self.steps.push(Step { from_ms: self.at_ms, to_ms, fault });
        self.at_ms = to_ms + interval_ms;
    }

    /// Adds several faults, each with its delay after the recovery from all previous ones, its duration and the
    /// fault.
    pub fn add_overlapping(&mut self, faults: Vec<(u64, u64, Fault)>) {
        let begin = self.at_ms;
        for (after_ms, duration_ms, fault) in faults {
            if fault.needs_root() && !self.size.has_network {
                continue;
            }
            let from_ms = begin + after_ms;
            let to_ms = begin + after_ms + duration_ms;
            self.at_ms = self.at_ms.max(to_ms + RECOVERY_MS);
            self.steps.push(Step { from_ms, to_ms, fault });
        }
    }

    /// Duplicate of a node, at a new address or at that of another node that shuts down.
    pub fn duplicate_node(&mut self, node: usize) -> DuplicateNode {
        // In a cluster of two, the remaining node could not take over the other's participants.
        let address_of = (self.size.nodes > 2 && self.random_index(2) == 0).then(|| (node + 1) % self.size.nodes);
        DuplicateNode { node, address_of }
    }

    /// A random unplanned fault and its duration.
    pub fn unplanned_fault(&mut self) -> (u64, Fault) {
        let node = self.random_node();
        let restart = [RestartMode::Intact, RestartMode::WithoutData, RestartMode::DeadSeeds][self.random_index(3)];

        // The first 8 numbers are faults that need no root.
        let kinds = if self.size.has_network { 18 } else { 8 };
        match self.random_index(kinds) {
            0..=2 => (self.random_ms(500, 8_000), Crash { node, restart }.into()),
            3 | 4 => (self.random_ms(500, 12_000), Freeze { node }.into()),
            5 => (self.random_ms(2_000, 6_000), self.duplicate_node(node).into()),
            6 => (self.random_ms(2_000, 8_000), SlowDisk { node, sync_ms: [200, 2_000][self.random_index(2)] }.into()),
            7 => (self.random_ms(2_000, 8_000), Throttle { node }.into()),
            15 | 16 => (self.random_ms(500, 8_000), PowerLoss { node }.into()),
            8..=10 | 14 => (self.random_ms(2_000, 12_000), self.partition(node).into()),
            11 => (self.random_ms(2_000, 8_000), FullDisk { node }.into()),
            12 => (self.random_ms(3_000, 10_000), Latency { node, delay_ms: [50, 150][self.random_index(2)] }.into()),
            13 => {
                (self.random_ms(3_000, 8_000), LowBandwidth { node, kilobytes: [20, 200][self.random_index(2)] }.into())
            }
            _ => (self.random_ms(3_000, 10_000), PacketLoss { percent: [1, 5, 10, 20][self.random_index(4)] }.into()),
        }
    }

    /// A random partition around a node.
    pub fn partition(&mut self, node: usize) -> Partition {
        let half = self.random_ms(1, (self.size.nodes as u64 / 2).max(1)) as usize;
        [
            Partition::Split(half),
            Partition::Isolated(node),
            Partition::Inbound(node),
            Partition::Gossip(node),
            Partition::Links(node),
            Partition::Media(node),
            Partition::Public(node),
        ][self.random_index(7)]
    }

    /// A random planned operation and its duration.
    pub fn planned_operation(&mut self) -> (u64, Fault) {
        let node = self.random_node();
        match self.random_index(3) {
            0 => (self.random_ms(2_000, 8_000), Drain { node }.into()),
            1 => (self.random_ms(1_000, 4_000), Restart { node }.into()),
            _ => {
                let first = self.random_index(self.size.rooms);
                let rooms = (0..3).map(|next| room_name((first + next) % self.size.rooms)).collect();
                (3_000, Migration { rooms, to: node }.into())
            }
        }
    }

    /// A burst of joins into a new or an existing room.
    pub fn join_burst(&mut self, participants: usize) -> Fault {
        let number = self.steps.len();
        let is_new = self.random_index(2) == 0;
        let room = if is_new { format!("crowd-{number}") } else { room_name(self.random_index(self.size.rooms)) };
        JoinBurst { room, participants, name: format!("guest-{number}") }.into()
    }
}

/// Name of a room.
#[must_use]
pub fn room_name(number: usize) -> String {
    format!("room-{}", number + 1)
}

/// Bots that join before the first fault. The first one in each room also publishes video. Every second one has to
/// resume when its room moves; the others are migrated.
#[must_use]
pub fn initial_bots(size: Size) -> Vec<BotOptions> {
    let positions = (0..size.rooms).flat_map(|number| (0..size.bots_per_room).map(move |position| (number, position)));
    let options = |(number, position): (usize, usize)| BotOptions {
        identity: format!("bot-{}-{}", number + 1, position + 1),
        room: room_name(number),
        tracks: if position == 0 { &[MediaKind::Audio, MediaKind::Video] } else { &[MediaKind::Audio] },
        is_migratable: position % 2 == 0,
    };
    positions.map(options).collect()
}

/// Names of the recorded rooms: every fifth.
pub fn recorded_rooms(size: Size) -> impl Iterator<Item = String> {
    (0..size.rooms).step_by(5).map(room_name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::SCENARIOS;

    const SIZE: Size = Size { nodes: 5, rooms: 4, bots_per_room: 3, duration_ms: 300_000, has_network: true };

    #[test]
    fn a_plan_depends_only_on_its_seed() {
        for scenario in SCENARIOS {
            let steps = |seed| scenario.plan(seed, SIZE);
            assert_eq!(steps(7), steps(7), "{}", scenario.name);
            assert!(scenario.name == "calm" || !steps(7).is_empty(), "{}", scenario.name);
        }
        let mixed = SCENARIOS.iter().find(|scenario| scenario.name == "mixed").expect("a scenario");
        assert_ne!(mixed.plan(7, SIZE), mixed.plan(8, SIZE));
    }

    #[test]
    fn faults_that_need_namespaces_are_left_out_without_them() {
        for scenario in SCENARIOS {
            let steps = scenario.plan(3, Size { has_network: false, ..SIZE });
            assert!(steps.iter().all(|step| !step.fault.needs_root()), "{}", scenario.name);
        }
    }

    #[test]
    fn steps_are_sorted_and_end_after_their_start() {
        for scenario in SCENARIOS {
            let steps = scenario.plan(11, SIZE);
            assert!(steps.is_sorted_by_key(|step| step.from_ms), "{}", scenario.name);
            assert!(steps.iter().all(|step| step.from_ms <= step.to_ms), "{}", scenario.name);
        }
    }
}
