//! Reliable messages for clients that return at another host.

use super::change_tracker::restored;
use super::entry::ask;
use super::*;
use crate::continuity::document::RELIABLE_TAIL_AGE;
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
fn takeover_repeats_the_backlog_only_for_a_reader_that_is_behind() {
    for (is_behind, expected) in [(true, vec![2, 3, 4]), (false, vec![4])] {
        let (mut room, alice, bob) = conversation();
        room.pass(Duration::from_secs(1));
        room.state.handle_endpoint(&bob, FromEndpoint::ReaderLag { is_behind: true }, room.now);
        room.pass(Duration::from_secs(9));
        room.state.handle_endpoint(&bob, FromEndpoint::ReaderLag { is_behind }, room.now);
        room.send(&alice, &user(4, &[]));

        let mut room = restored(&room, room.state.document());
        room.pass(Duration::from_secs(4));
        let session =
            crate::ImportedSession { data_peer: peer(&bob), sid: bob, open_channels: vec![0, 1], is_rescued: true };
        room.state.sessions_imported(vec![session], room.now);
        assert_eq!(sequences(&mut room), expected);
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
    assert_eq!(sequences(&mut third), [4, 1], "each host numbers its messages, and the client has reported neither");
}

#[test]
fn report_cannot_claim_messages_from_before_the_admission() {
    let (room, alice, bob) = conversation();
    let mut room = restored(&room, room.state.document());
    report(&mut room, &bob, Some((&alice, 0)));
    room.open_channel(&bob, Channel::Reliable);
    assert_eq!(sequences(&mut room), [2, 3]);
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

#[test]
fn newcomer_cannot_claim_earlier_messages_by_resuming() {
    for (issued_at, expected) in [(990, &[1, 2, 3][..]), (1_002, &[])] {
        let (mut room, ..) = conversation();
        room.pass(Duration::from_secs(3));
        let mut join = crate::tests::join("room", "carol");
        let sid = "PA_abcdefghijkl";
        join.claims.iat = Some(issued_at);
        join.parameters.participant_sid = sid.into();
        room.state.rebuild(&join, room.now).unwrap();
        report(&mut room, sid, None);
        room.open_channel(sid, Channel::Reliable);
        assert_eq!(sequences(&mut room), expected);
    }
}

#[test]
fn new_host_waits_for_a_first_message_that_went_to_the_former_one() {
    let (room, alice, bob) = conversation();
    let mut room = restored(&room, room.state.document());
    report(&mut room, &alice, None);
    room.open_channel(&alice, Channel::Reliable);
    assert!(room.send(&bob, &user(2, &[])).is_empty());
    assert_eq!(room.send(&bob, &user(1, &[])).iter().map(|(_, it)| it.sequence).collect::<Vec<_>>(), [1, 2]);
}

#[test]
fn guest_gets_nothing_that_a_second_host_accepted_during_the_wait() {
    let mut other = Room::new();
    let host = other.try_join("host", |join| join.claims.video.room_admin = true).unwrap().sid;
    ask(&mut other, "host", "entry/mode", r#"{"mode":"waiting"}"#);

    let mut room = restored(&other, other.state.document());
    room.state.calendar = other.state.calendar;
    let guest = room.join("guest");
    room.open(&guest);
    other.send(&host, &user(1, &[]));
    room.pass(Duration::from_secs(1));
    assert_eq!(ask(&mut room, "host", "entry/admit", r#"{"identities":["guest"]}"#), 200);

    other.pass(Duration::from_secs(2));
    other.send(&host, &user(2, &[]));
    room.pass(Duration::from_secs(2));
    room.effects();
    room.merge(other.state.document());
    assert_eq!(sequences(&mut room).into_iter().filter(|sequence| *sequence > 0).collect::<Vec<_>>(), [2]);
}

#[test]
fn messages_of_the_server_api_are_repeated_to_clients_that_lack_them() {
    for (protocol, received, expected) in [(17, 0, &[1, 2][..]), (16, 1, &[2]), (17, 2, &[]), (15, 0, &[])] {
        let mut room = Room::new();
        let bob = room.join("bob");
        room.open(&bob);
        room.state.members.session_mut(&bob).unwrap().protocol = protocol;

        for call in ["first", "second"] {
            room.state.send_data_once(call, &user(0, &[]), Channel::Reliable, room.now);
        }

        let host = room.sent()[0].1.participant_sid.clone();
        let mut room = restored(&room, room.state.document());
        room.open_channel(&bob, Channel::Reliable);
        report(&mut room, &bob, (received > 0).then_some((&host, received)));
        assert_eq!(sequences(&mut room), expected, "protocol {protocol}, received {received}");
    }
}

fn take_over(room: &mut Room, sids: &[&String]) {
    let session = |sid: &&String| crate::ImportedSession {
        data_peer: peer(sid),
        sid: (*sid).clone(),
        open_channels: vec![0, 1],
        is_rescued: true,
    };
    room.state.sessions_imported(sids.iter().map(session).collect(), room.now);
}

#[test]
fn messages_wait_for_those_that_only_a_paused_host_has_received() {
    let (mut paused, alice, bob) = conversation();
    let mut room = restored(&paused, paused.state.document());
    take_over(&mut room, &[&alice, &bob]);
    room.effects();
    paused.send(&alice, &user(4, &[]));

    assert!(room.send(&alice, &user(5, &[])).is_empty());
    room.pass(Duration::from_secs(3));
    assert!(room.sent().is_empty());

    room.merge(paused.state.document());
    assert_eq!(sequences(&mut room), [4, 5]);
}

#[test]
fn second_takeover_repeats_what_the_first_has_not_delivered() {
    let (first, _, bob) = conversation();
    let mut second = restored(&first, first.state.document());
    take_over(&mut second, &[&bob]);
    second.pass(Duration::from_secs(4));
    second.state.send_data(&user(0, &[]), Channel::Reliable, second.now);

    let mut third = restored(&second, second.state.document());
    take_over(&mut third, &[&bob]);

    assert_eq!(sequences(&mut third)[..2], [2, 3]);
}

#[test]
fn late_message_survives_a_merge_that_replaces_its_sender() {
    let (mut paused, alice, bob) = conversation();
    let mut room = restored(&paused, paused.state.document());
    take_over(&mut room, &[&bob]);
    room.effects();
    paused.send(&alice, &user(4, &[]));
    let mut document = paused.state.document();
    document.sessions.get_mut(&alice).unwrap().own.handled_requests += 1;

    assert!(room.send(&alice, &user(5, &[])).is_empty());
    room.merge(document);

    assert_eq!(sequences(&mut room), [4, 5]);
}
