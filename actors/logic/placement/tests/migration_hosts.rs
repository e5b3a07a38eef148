//! Rules 11 and 12 at the source, the target and a draining node.

use crate::tests::migration_directory::{epoch, set_draining, three_nodes};
use crate::tests::{TestNode, member, sent};
use crate::{AttachRefusal, Effect, FreezeRefusal, Input, Message, PrepareRefusal};
use starling_cluster_types::member::MemberId;

const ROOM: &str = "r";

fn room() -> String {
    ROOM.to_owned()
}

/// `a` hosts the room under epoch 1 of `b`, which wants to move it to `c` under epoch 2.
fn source() -> (TestNode, [MemberId; 3]) {
    let [a, b, c] = three_nodes();
    let mut source = TestNode::settled(&a, &[&b, &c]);
    source.receive(&b, Message::Assign { room: room().into(), epoch: epoch(1, &b), participants: 0, replica_at: None });
    source.input(Input::RoomStarted { room: room().into(), epoch: epoch(1, &b) });
    (source, [a, b, c])
}

fn freeze(source: &mut TestNode, directory: &MemberId, counter: u64, to: &MemberId) -> Vec<Effect> {
    source.receive(directory, Message::Freeze { room: room().into(), epoch: epoch(counter, directory), to: to.clone() })
}

fn attach(node: &mut TestNode, request: u64, counter: u64, decider: &MemberId) -> Vec<Effect> {
    node.input(Input::Attach { request, room: room().into(), epoch: Some(epoch(counter, decider)) })
}

fn thaws(effects: &[Effect]) -> usize {
    effects.iter().filter(|effect| matches!(effect, Effect::ThawRoom { .. })).count()
}

fn retires_to(effects: &[Effect]) -> Option<MemberId> {
    effects.iter().find_map(|effect| match effect {
        Effect::Retire { winner, .. } => Some(winner.clone()),
        _ => None,
    })
}

/// `b` requests `a` to prepare a migration of `c`'s room under epoch 2.
fn target() -> (TestNode, [MemberId; 3]) {
    let [a, b, c] = three_nodes();
    let mut target = TestNode::settled(&a, &[&b, &c]);
    let effects = target.receive(&b, Message::Prepare { room: room().into(), epoch: epoch(2, &b), from: c.clone() });
    assert!(matches!(&effects[..], [Effect::PrepareRoom { from, .. }] if *from == c));
    (target, [a, b, c])
}

#[test]
fn rule_11_sessions_at_a_frozen_room_wait_for_the_outcome() {
    let (mut source, [a, b, c]) = source();
    assert!(matches!(&freeze(&mut source, &b, 2, &c)[..], [Effect::FreezeRoom { to, .. }] if *to == c));
    assert!(attach(&mut source, 1, 1, &b).is_empty(), "it waits");

    let effects = source.input(Input::Synced { room: room().into(), epoch: epoch(2, &b) });
    assert!(matches!(sent(&effects)[..], [(to, Message::Synced { .. })] if *to == b));
    let effects = source.receive(&b, Message::Decision { room: room().into(), winner: c.clone(), epoch: epoch(2, &b) });
    let moved = AttachRefusal::Moved { winner: c.clone(), epoch: epoch(2, &b) };
    assert!(effects.contains(&Effect::Attached { request: 1, result: Err(moved) }));
    assert_eq!((retires_to(&effects), thaws(&effects), source.hosted_epoch(ROOM)), (Some(c), 0, None));
    assert!(source.advance(1_000).iter().all(|effect| !matches!(effect, Effect::ThawRoom { .. })), "{a}");
}

#[test]
fn rule_11_a_source_thaws_the_room_of_a_cancelled_migration() {
    let (mut source, [_, b, c]) = source();
    freeze(&mut source, &b, 2, &c);
    attach(&mut source, 1, 1, &b);
    let effects = source.receive(&b, Message::Abort { room: room().into(), epoch: epoch(2, &b) });
    assert!(effects.contains(&Effect::Attached { request: 1, result: Ok(epoch(1, &b)) }));
    assert_eq!((thaws(&effects), source.hosted_epoch(ROOM)), (1, Some(epoch(1, &b))));
    assert_eq!(thaws(&source.receive(&b, Message::Abort { room: room().into(), epoch: epoch(2, &b) })), 0);
}

