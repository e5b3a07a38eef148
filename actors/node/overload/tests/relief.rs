//! The rooms that an overloaded node with 100 people passes on.

use crate::overload::relief::{MovableRoom, Relief};
use starling_cluster::View;
use starling_cluster::member::{BootId, Capacity, LinkState, Load, Member, MemberId, MemberState, NodeMetadata};
use starling_runtime::clock;
use std::time::{Duration, Instant};

/// The view of the overloaded node. Each other node has a name, a region, a CPU load and a level of shedding.
pub(crate) fn view(others: &[(&str, &str, u32, u8)]) -> View {
    let member = |&(name, region, cpu_millicores, shedding): &(&str, &str, u32, u8)| {
        let id = MemberId { node_id: name.to_owned().try_into().unwrap(), boot_id: BootId::after(None, 1) };
        let metadata = Some(NodeMetadata {
            region: region.into(),
            capacity: Capacity { cpu_millicores: 1_000, egress_mbps: 1_000 },
            load: Load { cpu_millicores, shedding, participants: 100, ..Load::default() },
            ..NodeMetadata::new(id.clone())
        });

        let address = ([127, 0, 0, 1], 1).into();
        let round_trip = Duration::ZERO;
        Member { id, address, state: MemberState::Serving, link: LinkState::Up, round_trip, metadata }
    };

    let me = member(&("me", "", 1_000, 2));
    let members = others.iter().map(member).chain([me.clone()]).map(|it| (it.id.node_id.clone(), it)).collect();
    View { me: me.id, generation: 1, members }
}

fn plan(relief: &mut Relief, view: &View, now: Instant) -> Vec<String> {
    let rooms = [("safari", 12, true), ("lecture", 60, false), ("team", 10, false), ("class", 18, false)];
    let rooms =
        rooms.map(|(name, participants, is_noticed)| MovableRoom { name: name.into(), participants, is_noticed });
    relief.plan(view, rooms.into(), now).iter().map(|it| format!("{} to {}", it.room, it.to.node_id)).collect()
}

#[test]
fn rooms_that_fit_move_once_and_noticed_ones_last() {
    let mut relief = Relief::default();
    let view = view(&[("a", "", 100, 0), ("b", "", 300, 0)]);
    let now = clock::now();
    let rounds = [0, 2, 4, 6].map(|seconds| plan(&mut relief, &view, now + Duration::from_secs(seconds)).join(", "));
    assert_eq!(rounds, ["class to a", "team to b", "safari to a", ""]);
}

#[test]
fn no_room_moves_to_a_busy_shedding_or_distant_node() {
    let view = view(&[("busy", "", 600, 0), ("shedding", "", 100, 1), ("distant", "asia", 0, 0)]);
    assert_eq!(plan(&mut Relief::default(), &view, clock::now()), [""; 0]);
}

#[test]
fn rooms_move_after_two_seconds_of_overload() {
    let mut relief = Relief::default();
    let now = clock::now();
    let seconds = [(0, true), (1, false), (2, true), (3, true), (4, true)];
    let due = seconds.map(|(second, is_overloaded)| relief.is_due(is_overloaded, now + Duration::from_secs(second)));
    assert_eq!(due, [false, false, false, false, true]);
}
