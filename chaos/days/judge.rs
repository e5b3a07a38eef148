//! The invariants of a day.

use crate::day::{Day, Open};
use crate::load::{refuses_rooms, share};
use starling_cluster_types::member::{MemberId, NodeMetadata};
use starling_placement::{DrainMove, Effect, MoveCause, PlacementEvent};
use starling_protocol::RoomName;
use std::collections::BTreeMap;

/// Most difference between the loads of two nodes in an even cluster, share of capacity.
const SPREAD_MAX: f64 = 0.15;
/// Time in which the loads have to become even, seconds.
const EVEN_S: u32 = 60;
/// Least time between two moves of a room for balance, seconds.
const REST_S: u32 = 600;
/// Time for which a node that has reduced video need not receive rooms, seconds.
const OVERLOAD_S: u32 = 120;
/// Time in which a change of a node's load reaches the other nodes, seconds.
const GOSSIP_S: u32 = 3;
/// Time within which a plan's moves follow the uneven loads, seconds.
const PLAN_S: u32 = 25;
/// Share of capacity by which a move has to help. Nodes round their loads, so smaller gains cannot be demanded.
const GAIN_MIN: f64 = 0.06;

/// Numbers of events, by name.
pub(crate) type Counts = BTreeMap<&'static str, u64>;

/// The history that the invariants need. Times are seconds of the day.
#[derive(Debug, Default)]
pub(crate) struct Judge {
    pub(crate) counts: Counts,
    is_verbose: bool,
    /// The last change of the nodes, until the loads have become even or the time for that has passed.
    changed_at: Option<u32>,
    /// The time since which moves could make uneven loads more even, and the nodes have not changed.
    improvable_since: Option<u32>,
    uneven_at: Option<u32>,
    /// The last time at which each node was full or off.
    full_at: BTreeMap<usize, u32>,
    overloaded_at: BTreeMap<usize, u32>,
    balanced_at: BTreeMap<RoomName, u32>,
    previewed: BTreeMap<RoomName, MemberId>,
}

impl Judge {
    pub(crate) fn new(is_verbose: bool) -> Self {
        Self { is_verbose, ..Self::default() }
    }

    pub(crate) fn nodes_changed(&mut self, day: &Day, what: &str) {
        self.tell(day, format_args!("{what}"));
        self.changed_at = Some(day.second);
        self.improvable_since = None;
    }

    /// Judges an answer or event of a core.
    pub(crate) fn output(&mut self, day: &Day, output: Effect) -> Result<(), String> {
        match output {
            Effect::Located { result: Ok(_), .. } => self.count("rooms opened"),
            Effect::Located { result: Err(error), .. } => {
                self.count("rooms refused");
                if let Some(node) = day.cluster.serving().into_iter().find(|node| self.has_had_space(day, *node)) {
                    return Err(format!("a room is refused although n{node} has space: {error}"));
                }
            }
            Effect::DrainMoves { moves, .. } => {
                self.previewed =
                    moves.into_iter().filter_map(|DrainMove { room, to, .. }| Some((room, to.ok()?))).collect();
            }
            Effect::Event(PlacementEvent::Moved { room, from, host, cause, .. }) => {
                self.tell(day, format_args!("{room} moves from {} to {}: {cause}", from.node_id, host.node_id));
                return if cause == MoveCause::Drain {
                    self.drained(day, &room, &host)
                } else {
                    self.balanced(day, room)
                };
            }
            _ => {}
        }
        Ok(())
    }

    /// A drained node may keep only rooms that fit nowhere else.
    pub(crate) fn drain_ended(&self, day: &Day, node: usize) -> Result<(), String> {
        for (room, open) in rooms_of(day, node) {
            let fits = |other: &usize| {
                let metadata = &day.cluster.nodes[*other].metadata;
                self.has_had_space(day, *other) && measured(metadata) + open.demand.share(&metadata.capacity) < 0.5
            };
            if let Some(other) = day.cluster.serving().into_iter().find(fits) {
                return Err(format!("{room} has stayed on the draining n{node}, although n{other} has space"));
            }
        }
        Ok(())
    }

