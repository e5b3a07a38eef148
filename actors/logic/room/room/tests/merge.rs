//! Merging two hosts of one room after a network partition.

use super::change_tracker::restored;
use super::*;
use crate::continuity::document::RELIABLE_TAIL_AGE;
use crate::input::MergeSource;

#[test]
fn merge_adds_sessions_and_messages_of_other_host() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    room.open(&alice);
    room.open(&bob);
    room.send(&alice, &user(1, &[]));

    let mut other = restored(&room, room.state.document());
    let carol = other.join("carol");
    other.publish(&carol, 9, Kind::Audio);
    other.send(&carol, &user(1, &[]));

    let merged = room.merge(other.state.document());
    assert_eq!(merged.iter().map(|one| &one.info.sid).collect::<Vec<_>>(), [&carol]);
    assert!(room.state.members[&carol].awaits_resume());

    let effects = room.effects();
    let sent = effects.iter().filter(|effect| matches!(effect, RoomEffect::SendData { .. })).count();
    assert_eq!(sent, 1, "only Carol's message is new");

    let updates = |wanted: &str| {
        effects.iter().any(|effect| {
            matches!(effect, RoomEffect::To { sid, message }
            if sid == wanted && matches!(&**message, ToEndpoint::Signal(Message::Update(_))))
        })
    };
    assert!(updates(&alice) && updates(&bob));
    assert_eq!(room.state.document().reliable_messages.len(), 2);
}

#[test]
fn removal_at_either_host_outlasts_a_failover_and_the_merge() {
    let mut room = Room::new();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|identity| room.join(identity));
    let mut other = restored(&room, room.state.document());
    room.state.remove(&alice, lk::DisconnectReason::ParticipantRemoved, room.now);
    other.state.remove(&bob, lk::DisconnectReason::ParticipantRemoved, other.now);
    let mut room = restored(&room, room.state.document());
    room.merge(other.state.document());
    assert_eq!(room.state.members.sids(), [carol]);
}

#[test]
fn leaving_at_either_host_outlasts_a_move_and_the_merge() {
    let mut first = Room::new();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|identity| first.join(identity));
    let mut room = restored(&first, first.state.document());
    let mut other = restored(&first, first.state.document());
    room.state.remove(&alice, lk::DisconnectReason::ClientInitiated, room.now);
    other.state.remove(&bob, lk::DisconnectReason::ClientInitiated, other.now);
    let mut room = restored(&room, room.state.document());
    room.merge(other.state.document());
    assert_eq!(room.state.members.sids(), [carol]);
}

/// Without this check, a client that joined again received a 28 seconds old message that only the other host still had.
#[test]
fn merge_does_not_repeat_expired_messages() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    room.open(&bob);
    room.send(&alice, &user(1, &[]));

    let other = restored(&room, room.state.document());
    room.pass(RELIABLE_TAIL_AGE + Duration::from_millis(1));
    room.send(&alice, &user(2, &[]));
    assert_eq!(room.state.document().reliable_messages.len(), 1);

    room.state.merge(other.state.document(), room.now);
    assert!(room.sent().is_empty());
    assert_eq!(room.state.document().reliable_messages.len(), 1);
}

#[test]
fn merge_skips_messages_of_a_former_host_or_of_an_earlier_session() {
    for source in [crate::MergeSource::FormerHost, crate::MergeSource::LosingHost] {
        let mut room = Room::new();
        let alice = room.join("alice");
        let bob = room.join("bob");
        room.open(&bob);

        let mut other = restored(&room, room.state.document());
        if source == crate::MergeSource::LosingHost {
            let earlier = other.join("carol");
            other.open(&earlier);
        }

        other.send(&alice, &user(1, &[]));
        let carol = room.join("carol");
        room.open(&carol);
        room.state.merge_from(source, other.state.document(), room.now);
        assert_eq!(room.sent().iter().map(|(peers, _)| *peers).collect::<Vec<_>>(), [1], "bob");
    }
}

