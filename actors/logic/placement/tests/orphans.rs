//! Rooms whose host died and of which a replica exists.

use crate::tests::cluster::subroom_of;
use crate::tests::{TestNode, member, room_of, sent, serving, view_of};
use crate::{Effect, Epoch, Input, Locate, Message, MoveCause, PlacementEvent, Registration, RoomHints, standby};
use starling_cluster_types::member::{LinkState, Load, Member, MemberId};
use starling_protocol::RoomName;

fn four_nodes() -> [MemberId; 4] {
    [member("ND_a", 1), member("ND_b", 1), member("ND_c", 1), member("ND_d", 1)]
}

fn epoch(counter: u64, decider: &MemberId) -> Epoch {
    Epoch { counter, decider: decider.clone() }
}

fn registered(room: &str, epoch: &Epoch, standby: &MemberId) -> Message {
    let room = room.to_owned();
    let epoch = epoch.clone();
    let standby = Some(standby.clone());
    Message::Register { rooms: vec![Registration { room: room.into(), epoch, participants: 2, standby }] }
}

fn orphaned(room: &str, epoch: &Epoch, host: &MemberId) -> Message {
    Message::Orphaned { room: room.into(), epoch: epoch.clone(), host: host.clone() }
}

fn asked(asker: &MemberId, room: &str, create: bool) -> Message {
    let asker = asker.clone();
    let room = room.to_owned();
    let hints = RoomHints::default();
    Message::Locate(Locate { asker, request: 1, room: room.into(), create, hints, failed_host: None, hops: 0 })
}

/// The hosts that a room is assigned to, each with the node that has the replica.
fn assigned(me: &MemberId, effects: &[Effect]) -> Vec<(MemberId, Option<MemberId>)> {
    let assigned = |effect: &Effect| match effect {
        Effect::Send { to, message: Message::Assign { replica_at, .. }, .. } => Some((to.clone(), replica_at.clone())),
        Effect::StartRoom { replica_at, .. } => Some((me.clone(), replica_at.clone())),
        _ => None,
    };
    effects.iter().filter_map(assigned).collect()
}

#[test]
fn the_standby_is_a_third_node_if_there_is_one() {
    let [a, b, c, _] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    let view = |ids: &[&MemberId]| view_of(&a, ids.iter().map(|id| serving(&a, id, 1_000, Load::default())).collect());
    assert_eq!(standby(&view(&[&a, &b, &c]), &RoomName::from(&room), &b), Some(c.clone()));
    assert_eq!(standby(&view(&[&a, &b, &c]), &RoomName::from(&room), &c), Some(b.clone()));

    assert_eq!(
        standby(&view(&[&a, &b]), &RoomName::from(&room), &b),
        Some(a.clone()),
        "the directory node, if there is no third member"
    );
    assert_eq!(standby(&view(&[&a]), &RoomName::from(&room), &a), None);

    let mut drains = serving(&a, &c, 1_000, Load::default());
    drains.metadata.as_mut().unwrap().draining = true;
    let others = [serving(&a, &a, 1_000, Load::default()), serving(&a, &b, 1_000, Load::default()), drains];
    assert_eq!(
        standby(&view_of(&a, others.to_vec()), &RoomName::from(&room), &b),
        Some(a.clone()),
        "no draining member"
    );
}

#[test]
fn the_directory_stores_the_registered_standby() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.receive(&b, registered(&room, &epoch(3, &a), &c));
    assert_eq!(directory.snapshot().entries[0].standby, Some(c.clone()));

    let mut host = TestNode::settled(&b, &[&a, &c, &d]);
    host.receive(&a, Message::Assign { room: room.into(), epoch: epoch(3, &a), participants: 0, replica_at: None });
    let effects = host.advance(1_100);
    let receivers = sent(&effects).into_iter().find_map(|(to, message)| match message {
        Message::Register { rooms } if *to == a => rooms[0].standby.clone(),
        _ => None,
    });

    assert!(receivers.is_some_and(|receivers| receivers != a && receivers != b));
}

