//! The advice for one pool. It rises at once, and falls only after the quiet time, in steps, and never during a fault.

use crate::advice::{Hold, HoldKind, PoolAdvice, PoolNodeState, SizeChange};
use crate::demand::{Cause, Demand, Need, Resources, counted};
use crate::pool::{Node, Pool};
use crate::schedule::TimeZone;
use crate::window::PeakWindow;
use starling_cluster_types::member::{Load, MemberId};
use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};
use std::time::{Duration, Instant};

/// Time for which recordings must have waited to be composed before they get nodes. Most are done before a machine has
/// booted.
const COMPOSITION_PATIENCE: Duration = Duration::from_secs(120);
/// Age of the oldest entry of the history, milliseconds.
const HISTORY_MS: i64 = 24 * 3_600 * 1_000;
/// Most entries of the history.
const HISTORY_ENTRIES_MAX: usize = 2_000;

/// One sample of the cluster, as it concerns a pool.
#[derive(Debug)]
pub(crate) struct Observation<'a> {
    pub(crate) pool: Pool<'a>,
    pub(crate) hold: Option<HoldKind>,
    pub(crate) were_rooms_refused: bool,
    /// Recordings anywhere that wait for a node of this pool to store them.
    pub(crate) unstarted_recordings: u32,
    /// Minutes of one core that compositions anywhere need; 0 if this pool does not grow for them.
    pub(crate) composition_minutes: u32,
    /// CPU of the live streams anywhere that wait for a node of this pool.
    pub(crate) waiting_stream_millicores: u32,
    pub(crate) time_zone: &'a TimeZone,
    pub(crate) unix_ms: i64,
}

#[derive(Debug, Default)]
pub(crate) struct PoolAdvisor {
    pub(crate) wanted: u32,
    pub(crate) running: u32,
    pub(crate) needed: u32,
    minimum: u32,
    reason: String,
    demand: Demand,
    /// The two loads before the latest.
    earlier_loads: [Resources; 2],
    /// Loads over the boot time, the oldest first.
    trend: VecDeque<(Instant, Resources)>,
    backlog: PeakWindow<Reverse<u32>, ()>,
    peaks: PeakWindow<u32, Cause>,
    /// The living nodes at the last update.
    members: BTreeSet<MemberId>,
    /// Running nodes before the present fault.
    healthy_running: u32,
    /// When a room was last refused although a node had none.
    refused_in_vain_at: Option<Instant>,
    history: VecDeque<SizeChange>,
}

impl PoolAdvisor {
    pub(crate) fn update(&mut self, seen: &Observation<'_>, now: Instant) {
        let pool = &seen.pool;
        let policy = seen.pool.policy;
        self.running = pool.running_count();

        let has_new_node = self.update_members(seen);
        self.update_demand(seen, now);
        let need = self.demand.need(&pool.node_size().unwrap_or_default(), policy);
        self.needed = need.nodes;

        // Nodes that have just started know no peaks, so all give a new size the whole quiet time.
        let need = need.or_more(if has_new_node { self.running } else { 0 }, Cause::NewNode);
        let need = self.with_unserved_work(need, seen);
        let (peak_at, nodes, cause) = self.peaks.add(need.nodes, need.cause, policy.quiet_time, now);
        let peak = Need { nodes, cause };
        let minimum = minimum(seen);
        self.minimum = minimum.nodes;

        // An HPA ignores a change of less than a tenth.
        let step = self.running / 10 + 1;
        let wanted = minimum
            .or_more(peak.nodes, peak.cause)
            .or_more(self.running.saturating_sub(step), Cause::Steps)
            .or_more(self.held_size(seen.hold), Cause::Held);

        self.reason = if wanted.nodes > policy.max && wanted.cause != Cause::Steps && wanted.cause != Cause::Held {
            format!("the maximum, instead of {} ({})", counted(wanted.nodes, "node"), wanted.cause)
        } else if wanted.nodes > policy.max {
            "the maximum".to_owned()
        } else if wanted == peak && (peak_at < now || cause == Cause::NewNode) {
            let left = (peak_at + policy.quiet_time).saturating_duration_since(now).as_secs();
            format!("quiet time for another {}m{:02}s ({cause})", left / 60, left % 60)
        } else {
            wanted.cause.to_string()
        };

        if seen.were_rooms_refused && pool.running().any(|node| node.metadata.load.rooms == 0) {
            self.refused_in_vain_at = Some(now);
        }
        if self.refused_in_vain_at.is_some_and(|at| now < at + policy.quiet_time) {
            self.reason.push_str("; rooms were refused even by an empty node, so check its capacity");
        }

        self.wanted = wanted.nodes.min(policy.max);
        self.record(seen.unix_ms);
    }

    /// Returns whether a node has joined. One that is still starting has not: it does not count as running yet.
    fn update_members(&mut self, seen: &Observation<'_>) -> bool {
        let is_known = |node: &Node<'_>| self.members.contains(&node.member.id);
        let is_starting = |node: &Node<'_>| {
            node.state == PoolNodeState::Cordoned && node.metadata.load.participants == 0 && !is_known(node)
        };
        let joined = || seen.pool.nodes.iter().filter(|node| node.member.is_alive() && !is_starting(node));
        let new: Vec<&Node<'_>> = joined().filter(|node| !is_known(node)).collect();

