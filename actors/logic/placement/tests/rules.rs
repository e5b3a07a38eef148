//! Tests of the rules in `docs/design/cluster.md#placement`, named by the number of the rule.

use crate::tests::{TestNode, member, room_of, sent, serving, view_of};
use crate::{
    AttachRefusal, DirectoryRefusal, Effect, Epoch, Input, Locate, LocateError, Message, Registration, RoomHints,
};
use starling_cluster_types::member::{LinkState, Load, Member, MemberId};

fn three_nodes() -> [MemberId; 3] {
    [member("ND_a", 1), member("ND_b", 1), member("ND_c", 1)]
}

fn epoch(counter: u64, decider: &MemberId) -> Epoch {
    Epoch { counter, decider: decider.clone() }
}

fn register(room: &str, epoch: &Epoch, participants: u32) -> Message {
    Message::Register {
        rooms: vec![Registration { room: room.into(), epoch: epoch.clone(), participants, standby: None }],
    }
}

fn asked(asker: &MemberId, request: u64, room: &str, hops: u8) -> Locate {
    let asker = asker.clone();
    let room = room.to_owned();
    let hints = RoomHints::default();
    Locate { asker, request, room: room.into(), create: true, hints, failed_host: None, hops }
}

/// The epochs of assignments, to other nodes or to this one.
fn assigned(effects: &[Effect]) -> Vec<Epoch> {
    let assigned = |effect: &Effect| match effect {
        Effect::Send { message: Message::Assign { epoch, .. }, .. } | Effect::StartRoom { epoch, .. } => {
            Some(epoch.clone())
        }
        _ => None,
    };
    effects.iter().filter_map(assigned).collect()
}

#[test]
fn rule_1_simultaneous_requests_cause_one_assignment() {
    let [a, b, c] = three_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    let mut effects = directory.receive(&b, Message::Locate(asked(&b, 1, &room, 0)));
    effects.extend(directory.receive(&c, Message::Locate(asked(&c, 1, &room, 0))));
    effects.extend(directory.receive(&b, Message::Locate(asked(&b, 1, &room, 0))));
    assert_eq!(assigned(&effects), [epoch(1, &a)]);
}

#[test]
fn rule_1_a_registration_in_the_settle_window_is_the_answer() {
    let [a, b, c] = three_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    let mut directory = TestNode::unsettled(&a, &[&b, &c]);
    assert!(assigned(&directory.locate(1, &room, None)).is_empty());

    directory.receive(&b, register(&room, &epoch(4, &c), 2));
    let effects = directory.advance(700);
    let found = effects.iter().find_map(|effect| match effect {
        Effect::Located { request: 1, result } => Some(result.clone().unwrap()),
        _ => None,
    });
    assert_eq!(found.map(|found| (found.host, found.epoch)), Some((b, epoch(4, &c))));
    assert!(assigned(&effects).is_empty());
}

#[test]
fn rule_1_a_silent_host_is_skipped_under_the_next_epoch() {
    let [a, b, c] = three_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    let mut epochs = assigned(&directory.locate(1, &room, None));
    epochs.extend(assigned(&directory.advance(2_000)));
    let expected: Vec<Epoch> = (1..=epochs.len() as u64).map(|counter| epoch(counter, &a)).collect();
    assert!((2..=3).contains(&epochs.len()) && epochs == expected, "{epochs:?}");
}

#[test]
fn rule_1_a_request_is_forwarded_at_most_three_times() {
    let [a, b, c] = three_nodes();
    let room = room_of(&b, &[&a, &b, &c]);
    let mut node = TestNode::settled(&a, &[&b, &c]);
    let effects = node.receive(&c, Message::Locate(asked(&c, 1, &room, 2)));
    assert!(matches!(sent(&effects)[..], [(to, Message::Locate(Locate { hops: 3, .. }))] if *to == b));
    let effects = node.receive(&c, Message::Locate(asked(&c, 1, &room, 3)));
    assert!(matches!(sent(&effects)[..],
        [(to, Message::LocateAnswer { result: Err(DirectoryRefusal::Retry), .. })] if *to == c));
}

