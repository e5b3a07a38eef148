//! Reliable messages for clients that return at another host.

use super::change_tracker::restored;
use super::*;
use crate::continuity::document::{RELIABLE_TAIL_AGE, ReliableMessageBody};
use crate::state::inbox::REPORT_WAIT;

fn sequences(room: &mut Room) -> Vec<u32> {
    room.sent().iter().map(|(_, packet)| packet.sequence).collect()
}

fn report(room: &mut Room, sid: &str, last: Option<(&str, u32)>) {
    let states = last.map(|(sender, last_seq)| lk::DataChannelReceiveState { publisher_sid: sender.into(), last_seq });
    room.state.handle_endpoint(sid, FromEndpoint::ReceiveStates(states.into_iter().collect()), room.now);
}

/// Alice has sent 1 before Bob's join, and 2 and 3 after it.
fn conversation() -> (Room, String, String) {
    let mut room = Room::new();
    let alice = room.join("alice");
    room.send(&alice, &user(1, &[]));
    room.pass(Duration::from_millis(1));
    let bob = room.join("bob");
    room.open(&bob);
    room.send(&alice, &user(2, &[]));
    room.send(&alice, &user(3, &[]));
    (room, alice, bob)
}

#[test]
fn new_messages_do_not_overtake_missed_ones_before_a_late_report() {
    for reports in [true, false] {
        let (room, alice, bob) = conversation();
        let mut room = restored(&room, room.state.document());
        room.open_channel(&bob, Channel::Reliable);
        assert!(room.send(&alice, &user(4, &[])).is_empty());
        if reports {
            report(&mut room, &bob, Some((&alice, 2)));
            assert_eq!(sequences(&mut room), [3, 4]);
        } else {
            room.pass(REPORT_WAIT);
            assert_eq!(sequences(&mut room), [2, 3, 4]);
        }
        assert_eq!(room.send(&alice, &user(5, &[])).len(), 1);
    }
}

#[test]
fn message_of_the_server_waits_through_two_changes_of_the_host() {
    let (mut room, alice, bob) = conversation();
    room.state.send_data(&user(0, &[]), Channel::Reliable, room.now);
    let mut second = restored(&room, room.state.document());
    second.state.send_data(&user(0, &[]), Channel::Reliable, second.now);
    second.pass(Duration::from_secs(1));
    let mut third = restored(&second, second.state.document());
    report(&mut third, &bob, Some((&alice, 3)));
    third.open_channel(&bob, Channel::Reliable);
    assert_eq!(sequences(&mut third), [0]);
}

#[test]
fn report_cannot_claim_messages_from_before_the_admission() {
    for has_positions in [true, false] {
        let (room, alice, bob) = conversation();
        let mut document = room.state.document();
        if !has_positions {
            for message in &mut document.reliable_messages {
                *message = ReliableMessageBody { position: None, ..(**message).clone() }.into();
            }
            document.sessions.values_mut().for_each(|session| session.admitted = crate::Cursor::default());
        }
        let mut room = restored(&room, document);
        report(&mut room, &bob, Some((&alice, 0)));
        room.open_channel(&bob, Channel::Reliable);
        assert_eq!(sequences(&mut room), [2, 3]);
    }
}

#[test]
fn quiet_room_repeats_no_message_that_the_client_has_forgotten() {
    let (mut room, _, bob) = conversation();
    room.pass(2 * RELIABLE_TAIL_AGE);
    let mut room = restored(&room, room.state.document());
    report(&mut room, &bob, None);
    room.open_channel(&bob, Channel::Reliable);
    assert!(room.sent().is_empty());
}
