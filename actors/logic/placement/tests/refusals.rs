//! Estimates refuse no room, and a refusal names its reason (rule 13).

use crate::tests::cluster::Cluster;
use crate::{Input, LocateError, RoomHints};
use starling_cluster_types::member::MemberState;

fn refusal(cluster: &mut Cluster) -> String {
    cluster.gossip();
    match cluster.locate(0, "new", RoomHints::default()) {
        Err(LocateError::NoCapacity { why }) => why,
        other => panic!("{other:?}"),
    }
}

#[test]
fn idle_nodes_open_rooms_of_any_limit_at_once() {
    for max_participants in [0, 30, 100, 10_000] {
        let mut cluster = Cluster::new(3, 500);
        for number in 0..300 {
            let hints = RoomHints { max_participants, ..RoomHints::default() };
            cluster.locate(number % 3, &format!("room-{number}"), hints).unwrap();
        }
        assert!((0..3).all(|node| cluster.rooms(node).len() >= 90), "limit {max_participants}");
    }
}

#[test]
fn the_one_node_with_space_is_found_behind_many_that_refuse() {
    let mut cluster = Cluster::new(12, 1_000);
    (0..11).for_each(|node| cluster.input(node, Input::RefusesNewRooms(true)));
    for number in 0..20 {
        assert_eq!(cluster.locate(0, &format!("room-{number}"), RoomHints::default()), Ok(11));
    }
}

#[test]
fn a_refusal_names_only_what_is_true() {
    let mut cluster = Cluster::new(3, 1_000);
    (0..3).for_each(|node| cluster.input(node, Input::RefusesNewRooms(true)));
    assert_eq!(refusal(&mut cluster), "3 nodes are out of CPU");

    (0..3).for_each(|node| cluster.metadata(node).load.egress_mbps = 1_000);
    assert_eq!(refusal(&mut cluster), "3 nodes are out of bandwidth");

    cluster.metadata(1).ready = false;
    cluster.members[2].state = MemberState::Dead;
    assert_eq!(refusal(&mut cluster), "1 node is out of bandwidth, 1 node is cordoned or still starting");

    (0..2).for_each(|node| cluster.metadata(node).roles.clear());
    assert_eq!(refusal(&mut cluster), "2 nodes are without the role room, 1 node is dead");
}
