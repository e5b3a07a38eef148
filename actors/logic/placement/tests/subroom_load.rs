//! Distribution of subrooms by their cost (rule 15).

use crate::tests::cluster::{Cluster, subroom_of};
use crate::{LocateError, MoveCause, PlacementEvent, RoomHints};

/// Longer than the rest of a room, milliseconds.
const RESTED_MS: u64 = 700_000;

fn moves_for_balance(cluster: &Cluster) -> usize {
    let is_balance = |event: &&PlacementEvent| matches!(event, PlacementEvent::Moved { cause: MoveCause::Balance, .. });
    cluster.events.iter().filter(is_balance).count()
}

/// Publishes the load that the participants of each node cause.
fn measure(cluster: &mut Cluster) {
    for node in cluster.living() {
        let rooms = cluster.rooms(node);
        let load = &mut cluster.metadata(node).load;
        load.participants = rooms.iter().map(|hosted| hosted.participants).sum();
        load.rooms = u32::try_from(rooms.len()).unwrap();
        load.egress_mbps = load.participants * 19 / 10;
    }
    cluster.gossip();
}

#[test]
fn forty_subrooms_spread_evenly_without_load_reports() {
    for pause_ms in [0, 100, 1_500] {
        let mut cluster = Cluster::new(4, 1_000);
        // The limit of the whole room says nothing about one subroom.
        let hints = RoomHints { max_participants: 10_000, ..RoomHints::default() };
        for number in 0..40 {
            cluster.locate(number % 4, &subroom_of("hall", number), hints.clone()).unwrap();
            cluster.run(pause_ms);
        }
        assert_eq!(cluster.subrooms(), [10; 4], "a subroom each {pause_ms} ms");
    }
}

#[test]
fn a_burst_of_subrooms_does_not_herd_on_the_emptiest_node() {
    let mut cluster = Cluster::new(4, 10_000);
    (1..4).for_each(|node| cluster.metadata(node).load.egress_mbps = 900);
    cluster.gossip();
    for number in 0..14 {
        cluster.locate(0, &subroom_of("hall", number), RoomHints::default()).unwrap();
    }
    assert_eq!(cluster.subrooms(), [5, 3, 3, 3]);
}

#[test]
fn the_first_subroom_avoids_the_busier_node_of_its_root() {
    for root_node in 0..2 {
        let mut cluster = Cluster::new(2, 1_000);
        cluster.metadata(root_node).load.participants = 250;
        cluster.metadata(1 - root_node).load.egress_mbps = 10;
        cluster.gossip();
        assert_eq!(cluster.locate(0, &subroom_of("hall", 1), RoomHints::default()), Ok(1 - root_node));
    }
}

#[test]
fn a_subroom_prefers_its_region_until_the_measured_load_fills_it() {
    let mut cluster = Cluster::new(2, 1_000);
    cluster.metadata(1).region = "eu".into();
    let hints = RoomHints { max_participants: 0, region: "eu".into(), is_return: false };
    let hosts = [[0, 995], [0, 1_000], [1_000, 1_000]].map(|loads| {
        (0..2).for_each(|node| cluster.metadata(node).load.egress_mbps = loads[node]);
        cluster.gossip();
        cluster.locate(0, &subroom_of("hall", (loads[0] + loads[1]) as usize), hints.clone())
    });
    assert!(matches!(hosts, [Ok(1), Ok(0), Err(LocateError::NoCapacity { .. })]), "{hosts:?}");

    let is_counted = cluster.events.iter().any(|event| matches!(event, PlacementEvent::NoCapacity { .. }));
    assert!(is_counted, "the scaling advice counts these events");
}

#[test]
fn small_subrooms_gather_once_and_within_their_region() {
    let mut cluster = Cluster::new(5, 10_000);
    cluster.metadata(4).region = "eu".into();
    cluster.put(0, "hall", 5, true);
    for (node, participants) in [(1, 3), (2, 9), (3, 10), (4, 2)] {
        cluster.put(node, &subroom_of("hall", node), participants, false);
    }

    measure(&mut cluster);
    cluster.run(RESTED_MS / 2);
    assert_eq!(moves_for_balance(&cluster), 0, "subrooms rest first");

    cluster.run(RESTED_MS);
    let gathered = cluster.subrooms();
    let moves = moves_for_balance(&cluster);
    assert_eq!((gathered[1], gathered[2], gathered[4], moves), (0, 0, 1, 2));
    assert_eq!(cluster.hosts(&subroom_of("hall", 3)), [3]);

    cluster.run(RESTED_MS);
    assert_eq!(moves_for_balance(&cluster), moves);
}

#[test]
fn a_refused_subroom_is_refused_again() {
    let mut cluster = Cluster::new(3, 1_000);
    (0..3).for_each(|node| cluster.metadata(node).load.egress_mbps = 1_000);
    cluster.gossip();
    for _ in 0..3 {
        let located = cluster.locate(0, &subroom_of("hall", 1), RoomHints::default());
        assert!(matches!(located, Err(LocateError::NoCapacity { .. })), "{located:?}");
    }
}
