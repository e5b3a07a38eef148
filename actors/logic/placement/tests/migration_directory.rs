//! Rules 11 and 12 at the directory node: prepare, freeze, commit, and every interruption.

use crate::tests::{TestNode, member, room_of, sent, serving, view_of};
use crate::{
    DirectoryRefusal, Effect, Epoch, FreezeRefusal, Input, Locate, Message, MoveCause, MoveRefusal, PlacementEvent,
    PrepareRefusal, Registration, RoomHints,
};
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;

pub(super) fn three_nodes() -> [MemberId; 3] {
    [member("ND_a", 1), member("ND_b", 1), member("ND_c", 1)]
}

pub(super) fn epoch(counter: u64, decider: &MemberId) -> Epoch {
    Epoch { counter, decider: decider.clone() }
}

fn register(room: &str, epoch: &Epoch, participants: u32) -> Message {
    Message::Register {
        rooms: vec![Registration { room: room.into(), epoch: epoch.clone(), participants, standby: None }],
    }
}

/// Gives the node a view of these members, of which some drain.
pub(super) fn set_draining(node: &mut TestNode, all: &[&MemberId], draining: &[&MemberId]) -> Vec<Effect> {
    let me = node.me.clone();
    let seen = |id: &&MemberId| {
        let mut member = serving(&me, id, 1_000, Default::default());
        member.metadata.as_mut().unwrap().draining = draining.contains(id);
        member
    };
    node.input(Input::View(view_of(&me, all.iter().map(seen).collect())))
}

/// `a` is the directory node of a room that `b` hosts under epoch 3 with five participants; `c` has capacity for it.
fn directory() -> (TestNode, [MemberId; 3], String) {
    let [a, b, c] = three_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    directory.receive(&b, register(&room, &epoch(3, &b), 5));
    (directory, [a, b, c], room)
}

fn ask(directory: &mut TestNode, request: u64, room: &str, to: Option<&MemberId>) -> Vec<Effect> {
    directory.input(Input::Move { request, room: room.into(), to: to.cloned(), cause: MoveCause::Ordered })
}

fn outcome(effects: &[Effect]) -> Option<Result<(MemberId, Epoch), MoveRefusal>> {
    effects.iter().find_map(|effect| match effect {
        Effect::Moved { result, .. } => Some(result.clone().map(|located| (located.host, located.epoch))),
        _ => None,
    })
}

fn prepares(effects: &[Effect]) -> Vec<(MemberId, Epoch)> {
    let prepare = |(to, message): (&MemberId, &Message)| match message {
        Message::Prepare { epoch, .. } => Some((to.clone(), epoch.clone())),
        _ => None,
    };
    sent(effects).into_iter().filter_map(prepare).collect()
}

fn receivers(effects: &[Effect], is_meant: impl Fn(&Message) -> bool) -> Vec<MemberId> {
    sent(effects).into_iter().filter(|(_, message)| is_meant(message)).map(|(to, _)| to.clone()).collect()
}

fn aborts(effects: &[Effect]) -> Vec<MemberId> {
    receivers(effects, |message| matches!(message, Message::Abort { .. }))
}

fn decisions(effects: &[Effect]) -> Vec<MemberId> {
    receivers(effects, |message| matches!(message, Message::Decision { .. }))
}

fn host_named(directory: &mut TestNode, asker: &MemberId, room: &str) -> Option<MemberId> {
    let asker = asker.clone();
    let room = room.to_owned();
    let hints = RoomHints::default();
    let locate =
        Locate { asker: asker.clone(), request: 9, room: room.into(), create: true, hints, failed_host: None, hops: 0 };
    let effects = directory.receive(&asker, Message::Locate(locate));
    sent(&effects).into_iter().find_map(|(_, message)| match message {
        Message::LocateAnswer { result: Ok(located), .. } => Some(located.host.clone()),
        _ => None,
    })
}

