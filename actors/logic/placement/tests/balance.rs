//! Moves for balance, their preview, and the reasons why they wait (rule 16). `chaos/days` generates whole days of them.

use crate::tests::cluster::Cluster;
use crate::tests::{TestNode, member, room_of};
use crate::{BalanceReport, BalanceWait, Effect, Epoch, Input, Message, MoveCause, PlacementEvent, RoomTraffic};
use starling_cluster_types::member::MemberState;

/// Longer than the rest of a room after an operator's move, milliseconds.
const RESTED_MS: u64 = 610_000;

/// Puts rooms on node 0 whose traffic is these percentages of a node's egress. Names that start with `safari` are noticed.
fn cluster_with(nodes: usize, rooms: &[(&str, u32)]) -> Cluster {
    let mut cluster = Cluster::new(nodes, 1_000);
    for (room, _) in rooms {
        cluster.put(0, room, 5, false);
    }
    cluster.run(RESTED_MS);
    measure(&mut cluster, rooms);
    cluster
}

fn measure(cluster: &mut Cluster, rooms: &[(&str, u32)]) {
    for node in cluster.living() {
        let hosted: Vec<_> = rooms.iter().filter(|(room, _)| cluster.hosts(room) == [node]).collect();
        let traffic = hosted.iter().map(|(room, percent)| {
            let is_noticed = room.starts_with("safari");
            ((*room).into(), RoomTraffic { egress_kbps: percent * 10_000, packets_per_second: 0, is_noticed })
        });
        cluster.input(node, Input::Traffic(traffic.collect()));
        cluster.metadata(node).load.egress_mbps = hosted.iter().map(|(_, percent)| percent * 10).sum();
    }
    cluster.gossip();
}

fn run_measured(cluster: &mut Cluster, rooms: &[(&str, u32)], seconds: u32) {
    for _ in 0..seconds {
        cluster.run(1_000);
        measure(cluster, rooms);
    }
}

fn moved(cluster: &Cluster, wanted: MoveCause) -> Vec<&str> {
    let room = |event| match event {
        &PlacementEvent::Moved { ref room, cause, .. } if cause == wanted => Some(room.as_str()),
        _ => None,
    };
    cluster.events.iter().filter_map(room).collect()
}

fn percentages(report: &BalanceReport) -> Vec<(u32, u32)> {
    report.nodes.iter().map(|node| (node.percent, node.percent_after)).collect()
}

#[test]
fn one_move_by_measured_traffic_evens_the_loads_after_ten_seconds() {
    let rooms = [("a", 30), ("b", 10), ("c", 10), ("d", 5), ("e", 5)];
    let mut cluster = cluster_with(2, &rooms);
    run_measured(&mut cluster, &rooms, 9);
    assert_eq!(cluster.rebalance(1, true).waits, Some(BalanceWait::Observing));
    assert!(moved(&cluster, MoveCause::Balance).is_empty());

    run_measured(&mut cluster, &rooms, 60);
    assert_eq!(moved(&cluster, MoveCause::Balance), ["a"]);
    assert_eq!(cluster.rebalance(1, true).waits, None);
}

#[test]
fn a_peak_of_nine_seconds_moves_nothing() {
    let rooms = [("a", 30), ("b", 30)];
    let mut cluster = cluster_with(2, &rooms);
    for _ in 0..5 {
        run_measured(&mut cluster, &rooms, 8);
        run_measured(&mut cluster, &[("a", 5), ("b", 5)], 2);
    }
    assert!(moved(&cluster, MoveCause::Balance).is_empty());
}

#[test]
fn rooms_whose_clients_notice_nothing_move_first() {
    let rooms = [("safari", 30), ("b", 15), ("c", 15)];
    let mut cluster = cluster_with(2, &rooms);
    run_measured(&mut cluster, &rooms, 60);
    assert_eq!((cluster.hosts("safari"), cluster.rooms(1).len()), (vec![0], 2));
}

