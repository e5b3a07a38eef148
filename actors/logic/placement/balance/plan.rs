//! The moves that even out the loads of one region: a pure function of the nodes and their rooms.

use crate::balance::ListedRoom;
use crate::cost::Cost;
use crate::limits::BALANCE_MOVES_MAX;
use starling_cluster_types::member::{Capacity, MemberId};
use std::collections::BTreeSet;

/// Part of the limit to which a plan reduces the difference. The rest keeps noise from starting the next round.
const GOAL: f64 = 2.0 / 3.0;
/// Least share of a capacity by which moves have to improve on the present. Smaller gains are within the error of the measurement.
const GAIN_MIN: f64 = 0.02;
/// Least loaded nodes that are tried as targets for one move. The first may be too small for any room.
const TARGETS_TRIED: usize = 4;

/// A node that accepts rooms.
#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) id: MemberId,
    pub(super) capacity: Capacity,
    pub(super) load: Cost,
    pub(super) is_target: bool,
    /// The rooms that may leave.
    pub(super) rooms: Vec<ListedRoom>,
}

impl Node {
    pub(super) fn share(&self) -> f64 {
        self.load.utilisation(&self.capacity)
    }
}

/// A planned move.
#[derive(Clone, Debug)]
pub(super) struct Move {
    pub(super) room: ListedRoom,
    pub(super) from: MemberId,
    pub(super) to: MemberId,
}

/// Plans moves from the most to the least loaded node, until their shares differ by clearly less than `limit`, or no room helps.
pub(super) fn plan(mut nodes: Vec<Node>, limit: f64) -> Vec<Move> {
    let level = level(&nodes);
    let before: Vec<f64> = nodes.iter().map(Node::share).collect();
    let mut sources: BTreeSet<usize> = (0..nodes.len()).filter(|node| !nodes[*node].rooms.is_empty()).collect();

    let mut moves = Vec::new();
    while moves.len() < BALANCE_MOVES_MAX
        && let Some(&source) =
            sources.iter().max_by(|one, other| nodes[**one].share().total_cmp(&nodes[**other].share()))
    {
        let mut targets: Vec<usize> = (0..nodes.len()).filter(|node| nodes[*node].is_target).collect();
        targets.sort_by(|one, other| nodes[*one].share().total_cmp(&nodes[*other].share()));
        let with_room = |target: usize| Some((target, best_room(&nodes[source], &nodes[target], level, limit)?));
        let Some((target, room)) = targets.into_iter().take(TARGETS_TRIED).find_map(with_room) else {
            sources.remove(&source);
            continue;
        };

        let room = nodes[source].rooms.swap_remove(room);
        nodes[source].load = nodes[source].load.minus(room.cost());
        nodes[source].is_target = false;
        nodes[target].load = nodes[target].load.plus(room.cost());
        sources.remove(&target);
        moves.push((source, Move { room, from: nodes[source].id.clone(), to: nodes[target].id.clone() }));
    }

    moves.retain(|(source, _)| before[*source] - nodes[*source].share() >= GAIN_MIN);
    moves.into_iter().map(|(_, planned)| planned).collect()
}

/// The share that all nodes would have if rooms could be divided.
fn level(nodes: &[Node]) -> f64 {
    let total = |of: fn(&Capacity) -> u32| nodes.iter().map(|node| of(&node.capacity)).fold(0, u32::saturating_add);
    let capacity = Capacity {
        cpu_millicores: total(|capacity| capacity.cpu_millicores),
        egress_mbps: total(|capacity| capacity.egress_mbps),
    };
    nodes.iter().map(|node| node.load).fold(Cost::default(), Cost::plus).utilisation(&capacity)
}

/// The index of the room to move. Rooms whose clients notice nothing come first. Of those, the largest that takes neither node far past
/// the `level` needs the fewest moves.
fn best_room(source: &Node, target: &Node, level: f64, limit: f64) -> Option<usize> {
    let high = source.share();
    let difference = high - target.share();
    if difference <= limit * GOAL {
        return None;
    }

    let rank = |room: &ListedRoom| {
        let source_after = source.load.minus(room.cost()).utilisation(&source.capacity);
        let target_after = target.load.plus(room.cost()).utilisation(&target.capacity);
        let helps = source_after < high
            && target_after <= (high - GAIN_MIN).min(1.0)
            && target_after - source_after <= difference - GAIN_MIN
            && (!room.is_noticed || difference > limit);

        let overshoot = (target_after - level).max(level - source_after);
        helps.then_some((room.is_noticed, overshoot.max(limit / 2.0), source_after))
    };

    let ranked = source.rooms.iter().enumerate().filter_map(|(index, room)| Some((index, rank(room)?)));
    let best = ranked.min_by(|(_, one), (_, other)| {
        one.0.cmp(&other.0).then(one.1.total_cmp(&other.1)).then(one.2.total_cmp(&other.2))
    });
    best.map(|(index, _)| index)
}
