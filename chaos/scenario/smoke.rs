//! One fault of each main type, short enough for every test run.

use crate::fault::{Crash, Drain, Freeze, Partition, RestartMode};
use crate::plan::Plan;

pub(super) fn draw(plan: &mut Plan) {
    let first = plan.random_node();
    let count = plan.size.nodes;
    let node = |after: usize| (first + after) % count;
    plan.add(2_500, Crash { node: node(0), restart: RestartMode::Intact });
    plan.add(2_500, Drain { node: node(1) });
    plan.add(7_000, Freeze { node: node(2) });
    plan.add(5_000, Partition::Isolated(node(1)));
}