#[test]
fn a_rebalance_does_what_its_preview_said() {
    let rooms = [("a", 20), ("b", 20), ("c", 20)];
    let mut cluster = cluster_with(3, &rooms);
    let preview = cluster.rebalance(2, true);
    assert_eq!(percentages(&preview), [(60, 20), (0, 20), (0, 20)]);
    assert_eq!(cluster.rooms(0).len(), 3, "a preview moves nothing");

    assert_eq!(cluster.rebalance(1, false), preview);
    assert_eq!(moved(&cluster, MoveCause::OrderedBalance).len(), 2);
    for planned in preview.moves {
        assert_eq!(cluster.hosts(&planned.room), [cluster.number(&planned.to)]);
    }

    // The gossiped loads do not show the moves yet.
    let again = cluster.rebalance(1, false);
    assert_eq!((again.waits, again.moves), (Some(BalanceWait::Settling), Vec::new()));
}

#[test]
fn a_cancelled_move_is_tried_three_times_and_then_reported() {
    for (failing_freezes, moved_rooms) in [(2, 1), (3, 0)] {
        let mut cluster = cluster_with(2, &[("a", 30), ("b", 30)]);
        cluster.failing_freezes = failing_freezes;
        let report = cluster.rebalance(0, false);
        assert_eq!(cluster.rooms(1).len(), moved_rooms);
        assert_eq!(report.moves[0].error.is_some(), moved_rooms == 0);
    }
}

#[test]
fn a_step_of_the_published_megabits_is_no_uneven_load() {
    let mut cluster = Cluster::new(2, 30);
    for (node, egress_mbps) in [(0, 5), (1, 0)] {
        cluster.metadata(node).load.egress_mbps = egress_mbps;
        cluster.metadata(node).load.egress_kbps = 3_600;
    }
    cluster.gossip();
    let report = cluster.rebalance(0, true);
    assert_eq!((percentages(&report), report.waits), (vec![(12, 12); 2], None));
}

#[test]
fn no_room_takes_a_detour_while_the_emptiest_node_settles() {
    let rooms = [("a", 20), ("b", 20), ("c", 20), ("d", 10)];
    let mut cluster = cluster_with(4, &rooms);
    cluster.put(2, "empty", 0, false);
    cluster.move_room(0, "d", Some(1)).unwrap();
    cluster.run(9_000);
    measure(&mut cluster, &rooms);
    cluster.move_room(0, "empty", Some(3)).unwrap();

    let report = cluster.rebalance(0, false);
    assert_eq!((report.waits, report.moves), (Some(BalanceWait::Settling), Vec::new()));
}

#[test]
fn noise_after_a_preview_does_not_change_its_rooms() {
    let mut cluster = cluster_with(2, &[("a", 31), ("b", 29)]);
    let previewed = cluster.rebalance(0, true).moves;
    measure(&mut cluster, &[("a", 29), ("b", 31)]);
    assert_eq!(cluster.rebalance(0, false).moves, previewed);
}

#[test]
fn a_room_that_an_operator_has_moved_stays_until_a_rebalance() {
    let rooms = [("a", 30), ("b", 30)];
    let mut cluster = cluster_with(2, &rooms);
    for (room, node) in [("a", 1), ("b", 1)] {
        assert_eq!(cluster.move_room(0, room, Some(node)), Ok(node));
    }

    run_measured(&mut cluster, &rooms, 60);
    assert_eq!(cluster.rooms(1).len(), 2);
    let report = cluster.rebalance(0, false);
    assert_eq!((report.waits, cluster.rooms(1).len()), (Some(BalanceWait::Resting), 1));
}

