//! Reports of ended rooms.

use super::change_tracker::restored;
use super::*;
use starling_actor_types::report::Attendance;
use starling_protocol::livekit::leave_request::Action;

/// Advances the time and updates the attendance.
fn pass(room: &mut Room, seconds: u64) {
    room.now += Duration::from_secs(seconds);
    room.state.finish_input(room.now);
}

fn end(mut room: Room) -> Vec<Attendance> {
    room.state.close(DisconnectReason::RoomClosed, Action::Disconnect, room.now);
    room.state.report(room.now).expect("a participant joined").participants
}

#[test]
fn report_counts_presence_and_speech_across_hosts() {
    let mut room = Room::new();
    assert_eq!(room.state.report(room.now), None, "no participant has joined");
    let mut copy = room.state.document();
    let alice = room.join("alice");
    pass(&mut room, 0);
    room.publish(&alice, 1, Kind::Audio);
    pass(&mut room, 10);
    room.state.speakers(&[SpeakerLevel { track: TrackKey(1), level: 0.5 }], room.now);
    pass(&mut room, 0);
    pass(&mut room, 4);
    room.state.speakers(&[], room.now);

    let bob = room.join("bob");
    pass(&mut room, 0);
    pass(&mut room, 10);
    room.handle(&bob, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });
    pass(&mut room, 0);
    room.state.take_changes().into_iter().for_each(|change| copy.apply(change));
    assert_eq!(copy, room.state.document(), "a follower has all changes");

    // The host fails; the next one continues from the replica three seconds later.
    room.now += Duration::from_secs(3);
    let mut next = restored(&room, copy);
    pass(&mut next, 2);
    next.join("bob");
    pass(&mut next, 0);
    pass(&mut next, 6);

    let attendances = end(next);
    let of = |person: &Attendance| (person.identity.clone(), person.sessions, person.present_ms, person.spoke_ms);
    assert_eq!(
        attendances.iter().map(of).collect::<Vec<_>>(),
        [("alice".into(), 1, 35_000, 4_000), ("bob".into(), 2, 16_000, 0)]
    );
    assert_eq!((attendances[0].tracks["other"].count, attendances[0].quality_ms["excellent"]), (1, 35_000));
}

#[test]
fn merged_attendance_keeps_the_longer_durations() {
    let mut room = Room::new();
    room.join("alice");
    pass(&mut room, 0);
    pass(&mut room, 10);

    let mut other = restored(&room, room.state.document());
    pass(&mut other, 20);
    let document = other.state.document();
    pass(&mut room, 5);
    room.state.merge(document, room.now);
    let attendances = end(room);

    assert_eq!((attendances.len(), attendances[0].present_ms), (1, 30_000));
}

#[test]
fn time_in_the_waiting_room_is_not_attendance() {
    let mut room = Room::new();
    room.try_join("host", |join| join.claims.video.room_admin = true).unwrap();
    super::entry::ask(&mut room, "host", "entry/mode", r#"{"mode":"waiting"}"#);
    for guest in ["admitted", "denied", "waits"] {
        room.join(guest);
    }

    pass(&mut room, 0);
    pass(&mut room, 30);
    super::entry::ask(&mut room, "host", "entry/admit", r#"{"identities":["admitted"]}"#);
    super::entry::ask(&mut room, "host", "entry/refuse", r#"{"identities":["denied"]}"#);
    pass(&mut room, 0);
    pass(&mut room, 10);
    let present: Vec<_> = end(room).into_iter().map(|person| (person.identity, person.present_ms)).collect();

    assert_eq!(present, [("admitted".into(), 10_000), ("host".into(), 40_000)]);
}