#[test]
fn rule_11_a_source_without_a_decision_thaws_the_room() {
    let (mut source, [_, b, c]) = source();
    freeze(&mut source, &b, 2, &c);
    assert_eq!(thaws(&source.advance(399)), 0);

    let effects = source.advance(1);
    assert_eq!(thaws(&effects), 1);
    assert!(
        matches!(sent(&effects)[..], [(_, Message::FreezeFailed { why: FreezeRefusal::TooLate, .. })]),
        "{effects:?}"
    );
    assert!(source.input(Input::Synced { room: room().into(), epoch: epoch(2, &b) }).is_empty());
    assert!(
        matches!(sent(&freeze(&mut source, &b, 2, &c))[..], [(_, Message::FreezeFailed { .. })]),
        "the epoch of the cancelled migration"
    );

    // The directory node had committed just before its deadline.
    let effects = source.receive(&b, Message::Decision { room: room().into(), winner: c.clone(), epoch: epoch(2, &b) });
    assert_eq!(retires_to(&effects), Some(c));
}

#[test]
fn rule_11_a_stalled_source_does_not_complete_a_late_freeze() {
    let (mut source, [_, b, c]) = source();
    freeze(&mut source, &b, 2, &c);
    source.stall(2_000);
    let effects = source.input(Input::Synced { room: room().into(), epoch: epoch(2, &b) });
    assert!(!sent(&effects).iter().any(|(_, message)| matches!(message, Message::Synced { .. })), "{effects:?}");
}

#[test]
fn rule_11_only_the_target_can_replace_a_lost_commit() {
    let (mut source, [_, b, c]) = source();
    freeze(&mut source, &b, 2, &c);
    source.input(Input::Synced { room: room().into(), epoch: epoch(2, &b) });

    let taken = |counter| Message::Migrated { room: room().into(), epoch: epoch(counter, &b) };
    assert_eq!(retires_to(&source.receive(&b, taken(2))), None);
    assert_eq!(retires_to(&source.receive(&c, taken(3))), None);

    // The directory node died before its decision arrived, and the source has thawed the room.
    source.set_members(&[&c]);
    source.advance(600);
    assert_eq!(retires_to(&source.receive(&c, taken(2))), Some(c));
}

#[test]
fn rule_11_an_impossible_freeze_is_refused_with_the_reason() {
    let (mut source, [a, b, c]) = source();
    let refusal = |effects: &[Effect]| match sent(effects)[..] {
        [(_, Message::FreezeFailed { why, .. })] => Some(*why),
        _ => None,
    };
    assert_eq!(refusal(&freeze(&mut source, &b, 1, &c)), Some(FreezeRefusal::TooLate));
    assert_eq!(refusal(&freeze(&mut source, &b, 2, &a)), Some(FreezeRefusal::NotRunning));
    assert_eq!(refusal(&freeze(&mut source, &b, 2, &member("ND_z", 1))), Some(FreezeRefusal::UnknownTarget));
    assert_eq!(refusal(&freeze(&mut source, &b, 2, &c)), None);
    assert_eq!(refusal(&freeze(&mut source, &b, 3, &c)), Some(FreezeRefusal::Busy));

    for n in 0..5 {
        let name = format!("more-{n}");
        source.receive(
            &b,
            Message::Assign { room: name.clone().into(), epoch: epoch(1, &b), participants: 0, replica_at: None },
        );
        source.input(Input::RoomStarted { room: name.clone().into(), epoch: epoch(1, &b) });
        let effects = source.receive(&b, Message::Freeze { room: name.into(), epoch: epoch(2, &b), to: c.clone() });
        assert_eq!(refusal(&effects), (n == 4).then_some(FreezeRefusal::Busy));
    }
}

#[test]
fn rule_11_a_later_decision_for_the_source_cancels_the_migration() {
    let (mut source, [a, b, c]) = source();
    freeze(&mut source, &b, 2, &c);
    let effects = source.receive(&c, Message::Decision { room: room().into(), winner: a, epoch: epoch(5, &c) });
    assert_eq!((thaws(&effects), source.hosted_epoch(ROOM)), (1, Some(epoch(5, &c))));
    let effects = source.receive(&b, Message::Decision { room: room().into(), winner: c, epoch: epoch(2, &b) });
    assert_eq!(retires_to(&effects), None, "an outdated commit has no effect");
}

