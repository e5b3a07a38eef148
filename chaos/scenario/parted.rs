//! Partitions of every type: all traffic, only gossip, only links, one direction, or media of clients; and packet
//! loss.

use crate::fault::PacketLoss;
use crate::plan::Plan;

pub(super) fn draw(plan: &mut Plan) {
    if !plan.size.has_network {
        return;
    }

    while plan.has_time_left() {
        let node = plan.random_node();
        let duration_ms = plan.random_ms(2_000, 15_000);
        if plan.random_index(5) == 0 {
            plan.add(duration_ms, PacketLoss { percent: 10 });
        } else {
            let partition = plan.partition(node);
            plan.add(duration_ms, partition);
        }
    }
}
