//! Standbys and witnesses in their host's region, and deadlines that grow with the round trips.

use crate::membership::Membership;
use crate::tests::migration_directory::{epoch, three_nodes};
use crate::tests::{TestNode, member, room_of, sent, serving, view_of};
use crate::{Effect, Input, Message, MoveCause, PlacementEvent, Registration, preview, standby, witness};
use starling_cluster_types::View;
use starling_cluster_types::member::{Load, Member, MemberId};
use starling_protocol::RoomName;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The view of the first node. Each node is named after its region and a digit.
fn regions(nodes: &[&str]) -> Arc<View> {
    let me = member(nodes[0], 1);
    let located = |node: &&str| {
        let mut member = serving(&me, &member(node, 1), 1_000, Load::default());
        member.metadata.as_mut().unwrap().region = node[..node.len() - 1].to_owned();
        member
    };
    view_of(&me, nodes.iter().map(located).collect())
}

/// The standbys of many rooms of the first node, which the room and placement have to agree on.
fn standbys(nodes: &[&str]) -> Vec<String> {
    let view = regions(nodes);
    let mut membership = Membership::default();
    membership.update(Arc::clone(&view));

    let chosen = (0..200).map(|number| {
        let room = format!("room-{number}");
        let chosen = standby(&view, &RoomName::from(&room), &view.me);
        assert_eq!(chosen, membership.standby(&RoomName::from(&room), &view.me, false));
        chosen.unwrap().node_id.to_string()
    });
    chosen.collect::<BTreeSet<_>>().into_iter().collect()
}

/// Gives the node a view in which all others are this far away.
fn set_round_trip(node: &mut TestNode, all: &[MemberId], milliseconds: u64) {
    let me = node.me.clone();
    let distant = |id: &MemberId| Member {
        round_trip: Duration::from_millis(if *id == me { 0 } else { milliseconds }),
        ..serving(&me, id, 1_000, Load::default())
    };
    node.input(Input::View(view_of(&me, all.iter().map(distant).collect())));
}

/// The directory node `a` of a room at `b`.
fn directory(round_trip_ms: u64) -> (TestNode, [MemberId; 3], String) {
    let all @ [a, b, c] = &three_nodes();
    let room = room_of(a, &[a, b, c]);
    let mut directory = TestNode::settled(a, &[b, c]);
    set_round_trip(&mut directory, all, round_trip_ms);
    let registration = Registration { room: room.clone().into(), epoch: epoch(3, b), participants: 5, standby: None };
    directory.receive(b, Message::Register { rooms: vec![registration] });
    (directory, all.clone(), room)
}

#[test]
fn standbys_stay_in_the_region_of_their_host() {
    assert_eq!(standbys(&["eu1", "eu2", "eu3", "us1", "us2"]), ["eu2", "eu3"]);
    assert_eq!(standbys(&["eu1", "eu2", "us1", "us2"]), ["eu2"], "also as the directory node");
}

#[test]
fn a_host_that_is_alone_in_its_region_or_has_none_takes_any_standby() {
    assert_eq!(standbys(&["eu1", "us1", "us2"]), ["us1", "us2"]);
    assert_eq!(standbys(&["1", "2", "us1"]), ["2", "us1"]);
}

#[test]
fn the_witness_is_in_the_region_of_the_host_if_that_has_a_third_node() {
    for (nodes, expected) in [(&["eu1", "eu2", "eu3", "us1"][..], "eu3"), (&["eu1", "eu2", "us1"], "us1")] {
        let view = regions(nodes);
        for number in 0..50 {
            let chosen = witness(&view, &format!("room-{number}").into(), [&view.me, &member("eu2", 1)]);
            assert_eq!(chosen, Some(member(expected, 1)));
        }
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "an instant cannot be made from nothing")]
fn the_preview_of_a_drain_keeps_rooms_in_their_region() {
    let view = regions(&["eu1", "eu2", "us1", "us2"]);
    let planned = preview(
        &view,
        &view.me,
        ["a", "b", "c", "d", "e"].map(RoomName::from).iter().map(|room| (room, 2, false)),
        Instant::now(),
    );
    assert_eq!(planned, vec![Ok(member("eu2", 1)); 5]);
}

#[test]
fn a_move_has_time_for_the_round_trips_to_its_source_and_target() {
    for (round_trip_ms, takes_ms, moves) in
        [(0, 350, false), (150, 700, true), (150, 800, false), (9_000, 1_250, false)]
    {
        let (mut directory, [a, b, c], room) = directory(round_trip_ms);
        directory.input(Input::Move {
            request: 1,
            room: room.clone().into(),
            to: Some(c.clone()),
            cause: MoveCause::Ordered,
        });
        directory.receive(&c, Message::Prepared { room: room.clone().into(), epoch: epoch(4, &a) });
        directory.advance(takes_ms);
        directory.receive(&b, Message::Synced { room: room.clone().into(), epoch: epoch(4, &a) });
        assert_eq!(directory.entry_host(&room), Some(if moves { c } else { b }), "{round_trip_ms} ms, {takes_ms} ms");
    }
}

#[test]
fn a_source_stays_frozen_until_a_distant_commit_can_have_arrived() {
    let all @ [a, b, c] = &three_nodes();
    let room = || "r".to_owned();
    let mut source = TestNode::settled(a, &[b, c]);
    set_round_trip(&mut source, all, 150);
    source.receive(b, Message::Assign { room: room().into(), epoch: epoch(1, b), participants: 0, replica_at: None });
    source.input(Input::RoomStarted { room: room().into(), epoch: epoch(1, b) });
    source.receive(b, Message::Freeze { room: room().into(), epoch: epoch(2, b), to: c.clone() });

    let thaws = |effects: Vec<Effect>| effects.iter().any(|effect| matches!(effect, Effect::ThawRoom { .. }));
    assert!(!thaws(source.advance(990)));
    assert!(thaws(source.advance(20)));
}

#[test]
fn a_distant_host_has_longer_to_answer_a_probe() {
    let (mut directory, [_, b, _], room) = directory(150);
    directory.locate(1, &room, Some(&b));
    let fails = |effects: Vec<Effect>| {
        effects.iter().any(|effect| matches!(effect, Effect::Event(PlacementEvent::HostFailed { .. })))
    };
    assert!(!fails(directory.advance(750)));
    assert!(fails(directory.advance(100)));
}

#[test]
fn a_distant_host_has_longer_to_accept_a_room() {
    let all @ [a, b, c] = &three_nodes();
    let mut directory = TestNode::settled(a, &[b, c]);
    let only_others_have_rooms = |id: &MemberId| {
        let mut member = Member { round_trip: Duration::from_millis(250), ..serving(a, id, 1_000, Load::default()) };
        member.metadata.as_mut().unwrap().ready = id != a;
        member
    };
    directory.input(Input::View(view_of(a, all.iter().map(only_others_have_rooms).collect())));

    let assigns = |effects: Vec<Effect>| sent(&effects).iter().any(|(_, it)| matches!(it, Message::Assign { .. }));
    assert!(assigns(directory.locate(1, &room_of(a, &[a, b, c]), None)));
    assert!(!assigns(directory.advance(1_000)));
    assert!(assigns(directory.advance(100)), "the next host is asked");
}