#[test]
fn rule_11_the_end_of_a_frozen_room_answers_waiting_sessions() {
    let (mut source, [_, b, c]) = source();
    freeze(&mut source, &b, 2, &c);
    attach(&mut source, 1, 1, &b);
    let effects = source.input(Input::RoomEnded { room: room().into() });
    assert!(effects.contains(&Effect::Attached { request: 1, result: Err(AttachRefusal::NotHere) }));
    assert_eq!(thaws(&source.advance(1_000)), 0);
}

#[test]
fn rule_11_a_target_serves_the_room_only_after_the_commit() {
    let (mut target, [a, b, c]) = target();
    let again = target.receive(&b, Message::Prepare { room: room().into(), epoch: epoch(2, &b), from: c.clone() });
    assert!(again.is_empty(), "one replica is created");

    let effects = target.input(Input::Prepared { room: room().into(), epoch: epoch(2, &b) });
    assert!(matches!(sent(&effects)[..], [(to, Message::Prepared { .. })] if *to == b));
    assert_eq!(target.hosted_epoch(ROOM), None);

    let effects = target.receive(&b, Message::Decision { room: room().into(), winner: a, epoch: epoch(2, &b) });
    assert!(
        matches!(&effects[..], [Effect::ServeRoom { .. }, Effect::Send { to, message: Message::Migrated { .. }, .. }]
        if *to == c)
    );
    assert_eq!(target.hosted_epoch(ROOM), Some(epoch(2, &b)));
    assert!(
        target.receive(&b, Message::Abort { room: room().into(), epoch: epoch(2, &b) }).is_empty(),
        "a served room stays"
    );
}

#[test]
fn rule_11_a_target_repeats_its_message_to_the_source() {
    let (mut target, [a, b, _]) = target();
    target.input(Input::Prepared { room: room().into(), epoch: epoch(2, &b) });
    target.receive(&b, Message::Decision { room: room().into(), winner: a, epoch: epoch(2, &b) });
    let tells = |effects: &[Effect]| {
        sent(effects).into_iter().filter(|(_, message)| matches!(message, Message::Migrated { .. })).count()
    };
    assert!((4..=6).contains(&tells(&target.advance(6_000))));
    assert_eq!(tells(&target.advance(6_000)), 0);
}

#[test]
fn rule_11_a_redirected_session_replaces_a_lost_commit() {
    let (mut target, [_, b, _]) = target();
    target.input(Input::Prepared { room: room().into(), epoch: epoch(2, &b) });
    let effects = attach(&mut target, 1, 2, &b);
    assert!(matches!(&effects[..], [Effect::ServeRoom { .. }, ..]));
    let effects = target.input(Input::RoomStarted { room: room().into(), epoch: epoch(2, &b) });
    assert!(effects.contains(&Effect::Attached { request: 1, result: Ok(epoch(2, &b)) }));
}

#[test]
fn rule_11_a_replica_without_a_commit_is_dropped() {
    let (mut target, [_, b, c]) = target();
    target.input(Input::Prepared { room: room().into(), epoch: epoch(2, &b) });
    let drops = |effects: &[Effect]| effects.iter().any(|effect| matches!(effect, Effect::DropPrepared { .. }));
    assert!(drops(&target.receive(&b, Message::Abort { room: room().into(), epoch: epoch(2, &b) })));

    target.receive(&b, Message::Prepare { room: room().into(), epoch: epoch(3, &b), from: c });
    assert!(
        target.receive(&b, Message::Abort { room: room().into(), epoch: epoch(2, &b) }).is_empty(),
        "the epoch of another migration"
    );
    assert!(drops(&target.advance(5_100)));
    assert!(target.input(Input::Prepared { room: room().into(), epoch: epoch(3, &b) }).is_empty());

    let effects = target
        .receive(&b, Message::Assign { room: room().into(), epoch: epoch(4, &b), participants: 0, replica_at: None });
    assert!(matches!(&effects[..], [Effect::StartRoom { .. }]), "without the replica: {effects:?}");
}