#[test]
fn rule_11_the_entry_changes_only_at_the_commit() {
    let (mut directory, [a, b, c], room) = directory();
    let effects = ask(&mut directory, 1, &room, Some(&c));
    let [(target, new)] = &prepares(&effects)[..] else { panic!("{effects:?}") };

    assert_eq!((target, new), (&c, &epoch(4, &a)));
    assert_eq!(host_named(&mut directory, &c, &room), Some(b.clone()));
    let effects = directory.receive(&c, Message::Prepared { room: room.clone().into(), epoch: new.clone() });
    assert!(matches!(sent(&effects)[..], [(to, Message::Freeze { to: target, .. })] if *to == b && *target == c));
    assert_eq!(host_named(&mut directory, &c, &room), Some(b.clone()));

    let effects = directory.receive(&b, Message::Synced { room: room.clone().into(), epoch: new.clone() });
    assert_eq!(decisions(&effects), [c.clone(), b], "the target receives the decision first");
    assert_eq!(outcome(&effects), Some(Ok((c.clone(), epoch(4, &a)))));
    assert_eq!(host_named(&mut directory, &a, &room).or_else(|| directory.entry_host(&room)), Some(c));
}

#[test]
fn rule_11_duplicate_messages_have_no_effect() {
    let (mut directory, [a, b, c], room) = directory();
    ask(&mut directory, 1, &room, Some(&c));
    let prepared = Message::Prepared { room: room.clone().into(), epoch: epoch(4, &a) };
    let handed = Message::Synced { room: room.clone().into(), epoch: epoch(4, &a) };
    assert!(decisions(&directory.receive(&b, handed.clone())).is_empty(), "no commit before the target is prepared");
    assert_eq!(sent(&directory.receive(&c, prepared.clone())).len(), 1);
    assert!(sent(&directory.receive(&c, prepared.clone())).is_empty());
    assert_eq!(decisions(&directory.receive(&b, handed.clone())).len(), 2);
    assert!(sent(&directory.receive(&b, handed)).is_empty());
    assert!(sent(&directory.receive(&c, prepared)).is_empty(), "the target keeps the room after the commit");
    assert_eq!(directory.entry_host(&room), Some(c));
}

#[test]
fn rule_11_the_epoch_of_a_timed_out_migration_is_never_used() {
    let (mut directory, [a, b, c], room) = directory();
    ask(&mut directory, 1, &room, Some(&c));
    let effects = directory.advance(2_100);
    assert_eq!((aborts(&effects), outcome(&effects)), (vec![b.clone(), c.clone()], Some(Err(MoveRefusal::TimedOut))));
    assert_eq!(directory.entry_host(&room), Some(b));
    let late = directory.receive(&c, Message::Prepared { room: room.clone().into(), epoch: epoch(4, &a) });
    assert_eq!(aborts(&late), std::slice::from_ref(&c), "the cancellation is repeated and no room freezes");
    assert_eq!(sent(&late).len(), 1);
    assert_eq!(prepares(&ask(&mut directory, 2, &room, Some(&c))), [(c, epoch(5, &a))]);
}

#[test]
fn rule_11_a_late_source_causes_no_commit_even_without_a_tick() {
    let (mut directory, [a, b, c], room) = directory();
    ask(&mut directory, 1, &room, Some(&c));
    directory.receive(&c, Message::Prepared { room: room.clone().into(), epoch: epoch(4, &a) });
    directory.stall(5_000);
    let effects = directory.receive(&b, Message::Synced { room: room.clone().into(), epoch: epoch(4, &a) });
    assert!(decisions(&effects).is_empty());
    assert_eq!((aborts(&effects), directory.entry_host(&room)), (vec![b.clone(), c], Some(b)));
}

