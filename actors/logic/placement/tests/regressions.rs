//! Faults that the simulation of whole clusters found, reproduced with one core.

use crate::tests::migration_directory::{epoch, set_draining, three_nodes};
use crate::tests::{TestNode, member, room_of, sent, serving, view_of};
use crate::{Effect, Epoch, FreezeRefusal, Input, Message, MoveCause, PrepareRefusal, Registration};
use starling_cluster_types::member::{Load, MemberId};
use starling_protocol::RoomName;

fn register(room: &str, epoch: &Epoch, participants: u32) -> Message {
    Message::Register {
        rooms: vec![Registration { room: room.into(), epoch: epoch.clone(), participants, standby: None }],
    }
}

fn decided(effects: &[Effect]) -> Vec<(MemberId, MemberId, Epoch)> {
    let decision = |(to, message): (&MemberId, &Message)| match message {
        Message::Decision { winner, epoch, .. } => Some((to.clone(), winner.clone(), epoch.clone())),
        _ => None,
    };
    sent(effects).into_iter().filter_map(decision).collect()
}

#[test]
fn a_moved_room_under_a_foreign_epoch_is_decided_again() {
    let [a, b, c] = three_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    directory.receive(&b, register(&room, &epoch(3, &b), 5));
    directory.input(Input::Move {
        request: 1,
        room: room.clone().into(),
        to: Some(c.clone()),
        cause: MoveCause::Ordered,
    });
    directory.receive(&c, Message::Prepared { room: room.clone().into(), epoch: epoch(4, &a) });
    directory.receive(&b, Message::Synced { room: room.clone().into(), epoch: epoch(4, &a) });
    assert_eq!(directory.entry_host(&room), Some(c.clone()));

    // While `a` was unreachable, `c` took part in another node's decision, which the source never received.
    directory.receive(&c, register(&room, &epoch(6, &c), 1));
    let effects = directory.receive(&b, register(&room, &epoch(3, &b), 5));
    let expected = epoch(7, &a);
    assert_eq!(decided(&effects), [(c.clone(), c.clone(), expected.clone()), (b.clone(), c.clone(), expected.clone())]);

    // This node repeats its own decision instead of making another one.
    let effects = directory.receive(&b, register(&room, &epoch(3, &b), 5));
    assert_eq!(decided(&effects), [(b, c, expected)]);
}

#[test]
fn a_recent_decision_under_a_foreign_epoch_is_not_repeated() {
    let [a, b, c] = three_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    directory.receive(&b, register(&room, &epoch(3, &b), 5));
    assert_eq!(decided(&directory.receive(&c, register(&room, &epoch(2, &c), 1))).len(), 2);

    directory.receive(&b, register(&room, &epoch(9, &c), 5));
    let effects = directory.receive(&c, register(&room, &epoch(2, &c), 1));
    assert!(!effects.is_empty());
    for (_, winner, epoch) in decided(&effects) {
        assert_eq!((winner, epoch.decider), (b.clone(), a.clone()), "a host follows only the node that decided");
    }
}

/// Times, in milliseconds, at which the directory node starts to move the room of a draining host that always refuses.
fn tries(within_ms: u64) -> Vec<u64> {
    let [a, b, c] = three_nodes();
    let all = [&a, &b, &c];
    let room = room_of(&a, &all);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    directory.receive(&b, register(&room, &epoch(3, &b), 5));
    set_draining(&mut directory, &all, &[&b]);

    let mut begun = Vec::new();
    for at in (0..within_ms).step_by(50) {
        directory.receive(&b, register(&room, &epoch(3, &b), 5));
        directory.advance(50);
        if let Some(moving) = directory.moving().first() {
            begun.push(at);
            let to = moving.to.clone();
            let epoch = moving.epoch.clone();
            directory.receive(&to, Message::Prepared { room: room.clone().into(), epoch: epoch.clone() });
            directory
                .receive(&b, Message::FreezeFailed { room: room.clone().into(), epoch, why: FreezeRefusal::Failed });
        }
    }

    begun
}

#[test]
fn failed_migrations_of_a_drain_are_retried_less_and_less_often() {
    // An idle directory node checks its entries each second.
    let begun = tries(30_000);
    let gaps: Vec<u64> = begun.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert!(begun[0] <= 1_000 && gaps[0] <= 1_000, "{begun:?}");
    assert!(gaps.is_sorted() && gaps[2] > gaps[0], "the pauses grow: {gaps:?}");
    assert!(gaps[4..].iter().all(|gap| (4_000..5_100).contains(gap)), "{gaps:?}");
}

#[test]
fn a_target_that_starts_to_drain_gets_no_second_prepare() {
    let [a, b, c] = three_nodes();
    let all = [&a, &b, &c];
    let room = room_of(&a, &all);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    directory.receive(&b, register(&room, &epoch(3, &b), 5));
    directory.input(Input::Move {
        request: 1,
        room: room.clone().into(),
        to: Some(c.clone()),
        cause: MoveCause::Ordered,
    });
    set_draining(&mut directory, &all, &[&c]);

    let why = PrepareRefusal::EpochTooLow { known: 8 };
    let effects = directory.receive(&c, Message::PrepareRefused { room: room.into(), epoch: epoch(4, &a), why });
    assert!(!sent(&effects).iter().any(|(_, message)| matches!(message, Message::Prepare { .. })), "{effects:?}");
    assert!(directory.moving().is_empty());
}

