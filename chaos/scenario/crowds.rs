//! Bursts of joins, to existing rooms and to new ones, through every node at the same moment.

use crate::plan::Plan;

/// Participants in one burst.
const PARTICIPANTS: usize = 30;

pub(super) fn draw(plan: &mut Plan) {
    while plan.has_time_left() {
        let duration_ms = plan.random_ms(3_000, 8_000);
        let burst = plan.join_burst(PARTICIPANTS);
        plan.add(duration_ms, burst);
    }
}
