//! A working day of a cluster that sizes itself: every node runs the advisor, and an autoscaler starts and ends machines,
//! under random faults.

use crate::client::Stage;
use crate::event::Event;
use crate::plan::Report;
use crate::violation::{BrokenInvariant, Violation};
use crate::world::World;
use rand::RngExt;
use starling_cluster_types::member::{NodeId, Role};
use starling_scaling::autoscaler::{Call, DrainState, Effect, Input, Options};
use starling_scaling::{Advisor, Autoscaler, Policy, PoolPolicy};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// Fewest machines.
const MINIMUM: usize = 3;
/// People who need one more node.
const PEOPLE_PER_NODE: usize = 10;
/// The autoscaler requests the advice from the first nodes.
const SOURCES: usize = 2;
/// Time in which the people arrive, milliseconds. One in each room is there all day.
const MORNING_MS: Range<u64> = 20_000..35_000;
/// Times at which half of the people leave, and then the others.
const DEPARTURES_MS: [u64; 2] = [80_000, 130_000];
/// Time after the morning or a fault in which the cluster may still grow.
const GROWTH_MS: u64 = 20_000;
/// Time after which every node has noticed a partition.
const NOTICED_MS: u64 = 5_000;
/// Time by which the cluster must be back at its minimum. After a failed removal, the autoscaler skips a node for 360 s.
const END_MS: u64 = 700_000;
const OPTIONS: Options = Options {
    interval: Duration::from_secs(1),
    join_timeout: Duration::from_secs(30),
    billing_period: None,
    is_dry_run: false,
};

/// State that scaling adds to the world.
struct Scaling {
    policy: Arc<Policy>,
    /// The advisor of each process, by its boot number.
    advisors: BTreeMap<u64, Advisor>,
    autoscaler: Autoscaler,
    /// Processes whose drain the autoscaler has started.
    drains: BTreeSet<u64>,
    partitioned_since: Option<u64>,
    /// The formula in each of the last seconds: nodes need a moment to notice people who return after a partition.
    recent_formulas: VecDeque<usize>,
}

impl World {
    pub(crate) fn run_scaled(mut self) -> Result<Report, Violation> {
        self.plan_day();
        let pool = PoolPolicy {
            // A participant uses two thousandths of a node.
            target_load: 0.002 * PEOPLE_PER_NODE as f64,
            quiet_time: Duration::from_secs(10),
            ..PoolPolicy::new([Role::Room].into(), u32::try_from(self.nodes.len()).unwrap_or(u32::MAX))
        };

        let mut scaling = Scaling {
            policy: Arc::new(Policy { pools: [("main".to_owned(), pool)].into(), ..Policy::default() }),
            advisors: BTreeMap::new(),
            autoscaler: Autoscaler::new(OPTIONS),
            drains: BTreeSet::new(),
            partitioned_since: None,
            recent_formulas: VecDeque::new(),
        };

        let calm_at = self.plan.faults_ms + GROWTH_MS;
        while self.now < calm_at || self.machines() > MINIMUM {
            self.run_until(self.now + 1_000)?;
            self.scale(&mut scaling);
            let is_at_peak = self.now + 1_000 == DEPARTURES_MS[0] && self.disturbed_until + GROWTH_MS < self.now;
            if is_at_peak && self.machines() < self.formula() || self.now >= END_MS {
                self.misjudged(format!("{} machines where the formula gives {}", self.machines(), self.formula()));
            }
        }

        self.judge_documents()?;
        if let Some(why) = self.inconsistency() {
            self.report_violation(BrokenInvariant::NotConverged(why));
        }

        self.report.history = self.history.fingerprint();
        let Self { violation, report, .. } = self;
        violation.map_or(Ok(report), Err)
    }

    fn plan_day(&mut self) {
        self.nodes.iter_mut().skip(MINIMUM).for_each(|node| node.has_machine = false);
        for client in self.plan.rooms..self.plan.clients {
            self.clients[client].stage = Stage::Away { until: self.random.random_range(MORNING_MS) };
            let leaves_at = DEPARTURES_MS[usize::from(client < self.plan.clients / 2)];
            self.schedule(leaves_at, Event::ClientVanishes { client });
        }
        self.schedule_faults(0);
    }

    fn machines(&self) -> usize {
        self.nodes.iter().filter(|node| node.has_machine).count()
    }

    /// Nodes for the people who are really there, and whom no partition cuts off.
    fn formula(&self) -> usize {
        let present = self.clients.iter().filter(|it| it.joined && it.stage != Stage::Away { until: u64::MAX });
        let people = present.filter(|it| it.side.is_none_or(|side| side == self.network.side[0])).count();
        (people.div_ceil(PEOPLE_PER_NODE) + 1).max(MINIMUM)
    }

