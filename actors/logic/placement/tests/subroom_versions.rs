//! Subrooms and their roots in clusters with released nodes (rule 14).

use crate::tests::cluster::{Cluster, subroom_of};
use crate::tests::sent;
use crate::{
    Epoch, Input, LocateError, Message, MoveRefusal, Registration, RoomHints, preview, ranked, standby, standby_for,
    witness,
};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use starling_cluster_types::member::MemberState;
use starling_protocol::RoomName;
use std::time::Instant;

const CAPACITY: u32 = 10_000;

#[test]
fn no_message_about_a_subroom_reaches_a_released_node() {
    for seed in 0..40 {
        let mut random = SmallRng::seed_from_u64(seed);
        // Node 0 runs subrooms and stays.
        let versions: String = (0..6).map(|node| if node == 0 || random.random() { 'n' } else { 'r' }).collect();
        let mut cluster = Cluster::new(&versions, CAPACITY);
        let names: Vec<_> = (0..12).map(|number| subroom_of(&format!("hall-{}", number % 4), number)).collect();
        for _ in 0..40 {
            let room = names.choose(&mut random).unwrap();
            let node = *cluster.living().choose(&mut random).unwrap();
            let asker = if cluster.members[node].runs_subrooms() { node } else { 0 };
            match random.random_range(0..12) {
                0 if node > 0 => {
                    let lost = cluster.rooms(node);
                    cluster.set_state(node, MemberState::Dead);
                    for hosted in lost {
                        let orphaned =
                            Input::Orphaned { room: hosted.room, epoch: hosted.epoch, host: cluster.id(node) };
                        cluster.input(hosted.standby.map_or(0, |standby| cluster.number(&standby)), orphaned);
                    }
                }
                1 | 2 => cluster.set_state(node, MemberState::Draining),
                3 | 4 => cluster.set_state(node, MemberState::Serving),
                5 => {
                    let metadata = cluster.members[node].metadata.take();
                    cluster.gossip();
                    cluster.run(300);
                    cluster.members[node].metadata = metadata;
                    cluster.gossip();
                }
                6 | 7 => drop(cluster.move_room(0, room, random.random::<bool>().then_some(node))),
                _ => drop(cluster.locate(asker, room, RoomHints::default())),
            }

            cluster.run(random.random_range(0..1_200));
        }

        cluster.set_state(0, MemberState::Serving);
        cluster.run(10_000);
        for room in &names {
            let host = cluster.locate(0, room, RoomHints::default()).unwrap();
            assert_eq!(cluster.hosts(room), [host], "seed {seed}");
            assert_eq!(cluster.members[host].state, MemberState::Serving, "seed {seed}");
        }
    }
}

#[test]
fn replicas_of_a_subroom_stay_on_nodes_that_run_subrooms() {
    let cluster = Cluster::new("nnnrrr", CAPACITY);
    let view = cluster.view(0);
    let host = cluster.id(0);
    let mut membership = crate::membership::Membership::default();
    membership.update(view.clone());

    for number in 0..50 {
        let root = format!("hall-{number}");
        let room = subroom_of(&RoomName::from(&root), number);
        let chosen = standby(&view, &room, &host).unwrap();
        let mut pair = [&chosen, &witness(&view, &room, [&host, &chosen]).unwrap()].map(|id| cluster.number(id));
        pair.sort_unstable();
        assert_eq!((pair, ranked(&view, &room, |_| true).len()), ([1, 2], 3));
        assert_eq!(membership.standby(&room, &host, false), Some(chosen));

        let of_root = standby_for(&view, &RoomName::from(&root), &host, true);
        assert!(cluster.number(of_root.as_ref().unwrap()) < 3);
        assert_eq!(membership.standby(&RoomName::from(&root), &host, true), of_root);
    }

    let alone = Cluster::new("nr", CAPACITY).view(0);
    assert_eq!(standby(&alone, &subroom_of("hall", 1), &host), None);
    assert_eq!(standby_for(&alone, &"hall".into(), &host, true), Some(cluster.id(1)), "better than no standby");
}

#[test]
fn arriving_metadata_delays_subrooms_but_no_other_rooms() {
    let mut cluster = Cluster::new("nn", CAPACITY);
    let root = cluster.room_of(0);
    let metadata = cluster.members[1].metadata.take();
    cluster.gossip();
    cluster.run(1_000);
    cluster.members[1].metadata = metadata;
    cluster.gossip();
    cluster.nodes[0].locate(1, &subroom_of(&root, 1), None);
    assert!(cluster.subrooms() == [0, 0] && cluster.nodes[0].snapshot().waiting == 1);

    let room = subroom_of(&root, 1);
    let epoch = Epoch { counter: 4, decider: cluster.id(1) };
    let rooms = vec![Registration { room: room.clone(), epoch, participants: 9, standby: None }];
    let other = cluster.id(1);
    cluster.nodes[0].receive(&other, Message::Register { rooms });
    assert_eq!(cluster.locate(0, &room, RoomHints::default()), Ok(1));

    let effects = cluster.nodes[0].locate(9, &root, None);
    let is_assigned = sent(&effects).iter().any(|(_, message)| matches!(message, Message::Assign { .. }));
    assert!(is_assigned || cluster.hosts(&root) == [0]);
}

