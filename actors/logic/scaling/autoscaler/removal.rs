//! Removal of nodes, one at a time: drain, call `remove`, wait until the node has left. After any failure the node serves
//! again.

use super::io::{Call, DrainState, Effect, Options, Output};
use super::round::Round;
use crate::advice::{PoolAdvice, PoolNode, PoolNodeState};
use starling_cluster_types::member::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::{Duration, Instant};

/// Intervals without removals after one has failed. Each attempt moves rooms.
const PAUSE_INTERVALS: u32 = 30;
/// Intervals for which other nodes are tried after the removal of one has failed.
const SKIP_INTERVALS: u32 = 360;
/// Intervals after which `remove` is repeated for a node that has stopped.
const RETRY_INTERVALS: u32 = 3;
/// Part of a billing period in which a removal starts, percent.
const BILLING_WINDOW: Range<u128> = 85..95;

#[derive(Debug, Default)]
pub(super) struct Removals {
    current: Option<Removal>,
    paused_until: Option<Instant>,
    skipped_until: BTreeMap<NodeId, Instant>,
    /// Draining nodes at the last round.
    draining: Vec<Removal>,
}

#[derive(Clone, Debug)]
struct Removal {
    node: NodeId,
    /// Start of the node's process. A later process with the same id is not drained.
    started_ms: u64,
    call: Call,
    step: Step,
}

impl Removal {
    fn new(pool: &PoolAdvice, node: &PoolNode) -> Self {
        let roles = pool.roles.clone();
        let address = node.address.clone();
        let call = Call::Remove { pool: pool.name.clone(), roles, node: node.node_id.clone(), address };
        Self { node: node.node_id.clone(), started_ms: node.started_ms, call, step: Step::Draining }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Draining,
    /// The node is drained, and the next advice decides.
    Drained,
    /// The advice allows the removal; the drain is checked once more, because an operator may have cancelled it.
    Confirming,
    Calling,
    /// `remove` has failed. The node may have stopped nevertheless.
    Failed {
        at: Instant,
    },
    /// `remove` has succeeded.
    Leaving {
        since: Instant,
    },
    /// The drain is being cancelled.
    Returning,
}

impl Removals {
    /// Nodes that will soon run again.
    pub(super) fn returning(&self) -> BTreeSet<NodeId> {
        self.current.iter().filter(|it| it.step == Step::Returning).map(|it| it.node.clone()).collect()
    }

    pub(super) fn advise(&mut self, round: &Round, options: &Options, output: &mut Output, now: Instant) {
        self.skipped_until.retain(|_, until| now < *until);
        let draining = round.nodes().filter(|(_, node)| node.state == PoolNodeState::Draining);
        self.draining = draining.map(|(pool, node)| Removal::new(pool, node)).collect();

        if let Some(removal) = self.current.take() {
            let step = self.next_step(&removal, round, options, output, now);
            self.current = step.map(|step| Removal { step, ..removal });
        } else if !self.draining.is_empty() && !options.is_dry_run {
            // One of them may be the drain of an earlier process.
            self.draining.iter().for_each(|it| output.push(Effect::InspectDrain(it.node.clone())));
        } else if self.paused_until.is_none_or(|until| until <= now) {
            self.start(round, options, output);
        }
    }

    fn start(&mut self, round: &Round, options: &Options, output: &mut Output) {
        for pool in round.pools.iter().filter(|pool| pool.hold.is_none()) {
            let topic = format!("removal {}", pool.name);
            if pool.wanted >= pool.running || pool.removal_order.is_empty() {
                output.clear(&topic);
                continue;
            }

            let order = pool.removal_order.iter().filter_map(|id| pool.nodes.iter().find(|node| node.node_id == *id));
            let is_free = |id: &NodeId| !round.sources.contains(id) && !self.skipped_until.contains_key(id);
            let free: Vec<&PoolNode> = order.filter(|node| is_free(&node.node_id)).collect();
            let is_due = |node: &&&PoolNode| options.billing_period.is_none_or(|it| is_paid_up(node, it, round.at_ms));
            let Some(node) = free.iter().find(is_due) else {
                let why = if free.is_empty() {
                    "each one gives the advice at a --url, or its removal has failed"
                } else {
                    "none is near the end of its billing period"
                };
                output.note_once(&topic, format!("{}: no node can go now: {why}", pool.name));
                continue;
            };

            let id = &node.node_id;
            let removal = Removal::new(pool, node);
            if options.is_dry_run {
                output.note_once(&topic, format!("would drain {id}, and then call: {}", removal.call));
                continue;
            }

            output.note(format!("draining {id}"));
            output.push(Effect::Drain(id.clone()));
            self.current = Some(removal);
            return;
        }
    }

