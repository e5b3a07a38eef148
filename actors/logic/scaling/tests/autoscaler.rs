//! Drains and calls of the autoscaler, with commands that work, fail and hang.

use super::*;
use crate::Autoscaler;
use crate::autoscaler::{Call, DrainState, Effect, Input, Options};
use std::collections::{BTreeMap, VecDeque};

const OPTIONS: Options = Options {
    interval: Duration::from_secs(1),
    join_timeout: Duration::from_secs(20),
    billing_period: None,
    is_dry_run: false,
};

/// An autoscaler over a [`Cluster`] whose drains end in `drain_ends` after one round.
struct Scaled {
    cluster: Cluster,
    autoscaler: Autoscaler,
    drains: BTreeMap<NodeId, DrainState>,
    drain_ends: DrainState,
    /// Result of the command; `None` = it hangs.
    command: Option<Result<(), String>>,
    /// State of a node after `remove`.
    removed: Option<MemberState>,
    /// Drains and calls.
    actions: Vec<String>,
    problems: Vec<String>,
    notes: Vec<String>,
}

impl Scaled {
    fn new(nodes: usize, options: Options) -> Self {
        Self {
            cluster: Cluster::new(nodes, |_| ()),
            autoscaler: Autoscaler::new(options),
            drains: BTreeMap::new(),
            drain_ends: DrainState::Drained,
            command: Some(Ok(())),
            removed: Some(MemberState::Left),
            actions: Vec::new(),
            problems: Vec::new(),
            notes: Vec::new(),
        }
    }

    /// Runs some rounds, and returns their actions.
    fn run(&mut self, rounds: u32) -> Vec<String> {
        for _ in 0..rounds {
            self.cluster.run(1);
            self.handle(Input::Advice(vec![Ok(self.cluster.advice())]));
        }
        std::mem::take(&mut self.actions)
    }

    fn handle(&mut self, input: Input) {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            for effect in self.autoscaler.handle(input, self.cluster.now()) {
                inputs.extend(self.perform(effect));
            }
        }
    }

    fn perform(&mut self, effect: Effect) -> Option<Input> {
        let (node, state) = match effect {
            Effect::Drain(node) => {
                self.actions.push(format!("drain {node}"));
                self.cluster.member(node.as_str()).state = MemberState::Draining;
                self.drains.insert(node.clone(), self.drain_ends.clone());
                (node, DrainState::Moving)
            }
            Effect::InspectDrain(node) => (node.clone(), self.drains[&node].clone()),
            Effect::Undrain(node) => {
                self.actions.push(format!("undrain {node}"));
                self.cluster.member(node.as_str()).state = MemberState::Serving;
                (node, DrainState::Serving)
            }
            Effect::Forget(node) => {
                self.cluster.member(node.as_str()).state = MemberState::Forgotten;
                return None;
            }
            Effect::Call(call) => {
                self.actions.push(call.to_string());
                if let (Call::Remove { node, .. }, Some(state)) = (&call, self.removed) {
                    self.cluster.member(node.as_str()).state = state;
                }
                return self.command.clone().map(|result| Input::Called { call, result });
            }
            Effect::Report(report) => {
                if report.is_problem { &mut self.problems } else { &mut self.notes }.push(report.text);
                return None;
            }
        };
        Some(Input::Drain { node, result: Ok(state) })
    }
}

#[test]
fn nodes_are_drained_and_removed_one_at_a_time() {
    for removed in [MemberState::Left, MemberState::Dead] {
        let mut scaled = Scaled { removed: Some(removed), ..Scaled::new(5, OPTIONS) };
        assert_eq!(scaled.run(30), ["drain n5", "remove n5", "drain n4", "remove n4"], "{removed:?}");
    }
}

#[test]
fn grow_is_repeated_and_machines_that_never_join_are_reported() {
    let mut scaled = Scaled::new(3, OPTIONS);
    scaled.cluster.send(240);
    assert_eq!(scaled.run(7), ["grow main 5"]);
    scaled.cluster.send(300);
    assert_eq!(scaled.run(2), ["grow main 5", "grow main 6"]);
    assert_eq!((scaled.run(30).len(), scaled.problems.len()), (5, 1));
    assert!(scaled.problems[0].starts_with("main: 3 machines did not join within 20 s"), "{:?}", scaled.problems);
    ["n4", "n5", "n6"].into_iter().for_each(|name| scaled.cluster.join(name, &ALL));
    assert!(scaled.run(100).is_empty());
}

#[test]
fn dead_node_gets_a_machine_beside_its_own() {
    let mut scaled = Scaled::new(3, OPTIONS);
    scaled.cluster.member("n3").state = MemberState::Dead;
    assert_eq!(scaled.run(13), ["grow main 3", "grow main 3", "grow main 4"]);
    assert_eq!(scaled.problems, ["no node is removed while n3 is dead"]);
}

#[test]
fn failed_or_ineffective_remove_returns_the_node() {
    for (command, problem) in
        [(Err("exit 1".to_owned()), "remove n5 failed: exit 1"), (Ok(()), "it still runs 20 s after")]
    {
        let mut scaled = Scaled { command: Some(command), removed: None, ..Scaled::new(5, OPTIONS) };
        assert_eq!(scaled.run(30), ["drain n5", "remove n5", "undrain n5"]);
        assert!(scaled.problems[0].contains(problem), "{:?}", scaled.problems);
        assert_eq!(scaled.run(30)[0], "drain n4", "another node is tried after a pause");
    }
}