#[test]
fn rule_11_an_impossible_move_is_refused_with_the_reason() {
    let (mut directory, [a, b, c], room) = directory();
    let gone = member("ND_z", 1);
    assert_eq!(outcome(&ask(&mut directory, 1, "no such", None)), None, "asked of its directory, or answered");

    let effects = ask(&mut directory, 2, &room, Some(&gone));
    assert!(matches!(outcome(&effects), Some(Err(MoveRefusal::TargetNotAble { target, .. })) if target == gone));
    assert_eq!(outcome(&ask(&mut directory, 3, &room, Some(&b))), Some(Ok((b.clone(), epoch(3, &b)))), "it is there");

    ask(&mut directory, 4, &room, None);
    assert_eq!(outcome(&ask(&mut directory, 5, &room, Some(&c))), Some(Err(MoveRefusal::AlreadyMoving)));
    let mut alone = TestNode::settled(&a, &[]);
    assert_eq!(outcome(&ask(&mut alone, 1, "r", None)), Some(Err(MoveRefusal::NoSuchRoom)));

    alone.locate(1, "r", None);
    alone.input(Input::RoomStarted { room: "r".into(), epoch: epoch(1, &a) });
    assert!(matches!(outcome(&ask(&mut alone, 2, "r", None)), Some(Err(MoveRefusal::NoCapacity { .. }))));
}

#[test]
fn rule_11_a_refusal_by_source_or_target_cancels_the_migration() {
    let (mut directory, [a, b, c], room) = directory();
    ask(&mut directory, 1, &room, Some(&c));
    let why = PrepareRefusal::Failed;
    let effects =
        directory.receive(&c, Message::PrepareRefused { room: room.clone().into(), epoch: epoch(4, &a), why });
    assert!(matches!(outcome(&effects), Some(Err(MoveRefusal::TargetNotAble { .. }))));
    assert_eq!(prepares(&ask(&mut directory, 2, &room, Some(&c))), [(c.clone(), epoch(5, &a))]);

    let why = PrepareRefusal::EpochTooLow { known: 7 };
    let effects =
        directory.receive(&c, Message::PrepareRefused { room: room.clone().into(), epoch: epoch(5, &a), why });
    assert_eq!(prepares(&effects), [(c.clone(), epoch(8, &a))], "above the epoch that the target has recorded");

    directory.receive(&c, Message::Prepared { room: room.clone().into(), epoch: epoch(8, &a) });
    let why = FreezeRefusal::Failed;
    let effects = directory.receive(&b, Message::FreezeFailed { room: room.clone().into(), epoch: epoch(8, &a), why });
    assert!(matches!(outcome(&effects), Some(Err(MoveRefusal::Aborted { .. }))));
    assert_eq!((aborts(&effects), directory.entry_host(&room)), (vec![b.clone(), c], Some(b)));
}

#[test]
fn rule_11_loss_of_a_node_or_of_the_name_cancels_the_migration() {
    let events = |effects: &[Effect]| {
        let is_abort = |effect: &&Effect| matches!(effect, Effect::Event(PlacementEvent::MoveAborted { .. }));
        effects.iter().filter(is_abort).count()
    };

    for dies in 1..3 {
        let (mut directory, [a, b, c], room) = directory();
        ask(&mut directory, 1, &room, Some(&c));
        let survivor = if dies == 1 { &c } else { &b };
        let effects = directory.set_members(&[survivor]);
        assert!(matches!(outcome(&effects), Some(Err(MoveRefusal::Aborted { .. }))), "{effects:?}");
        assert!(
            decisions(&directory.receive(&b, Message::Synced { room: room.into(), epoch: epoch(4, &a) })).is_empty()
        );
    }

    let (mut link, [_, b, c], room) = directory();
    ask(&mut link, 1, &room, Some(&c));
    assert_eq!(events(&link.input(Input::LinkLost(c))), 1);
    assert_eq!(link.entry_host(&room), Some(b));

    let (mut drains, [a, b, c], room) = directory();
    ask(&mut drains, 1, &room, Some(&c));
    let effects = set_draining(&mut drains, &[&a, &b, &c], &[&a]);
    assert_eq!((events(&effects), aborts(&effects)), (1, vec![b, c]));
}