/// Gives the node a view of members in which one uses this much of its 1,000 Mbit/s.
fn set_load(node: &mut TestNode, all: &[&MemberId], loaded: &MemberId, egress_mbps: u32) {
    let me = node.me.clone();
    let seen = |id: &&MemberId| {
        let load = Load { egress_mbps: if *id == loaded { egress_mbps } else { 0 }, ..Load::default() };
        serving(&me, id, 1_000, load)
    };
    node.input(Input::View(view_of(&me, all.iter().map(seen).collect())));
}

#[test]
fn a_target_that_filled_up_gets_no_second_prepare() {
    let [a, b, c] = three_nodes();
    let all = [&a, &b, &c];
    let room = room_of(&a, &all);

    // A room with five participants is charged 12 Mbit/s.
    for (egress_mbps, is_retried) in [(980, true), (995, false)] {
        let mut directory = TestNode::settled(&a, &[&b, &c]);
        directory.receive(&b, register(&room, &epoch(3, &b), 5));
        directory.input(Input::Move {
            request: 1,
            room: room.clone().into(),
            to: Some(c.clone()),
            cause: MoveCause::Ordered,
        });
        set_load(&mut directory, &all, &c, egress_mbps);
        let why = PrepareRefusal::EpochTooLow { known: 8 };
        let effects =
            directory.receive(&c, Message::PrepareRefused { room: room.clone().into(), epoch: epoch(4, &a), why });
        let asks = |(_, message): &(&MemberId, &Message)| matches!(message, Message::Prepare { .. });
        assert_eq!(sent(&effects).iter().any(asks), is_retried, "{egress_mbps} Mbit/s: {effects:?}");
        assert_eq!(directory.moving().len(), usize::from(is_retried));
    }
}

/// The hosts that rooms are assigned to, and their epochs.
fn assigned(effects: &[Effect]) -> Vec<(MemberId, RoomName, Epoch)> {
    let assign = |(to, message): (&MemberId, &Message)| match message {
        Message::Assign { room, epoch, .. } => Some((to.clone(), room.clone(), epoch.clone())),
        _ => None,
    };
    sent(effects).into_iter().filter_map(assign).collect()
}

#[test]
fn a_host_that_filled_up_gets_no_second_assignment() {
    let [a, b, c] = three_nodes();
    let all = [&a, &b, &c];
    let room = room_of(&a, &all);
    for (egress_mbps, is_retried) in [(980, true), (999, false)] {
        let mut directory = TestNode::settled(&a, &[&b, &c]);
        let first = assigned(&directory.locate(1, &room, None));
        let host = &first[0].0;
        set_load(&mut directory, &all, host, egress_mbps);
        let again = assigned(&directory.receive(host, Message::EpochTooLow { room: room.clone().into(), known: 8 }));
        assert_eq!(
            again.contains(&(host.clone(), room.clone().into(), epoch(9, &a))),
            is_retried,
            "{egress_mbps}: {again:?}"
        );
        assert!(is_retried || again.iter().all(|(to, _, _)| to != host), "{again:?}");
    }
}

#[test]
fn a_refusal_does_not_affect_other_rooms_under_an_equal_epoch() {
    let a = member("ND_a", 1);
    let b = member("ND_b", 1);
    let names = (0..100).map(|number| format!("room-{number}"));
    let mut directory = TestNode::settled(&a, &[&b]);
    let asked: Vec<_> = names
        .enumerate()
        .flat_map(|(request, room)| assigned(&directory.locate(request as u64, &room, None)))
        .collect();
    let at_b: Vec<_> = asked.iter().filter(|(to, _, _)| *to == b).take(2).collect();
    let [(_, one, epoch), (_, other, same)] = at_b[..] else { panic!("{asked:?}") };

    assert_eq!(epoch, same);
    let effects = directory.receive(&b, Message::AssignRefused { room: one.clone(), epoch: epoch.clone() });
    let started = effects.iter().filter_map(|effect| match effect {
        Effect::StartRoom { room, .. } => Some(room),
        _ => None,
    });

    assert_eq!(started.collect::<Vec<_>>(), [one], "{other} waits for its host");
}

#[test]
fn a_host_refuses_rooms_above_its_capacity_from_any_node() {
    let [a, b, c] = three_nodes();
    let mut host = TestNode::settled(&a, &[&b, &c]);
    let mut place = |number: u64, directory: &MemberId| {
        // Each room costs 81 Mbit/s of 1,000.
        let room = format!("room-{number}");
        let effects = host.receive(
            directory,
            Message::Assign { room: room.into(), epoch: epoch(1, directory), participants: 15, replica_at: None },
        );
        host.advance(1);
        effects.iter().any(|effect| matches!(effect, Effect::StartRoom { .. }))
    };

    let taken = (0..40).filter(|number| place(*number, if number % 2 == 0 { &b } else { &c })).count();
    assert_eq!(taken, 12, "81 Mbit/s each");
    host.advance(20_000);

    let effects = host
        .receive(&b, Message::Assign { room: "late".into(), epoch: epoch(1, &b), participants: 15, replica_at: None });
    assert!(effects.iter().any(|effect| matches!(effect, Effect::StartRoom { .. })), "the measured load is nothing");
}