        // Load that comes into view with its node, as after this node's start or a partition, is no growth.
        if seen.hold == Some(HoldKind::Fault) || new.iter().any(|node| node.metadata.load.participants > 0) {
            self.trend.clear();
        }
        if !new.is_empty() || self.members.len() != joined().count() {
            self.members = joined().map(|node| node.member.id.clone()).collect();
        }

        !new.is_empty()
    }

    fn update_demand(&mut self, seen: &Observation<'_>, now: Instant) {
        let pool = &seen.pool;
        // The median of three samples ignores a burst of one second.
        let latest = Resources::used(pool.loads());
        let [first, second] = self.earlier_loads;
        let used = first
            .combine(second, f64::max)
            .combine(latest, f64::min)
            .combine(first.combine(second, f64::min), f64::max);

        self.earlier_loads = [second, latest];
        // The median lags, which after a jump of the samples would look like growth.
        self.trend.push_back((now, used.combine(latest, f64::max)));
        while self.trend.front().is_some_and(|(at, _)| *at + pool.policy.boot_time < now) {
            self.trend.pop_front();
        }

        let before = self.trend.front().map_or(used, |(_, before)| *before);
        let sum = |of: fn(&Load) -> u32, start: u32| pool.loads().map(of).fold(start, u32::saturating_add);
        let backlog = Reverse(seen.composition_minutes);
        let (_, Reverse(composition_minutes), ()) = self.backlog.add(backlog, (), COMPOSITION_PATIENCE, now);
        self.demand = Demand {
            used: Resources { cpu_millicores: used.cpu_millicores + f64::from(seen.waiting_stream_millicores), ..used },
            growth: used.combine(before, |used, before| (used - before).max(0.0)),
            recordings: sum(|load| load.recordings.capturing, seen.unstarted_recordings),
            composition_minutes,
        };
    }

    /// One more node for work that the formula does not explain, unless an idle node shows that it would not help.
    fn with_unserved_work(&self, need: Need, seen: &Observation<'_>) -> Need {
        let all_have = |of: fn(&Load) -> u32| seen.pool.running().all(|node| of(&node.metadata.load) > 0);
        let one_more = |is_wanted: bool| if is_wanted { self.running + 1 } else { 0 };
        let lacks_recorder = seen.unstarted_recordings > 0 && all_have(|load| load.recordings.capturing);
        need.or_more(one_more(seen.were_rooms_refused && all_have(|load| load.rooms)), Cause::RefusedRooms)
            .or_more(one_more(lacks_recorder), Cause::UnstartedRecordings)
    }

    /// The size below which a hold keeps the advice from falling.
    fn held_size(&mut self, hold: Option<HoldKind>) -> u32 {
        if hold == Some(HoldKind::Fault) {
            return self.wanted.max(self.healthy_running);
        }
        self.healthy_running = self.running;
        if hold.is_some() { self.wanted } else { 0 }
    }

    fn record(&mut self, at_ms: i64) {
        let wanted = self.wanted;
        let running = self.running;
        if self.history.back().is_none_or(|last| (last.wanted, last.running) != (wanted, running)) {
            self.history.push_back(SizeChange { at_ms, wanted, running });
        }

        // The latest of the old entries still describes the start of the day.
        while self.history.len() > HISTORY_ENTRIES_MAX
            || self.history.get(1).is_some_and(|second| second.at_ms < at_ms - HISTORY_MS)
        {
            self.history.pop_front();
        }
    }

    pub(crate) fn advice(&self, name: &str, pool: &Pool<'_>, hold: Option<&Hold>) -> PoolAdvice {
        let may_shrink = hold.is_none() && self.wanted < self.running;
        // Beyond the maximum, nodes go whatever the load.
        let demand = if self.running > pool.policy.max { None } else { Some(&self.demand) };
        let removal_order = if may_shrink { pool.removal_order(demand) } else { Vec::new() };
        let stuck = if may_shrink && removal_order.is_empty() {
            "; each node is listed in keep, or too large to do without"
        } else {
            ""
        };

        PoolAdvice {
            name: name.to_owned(),
            roles: pool.policy.roles.clone(),
            wanted: self.wanted,
            running: self.running,
            needed: self.needed,
            min: self.minimum,
            max: pool.policy.max,
            reason: format!("{}{stuck}", self.reason),
            hold: hold.cloned(),
            next_to_remove: removal_order.first().cloned(),
            removal_order,
            headroom: pool.headroom(self.demand.used),
            nodes: pool.nodes.iter().map(Node::describe).collect(),
            history: self.history.iter().copied().collect(),
        }
    }
}

/// The present minimum. A period of the schedule starts early by the boot time, so that its nodes are there when it does.
fn minimum(seen: &Observation<'_>) -> Need {
    let policy = seen.pool.policy;
    let booted_ms = seen.unix_ms.saturating_add(i64::try_from(policy.boot_time.as_millis()).unwrap_or(0));
    let periods = policy.schedule.iter();
    let current =
        periods.filter(|period| [seen.unix_ms, booted_ms].iter().any(|at| period.contains(seen.time_zone, *at)));
    let minimum = Need { nodes: policy.min, cause: Cause::Minimum };
    current.fold(minimum, |minimum, period| minimum.or_more(period.min, Cause::Schedule { until: period.to }))
}