#[test]
fn a_released_nodes_room_cannot_replace_a_subroom() {
    let mut cluster = Cluster::new("nr", CAPACITY);
    let room = subroom_of("hall", 1);
    let released = cluster.id(1);
    cluster.put(0, &room, 1, false);

    let epoch = Epoch { counter: 9, decider: released.clone() };
    let rooms = vec![Registration { room: room.clone(), epoch: epoch.clone(), participants: 50, standby: None }];
    for message in
        [Message::Register { rooms }, Message::Decision { room: room.clone(), winner: released.clone(), epoch }]
    {
        cluster.input(0, Input::Received { from: released.clone(), message });
    }

    assert_eq!(cluster.hosts(&room), [0]);
}

#[test]
fn a_subroom_is_refused_if_only_released_nodes_accept_rooms() {
    let mut cluster = Cluster::new("nrr", CAPACITY);
    cluster.set_state(0, MemberState::Draining);
    let refusal = cluster.locate(0, &subroom_of("hall", 1), RoomHints::default());
    assert!(
        matches!(&refusal, Err(LocateError::NoCapacity { why }) if why.contains("support subrooms")),
        "{refusal:?}"
    );
}

#[test]
fn an_operators_move_to_a_released_node_is_refused_with_the_reason() {
    for directory_node in 0..3 {
        let mut cluster = Cluster::new("nnr", CAPACITY);
        let root = cluster.room_of(directory_node);
        cluster.put(0, &root, 250, false);
        assert_eq!((cluster.move_room(1, &root, Some(2)), cluster.move_room(1, &root, Some(0))), (Ok(2), Ok(0)));

        cluster.put(0, &root, 250, true);
        let refusal = cluster.move_room(1, &root, Some(2)).unwrap_err();
        assert!(directory_node == 2 || refusal.to_string().contains("has subrooms"), "the source says: {refusal}");

        cluster.put(0, &subroom_of(&root, 1), 5, false);
        for room in [root.clone(), subroom_of(&root, 1)] {
            let refusal = cluster.move_room(1, &room, Some(2));
            assert!(matches!(&refusal, Err(MoveRefusal::TargetNotAble { why, .. }) if why.contains("subrooms")));
            assert_eq!(cluster.move_room(1, &room, Some(1)), Ok(1));
        }
    }
}

#[test]
fn a_drain_takes_a_root_to_the_one_node_that_runs_subrooms() {
    for directory_node in 0..6 {
        let mut cluster = Cluster::new("nnrrrr", CAPACITY);
        let root = cluster.room_of(directory_node);
        cluster.put(0, &root, 250, true);
        cluster.put(0, &subroom_of(&root, 1), 250, false);
        assert!(cluster.rooms(0).iter().all(|hosted| hosted.standby == Some(cluster.id(1))));

        // The load makes node 1 lose every draw of a released directory node.
        cluster.metadata(1).load.egress_mbps = CAPACITY / 2;
        cluster.set_state(0, MemberState::Draining);
        cluster.run(3_000);
        assert_eq!((cluster.rooms(0).len(), cluster.rooms(1).len()), (0, 2), "directory node {directory_node}");
    }
}

#[test]
fn the_last_node_with_subrooms_drains_all_but_its_subrooms() {
    let mut cluster = Cluster::new("nr", CAPACITY);
    cluster.put(0, "hall", 250, true);
    (0..3).for_each(|number| cluster.put(0, &subroom_of("hall", number), 5, false));
    cluster.set_state(0, MemberState::Draining);
    cluster.run(3_000);
    assert_eq!((cluster.hosts("hall"), cluster.subrooms()), (vec![1], vec![3, 0]));
}

#[test]
fn a_root_fails_over_past_a_released_node_with_a_replica() {
    let mut cluster = Cluster::new("nnrr", CAPACITY);
    let root = cluster.room_of(1);
    cluster.put(0, &root, 250, true);
    cluster.put(1, &subroom_of(&root, 1), 5, false);
    let epoch = cluster.nodes[0].hosted_epoch(&root).unwrap();
    cluster.set_state(0, MemberState::Dead);
    cluster.input(2, Input::Orphaned { room: root.clone(), epoch, host: cluster.id(0) });
    assert_eq!(cluster.hosts(&root), [1]);
}

#[test]
fn a_root_with_subrooms_wins_a_conflict_with_a_released_node() {
    let mut cluster = Cluster::new("nr", CAPACITY);
    let root = cluster.room_of(0);
    cluster.put(0, &root, 1, true);
    cluster.put(0, &subroom_of(&root, 1), 250, false);
    let epoch = Epoch { counter: 9, decider: cluster.id(1) };
    let rooms = vec![Registration { room: root.clone(), epoch, participants: 50, standby: None }];
    cluster.input(0, Input::Received { from: cluster.id(1), message: Message::Register { rooms } });
    assert_eq!(cluster.hosts(&root), [0]);
}

#[test]
#[expect(clippy::disallowed_methods, reason = "an instant cannot be made from nothing")]
fn the_preview_of_a_drain_names_nodes_that_run_subrooms() {
    let mut cluster = Cluster::new("nnrrr", CAPACITY);
    cluster.metadata(1).load.egress_mbps = CAPACITY / 2;
    let subroom = subroom_of("hall", 1);
    let rooms = [(&"hall".into(), 250, true), (&subroom, 250, false)];
    assert_eq!(
        preview(&cluster.view(0), &cluster.id(0), rooms.into_iter(), Instant::now()),
        vec![Ok(cluster.id(1)); 2]
    );
}