#[test]
fn rule_11_a_target_that_starts_to_drain_receives_no_commit() {
    let (mut directory, [a, b, c], room) = directory();
    ask(&mut directory, 1, &room, Some(&c));
    directory.receive(&c, Message::Prepared { room: room.clone().into(), epoch: epoch(4, &a) });
    set_draining(&mut directory, &[&a, &b, &c], &[&c]);
    let effects = directory.receive(&b, Message::Synced { room: room.clone().into(), epoch: epoch(4, &a) });
    assert!(decisions(&effects).is_empty());
    assert_eq!(directory.entry_host(&room), Some(b));
}

#[test]
fn rule_11_a_decided_conflict_cancels_the_migration() {
    let (mut directory, [a, b, c], room) = directory();
    ask(&mut directory, 1, &room, Some(&c));
    directory.receive(&c, Message::Prepared { room: room.clone().into(), epoch: epoch(4, &a) });
    let effects = directory.receive(&c, register(&room, &epoch(2, &c), 1));
    assert_eq!((aborts(&effects), decisions(&effects)), (vec![b.clone(), c.clone()], vec![c, b.clone()]));
    assert!(
        decisions(&directory.receive(&b, Message::Synced { room: room.clone().into(), epoch: epoch(4, &a) }))
            .is_empty()
    );
    assert_eq!(directory.entry_host(&room), Some(b));
}

#[test]
fn rule_11_a_room_that_ends_during_its_migration_is_not_moved() {
    let (mut directory, [a, b, c], room) = directory();
    ask(&mut directory, 1, &room, Some(&c));
    let effects = directory.receive(&b, Message::Unregister { room: room.clone().into(), epoch: epoch(3, &b) });
    assert_eq!(outcome(&effects), Some(Err(MoveRefusal::NoSuchRoom)));
    assert!(decisions(&directory.receive(&b, Message::Synced { room: room.into(), epoch: epoch(4, &a) })).is_empty());
}

#[test]
fn rule_11_the_commit_is_repeated_to_a_source_that_missed_it() {
    let (mut directory, [a, b, c], room) = directory();
    ask(&mut directory, 1, &room, Some(&c));
    directory.receive(&c, Message::Prepared { room: room.clone().into(), epoch: epoch(4, &a) });
    directory.receive(&b, Message::Synced { room: room.clone().into(), epoch: epoch(4, &a) });

    for second in 0..5 {
        directory.advance(1_000);
        directory.receive(&c, register(&room, &epoch(4, &a), 0));
        let effects = directory.receive(&b, register(&room, &epoch(3, &b), 5));
        assert_eq!((decisions(&effects), second), (vec![b.clone()], second));
    }

    assert_eq!(directory.entry_host(&room), Some(c.clone()));
    // After the loss of the target, the source has the only instance of the room.
    directory.set_members(&[&b]);
    directory.receive(&b, register(&room, &epoch(3, &b), 5));
    assert_eq!(directory.entry_host(&room), Some(b));
}

