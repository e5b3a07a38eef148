//! Pauses and cuts of 0.1 to 2 s, 1 to 15 s apart, at a room's host, standby or former host, mixed with moves. Rooms
//! return to nodes that still hold what they have left there.

use crate::fault::{Fault, Hiccup, Interruption, Migration, Role};
use crate::plan::{Plan, room_name};

/// Half of the hiccups hit the host, because only those move a room.
const ROLES: [Role; 4] = [Role::Host, Role::Host, Role::Standby, Role::FormerHost];
/// The first one needs no root.
const INTERRUPTIONS: [Interruption; 3] = [Interruption::ProcessPause, Interruption::MachinePause, Interruption::Cut];
/// One step in this many is a move.
const STEPS_PER_MOVE: usize = 5;

pub(super) fn draw(plan: &mut Plan) {
    while plan.has_time_left() {
        let (duration_ms, fault) = step(plan);

        // Most intervals are short, because a former host keeps a room's remains for 10 s.
        let longest_ms = [3_000, 8_000, 15_000][plan.random_index(3)];
        let interval_ms = plan.random_ms(1_000, longest_ms);
        plan.add_with_interval(duration_ms, fault, interval_ms);
    }
}

/// A random hiccup or move, and its duration.
fn step(plan: &mut Plan) -> (u64, Fault) {
    let room = room_name(plan.random_index(plan.size.rooms));
    let node = plan.random_node();
    if plan.random_index(STEPS_PER_MOVE) == 0 {
        return (0, Migration { rooms: vec![room], to: node }.into());
    }

    let interruptions = if plan.size.has_network { INTERRUPTIONS.len() } else { 1 };
    let interruption = INTERRUPTIONS[plan.random_index(interruptions)];
    let role = ROLES[plan.random_index(ROLES.len())];
    let duration_ms = plan.random_ms(100, 2_000);
    (duration_ms, Hiccup { interruption, duration_ms, room, role, node }.into())
}
