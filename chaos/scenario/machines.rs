//! Machines that vanish or half work: power loss, a cut private link, a cut public link and overload, in turn.

use crate::fault::{Fault, Partition, PowerLoss, Throttle};
use crate::plan::Plan;

pub(super) fn draw(plan: &mut Plan) {
    let faults: [fn(usize) -> Fault; 4] = [
        |node| PowerLoss { node }.into(),
        |node| Partition::Isolated(node).into(),
        |node| Partition::Public(node).into(),
        |node| Throttle { node }.into(),
    ];

    while plan.has_time_left() {
        for fault in faults {
            let duration_ms = plan.random_ms(2_000, 10_000);
            let node = plan.random_node();
            plan.add(duration_ms, fault(node));
        }
    }
}