#[test]
fn rule_11_another_assignment_to_the_target_drops_the_replica() {
    let (mut target, [_, b, _]) = target();
    let effects = target
        .receive(&b, Message::Assign { room: room().into(), epoch: epoch(3, &b), participants: 0, replica_at: None });
    assert!(matches!(&effects[..], [Effect::DropPrepared { .. }, Effect::StartRoom { .. }]), "{effects:?}");
}

#[test]
fn rule_11_a_target_refuses_with_the_reason() {
    let [a, b, c] = three_nodes();
    let mut target = TestNode::settled(&a, &[&b, &c]);
    let mut refusal = |decider: &MemberId, counter, from: &MemberId| {
        let message = Message::Prepare { room: room().into(), epoch: epoch(counter, decider), from: from.clone() };
        match sent(&target.receive(decider, message))[..] {
            [(_, Message::PrepareRefused { why, .. })] => Some(*why),
            _ => None,
        }
    };
    assert_eq!(refusal(&b, 5, &member("ND_z", 1)), Some(PrepareRefusal::UnknownSource));
    assert_eq!(refusal(&b, 5, &c), None);
    assert_eq!(refusal(&c, 4, &c), Some(PrepareRefusal::EpochTooLow { known: 5 }));

    set_draining(&mut target, &[&a, &b, &c], &[&a]);
    let message = Message::Prepare { room: "other".into(), epoch: epoch(1, &b), from: c };
    assert!(matches!(
        sent(&target.receive(&b, message))[..],
        [(_, Message::PrepareRefused { why: PrepareRefusal::Draining, .. })]
    ));
}

#[test]
fn rule_12_a_drained_node_is_reported_once_per_drain() {
    let (mut node, [a, b, c]) = source();
    let said = |effects: &[Effect]| effects.iter().filter(|effect| matches!(effect, Effect::Drained)).count();
    assert_eq!(said(&set_draining(&mut node, &[&a, &b, &c], &[&a])), 0);
    assert_eq!((node.snapshot().draining, node.snapshot().rooms.len()), (true, 1));

    freeze(&mut node, &b, 2, &c);
    assert_eq!(
        said(&node.receive(&b, Message::Decision { room: room().into(), winner: c.clone(), epoch: epoch(2, &b) })),
        1
    );
    assert_eq!(said(&node.advance(5_000)), 0);

    node.set_members(&[&b, &c]);
    assert!(!node.snapshot().draining);
    assert_eq!(said(&set_draining(&mut node, &[&a, &b, &c], &[&a])), 1, "the next drain is reported again");
}

#[test]
fn a_migration_is_unconfirmed_until_the_target_reports_it_or_time_runs_out() {
    for is_reported in [true, false] {
        let (mut node, [_, b, c]) = source();
        let unconfirmed = |node: &TestNode| node.core.unconfirmed(node.now);
        freeze(&mut node, &b, 2, &c);
        node.receive(&b, Message::Decision { room: room().into(), winner: c.clone(), epoch: epoch(2, &b) });
        node.advance(11_000);
        assert_eq!(unconfirmed(&node), [room()]);

        match is_reported {
            true => node.receive(&c, Message::Migrated { room: room().into(), epoch: epoch(2, &b) }),
            false => node.advance(1_000),
        };
        assert!(unconfirmed(&node).is_empty());
    }
}

#[test]
fn the_source_passes_the_commit_on_to_the_target() {
    let (mut source, [a, b, c]) = source();
    let commit =
        |winner: &MemberId| Message::Decision { room: room().into(), winner: winner.clone(), epoch: epoch(2, &b) };
    freeze(&mut source, &b, 2, &c);
    assert!(sent(&source.receive(&b, commit(&c))).contains(&(&c, &commit(&c))));

    for [first, second] in [[&b, &c], [&c, &b]] {
        let (mut target, _) = target();
        target.input(Input::Prepared { room: room().into(), epoch: epoch(2, &b) });
        assert!(matches!(target.receive(first, commit(&a))[0], Effect::ServeRoom { .. }));
        assert!(target.receive(second, commit(&a)).is_empty());
    }
}
