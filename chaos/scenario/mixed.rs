//! Random faults, alone or during a planned operation.

use crate::fault::Fault;
use crate::plan::Plan;

pub(super) fn draw(plan: &mut Plan) {
    while plan.has_time_left() {
        let (duration_ms, fault) = plan.unplanned_fault();
        match plan.random_index(10) {
            0..=4 => plan.add(duration_ms, fault),
            5 => {
                let burst = plan.join_burst(10);
                plan.add_overlapping(vec![(0, 6_000, burst), (500, duration_ms, fault)]);
            }
            6 => {
                let (duration_ms, operation) = plan.planned_operation();
                plan.add(duration_ms, operation);
            }
            _ => {
                let (operation_ms, operation) = plan.planned_operation();
                let after_ms = plan.random_ms(0, 1_500);
                // A duplicate needs its original to run, and its address to be free.
                if matches!((&operation, &fault), (Fault::Restart(_), Fault::DuplicateNode(_))) {
                    plan.add(operation_ms, operation);
                    plan.add(duration_ms, fault);
                    continue;
                }
                plan.add_overlapping(vec![(0, operation_ms, operation), (after_ms, duration_ms, fault)]);
            }
        }
    }
}