#[test]
fn rule_2_a_host_refuses_lower_epochs_even_after_the_room_ended() {
    let [a, b, _] = three_nodes();
    let mut host = TestNode::settled(&a, &[&b]);
    let room = "r".to_owned();
    host.receive(
        &b,
        Message::Assign { room: room.clone().into(), epoch: epoch(5, &b), participants: 0, replica_at: None },
    );
    host.input(Input::RoomStarted { room: room.clone().into(), epoch: epoch(5, &b) });
    host.input(Input::RoomEnded { room: room.clone().into() });

    for counter in [4, 5] {
        let effects = host.receive(
            &b,
            Message::Assign { room: room.clone().into(), epoch: epoch(counter, &b), participants: 0, replica_at: None },
        );
        assert!(matches!(sent(&effects)[..], [(_, Message::EpochTooLow { known: 5, .. })]), "{effects:?}");
    }

    assert_eq!(
        assigned(&host.receive(
            &b,
            Message::Assign { room: room.into(), epoch: epoch(6, &b), participants: 0, replica_at: None }
        )),
        [epoch(6, &b)]
    );
}

#[test]
fn rule_2_only_the_epochs_of_ended_rooms_expire() {
    let [a, b, _] = three_nodes();
    let mut host = TestNode::settled(&a, &[&b]);
    for room in ["ended", "running"] {
        host.receive(&b, Message::Assign { room: room.into(), epoch: epoch(5, &b), participants: 0, replica_at: None });
        host.input(Input::RoomStarted { room: room.into(), epoch: epoch(5, &b) });
    }
    host.input(Input::RoomEnded { room: "ended".into() });

    host.advance(15 * 60_000);
    assert_eq!(host.snapshot().floors, 2);

    host.stall(3 * 3_600_000);
    host.input(Input::Tick);
    assert_eq!(host.snapshot().floors, 1);

    let stale = Message::Decision { room: "running".into(), winner: b.clone(), epoch: epoch(4, &b) };
    host.receive(&b, stale);
    assert_eq!(host.hosted_epoch("running"), Some(epoch(5, &b)));
}

#[test]
fn rule_2_an_assignment_is_above_every_recorded_epoch() {
    let [a, b, c] = three_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    directory.receive(&b, Message::Unregister { room: room.clone().into(), epoch: epoch(9, &c) });
    assert_eq!(assigned(&directory.locate(1, &room, None)), [epoch(10, &a)]);
}

#[test]
fn rule_3_a_host_registers_each_second_and_on_each_change() {
    let [a, b, c] = three_nodes();
    let room = room_of(&b, &[&a, &b, &c]);
    let mut host = TestNode::settled(&a, &[&b, &c]);
    host.receive(&b, Message::Assign { room: room.into(), epoch: epoch(1, &b), participants: 0, replica_at: None });

    let registers = |effects: &[Effect]| {
        sent(effects).into_iter().filter(|(_, message)| matches!(message, Message::Register { .. })).count()
    };
    let effects = host.advance(3_100);
    assert!((3..=6).contains(&registers(&effects)), "{effects:?}");
    assert_eq!(registers(&host.set_members(&[&b])), 1);
}

#[test]
fn rule_3_a_host_registers_more_often_after_a_change() {
    let [a, b, c] = three_nodes();
    let room = room_of(&b, &[&a, &b, &c]);
    let mut host = TestNode::settled(&a, &[&b, &c]);
    host.receive(&b, Message::Assign { room: room.into(), epoch: epoch(1, &b), participants: 0, replica_at: None });
    host.advance(10_000);
    host.set_members(&[&b]);

    let effects = host.advance(950);
    let again =
        sent(&effects).into_iter().filter(|(to, message)| **to == b && matches!(message, Message::Register { .. }));
    assert_eq!(again.count(), 3);
}