#[test]
fn rule_11_any_node_forwards_an_operators_move() {
    let [a, b, c] = three_nodes();
    let room = room_of(&b, &[&a, &b, &c]);
    let mut node = TestNode::settled(&a, &[&b, &c]);
    let effects = ask(&mut node, 1, &room, None);
    let [(to, Message::Move(asked))] = &sent(&effects)[..] else { panic!("{effects:?}") };

    assert_eq!(*to, &b);
    let mut far = asked.clone();
    far.asker = c.clone();
    far.hops = 3;

    let effects = node.receive(&c, Message::Move(far));
    assert!(matches!(sent(&effects)[..], [(_, Message::MoveAnswer { result: Err(MoveRefusal::Aborted { .. }), .. })]));
    let answer = Message::MoveAnswer { request: 1, room: room.clone().into(), result: Err(MoveRefusal::NoSuchRoom) };
    assert_eq!(outcome(&node.receive(&b, answer.clone())), Some(Err(MoveRefusal::NoSuchRoom)));
    assert_eq!(outcome(&node.receive(&b, answer)), None, "answered once");

    ask(&mut node, 2, &room, None);
    assert_eq!(outcome(&node.advance(4_100)), Some(Err(MoveRefusal::TimedOut)));
    ask(&mut node, 3, &room, None);
    assert!(matches!(outcome(&node.input(Input::LinkLost(b))), Some(Err(MoveRefusal::Aborted { .. }))));
}

#[test]
fn rule_11_a_drain_moves_five_rooms_at_a_time() {
    let [a, b, c] = three_nodes();
    let all = [&a, &b, &c];
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    set_draining(&mut directory, &all, &[&b]);
    directory.advance(1_000);

    let rooms: Vec<Registration> = (0..40)
        .map(|n| Registration { room: format!("room-{n}").into(), epoch: epoch(1, &b), participants: 1, standby: None })
        .collect();
    directory.receive(&b, Message::Register { rooms });

    let mine = directory.entries();
    assert!(mine > 10, "{mine}");
    directory.advance(1_100);

    let begun = directory.moving();
    assert!(begun.len() == 5 && begun.iter().all(|moving| moving.to != b), "{begun:?}");
    let Some(done) = begun.iter().find(|moving| moving.to == c).cloned() else {
        panic!("no migration to another node: {begun:?}")
    };

    let prepared = Message::Prepared { room: done.room.clone(), epoch: done.epoch.clone() };
    assert_eq!(sent(&directory.receive(&c, prepared)).len(), 1);
    assert_eq!(directory.moving().iter().filter(|moving| moving.freezing).count(), 1);
    assert_eq!(
        decisions(&directory.receive(&b, Message::Synced { room: done.room.clone(), epoch: done.epoch })),
        [c, b]
    );

    directory.advance(100);
    let rooms: Vec<RoomName> = directory.moving().into_iter().map(|moving| moving.room).collect();
    assert!(rooms.len() == 5 && !rooms.contains(&done.room), "another migration starts: {rooms:?}");
}

#[test]
fn rule_11_a_cancelled_drain_cancels_only_its_own_migrations() {
    let (mut directory, [a, b, c], room) = directory();
    set_draining(&mut directory, &[&a, &b, &c], &[&b]);
    directory.advance(1_700);
    assert_eq!(directory.moving().len(), 1, "{room}");

    let effects = directory.set_members(&[&b, &c]);
    assert_eq!((aborts(&effects).len(), directory.moving().len()), (2, 0));
    directory.advance(1_000);
    ask(&mut directory, 1, &room, Some(&c));
    set_draining(&mut directory, &[&a, &b, &c], &[&b]);
    directory.set_members(&[&b, &c]);
    assert_eq!(directory.moving().len(), 1);
}

#[test]
fn rule_11_a_drain_without_a_target_is_reported() {
    let [a, b, _] = three_nodes();
    let room = room_of(&a, &[&a, &b]);
    let mut directory = TestNode::settled(&a, &[&b]);
    directory.receive(&b, register(&room, &epoch(3, &b), 5));
    set_draining(&mut directory, &[&a, &b], &[&a, &b]);

    let effects = directory.advance(10_000);
    let named = effects.iter().any(|effect| {
        matches!(effect, Effect::Event(PlacementEvent::NotDrained { source, why: MoveRefusal::NoCapacity { .. }, .. })
            if *source == b)
    });
    assert!(named && prepares(&effects).is_empty());

    let retry = DirectoryRefusal::Retry;
    assert!(!format!("{effects:?}").contains(&format!("{retry:?}")));
}
