//! A process stalls and continues.

use crate::tests::{TestNode, member, room_of, rooms_of, sent};
use crate::{AttachRefusal, Effect, Epoch, Input, Message, Registration};
use starling_cluster_types::member::MemberId;

fn three_nodes() -> [MemberId; 3] {
    [member("ND_a", 1), member("ND_b", 1), member("ND_c", 1)]
}

fn epoch(counter: u64, decider: &MemberId) -> Epoch {
    Epoch { counter, decider: decider.clone() }
}

/// `a` hosts a room with four participants, whose directory node is `directory`.
fn host_of(room: &str, directory: &MemberId) -> TestNode {
    let [a, b, c] = three_nodes();
    let mut host = TestNode::settled(&a, &[&b, &c]);
    let room = room.to_owned();
    let epoch = epoch(1, directory);
    host.receive(
        directory,
        Message::Assign { room: room.clone().into(), epoch: epoch.clone(), participants: 0, replica_at: None },
    );
    host.input(Input::RoomStarted { room: room.clone().into(), epoch });
    host.input(Input::RoomLoad { room: room.into(), participants: 4, is_pinned: false });
    host.advance(3_000);

    host
}

fn attached(effects: &[Effect]) -> Vec<&Result<Epoch, AttachRefusal>> {
    effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::Attached { result, .. } => Some(result),
            _ => None,
        })
        .collect()
}

/// The participants that the node registers for its rooms.
fn counted(effects: &[Effect]) -> Vec<u32> {
    let rooms = sent(effects).into_iter().filter_map(|(_, message)| match message {
        Message::Register { rooms } => Some(rooms),
        _ => None,
    });
    rooms.flatten().map(|room| room.participants).collect()
}

#[test]
fn a_session_at_a_stalled_host_is_redirected_to_the_new_host() {
    let [a, b, c] = three_nodes();
    let room = room_of(&b, &[&a, &b, &c]);
    let mut host = host_of(&room, &b);
    host.stall(3_000);

    let effects = host.input(Input::Attach { request: 7, room: room.clone().into(), epoch: Some(epoch(1, &b)) });
    assert!(attached(&effects).is_empty(), "the session waits");
    assert_eq!(counted(&effects), [0, 0], "participants may have resumed elsewhere: {effects:?}");

    let winner = c;
    let epoch = epoch(2, &b);
    let effects =
        host.receive(&b, Message::Decision { room: room.into(), winner: winner.clone(), epoch: epoch.clone() });
    assert_eq!(attached(&effects), [&Err(AttachRefusal::Moved { winner, epoch })]);
}

#[test]
fn a_room_without_a_new_host_continues_after_the_recovery() {
    let [a, b, c] = three_nodes();
    let room = room_of(&b, &[&a, &b, &c]);
    let mut host = host_of(&room, &b);
    host.stall(3_000);

    let effects = host.input(Input::Attach { request: 7, room: room.clone().into(), epoch: None });
    assert!(attached(&effects).is_empty());
    let effects = host.advance(700);
    assert_eq!(attached(&effects), [&Ok(epoch(1, &b))]);
    assert_eq!(counted(&host.advance(1_000)).last(), Some(&4));

    let effects = host.input(Input::Attach { request: 8, room: room.into(), epoch: None });
    assert_eq!(attached(&effects).len(), 1, "the recovery is over");
}

#[test]
fn a_stalled_directory_node_waits_for_registrations() {
    let [a, b, c] = three_nodes();
    let [room, new] = rooms_of(&a, &[&a, &b, &c]);
    let mut directory = host_of(&room, &a);
    assert_eq!(directory.entry_host(&room), Some(a));

    directory.stall(3_000);
    let located = |effects: &[Effect]| {
        let located = effects.iter().filter_map(|effect| match effect {
            Effect::Located { result, .. } => result.as_ref().ok(),
            _ => None,
        });
        located.map(|located| located.host.clone()).collect::<Vec<_>>()
    };
    assert!(located(&directory.locate(9, &room, None)).is_empty());
    assert!(sent(&directory.locate(10, &new, None)).is_empty(), "another directory node may have placed the room");

    // One of the four participants has resumed at `c`. The other room was created during the stall.
    let registered =
        |room: &String| Registration { room: room.clone().into(), epoch: epoch(2, &b), participants: 1, standby: None };
    directory.receive(&c, Message::Register { rooms: vec![registered(&room), registered(&new)] });
    assert_eq!(located(&directory.advance(700)), [c.clone(), c]);
}

#[test]
fn an_entry_from_before_the_stall_wins_only_when_its_host_confirms_it() {
    let [a, b, c] = three_nodes();
    let room = room_of(&a, &[&a, &b, &c]);
    let mut directory = TestNode::settled(&a, &[&b, &c]);
    let register = |decider, participants| Message::Register {
        rooms: vec![Registration { room: room.clone().into(), epoch: epoch(1, decider), participants, standby: None }],
    };
    directory.receive(&b, register(&a, 4));
    directory.stall(10_000);

    let effects = directory.receive(&c, register(&c, 3));
    assert!(sent(&effects).is_empty(), "the only known host must not retire: {effects:?}");
    assert_eq!(directory.entry_host(&room), Some(c.clone()));

    directory.receive(&b, register(&a, 4));
    assert_eq!(directory.entry_host(&room), Some(b));
}
