//! Rare faults of machines: full disks, clock jumps, low bandwidth, high latency, a duplicated node, and a room that
//! grows very large.

use crate::fault::{ClockJump, FullDisk, Latency, LowBandwidth, RoomGrowth};
use crate::plan::{Plan, room_name};

/// Participants that join the growing room.
const PARTICIPANTS: usize = 60;

pub(super) fn draw(plan: &mut Plan) {
    let mut turn = plan.random_index(6);
    while plan.has_time_left() {
        let node = plan.random_node();
        let duration_ms = plan.random_ms(4_000, 10_000);
        match turn % 6 {
            0 => {
                let duplicate = plan.duplicate_node(node);
                plan.add(duration_ms, duplicate);
            }
            1 => plan.add(duration_ms, FullDisk { node }),
            2 => {
                let seconds = [-3_600, -2, 2, 86_400][plan.random_index(4)];
                plan.add(duration_ms, ClockJump { node, seconds });
            }
            3 => {
                let kilobytes = [20, 100, 400][plan.random_index(3)];
                plan.add(duration_ms, LowBandwidth { node, kilobytes });
            }
            4 => {
                let delay_ms = [50, 150][plan.random_index(2)];
                plan.add(duration_ms, Latency { node, delay_ms });
            }
            _ => {
                let room = room_name(plan.random_index(plan.size.rooms));
                plan.add(duration_ms, RoomGrowth { room, participants: PARTICIPANTS, name: format!("more-{turn}") });
            }
        }

        turn += 1;
    }
}