#[test]
fn rule_3_a_host_registers_as_soon_as_a_link_returns() {
    let [a, b, _] = three_nodes();
    let room = room_of(&b, &[&a, &b]);
    let mut host = TestNode::settled(&a, &[&b]);
    host.receive(&b, Message::Assign { room: room.into(), epoch: epoch(1, &b), participants: 0, replica_at: None });

    let member = |id| serving(&a, id, 1_000, Load::default());
    host.input(Input::View(view_of(&a, vec![member(&a), Member { link: LinkState::Down, ..member(&b) }])));
    host.advance(3_000);

    let effects = host.set_members(&[&b]);
    assert!(matches!(sent(&effects)[..], [(to, Message::Register { .. })] if *to == b), "{effects:?}");
    assert!(sent(&host.set_members(&[&b])).is_empty());
}

#[test]
fn rule_8_an_orphan_is_reported_as_soon_as_its_restarted_host_is_linked() {
    let [a, former, _] = three_nodes();
    let restarted = member("ND_b", 2);
    let room = room_of(&restarted, &[&a, &restarted]);
    let mut standby = TestNode::settled(&a, &[&former]);

    let member = |id| serving(&a, id, 1_000, Load::default());
    standby.input(Input::View(view_of(&a, vec![member(&a), Member { link: LinkState::Down, ..member(&restarted) }])));
    standby.input(Input::Orphaned { room: room.into(), epoch: epoch(1, &former), host: former.clone() });

    let effects = standby.set_members(&[&restarted]);
    assert!(matches!(sent(&effects)[..], [(to, Message::Orphaned { .. })] if *to == restarted), "{effects:?}");
}

#[test]
fn rule_3_the_successor_records_only_the_epoch() {
    let [a, b, c] = three_nodes();
    let room = room_of(&b, &[&a, &b, &c]);
    let mut second = TestNode::settled(&a, &[&b, &c]);
    second.receive(&c, register(&room, &epoch(8, &b), 3));
    assert_eq!(second.entry_host(&room), None);
    second.set_members(&[]);
    assert_eq!(assigned(&second.locate(1, &room, None)), [epoch(9, &a)]);
}

#[test]
fn rule_4_the_room_with_more_participants_wins_a_conflict() {
    let [a, b, c] = three_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    directory.receive(&b, register(&room, &epoch(3, &b), 1));

    let effects = directory.receive(&c, register(&room, &epoch(5, &c), 2));
    let receivers = sent(&effects);
    assert!(
        matches!(receivers[..], [(one, Message::Decision { winner, epoch, .. }), (other, _)]
        if *one == b && *other == c && *winner == c && epoch.counter == 6),
        "{receivers:?}"
    );

    // The loser has not received the decision: the same one is repeated.
    let effects = directory.receive(&b, register(&room, &epoch(3, &b), 9));
    assert!(matches!(sent(&effects)[..], [(_, Message::Decision { epoch, .. })] if epoch.counter == 6));
}

#[test]
fn rule_4_a_draining_host_with_the_earlier_epoch_loses_a_conflict() {
    let [a, b, c] = three_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    for hosts in [[(&b, 3, 9), (&c, 4, 0)], [(&c, 4, 0), (&b, 3, 9)]] {
        let mut directory = TestNode::settled(&a, &[&b, &c]);
        crate::tests::migration_directory::set_draining(&mut directory, &[&a, &b, &c], &[&b]);
        let [_, effects] =
            hosts.map(|(host, counter, people)| directory.receive(host, register(&room, &epoch(counter, &c), people)));
        assert!(
            sent(&effects).iter().any(|(_, it)| matches!(it, Message::Decision { winner, .. } if *winner == c)),
            "{effects:?}"
        );
    }
}