    /// Judges the loads at the end of a second.
    pub(crate) fn second(&mut self, day: &Day) -> Result<(), String> {
        for (number, node) in day.cluster.nodes.iter().enumerate() {
            let NodeMetadata { load, capacity, .. } = &node.metadata;
            if node.core.is_none()
                || load.shedding > 0
                || refuses_rooms(load, capacity)
                || measured(&node.metadata) >= 1.0
            {
                self.full_at.insert(number, day.second);
            }
            if node.core.is_some() && load.shedding > 0 {
                self.overloaded_at.insert(number, day.second);
            }
        }

        let share_of = |node: usize| (measured(&day.cluster.nodes[node].metadata), node);
        let mut shares: Vec<(f64, usize)> = day.cluster.serving().into_iter().map(share_of).collect();
        self.tell(day, format_args!("{shares:.2?}"));
        shares.sort_by(|one, other| one.0.total_cmp(&other.0));
        let Some(&(lowest, target)) = shares.first() else { return Ok(()) };
        shares.retain(|(share, _)| share - lowest > SPREAD_MAX + 1e-9);

        let is_even = shares.is_empty();
        if !is_even {
            self.uneven_at = Some(day.second);
        }
        if self
            .changed_at
            .take_if(|at| *at + EVEN_S <= day.second || (is_even && *at + GOSSIP_S < day.second))
            .is_some()
        {
            self.count(if is_even {
                "changes after which the loads were even in time"
            } else {
                "changes after which they were not"
            });
        }

        let source = shares.iter().find(|(share, source)| self.could_improve(day, *source, target, share - lowest));
        self.improvable_since = source.map(|_| self.improvable_since.unwrap_or(day.second));
        match source.zip(self.improvable_since) {
            Some(((share, source), since)) if since + EVEN_S <= day.second => Err(format!(
                "n{source} is at {share:.2} and n{target} at {lowest:.2}; moves would have helped for {EVEN_S} s"
            )),
            _ => Ok(()),
        }
    }

    /// Whether rooms that may move would bring the two nodes closer together.
    fn could_improve(&self, day: &Day, source: usize, target: usize, difference: f64) -> bool {
        if self.overloaded_at.get(&target).is_some_and(|at| day.second <= at + OVERLOAD_S) {
            return false;
        }

        let from = &day.cluster.nodes[source].metadata;
        let to = &day.cluster.nodes[target].metadata;
        let mut relief = 0.0;
        for (room, open) in rooms_of(day, source) {
            let source_after = with_room(from, open, -1.0);
            let target_after = with_room(to, open, 1.0);
            let rests = self.balanced_at.get(room).is_some_and(|at| day.second <= at + REST_S);
            let helps = target_after + GAIN_MIN <= measured(from).min(1.0)
                && target_after - source_after + GAIN_MIN <= difference;
            if helps && !rests && !open.meeting.is_pinned {
                relief += measured(from) - source_after;
            }
        }
        relief >= GAIN_MIN
    }

    fn balanced(&mut self, day: &Day, room: RoomName) -> Result<(), String> {
        self.count("moves for balance");
        let meeting = day.open.get(&room).map(|open| &open.meeting);
        if meeting.is_some_and(|meeting| meeting.is_noticed) {
            self.count("moves for balance that a client noticed");
        }

        if meeting.is_some_and(|meeting| meeting.is_pinned) {
            return Err(format!("the pinned {room} has moved for balance"));
        }
        if self.uneven_at.is_none_or(|at| at + PLAN_S < day.second) {
            return Err(format!("{room} has moved although the loads were even"));
        }
        match self.balanced_at.insert(room.clone(), day.second) {
            Some(before) if day.second < before + REST_S => {
                Err(format!("{room} has moved for balance again after {} s", day.second - before))
            }
            _ => Ok(()),
        }
    }

    fn drained(&mut self, day: &Day, room: &RoomName, host: &MemberId) -> Result<(), String> {
        self.count("moves of drains");
        let Some(previewed) = self.previewed.remove(room).filter(|previewed| previewed != host) else { return Ok(()) };
        let is_able = |node: usize| self.full_at.get(&node).is_none_or(|at| at + PLAN_S < day.second);
        if day.cluster.find(&previewed).is_some_and(is_able) {
            return Err(format!("{room} was drained to {}, but its preview said {}", host.node_id, previewed.node_id));
        }
        Ok(())
    }

    fn has_had_space(&self, day: &Day, node: usize) -> bool {
        let is_full_now = refuses_rooms(&day.measured[node], &day.cluster.nodes[node].metadata.capacity);
        !is_full_now && self.full_at.get(&node).is_none_or(|at| at + GOSSIP_S < day.second)
    }

    fn count(&mut self, name: &'static str) {
        *self.counts.entry(name).or_default() += 1;
    }

    fn tell(&self, day: &Day, text: std::fmt::Arguments<'_>) {
        if self.is_verbose {
            println!("{:4} s: {text}", day.second);
        }
    }
}

fn rooms_of(day: &Day, node: usize) -> impl Iterator<Item = (&RoomName, &Open)> {
    day.cluster.nodes[node].rooms.iter().filter_map(|room| day.open.get_key_value(room))
}

/// The share of its capacity that a node publishes.
fn measured(node: &NodeMetadata) -> f64 {
    share(node.load.cpu_millicores.into(), node.load.egress_mbps.into(), &node.capacity)
}

/// The node's share after the room has arrived (1) or left (-1).
fn with_room(node: &NodeMetadata, open: &Open, sign: f64) -> f64 {
    let millicores = f64::from(node.load.cpu_millicores) + sign * open.demand.millicores();
    let mbps = f64::from(node.load.egress_mbps) + sign * open.demand.mbps;
    share(millicores, mbps, &node.capacity)
}
