//! Rooms return to a previous host. Its clients may still use the DTLS association with that node, which has lost the
//! keys.

use crate::fault::{Crash, Migration, RestartMode};
use crate::plan::{Plan, room_name};

pub(super) fn draw(plan: &mut Plan) {
    let mut to = plan.random_node();
    while plan.has_time_left() {
        let rooms = (0..plan.size.rooms).map(room_name).collect();
        let migration = Migration { rooms, to };
        let crash = Crash { node: to, restart: RestartMode::Intact };
        plan.add_overlapping(vec![(0, 1_500, migration.into()), (1_500, 2_500, crash.into())]);
        to = (to + 1) % plan.size.nodes;
    }
}