#[test]
fn a_room_without_a_host_is_placed_at_its_replica_at_once() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.receive(&b, registered(&room, &epoch(3, &a), &d));
    assert!(assigned(&a, &directory.receive(&c, orphaned(&room, &epoch(3, &a), &b))).is_empty(), "its host is alive");

    let effects = directory.set_members(&[&c, &d]);
    assert_eq!(
        assigned(&a, &effects),
        [(c.clone(), Some(c.clone()))],
        "the node that reported the replica, not the registered standby"
    );

    let again = directory.receive(&c, orphaned(&room, &epoch(3, &a), &b));
    assert!(assigned(&a, &again).is_empty(), "it is placed once");
    directory.receive(&c, Message::AssignAck { room: room.clone().into(), epoch: epoch(4, &a) });
    let effects = directory.receive(&c, orphaned(&room, &epoch(3, &a), &b));
    assert!(matches!(sent(&effects)[..], [(to, Message::Placed { epoch, .. })] if *to == c && epoch.counter == 4));
}

#[test]
fn a_room_that_ends_right_after_its_failover_is_not_placed_again() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.receive(&b, registered(&room, &epoch(3, &a), &c));
    directory.set_members(&[&c, &d]);
    assert_eq!(assigned(&a, &directory.receive(&c, orphaned(&room, &epoch(3, &a), &b))).len(), 1);

    directory.receive(&c, Message::AssignAck { room: room.clone().into(), epoch: epoch(4, &a) });
    directory.receive(&c, Message::Unregister { room: room.clone().into(), epoch: epoch(4, &a) });
    assert!(assigned(&a, &directory.receive(&d, asked(&d, &room, false))).is_empty());
    assert!(assigned(&a, &directory.advance(1_500)).is_empty());
}

#[test]
fn a_stale_entry_is_reported_as_lost_only_if_its_host_is_gone() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let lost = Effect::Event(PlacementEvent::Lost { room: room.clone().into(), from: b.clone(), participants: 2 });
    for is_gone in [true, false] {
        let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
        directory.receive(&b, registered(&room, &epoch(3, &a), &c));
        if is_gone {
            directory.set_members(&[&d]);
        }

        let effects = directory.advance(40_000);
        assert_eq!(effects.iter().filter(|effect| **effect == lost).count(), usize::from(is_gone));
    }
}

#[test]
fn a_new_directory_node_names_the_lost_host_of_a_rescued_room() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.set_members(&[&c, &d]);
    directory.receive(&c, orphaned(&room, &epoch(3, &b), &b));

    let effects = directory.receive(&c, Message::AssignAck { room: room.into(), epoch: epoch(4, &a) });
    let lost = effects.iter().find_map(|effect| match effect {
        Effect::Event(PlacementEvent::Rescued { from, .. }) => from.as_ref(),
        _ => None,
    });
    assert_eq!(lost, Some(&b));
}

#[test]
fn a_new_directory_node_waits_only_if_a_later_epoch_is_recorded() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.set_members(&[&c, &d]);

    let effects = directory.receive(&c, orphaned(&room, &epoch(3, &b), &b));
    assert_eq!(assigned(&a, &effects), [(c.clone(), Some(c.clone()))]);

    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.receive(&d, Message::Unregister { room: room.clone().into(), epoch: epoch(5, &b) });
    directory.set_members(&[&c, &d]);
    assert!(assigned(&a, &directory.receive(&c, orphaned(&room, &epoch(3, &b), &b))).is_empty());
    assert_eq!(assigned(&a, &directory.advance(700)), [(c.clone(), Some(c.clone()))]);
}

#[test]
fn another_host_fetches_the_replica_of_a_full_node() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.receive(&b, registered(&room, &epoch(3, &a), &c));

    let mut full = serving(&a, &c, 1_000, Load { cpu_millicores: 1_000, ..Load::default() });
    full.metadata.as_mut().unwrap().load.egress_mbps = 1_000;
    let members = vec![serving(&a, &a, 1_000, Load::default()), full, serving(&a, &d, 1_000, Load::default())];
    directory.input(Input::View(view_of(&a, members)));
    let effects = directory.receive(&c, orphaned(&room, &epoch(3, &a), &b));
    assert!(matches!(&assigned(&a, &effects)[..], [(host, Some(copy))] if *host != c && *copy == c), "{effects:?}");
}

#[test]
fn a_living_host_keeps_its_room_despite_an_orphan_report() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.receive(&b, registered(&room, &epoch(3, &a), &c));

    let mut effects = directory.receive(&c, orphaned(&room, &epoch(3, &a), &b));
    effects.extend(directory.advance(5_000));
    assert!(assigned(&a, &effects).is_empty());

    directory.receive(&d, registered(&room, &epoch(7, &d), &c));
    let effects = directory.receive(&c, orphaned(&room, &epoch(3, &a), &b));
    assert!(sent(&effects).iter().any(|(to, message)| **to == c && matches!(message, Message::Placed { .. })));
}