#[test]
fn rule_4_a_host_follows_only_the_greatest_decision() {
    let [a, b, c] = three_nodes();
    let mut host = TestNode::settled(&a, &[&b, &c]);
    let room = "r".to_owned();
    host.receive(
        &b,
        Message::Assign { room: room.clone().into(), epoch: epoch(1, &b), participants: 0, replica_at: None },
    );

    let stays = host.receive(&b, Message::Decision { room: room.clone().into(), winner: a, epoch: epoch(4, &b) });
    assert!(stays.iter().any(|effect| matches!(effect, Effect::AdoptEpoch { epoch, .. } if epoch.counter == 4)));
    let old = host.receive(&c, Message::Decision { room: room.clone().into(), winner: c.clone(), epoch: epoch(3, &c) });
    assert!(!old.iter().any(|effect| matches!(effect, Effect::Retire { .. })));
    assert!(matches!(sent(&old)[..], [(_, Message::Register { .. })]), "the host sends the current epoch");

    let lost =
        host.receive(&c, Message::Decision { room: room.clone().into(), winner: c.clone(), epoch: epoch(4, &c) });
    assert!(lost.iter().any(|effect| matches!(effect, Effect::Retire { winner, .. } if *winner == c)));
    assert_eq!(host.hosted_epoch(&room), None);
}

#[test]
fn rule_5_a_former_host_redirects_for_ten_minutes() {
    let [a, b, c] = three_nodes();
    let attach = || Input::Attach { request: 1, room: "r".into(), epoch: None };
    let decision = Message::Decision { room: "r".into(), winner: c.clone(), epoch: epoch(2, &b) };
    let mut host = TestNode::settled(&a, &[&b, &c]);
    host.receive(&b, decision);

    let moved = AttachRefusal::Moved { winner: c, epoch: epoch(2, &b) };
    assert_eq!(host.input(attach()), [Effect::Attached { request: 1, result: Err(moved.clone()) }]);
    host.advance(599_000);
    assert_eq!(host.input(attach()), [Effect::Attached { request: 1, result: Err(moved) }]);

    host.set_members(&[&b, &member("ND_c", 2)]);
    assert_eq!(host.input(attach()), [Effect::Attached { request: 1, result: Err(AttachRefusal::NotHere) }]);
}

#[test]
fn rule_6_an_attach_with_a_later_epoch_starts_the_room() {
    let [a, b, c] = three_nodes();
    let room = room_of(&b, &[&a, &b, &c]);
    let mut host = TestNode::settled(&a, &[&b, &c]);
    host.receive(&b, Message::Decision { room: room.clone().into(), winner: c, epoch: epoch(5, &b) });

    let attach = |counter| Input::Attach { request: 1, room: room.clone().into(), epoch: Some(epoch(counter, &b)) };
    let effects = host.input(attach(4));
    assert!(matches!(sent(&effects)[..], [(to, Message::Unregister { epoch, .. })] if *to == b && epoch.counter == 5));

    let effects = host.input(attach(6));
    assert_eq!(assigned(&effects), [epoch(6, &b)]);
    assert!(
        effects.iter().any(|effect| matches!(effect, Effect::StartRoom { replica_at: Some(_), .. })),
        "it has run before"
    );

    let effects = host.input(Input::RoomStarted { room: room.clone().into(), epoch: epoch(6, &b) });
    assert_eq!(effects, [Effect::Attached { request: 1, result: Ok(epoch(6, &b)) }]);
}

#[test]
fn rule_7_a_pending_request_follows_the_directory_node() {
    let [a, b, c] = three_nodes();
    let room = room_of(&b, &[&a, &b, &c]);
    let mut entry = TestNode::settled(&a, &[&b, &c]);
    assert!(matches!(sent(&entry.locate(1, &room, None))[..], [(to, Message::Locate(_))] if *to == b));
    assert!(matches!(sent(&entry.advance(1_600))[..], [(to, Message::Locate(_))] if *to == b), "asked again");

    let effects = entry.set_members(&[&c]);
    assert!(
        sent(&effects).iter().all(|(to, _)| **to == c)
            && entry.advance(20_000).iter().any(|effect| { matches!(effect, Effect::Located { request: 1, .. }) })
    );
}

#[test]
fn rule_8_an_unreachable_host_without_a_probe_answer_is_replaced() {
    let [a, b, c] = three_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    directory.receive(&b, register(&room, &epoch(3, &b), 1));

    let effects = directory.locate(1, &room, Some(&b));
    let probes = sent(&effects);
    assert!(
        matches!(probes[..], [(one, Message::Probe { .. }), (other, Message::ProbeVia { .. })]
        if *one == b && *other == c),
        "{probes:?}"
    );

    let effects = directory.advance(600);
    assert_eq!(assigned(&effects).first().map(|epoch| epoch.counter), Some(4));
    assert!(!sent(&effects).iter().any(|(to, _)| **to == b), "no room goes to the failed host");
}

