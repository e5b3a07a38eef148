//! The advice of several nodes, combined so that any of them can make a pool grow or keep it from shrinking.

use super::io::Output;
use crate::advice::{Advice, Hold, HoldKind, PoolAdvice, PoolNode};
use starling_cluster_types::member::NodeId;
use std::collections::BTreeSet;

#[derive(Debug)]
pub(super) struct Round {
    pub(super) at_ms: i64,
    pub(super) pools: Vec<PoolAdvice>,
    /// Nodes that give the advice.
    pub(super) sources: BTreeSet<NodeId>,
    nodes_without_pool: Vec<NodeId>,
    missing_kept_nodes: Vec<NodeId>,
    /// Pools for which the sources have different limits.
    disputed_pools: BTreeSet<String>,
}

impl Round {
    /// `None` without answers.
    pub(super) fn of(answers: Vec<Advice>, sources: BTreeSet<NodeId>) -> Option<Self> {
        let mut answers = answers.into_iter();
        let Advice { at_ms, pools, nodes_without_pool, missing_kept_nodes, .. } = answers.next()?;
        let mut round =
            Self { at_ms, pools, sources, nodes_without_pool, missing_kept_nodes, disputed_pools: BTreeSet::new() };
        answers.for_each(|advice| round.add(advice));
        Some(round)
    }

    fn add(&mut self, advice: Advice) {
        // Nodes of two clusters, or of two sides of an old partition, do not list each other.
        let is_listed = self.node(&advice.node_id).is_some() || self.nodes_without_pool.contains(&advice.node_id);
        let apart = (!is_listed).then(|| Hold {
            kind: HoldKind::Fault,
            why: format!("{} is not in one cluster with the node of the first URL", advice.node_id),
        });

        for other in advice.pools {
            let Some(pool) = self.pools.iter_mut().find(|pool| pool.name == other.name) else {
                self.pools.push(other);
                continue;
            };

            if (other.min, other.max) != (pool.min, pool.max) {
                self.disputed_pools.insert(other.name);
            }

            if other.wanted > pool.wanted {
                pool.wanted = other.wanted;
                pool.reason = other.reason;
            }

            pool.max = pool.max.max(other.max);
            pool.removal_order.retain(|node| other.removal_order.contains(node));
            let holds = [pool.hold.take(), other.hold, apart.clone()];
            pool.hold = holds.into_iter().flatten().min_by_key(|hold| hold.kind != HoldKind::Fault);
        }
    }

    pub(super) fn pool(&self, name: &str) -> Option<&PoolAdvice> {
        self.pools.iter().find(|pool| pool.name == name)
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = (&PoolAdvice, &PoolNode)> {
        self.pools.iter().flat_map(|pool| pool.nodes.iter().map(move |node| (pool, node)))
    }

    pub(super) fn node(&self, id: &NodeId) -> Option<(&PoolAdvice, &PoolNode)> {
        self.nodes().find(|(_, node)| node.node_id == *id)
    }

    /// The fault that keeps all pools from shrinking.
    pub(super) fn fault(&self) -> Option<&str> {
        let mut holds = self.pools.iter().filter_map(|pool| pool.hold.as_ref());
        holds.find(|hold| hold.kind == HoldKind::Fault).map(|hold| hold.why.as_str())
    }

    /// Reports what has changed since the last round.
    pub(super) fn report(&self, output: &mut Output) {
        for PoolAdvice { name, wanted, running, reason, .. } in &self.pools {
            if output.is_news(&format!("size {name}"), &format!("{wanted} {running}")) {
                output.note(format!("{name}: {wanted} wanted, {running} running: {reason}"));
            }
        }

        // The load of a node that has just joined is unknown for a moment, which is not worth a report.
        let has_lasted = !output.is_news("has fault", &self.fault().is_some().to_string());
        match self.fault() {
            Some(why) if has_lasted => output.problem_once("fault", format!("no node is removed while {why}")),
            _ => output.clear("fault"),
        }

        let strays: Vec<&str> = self.nodes_without_pool.iter().map(NodeId::as_str).collect();
        if output.is_news("strays", &strays.join(" ")) && !strays.is_empty() {
            output.note(format!("no pool has the roles of {}", strays.join(", ")));
        }

        let missing = self.missing_kept_nodes.iter().map(NodeId::as_str).collect::<Vec<_>>().join(", ");
        if output.is_news("missing", &missing) && !missing.is_empty() {
            output.note(format!("keep names {missing}, but its pool has no such node"));
        }

        let disputed = self.disputed_pools.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        if output.is_news("disputed", &disputed) && !disputed.is_empty() {
            output.note(format!("the nodes have different limits for {disputed}, and the higher ones apply"));
        }
    }
}