#[test]
fn a_join_without_create_permission_waits_for_an_orphaned_room() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.set_members(&[&c, &d]);
    assert!(sent(&directory.receive(&d, asked(&d, &room, false))).is_empty(), "it waits for the settle window");

    directory.receive(&c, orphaned(&room, &epoch(3, &b), &b));
    let effects = directory.receive(&c, Message::AssignAck { room: room.into(), epoch: epoch(4, &a) });
    assert!(
        sent(&effects).iter().any(|(to, message)| **to == d
            && matches!(message, Message::LocateAnswer { result: Ok(at), .. } if at.host == c)),
        "{effects:?}"
    );
}

#[test]
fn a_failed_probe_places_the_room_at_its_standby() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.receive(&b, registered(&room, &epoch(3, &a), &d));
    directory.locate(1, &room, Some(&b));
    assert_eq!(assigned(&a, &directory.advance(600)).first(), Some(&(d.clone(), Some(d))));
}

#[test]
fn an_orphaned_room_is_reported_each_second_until_it_is_placed() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut replica_node = TestNode::settled(&c, &[&a, &d]);
    let receivers = |effects: &[Effect]| {
        sent(effects).iter().filter(|(to, message)| **to == a && matches!(message, Message::Orphaned { .. })).count()
    };
    let found = Input::Orphaned { room: room.clone().into(), epoch: epoch(3, &a), host: b.clone() };
    assert_eq!(receivers(&replica_node.input(found.clone())), 1);
    assert_eq!(receivers(&replica_node.advance(3_100)), 3);

    replica_node.receive(&a, Message::Placed { room: room.into(), epoch: epoch(4, &a) });
    assert_eq!(receivers(&replica_node.advance(5_000)), 0);
    replica_node.input(found.clone());
    replica_node.set_members(&[&a, &b, &d]);
    assert_eq!(receivers(&replica_node.advance(5_000)), 0, "its host is alive after all");

    replica_node.set_members(&[&a, &d]);
    replica_node.input(found);
    assert!((29..=31).contains(&receivers(&replica_node.advance(60_000))), "the reports end after 30 s");
}

#[test]
fn an_orphaned_room_is_unconfirmed_while_it_is_reported() {
    let [a, b, c, d] = four_nodes();
    let room = RoomName::from(room_of(&a, &[&a, &b, &c, &d]));
    let mut replica_node = TestNode::settled(&c, &[&a, &d]);
    replica_node.input(Input::Orphaned { room: room.clone(), epoch: epoch(3, &a), host: b });
    replica_node.advance(25_000);
    assert_eq!(replica_node.core.unconfirmed(replica_node.now), std::slice::from_ref(&room));

    replica_node.receive(&a, Message::Placed { room, epoch: epoch(4, &a) });
    assert!(replica_node.core.unconfirmed(replica_node.now).is_empty());
}

#[test]
fn reports_stop_if_the_room_ends_right_after_its_takeover() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.receive(&b, registered(&room, &epoch(3, &a), &c));
    directory.set_members(&[&c, &d]);
    directory.receive(&c, orphaned(&room, &epoch(3, &a), &b));
    directory.receive(&c, Message::AssignAck { room: room.clone().into(), epoch: epoch(4, &a) });

    let effects = directory.receive(&c, Message::Unregister { room: room.into(), epoch: epoch(4, &a) });
    assert!(matches!(sent(&effects)[..], [(to, Message::Placed { epoch, .. })] if *to == c && epoch.counter == 4));
}

#[test]
fn a_lost_host_that_returns_does_not_regain_its_room() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.receive(&b, registered(&room, &epoch(3, &a), &c));
    directory.set_members(&[&c, &d]);
    directory.receive(&c, orphaned(&room, &epoch(3, &a), &b));
    directory.receive(&c, Message::AssignAck { room: room.clone().into(), epoch: epoch(4, &a) });
    directory.set_members(&[&b, &c, &d]);

    let effects = directory.receive(&b, registered(&room, &epoch(3, &a), &c));
    let receivers = |to: &MemberId| {
        let decided = |message: &Message| matches!(message, Message::Decision { winner, .. } if *winner == c);
        sent(&effects).iter().any(|(receivers, message)| *receivers == to && decided(message))
    };
    assert!(receivers(&b), "{effects:?}");
    assert_eq!(directory.snapshot().entries[0].host, c);
}