#[test]
fn merge_keeps_stricter_permission_and_connected_session() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let mut other = restored(&room, room.state.document());

    let permission = lk::ParticipantPermission {
        can_subscribe: true,
        can_publish: true,
        can_publish_sources: vec![lk::TrackSource::Microphone as i32],
        ..Default::default()
    };
    other.state.grant(&"alice".into(), permission, other.now);

    other.join("dave");
    let dave = room.join("dave");
    let merged = room.merge(other.state.document());
    assert!(merged.is_empty(), "Dave is connected here");
    assert_eq!(room.state.members.sid_of(&"dave".into()).unwrap(), &dave);

    let held = &room.state.members[&alice].permission;
    assert!(held.can_publish && !held.can_publish_data && !held.can_update_metadata);
    assert_eq!(held.can_publish_sources, [lk::TrackSource::Microphone as i32]);
}

#[test]
fn disconnected_session_takes_record_of_serving_host() {
    let mut live = Room::new();
    let alice = live.join("alice");
    let bob = live.join("bob");
    let mut room = restored(&live, live.state.document());
    room.effects();

    live.handle(
        &alice,
        FromEndpoint::UpdateSubscription(lk::UpdateSubscription {
            track_sids: vec!["TR_5".into()],
            ..Default::default()
        }),
    );

    live.state
        .update_participant(lk::UpdateParticipantRequest { name: "Alice".into(), ..update("alice") }, live.now)
        .unwrap();
    live.open(&bob);
    live.send(&alice, &user(7, &[]));
    room.state.merge(live.state.document(), room.now);

    let messages = room.messages();
    assert!(message_names(&messages, &alice).contains(&"renewed"), "{messages:?}");
    let member = &room.state.members[&alice];
    assert_eq!((member.info.name.as_str(), member.reliable_sequence), ("Alice", 7));
    assert!(member.awaits_resume());
}

#[test]
fn merge_marks_disconnected_client_as_returning() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    let other = restored(&room, room.state.document());
    let websocket = room.state.members[&alice].session().unwrap().websocket;
    room.state.websocket_closed(&alice, websocket);
    room.state.merge(other.state.document(), room.now);

    let messages = room.messages();
    let returns =
        |sid: &str| messages.iter().any(|(to, message)| to == sid && matches!(message, ToEndpoint::ClientReturning));
    assert_eq!((returns(&alice), returns(&bob)), (true, false));
}

#[test]
fn room_metadata_of_former_host_is_taken_unless_changed_here() {
    let mut former = Room::new();
    let mut room = restored(&former, former.state.document());
    former.state.update_room_metadata("later".into());

    let document = || former.state.document();
    room.state.merge_from(MergeSource::LosingHost, document(), room.now);
    assert_eq!(room.state.info().metadata, "", "the winner of a conflict keeps its own");

    room.state.merge_from(MergeSource::FormerHost, document(), room.now);
    assert_eq!(room.state.info().metadata, "later");
    room.state.update_room_metadata("newest".into());
    room.state.merge_from(MergeSource::FormerHost, document(), room.now);
    assert_eq!(room.state.info().metadata, "newest");

    let mut moved = restored(&room, room.state.document());
    moved.state.merge_from(MergeSource::BeforeMove, document(), moved.now);
    assert_eq!(moved.state.info().metadata, "newest");
}

#[test]
fn room_that_started_without_its_document_takes_what_nobody_has_chosen_since() {
    let mut former = Room::new();
    let request = lk::CreateRoomRequest {
        max_participants: 9,
        departure_timeout: 90,
        metadata: "former".into(),
        ..Default::default()
    };
    former.state.create(&request, former.now);
    former.join("alice");
    former.state.forward_participant(&"alice".into(), "stage".into()).unwrap();

    for source in [MergeSource::LosingHost, MergeSource::FormerHost, MergeSource::BeforeMove] {
        for chosen in [None, Some(""), Some("later")] {
            let mut room = Room::new();
            room.state.room.sid = "RM_second".into();
            room.state.create(&lk::CreateRoomRequest { departure_timeout: 70, ..Default::default() }, room.now);
            if let Some(metadata) = chosen {
                room.state.update_room_metadata(metadata.into());
            }

            room.state.merge_from(source, former.state.document(), room.now);
            let info = room.state.info();
            assert_eq!(info.sid, "RM_second");
            assert_eq!(info.max_participants, 9);
            assert_eq!(info.departure_timeout, 70);
            assert_eq!(info.metadata, chosen.unwrap_or("former"));
            assert!(room.effects().iter().any(|it| matches!(it, RoomEffect::Forward { room, .. } if room == "stage")));
        }
    }
}