    /// `None` ends the removal.
    fn next_step(
        &mut self,
        Removal { node, started_ms, call, step }: &Removal,
        round: &Round,
        options: &Options,
        output: &mut Output,
        now: Instant,
    ) -> Option<Step> {
        let listed = round.node(node);
        let living = listed.filter(|(_, listed)| listed.state != PoolNodeState::Dead);
        match (*step, living) {
            (Step::Calling, _) => Some(*step),
            _ if listed.is_some_and(|(_, listed)| listed.started_ms != *started_ms) => {
                output.note(format!("{node} has started again"));
                None
            }
            (Step::Leaving { .. }, None) => {
                if listed.is_some() {
                    output.push(Effect::Forget(node.clone()));
                }
                output.note(format!("removed {node}"));
                None
            }
            (Step::Leaving { since }, Some(_)) if now < since + options.join_timeout => Some(*step),
            (Step::Leaving { .. }, Some(_)) => {
                let why = format!("it still runs {} s after the command succeeded", options.join_timeout.as_secs());
                Some(self.give_up(node, &why, options, output, now))
            }
            // The command may have stopped the node before it failed.
            (Step::Failed { at }, _) if now < at + options.interval * RETRY_INTERVALS => Some(*step),
            (Step::Failed { .. }, Some(_)) => {
                output.push(Effect::InspectDrain(node.clone()));
                Some(*step)
            }
            (Step::Failed { .. }, None) => {
                output.push(Effect::Call(call.clone()));
                Some(Step::Calling)
            }
            (Step::Returning, None) => None,
            (_, None) => {
                output.problem(format!("{node} has stopped or is out of reach; its machine is not removed"));
                None
            }
            (Step::Returning, Some(_)) => {
                output.push(Effect::Undrain(node.clone()));
                Some(*step)
            }
            (Step::Draining | Step::Drained | Step::Confirming, Some((pool, listed))) => {
                if pool.wanted > pool.running.saturating_sub(listed.state.is_running().into()) {
                    output.note(format!("{node} is wanted again; cancelling its drain"));
                    output.push(Effect::Undrain(node.clone()));
                    return Some(Step::Returning);
                }
                output.push(Effect::InspectDrain(node.clone()));
                let is_allowed = *step != Step::Draining && round.fault().is_none();
                Some(if is_allowed { Step::Confirming } else { Step::Draining })
            }
        }
    }

    pub(super) fn drain_answered(
        &mut self,
        node: &NodeId,
        result: Result<DrainState, String>,
        options: &Options,
        output: &mut Output,
        now: Instant,
    ) {
        let state = match result {
            Ok(state) => state,
            Err(error) => return output.problem_once("drain", format!("the drain of {node} is unknown: {error}")),
        };
        output.clear("drain");

        let is_scale_in = matches!(state, DrainState::Moving | DrainState::Late(_) | DrainState::Drained);
        if let Some(removal) = self.draining.iter().find(|it| it.node == *node && is_scale_in && self.current.is_none())
        {
            output.note(format!("continuing the removal of {node}"));
            self.current = Some(removal.clone());
        }

        let Some(removal) = self.current.take_if(|removal| removal.node == *node) else { return };
        let step = match (removal.step, state) {
            (Step::Calling | Step::Leaving { .. }, _) | (Step::Failed { .. }, DrainState::Foreign) => {
                Some(removal.step)
            }
            (Step::Failed { .. }, _) => Some(self.give_up(node, "the command failed", options, output, now)),
            (Step::Returning, DrainState::Serving) => None,
            (Step::Returning, _) => Some(Step::Returning),
            (_, DrainState::Serving | DrainState::Foreign) => {
                output.problem(format!(
                    "{node} is not removed: its drain did not start, or somebody else has changed it"
                ));
                self.pause(node, options, now);
                None
            }
            (_, DrainState::Late(why)) => Some(self.give_up(node, &why, options, output, now)),
            (_, DrainState::Moving) => Some(Step::Draining),
            (Step::Confirming, DrainState::Drained) => {
                output.note(format!("calling: {}", removal.call));
                output.push(Effect::Call(removal.call.clone()));
                Some(Step::Calling)
            }
            (_, DrainState::Drained) => Some(Step::Drained),
        };
        self.current = step.map(|step| Removal { step, ..removal });
    }

    pub(super) fn called(&mut self, result: Result<(), String>, output: &mut Output, now: Instant) {
        let Some(removal) = self.current.as_mut() else { return };
        removal.step = match result {
            Ok(()) => Step::Leaving { since: now },
            Err(error) => {
                output.problem(format!("{} failed: {error}", removal.call));
                Step::Failed { at: now }
            }
        };
    }

    fn give_up(&mut self, node: &NodeId, why: &str, options: &Options, output: &mut Output, now: Instant) -> Step {
        output.problem(format!("{node} is not removed, and serves again: {why}"));
        output.push(Effect::Undrain(node.clone()));
        self.pause(node, options, now);
        Step::Returning
    }

    fn pause(&mut self, node: &NodeId, options: &Options, now: Instant) {
        self.paused_until = Some(now + options.interval * PAUSE_INTERVALS);
        self.skipped_until.insert(node.clone(), now + options.interval * SKIP_INTERVALS);
    }
}

/// Whether the node has used most of the billing period that it is in.
fn is_paid_up(node: &PoolNode, period: Duration, at_ms: i64) -> bool {
    let age_ms = u128::try_from(at_ms).unwrap_or(0).saturating_sub(node.started_ms.into());
    let period_ms = period.as_millis().max(1);
    BILLING_WINDOW.contains(&(age_ms % period_ms * 100 / period_ms))
}