#[test]
fn a_served_room_rises_above_the_epoch_of_a_later_replica() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    directory.receive(&b, registered(&room, &epoch(3, &a), &c));
    assert!(sent(&directory.receive(&c, orphaned(&room, &epoch(3, &a), &b))).is_empty(), "its host is alive");

    let effects = directory.receive(&c, orphaned(&room, &epoch(7, &d), &d));
    assert!(assigned(&a, &effects).is_empty(), "it is served");
    let decided = sent(&effects).into_iter().find_map(|(to, message)| match message {
        Message::Decision { winner, epoch, .. } if *to == b && *winner == b => Some(epoch.clone()),
        _ => None,
    });
    assert_eq!(decided, Some(epoch(8, &a)));

    let placed = Message::Placed { room: room.clone().into(), epoch: epoch(8, &a) };
    assert!(
        sent(&effects).contains(&(&c, &placed)),
        "the node with the replica learns that the room has a host: {effects:?}"
    );

    assert_eq!(
        sent(&directory.receive(&c, orphaned(&room, &epoch(7, &d), &d))),
        [(&c, &placed)],
        "the epoch is raised once"
    );
}

#[test]
fn a_new_directory_node_selects_the_standby_of_a_lost_host() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&c, &d]);
    let members = [&a, &b, &c, &d].map(|id| serving(&a, id, 1_000, Load::default()));
    let standby = standby(&view_of(&a, members.to_vec()), &RoomName::from(&room), &b).unwrap();
    let effects = directory.locate(1, &room, Some(&b));
    assert_eq!(assigned(&a, &effects), [(standby.clone(), Some(standby))]);
}

#[test]
fn a_moved_room_that_loses_its_host_returns_to_its_source() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    let Message::Register { rooms } = registered(&room, &epoch(3, &a), &d) else { unreachable!("it is one") };

    let rooms = rooms.into_iter().map(|of| Registration { standby: None, ..of }).collect();
    directory.receive(&b, Message::Register { rooms });
    directory.input(Input::Move {
        request: 1,
        room: room.clone().into(),
        to: Some(c.clone()),
        cause: MoveCause::Ordered,
    });
    directory.receive(&c, Message::Prepared { room: room.clone().into(), epoch: epoch(4, &a) });
    directory.receive(&b, Message::Synced { room: room.clone().into(), epoch: epoch(4, &a) });
    assert_eq!(directory.entry_host(&room), Some(c));

    let effects = directory.set_members(&[&b, &d]);
    let effects = if assigned(&a, &effects).is_empty() { directory.locate(1, &room, None) } else { effects };
    assert_eq!(assigned(&a, &effects), [(b.clone(), Some(b))]);
}

#[test]
fn retries_for_an_orphaned_room_are_rate_limited() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.set_members(&[&c, &d]);

    let mut tries = 0;
    let mut effects = directory.receive(&c, orphaned(&room, &epoch(3, &b), &b));
    for _ in 0..40 {
        while let Some((host, _)) = assigned(&a, &effects).pop() {
            tries += 1;
            effects = directory
                .receive(&host, Message::AssignRefused { room: room.clone().into(), epoch: epoch(3 + tries, &a) });
        }
        effects = directory.advance(50);
    }

    assert!((3..=60).contains(&tries), "{tries} tries in two seconds");
}

#[test]
fn replicas_are_searched_after_the_loss_of_host_and_standby() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.receive(&b, registered(&room, &epoch(3, &a), &c));
    directory.set_members(&[&d]);
    assert_eq!(assigned(&a, &directory.locate(1, &room, None)), [(a.clone(), Some(a))]);
}

#[test]
fn replicas_are_searched_for_an_unknown_room_in_which_a_client_resumes() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    for is_return in [false, true] {
        let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
        let hints = RoomHints { is_return, ..RoomHints::default() };
        let locate = Input::Locate { request: 1, room: room.clone().into(), create: true, hints, failed_host: None };

        let asked = TestNode::settled(&b, &[&a, &c, &d]).input(locate);
        let effects: Vec<Effect> =
            sent(&asked).into_iter().flat_map(|(_, it)| directory.receive(&b, it.clone())).collect();
        assert_eq!(assigned(&a, &effects)[0].1.is_some(), is_return);
    }
}

