//! Contents of webhook events: each shows the room and the participant after the change.

use super::*;
use crate::endpoint::message::ForwardMessage;
use starling_protocol::livekit::leave_request::Action;

fn room() -> Room {
    Room::with(|config| config.webhook_urls.set(vec!["http://receiver.invalid".into()]))
}

fn events(effects: &[RoomEffect]) -> Vec<lk::WebhookEvent> {
    let events = effects.iter().filter_map(|effect| match effect {
        RoomEffect::Webhook(pending) => Some(pending.event.read().unwrap()),
        _ => None,
    });
    events.collect()
}

fn names(events: &[lk::WebhookEvent]) -> Vec<&str> {
    events.iter().map(|event| event.event.as_str()).collect()
}

fn publisher(room: &mut Room, identity: &str, key: u64) -> String {
    let sid = room.join(identity);
    room.handle(&sid, FromEndpoint::Connected);
    room.publish(&sid, key, Kind::Audio);
    sid
}

#[test]
fn participant_left_has_state_reason_and_counts_after_the_leave() {
    let mut room = room();
    let alice = publisher(&mut room, "alice", 1);
    room.join("bob");
    room.state.handle_endpoint(&alice, FromEndpoint::Left { reason: DisconnectReason::UserRejected }, room.now);

    let events = events(&room.effects());
    assert_eq!(names(&events), ["track_unpublished", "participant_left"]);
    let left = events[1].participant.clone().unwrap();
    let after = events[1].room.clone().unwrap();
    assert_eq!((left.state(), left.disconnect_reason()), (State::Disconnected, DisconnectReason::UserRejected));
    assert!(left.tracks.is_empty());
    assert_eq!((after.num_participants, after.num_publishers), (1, 0));
}

#[test]
fn room_started_has_the_settings_of_the_request_and_comes_once() {
    let mut room = room();
    room.state.room.start_is_unreported = true;
    let request = lk::CreateRoomRequest { metadata: "agenda".into(), max_participants: 5, ..Default::default() };
    room.state.create(&request, room.now);
    room.state.create(&request, room.now);
    let events = events(&room.effects());
    assert_eq!(names(&events), ["room_started"]);
    assert_eq!(events[0].room.clone().map(|room| (room.metadata, room.max_participants)), Some(("agenda".into(), 5)));
}

#[test]
fn room_that_nobody_configured_starts_before_it_finishes() {
    let mut room = room();
    room.state.room.start_is_unreported = true;
    room.pass(Duration::from_secs(3_600));
    assert_eq!(names(&events(&room.effects())), ["room_started", "room_finished"]);
}

#[test]
fn closing_removes_each_participant_and_sends_only_leaves() {
    let mut room = room();
    publisher(&mut room, "alice", 1);
    publisher(&mut room, "bob", 2);
    room.state.forward_participant(&"alice".into(), "stage".into()).unwrap();
    room.effects();
    room.state.close(DisconnectReason::RoomDeleted, Action::Disconnect, room.now);

    let effects = room.effects();
    let events = events(&effects);
    let departure = ["track_unpublished", "participant_left"];
    assert_eq!(names(&events), [&departure[..], &departure, &["room_finished"]].concat());
    assert_eq!(events[3].participant.clone().unwrap().disconnect_reason(), DisconnectReason::RoomDeleted);
    assert_eq!(events[4].room.clone().unwrap().num_participants, 0);
    assert_eq!(effects.iter().filter(|effect| matches!(effect, RoomEffect::To { .. })).count(), 2);

    let ends_forward = |effect: &RoomEffect| matches!(effect, RoomEffect::Forward { participant, .. } if participant.info.state() == State::Disconnected);
    assert!(effects.iter().any(ends_forward), "the other room must not keep alice");
}

#[test]
fn revoked_permission_unpublishes_before_the_answer_and_once() {
    let mut room = room();
    let alice = publisher(&mut room, "alice", 1);
    let listener = lk::ParticipantPermission { can_subscribe: true, ..Default::default() };
    let answer = room
        .state
        .update_participant(lk::UpdateParticipantRequest { permission: Some(listener), ..update("alice") }, room.now)
        .unwrap();
    assert!(answer.tracks.is_empty() && !answer.is_publisher);

    // The participant's actor had sent a change of the track before it received the permission.
    let late = FromEndpoint::TrackChanged(Box::new(facts(&alice, 1, Kind::Audio)));
    room.state.handle_endpoint(&alice, late, room.now);
    room.state.handle_endpoint(&alice, FromEndpoint::TrackUnpublished { track_sid: "TR_1".into() }, room.now);
    assert_eq!(names(&events(&room.effects())), ["track_unpublished"]);
    assert_eq!(room.state.info().num_publishers, 0);
}

#[test]
fn forwarded_participant_joins_once_and_leaves_with_its_reason() {
    let mut from = room();
    let mut to = room();
    let alice = publisher(&mut from, "alice", 1);
    from.state.forward_participant(&"alice".into(), "stage".into()).unwrap();
    from.state
        .update_participant(lk::UpdateParticipantRequest { name: "Alice".into(), ..update("alice") }, from.now)
        .unwrap();
    from.state.remove(&alice, DisconnectReason::UserRejected, from.now);

    for effect in from.effects() {
        if let RoomEffect::Forward { participant, .. } = effect {
            to.state.handle_forward(ForwardMessage::Participant(participant), to.now);
        }
    }

    let events = events(&to.effects());
    assert_eq!(names(&events), ["participant_joined", "track_published", "track_unpublished", "participant_left"]);
    assert_eq!(events[3].participant.clone().unwrap().disconnect_reason(), DisconnectReason::UserRejected);
}