#[test]
fn rule_8_a_host_that_answers_through_a_third_node_keeps_its_room() {
    let [a, b, c] = three_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    directory.receive(&b, register(&room, &epoch(3, &b), 1));
    directory.locate(1, &room, Some(&b));
    let answer = Message::ProbeAnswer { origin: a, target: b.clone(), nonce: 1 };
    let effects = directory.receive(&c, answer);
    assert!(matches!(&effects[..], [Effect::Located { request: 1, result: Ok(at) }] if at.host == b));
}

#[test]
fn rule_8_a_host_that_registers_during_a_probe_keeps_its_rooms() {
    let [a, b, c] = three_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    directory.receive(&b, register(&room, &epoch(3, &b), 1));
    directory.locate(1, &room, Some(&b));
    let effects = directory.receive(&b, register(&room, &epoch(3, &b), 1));
    assert!(matches!(&effects[..], [Effect::Located { request: 1, result: Ok(at) }] if at.host == b));
    assert!(assigned(&directory.advance(600)).is_empty());
}

#[test]
fn rule_9_messages_of_a_former_process_are_ignored() {
    let [a, b, _] = three_nodes();
    let room = room_of(&a, &[&a, &b]);
    let mut node = TestNode::settled(&a, &[&member("ND_b", 2)]);
    node.receive(&b, register(&room, &epoch(3, &b), 1));
    assert_eq!(node.entry_host(&room), None);
    node.receive(
        &b,
        Message::Assign { room: room.clone().into(), epoch: epoch(3, &b), participants: 0, replica_at: None },
    );
    assert_eq!(node.hosted_epoch(&room), None);
}

#[test]
fn rule_10_one_host_remains_after_a_partition() {
    let [a, b, _] = three_nodes();
    let room = room_of(&a, &[&a, &b]);
    let mut node = TestNode::settled(&a, &[]);
    node.locate(1, &room, None);
    node.input(Input::RoomStarted { room: room.clone().into(), epoch: epoch(1, &a) });
    node.set_members(&[&b]);
    let effects = node.receive(&b, register(&room, &epoch(7, &b), 3));
    assert!(effects.iter().any(|effect| matches!(effect, Effect::Retire { winner, .. } if *winner == b)));
    assert_eq!((node.hosted_epoch(&room), node.entry_host(&room)), (None, Some(b)));
}

#[test]
fn rule_11_a_draining_node_has_no_names_and_accepts_no_rooms() {
    let [a, b, _] = three_nodes();
    let mut node = TestNode::settled(&a, &[&b]);
    let mut mine = crate::tests::serving(&a, &a, 1_000, Default::default());
    mine.metadata.as_mut().unwrap().draining = true;

    let other = crate::tests::serving(&a, &b, 1_000, Default::default());
    node.input(Input::View(crate::tests::view_of(&a, vec![mine, other])));
    let effects =
        node.receive(&b, Message::Assign { room: "r".into(), epoch: epoch(1, &b), participants: 0, replica_at: None });
    assert!(matches!(sent(&effects)[..], [(_, Message::Declined { .. }), (_, Message::AssignRefused { .. })]));
    assert!(matches!(sent(&node.locate(1, "r", None))[..], [(to, Message::Locate(_))] if *to == b));
}

#[test]
fn rule_13_a_node_that_is_not_ready_receives_no_room() {
    let [a, ..] = three_nodes();
    let mut node = TestNode::settled(&a, &[]);
    let mut mine = crate::tests::serving(&a, &a, 1_000, Default::default());
    mine.metadata.as_mut().unwrap().ready = false;
    node.input(Input::View(crate::tests::view_of(&a, vec![mine])));
    let effects = node.locate(1, "r", None);
    assert!(effects.iter().any(|effect| matches!(effect,
        Effect::Located { result: Err(LocateError::NoCapacity { why }), .. } if why == "1 node is cordoned or still starting")));
}