#[test]
fn replicas_are_searched_for_parts_of_a_large_room_that_have_run() {
    let [a, b, c, d] = four_nodes();
    let root = room_of(&a, &[&a, &b, &c, &d]);
    let [new, earlier, running] = [1, 2, 3].map(|number| subroom_of(&RoomName::from(&root), number));
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.receive(&b, Message::Unregister { room: earlier.clone(), epoch: epoch(3, &b) });
    directory.receive(&b, registered(&running, &epoch(3, &a), &c));

    for (request, (room, is_searched)) in (1..).zip([(new, false), (earlier, true), (root.into(), true)]) {
        let assigned = assigned(&a, &directory.locate(request, &room, None));
        assert_eq!(assigned[0].1.is_some(), is_searched, "{room}");
    }
}

/// Shows `node` the nodes a to d, changed by `change`.
fn see(node: &mut TestNode, change: impl Fn(&mut Member)) -> Vec<Effect> {
    let mut members = four_nodes().map(|id| serving(&node.me, &id, 1_000, Load::default()));
    members.iter_mut().for_each(change);
    node.input(Input::View(view_of(&node.me, members.to_vec())))
}

fn unresponsive(host: &MemberId) -> impl Fn(&mut Member) {
    move |member| {
        if member.id == *host {
            member.link = LinkState::Unresponsive;
        }
    }
}

#[test]
fn an_unresponsive_host_loses_its_room_even_if_it_returns_at_once() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.receive(&b, registered(&room, &epoch(3, &a), &c));
    directory.receive(&c, orphaned(&room, &epoch(3, &a), &b));

    let effects = see(&mut directory, unresponsive(&b));
    assert_eq!(assigned(&a, &effects), [(c.clone(), Some(c.clone()))]);
    assert!(
        sent(&effects)
            .contains(&(&c, &Message::Replaces { room: room.clone().into(), epoch: epoch(4, &a), host: b.clone() }))
    );

    see(&mut directory, |_| {});
    directory.receive(&b, registered(&room, &epoch(3, &a), &c));
    assert_eq!(
        assigned(&a, &directory.advance(3_000)),
        vec![(c.clone(), Some(c.clone())); 3],
        "a slow standby keeps the assignment"
    );

    directory.receive(&c, Message::AssignAck { room: room.clone().into(), epoch: epoch(4, &a) });
    directory.receive(&b, registered(&room, &epoch(3, &a), &c));
    assert_eq!(directory.entry_host(&room), Some(c));
}

#[test]
fn a_takeover_ends_when_the_host_returns_with_a_later_epoch() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    directory.receive(&b, registered(&room, &epoch(3, &a), &c));
    directory.receive(&c, orphaned(&room, &epoch(3, &a), &b));
    assert_eq!(assigned(&a, &see(&mut directory, unresponsive(&b))).len(), 1);

    see(&mut directory, |_| {});
    directory.receive(&b, registered(&room, &epoch(5, &d), &c));
    let mut effects = directory.receive(&c, Message::EpochTooLow { room: room.clone().into(), known: 5 });
    effects.extend(directory.advance(3_000));
    assert_eq!((assigned(&a, &effects), directory.entry_host(&room)), (vec![], Some(b)));
}

#[test]
fn a_returning_host_retires_and_the_takeover_counts_as_needless() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&b, &[&a, &b, &c, &d]);
    let assign = |counter| Message::Assign {
        room: room.clone().into(),
        epoch: epoch(counter, &a),
        participants: 2,
        replica_at: None,
    };
    let mut former = TestNode::settled(&b, &[&a, &c, &d]);
    let mut standby = TestNode::settled(&c, &[&a, &b, &d]);

    former.receive(&a, assign(3));
    former.input(Input::RoomLoad { room: room.clone().into(), participants: 9, is_pinned: false });
    former.advance(1_100);
    see(&mut standby, unresponsive(&b));
    standby.receive(&a, assign(4));
    standby.receive(&a, Message::Replaces { room: room.clone().into(), epoch: epoch(4, &a), host: b.clone() });

    let mut effects = see(&mut standby, |_| {});
    effects.extend(standby.advance(2_000));
    let is_needless = |effect: &&Effect| matches!(effect, Effect::Event(PlacementEvent::NeedlessTakeover { .. }));
    assert_eq!(effects.iter().filter(is_needless).count(), 1);

    for (_, message) in sent(&effects).into_iter().filter(|(to, _)| **to == b) {
        former.receive(&c, message.clone());
    }
    assert_eq!((former.hosted_epoch(&room), former.entry_host(&room)), (None, Some(c)));
}