    /// One second of the advisors and of the autoscaler, which sometimes restarts.
    fn scale(&mut self, scaling: &mut Scaling) {
        let now = self.instant();
        let unix_ms = i64::try_from(self.now).unwrap_or(i64::MAX);
        for node in (0..self.nodes.len()).filter(|node| self.nodes[*node].runs(self.now)) {
            let advisor = scaling.advisors.entry(self.nodes[node].boot).or_default();
            advisor.update(Arc::clone(&scaling.policy), self.view(node), now, unix_ms);
        }

        scaling.recent_formulas.push_front(self.formula());
        scaling.recent_formulas.truncate((NOTICED_MS / 1_000) as usize);
        let is_partitioned = (0..self.nodes.len()).any(|node| self.nodes[node].up && !self.network.same_side(0, node));
        scaling.partitioned_since = is_partitioned.then(|| scaling.partitioned_since.unwrap_or(self.now));

        if self.now < self.plan.faults_ms && self.random.random_ratio(1, 40) {
            scaling.autoscaler = Autoscaler::new(OPTIONS);
        }

        let answers = self.nodes[..SOURCES].iter().map(|node| {
            let advisor = if node.runs(self.now) { scaling.advisors.get(&node.boot) } else { None };
            advisor.and_then(Advisor::advice).ok_or_else(|| "no answer".to_owned())
        });
        let answers: Vec<_> = answers.collect();
        let source = answers.iter().position(Result::is_ok).unwrap_or(0);

        let mut inputs = VecDeque::from([Input::Advice(answers)]);
        while let Some(input) = inputs.pop_front() {
            for effect in scaling.autoscaler.handle(input, now) {
                inputs.extend(self.perform_scaling(effect, source, scaling));
            }
        }
    }

    fn perform_scaling(&mut self, effect: Effect, source: usize, scaling: &mut Scaling) -> Option<Input> {
        let (id, is_draining) = match effect {
            Effect::Drain(id) => (id, Some(true)),
            Effect::Undrain(id) => (id, Some(false)),
            Effect::InspectDrain(id) => (id, None),
            Effect::Forget(id) => {
                let node = self.nodes.iter_mut().find(|node| node.node_id == id && !node.up)?;
                node.left_as = Some(node.boot);
                return None;
            }
            Effect::Report(report) => {
                self.narrate(format_args!("autoscaler: {}", report.text));
                return None;
            }
            Effect::Call(call) => return Some(Input::Called { result: self.call(&call, scaling), call }),
        };

        let index = self.node_with(&id)?;
        if !self.reaches(source, index) {
            return Some(Input::Drain { node: id, result: Err("no answer".to_owned()) });
        }

        let node = &mut self.nodes[index];
        if !node.draining {
            scaling.drains.remove(&node.boot);
            scaling.drains.extend((is_draining == Some(true)).then_some(node.boot));
        }

        node.draining = is_draining.unwrap_or(node.draining);
        let placed = node.core.as_ref()?.snapshot();
        let state = match (node.draining, scaling.drains.contains(&node.boot)) {
            (false, _) => DrainState::Serving,
            (true, false) => DrainState::Foreign,
            _ if placed.rooms.is_empty() && placed.prepared == 0 => DrainState::Drained,
            _ => DrainState::Moving,
        };
        Some(Input::Drain { node: id, result: Ok(state) })
    }

    fn node_with(&self, id: &NodeId) -> Option<usize> {
        self.nodes.iter().position(|node| node.node_id == *id)
    }

    /// The operator's command, which sometimes fails.
    fn call(&mut self, call: &Call, scaling: &Scaling) -> Result<(), String> {
        if self.now < self.plan.faults_ms && self.random.random_ratio(1, 20) {
            return Err("the provider is unavailable".to_owned());
        }
        match call {
            Call::Grow { count, .. } => self.grow(*count as usize),
            Call::Remove { node, .. } => self.remove(self.node_with(node).ok_or("unknown node")?, scaling),
        }
        Ok(())
    }

    fn grow(&mut self, count: usize) {
        let free: Vec<usize> = (0..self.nodes.len()).filter(|node| !self.nodes[*node].has_machine).collect();
        for node in free.into_iter().take(count.saturating_sub(self.machines())) {
            if self.now > MORNING_MS.end.max(self.disturbed_until) + GROWTH_MS {
                self.misjudged(format!("node {node} is started without more load or a fault"));
            }
            self.nodes[node].has_machine = true;
            self.report.machines_started += 1;
            let at = self.now + self.random.random_range(2_000..8_000);
            self.schedule(at, Event::Boot { node });
        }
    }

    fn remove(&mut self, node: usize, scaling: &Scaling) {
        if !self.nodes[node].has_machine {
            return;
        }

        let wrong = [
            (!self.nodes[node].rooms.is_empty(), "it has rooms"),
            (
                scaling.recent_formulas.iter().all(|needed| self.machines() <= *needed),
                "the people need it, so it would have to start again",
            ),
            (
                scaling.partitioned_since.is_some_and(|since| since + NOTICED_MS < self.now),
                "the cluster is partitioned",
            ),
        ];

        if let Some((_, why)) = wrong.into_iter().find(|(is_wrong, _)| *is_wrong) {
            self.misjudged(format!("node {node} is removed although {why}"));
        }

        self.nodes[node].has_machine = false;
        self.report.machines_removed += 1;
        if self.nodes[node].up {
            self.nodes[node].left_as = Some(self.nodes[node].boot);
            self.narrate(format_args!("node {node} leaves"));
            self.end_process(node, true);
        }
    }

    fn misjudged(&mut self, why: String) {
        self.report_violation(BrokenInvariant::WrongSize(why));
    }
}