#[test]
fn the_report_names_the_reason_why_no_room_helps() {
    let mut large = cluster_with(2, &[("a", 60)]);
    assert_eq!(large.rebalance(0, false).waits, Some(BalanceWait::NoRoom));

    let mut pinned = cluster_with(2, &[("a", 30), ("b", 30)]);
    for room in ["a", "b"] {
        pinned.input(0, Input::RoomLoad { room: room.into(), participants: 5, is_pinned: true });
    }
    assert_eq!(pinned.rebalance(0, false).waits, Some(BalanceWait::Pinned));

    let mut weak = cluster_with(2, &[("a", 30), ("b", 30)]);
    for shedding in [1, 0] {
        weak.metadata(1).load.shedding = shedding;
        weak.gossip();
    }
    assert_eq!(weak.rebalance(0, false).waits, Some(BalanceWait::Overloaded(weak.id(1))));

    let mut silent = cluster_with(2, &[("a", 30), ("b", 30)]);
    silent.members[0].state = MemberState::Dead;
    assert_eq!(silent.rebalance(1, false).waits, Some(BalanceWait::Silent(silent.id(0))));

    for cluster in [large, pinned, weak, silent] {
        assert!(moved(&cluster, MoveCause::OrderedBalance).is_empty());
    }
}

#[test]
fn rooms_stay_in_their_region_and_a_drained_node_delays_nothing() {
    let rooms = [("a", 20), ("b", 20), ("c", 20), ("d", 20)];
    let mut cluster = cluster_with(4, &rooms);
    cluster.metadata(2).region = "asia".into();
    cluster.metadata(3).draining = true;
    run_measured(&mut cluster, &rooms, 30);
    assert_eq!([0, 1, 2, 3].map(|node| cluster.rooms(node).len()), [2, 2, 0, 0]);
}

#[test]
fn a_drain_goes_where_its_preview_said_although_the_loads_change() {
    let rooms = [("a", 4), ("b", 3), ("c", 2), ("d", 1)];
    let mut cluster = cluster_with(3, &rooms);
    let preview = cluster.preview_drain(0);
    let targets: Vec<usize> = preview.iter().map(|planned| cluster.number(planned.to.as_ref().unwrap())).collect();
    assert_eq!(targets, [1, 2, 2, 1]);

    cluster.metadata(1).load.egress_mbps = 120;
    cluster.metadata(0).draining = true;
    cluster.gossip();
    cluster.run(3_000);
    assert_eq!(rooms.map(|(room, _)| cluster.hosts(room)[0]).as_slice(), targets);
}

#[test]
fn a_drain_leaves_a_room_whose_measured_load_fits_nowhere() {
    let mut cluster = cluster_with(2, &[("large", 60), ("small", 10)]);
    cluster.metadata(1).load.egress_mbps = 600;
    cluster.metadata(0).draining = true;
    cluster.gossip();
    cluster.run(5_000);
    assert_eq!((cluster.hosts("large"), cluster.hosts("small")), (vec![0], vec![1]));
    assert!(cluster.preview_drain(0)[0].to.as_ref().is_err_and(|why| why.contains("its measured load exceeds")));

    cluster.metadata(0).load.egress_mbps = 600;
    cluster.metadata(1).load.egress_mbps = 200;
    cluster.gossip();
    cluster.run(5_000);
    assert_eq!(cluster.hosts("large"), [1]);
}

#[test]
fn host_pins_a_room_each_minute_while_a_move_would_end_a_session() {
    let directory = member("ND_a", 1);
    let me = member("ND_b", 1);
    let room = room_of(&directory, &[&directory, &me]);
    let epoch = Epoch { counter: 1, decider: directory.clone() };
    let mut host = TestNode::settled(&me, &[&directory]);
    host.receive(&directory, Message::Assign { room: room.clone().into(), epoch, participants: 1, replica_at: None });

    let pins = [false, true, false].map(|is_pinned| {
        host.input(Input::RoomLoad { room: room.clone().into(), participants: 1, is_pinned });
        let effects = (0..1_500).flat_map(|_| host.advance(100));
        effects.filter(|it| matches!(it, Effect::Send { message: Message::Pinned { .. }, .. })).count()
    });
    assert_eq!(pins, [0, 3, 0]);
}