#[test]
fn a_room_continues_at_its_standby_when_all_survivors_are_full() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    let mut standby = TestNode::settled(&c, &[&a, &b, &d]);
    for node in [&mut directory, &mut standby] {
        see(node, |member| {
            member.metadata.as_mut().unwrap().load.cpu_millicores = 1_200;
            unresponsive(&b)(member);
        });
    }

    let effects = directory.receive(&c, orphaned(&room, &epoch(3, &a), &b));
    for (_, message) in sent(&effects).into_iter().filter(|(to, _)| **to == c) {
        standby.receive(&a, message.clone());
    }
    assert_eq!(standby.hosted_epoch(&room), Some(epoch(4, &a)));
}

#[test]
fn sessions_wait_for_their_room_to_leave_a_node_that_is_out_of_service() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut host = TestNode::settled(&b, &[&a, &c, &d]);
    host.receive(
        &a,
        Message::Assign { room: room.clone().into(), epoch: epoch(3, &a), participants: 2, replica_at: None },
    );
    host.input(Input::RoomStarted { room: room.clone().into(), epoch: epoch(3, &a) });
    host.input(Input::LinkInDoubt(true));

    let answer = |effects: Vec<Effect>| {
        effects
            .into_iter()
            .find_map(|effect| if let Effect::Attached { result, .. } = effect { Some(result) } else { None })
    };

    let attach = |request| Input::Attach { request, room: room.clone().into(), epoch: Some(epoch(3, &a)) };
    assert_eq!(answer(host.input(attach(1))), None);
    assert_eq!(answer(host.advance(2_100)), Some(Ok(epoch(3, &a))), "the room cannot leave");

    host.input(Input::LinkInDoubt(false));
    see(&mut host, |member| member.metadata.as_mut().unwrap().health.is_out_of_service = member.id == b);
    assert_eq!(answer(host.input(attach(2))), None);

    let moved =
        host.receive(&a, Message::Decision { room: room.clone().into(), winner: c.clone(), epoch: epoch(4, &a) });
    assert_eq!(answer(moved), Some(Err(crate::AttachRefusal::Moved { winner: c, epoch: epoch(4, &a) })));
}

#[test]
fn a_full_node_takes_a_new_room_only_while_people_need_it() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let hosts = |needed_ms_ago: Option<u64>| {
        let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
        let mut host = TestNode::settled(&d, &[&a, &b, &c]);
        see(&mut directory, |member| member.metadata.as_mut().unwrap().load.cpu_millicores = 1_200);
        directory.input(Input::RefusesNewRooms(true));
        host.input(Input::RefusesNewRooms(true));

        if let Some(ms) = needed_ms_ago {
            directory.input(Input::Needed { room: room.clone().into() });
            directory.advance(ms);
        }

        for (_, message) in sent(&directory.receive(&c, asked(&c, &room, true))).into_iter().filter(|it| *it.0 == d) {
            host.receive(&a, message.clone());
        }
        host.hosted_epoch(&room).or(directory.hosted_epoch(&room)).is_some()
    };
    assert_eq!([None, Some(100), Some(11_000)].map(hosts), [false, true, false]);
}

#[test]
fn a_silent_standby_is_asked_again_under_the_same_epoch() {
    let [a, b, c, d] = four_nodes();
    let room = room_of(&a, &[&a, &b, &c, &d]);
    let mut directory = TestNode::settled(&a, &[&b, &c, &d]);
    let mut standby = TestNode::settled(&c, &[&a, &b, &d]);
    see(&mut directory, unresponsive(&b));
    directory.receive(&c, orphaned(&room, &epoch(3, &a), &b));

    for (_, message) in sent(&directory.advance(900)).into_iter().filter(|(to, _)| **to == c) {
        standby.receive(&a, message.clone());
    }
    assert_eq!(standby.hosted_epoch(&room), Some(epoch(4, &a)));
}