#[test]
fn failed_remove_of_a_stopped_node_is_repeated_but_not_for_its_next_process() {
    let mut scaled = Scaled { command: Some(Err("exit 1".into())), ..Scaled::new(5, OPTIONS) };
    assert_eq!(scaled.run(9), ["drain n5", "remove n5", "remove n5", "remove n5"]);
    scaled.cluster.join("n5", &ALL);
    assert!(scaled.run(50).is_empty());
}

#[test]
fn hanging_remove_stops_removals_but_not_growth() {
    let mut scaled = Scaled { command: None, ..Scaled::new(6, OPTIONS) };
    assert_eq!(scaled.run(100), ["drain n6", "remove n6"]);
    scaled.cluster.send(400);
    assert_eq!(scaled.run(100), ["grow main 8"]);
}

#[test]
fn node_whose_drain_cannot_end_is_not_removed() {
    let ends = DrainState::Late("2 recordings are left".into());
    let mut scaled = Scaled { drain_ends: ends, ..Scaled::new(5, OPTIONS) };
    assert_eq!(scaled.run(20), ["drain n5", "undrain n5"]);
    assert!(scaled.problems[0].starts_with("n5 is not removed, and serves again: "), "{:?}", scaled.problems);
}

#[test]
fn rising_load_cancels_a_drain_instead_of_growing() {
    let mut scaled = Scaled { drain_ends: DrainState::Moving, ..Scaled::new(5, OPTIONS) };
    assert_eq!(scaled.run(5), ["drain n5"]);
    scaled.cluster.send(240);
    assert_eq!(scaled.run(20), ["undrain n5"]);
}

#[test]
fn drained_node_waits_for_the_end_of_a_fault_and_for_advice() {
    let mut scaled = Scaled::new(5, OPTIONS);
    assert_eq!(scaled.run(2), ["drain n5"]);
    scaled.cluster.member("n2").state = MemberState::Suspect;
    assert!(scaled.run(20).is_empty());
    scaled.cluster.member("n2").state = MemberState::Serving;
    (0..20).for_each(|_| scaled.handle(Input::Advice(vec![Err("refused".into())])));
    assert_eq!(scaled.problems, ["no node is removed while n2 is suspect", "no advice: refused"]);
    assert_eq!(scaled.run(2), ["remove n5"]);
}

#[test]
fn restarted_autoscaler_continues_its_own_drain_only() {
    for (drain, actions) in [(DrainState::Drained, vec!["remove n4"]), (DrainState::Foreign, vec![])] {
        let mut scaled = Scaled::new(4, OPTIONS);
        scaled.cluster.member("n4").state = MemberState::Draining;
        scaled.drains.insert(id("n4"), drain);
        assert_eq!(scaled.run(20), actions);
    }
}

#[test]
fn any_source_forbids_a_removal_and_none_is_removed() {
    let mut scaled = Scaled::new(5, OPTIONS);
    let calm = scaled.cluster.advice();
    let mut worried = Advice { node_id: id("n5"), ..calm.clone() };
    worried.pools[0].wanted = 5;
    scaled.handle(Input::Advice(vec![Ok(calm.clone()), Ok(worried)]));

    let stranger = Advice { node_id: id("other"), ..calm.clone() };
    scaled.handle(Input::Advice(vec![Ok(calm.clone()), Err("refused".into()), Ok(stranger)]));
    assert!(scaled.actions.is_empty());

    scaled.handle(Input::Advice(vec![Ok(calm), Err("refused".into())]));
    assert_eq!(scaled.actions, ["drain n4"]);
}

#[test]
fn removal_waits_for_the_end_of_the_billing_period() {
    let mut scaled = Scaled::new(4, Options { billing_period: Some(Duration::from_secs(200)), ..OPTIONS });
    assert!(scaled.run(170 - 61).is_empty());
    assert_eq!(scaled.run(5), ["drain n4", "remove n4"]);
}

#[test]
fn dry_run_only_reports() {
    let mut scaled = Scaled::new(4, Options { is_dry_run: true, ..OPTIONS });
    assert!(scaled.run(10).is_empty());
    scaled.cluster.send(240);
    assert!(scaled.run(10).is_empty());
    let would: Vec<&String> = scaled.notes.iter().filter(|note| note.starts_with("would")).collect();
    assert_eq!(would, ["would drain n4, and then call: remove n4", "would call: grow main 5"]);
}

#[test]
fn a_misspelt_keep_and_different_limits_are_reported_once() {
    let mut scaled = Scaled::new(3, OPTIONS);
    let advice = Advice { missing_kept_nodes: vec![id("nod3")], ..scaled.cluster.advice() };
    let mut other = advice.clone();
    other.pools[0].min += 1;
    (0..2).for_each(|_| scaled.handle(Input::Advice(vec![Ok(advice.clone()), Ok(other.clone())])));
    let count = |text: &str| scaled.notes.iter().filter(|note| note.contains(text)).count();
    assert_eq!([count("keep names nod3"), count("different limits for main")], [1, 1], "{:?}", scaled.notes);
}
