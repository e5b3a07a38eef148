//! Joining, resuming and leaving, and participants' own information.

use super::*;

#[test]
fn join_response_is_complete() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let joined = room.try_join("bob", |_| {}).unwrap();
    let response = joined.response;
    assert!(response.room.unwrap().sid.starts_with("RM_"));

    let own = response.participant.unwrap();
    assert!(own.sid.starts_with("PA_") && own.permission.unwrap().can_publish);
    assert_eq!(response.other_participants[0].sid, alice);
    assert!(response.ping_interval > 0 && response.ping_timeout > response.ping_interval);
    assert_eq!(response.server_info.unwrap().protocol, 17);
    assert!(response.enabled_publish_codecs[0].mime.starts_with("video/"));
    assert_eq!(response.sif_trailer.len(), 16);
    assert!(response.subscriber_primary, "two peer connections, and Bob may subscribe");
    assert_eq!(message_names(&room.messages(), &alice), ["update"]);
}

#[test]
fn second_session_of_identity_ends_first_before_its_announcement() {
    let mut room = Room::new();
    let bob = room.join("bob");
    let old = room.join("alice");
    let new = room.try_join("alice", |_| {}).unwrap().sid;
    let messages = room.messages();
    let reason = messages.iter().find_map(|(to, message)| match message {
        ToEndpoint::Leave { reason, .. } if *to == old => Some(*reason),
        _ => None,
    });

    assert_eq!(reason, Some(DisconnectReason::DuplicateIdentity));
    let received: Vec<(String, i32)> = messages
        .iter()
        .filter(|(to, _)| *to == bob)
        .filter_map(|(_, message)| match message {
            ToEndpoint::Signal(Message::Update(update)) => Some(update.participants[0].clone()),
            _ => None,
        })
        .map(|info| (info.sid, info.state))
        .collect();
    assert_eq!(received, [(old, State::Disconnected as i32), (new, State::Joined as i32)]);
}

#[test]
fn hidden_participant_is_invisible_but_sees_the_others() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let joined = room.try_join("ghost", |join| join.claims.video.hidden = true).unwrap();
    assert_eq!(joined.response.other_participants.len(), 1);
    assert!(message_names(&room.messages(), &alice).is_empty());
    assert!(room.try_join("bob", |_| {}).unwrap().response.other_participants.len() == 1);

    room.effects();
    let messages = room.handle(&joined.sid, FromEndpoint::Connected);
    assert!(message_names(&messages, &alice).is_empty());
    assert_eq!(message_names(&messages, &joined.sid), ["update"]);
}

#[test]
fn full_room_refuses_newcomer_but_not_same_identity() {
    let mut room = Room::with(|config| config.room.defaults.max_participants = 1);
    room.join("alice");
    assert_eq!(room.try_join("bob", |_| {}).unwrap_err(), JoinError::RoomFull { limit: 1 });
    assert!(room.try_join("alice", |_| {}).is_ok());
}

#[test]
fn participant_version_rises_with_every_update() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let mut versions = Vec::new();
    for messages in [room.handle(&alice, FromEndpoint::Connected), room.publish(&alice, 1, Kind::Audio)] {
        versions.extend(messages.into_iter().filter_map(|(_, message)| match message {
            ToEndpoint::Signal(Message::Update(update)) => Some(update.participants[0].version),
            _ => None,
        }));
    }

    assert_eq!(versions, [2, 3]);
}

#[test]
fn empty_room_closes_after_its_timeouts() {
    let mut room = Room::new();
    room.pass(Duration::from_secs(299));
    assert!(room.effects().is_empty());

    let alice = room.join("alice");
    room.pass(Duration::from_secs(1_000));
    room.effects();
    room.handle(&alice, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });
    room.pass(Duration::from_secs(19));
    assert!(room.effects().is_empty());

    room.pass(Duration::from_secs(2));
    assert!(matches!(room.effects()[..], [RoomEffect::Closed { .. }]));
    assert!(room.try_join("bob", |_| {}).is_err(), "a closed room takes nobody");
}

#[test]
fn resume_finds_only_its_own_session() {
    let mut room = Room::new();
    let sid = room.join("alice");
    room.join("bob");

    let mut join = crate::tests::join("room", "alice");
    join.parameters.participant_sid.clone_from(&sid);
    let found = room.resume(&join).unwrap();
    assert_eq!(found.sid, sid);

    let Message::Update(update) = &found.updates[0] else { panic!("participants first") };
    assert_eq!(update.participants.len(), 2, "self included");
    assert!(matches!(&found.updates[1], Message::RoomUpdate(update) if update.room.is_some()));

    join.parameters.participant_sid = "PA_other".into();
    assert!(room.resume(&join).is_none());
}

#[test]
fn late_end_of_previous_websocket_is_ignored() {
    let mut room = Room::new();
    let alice = room.join("alice");
    room.state.websocket_attached(&alice, &websocket(1), room.now);
    room.resume(&crate::tests::join("room", "alice")).unwrap();
    room.state.websocket_attached(&alice, &websocket(2), room.now);
    room.handle(&alice, FromEndpoint::WebSocketClosed { websocket: 1 });
    assert!(!room.state.members[&alice].session().unwrap().is_websocket_closed);
    room.handle(&alice, FromEndpoint::WebSocketClosed { websocket: 2 });
    assert!(room.state.members[&alice].session().unwrap().is_websocket_closed);
}

#[test]
fn remote_unmute_needs_the_setting() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let mut muted = facts(&alice, 1, Kind::Audio);
    muted.info.muted = true;
    room.handle(&alice, FromEndpoint::TrackChanged(Box::new(muted)));

    let mut mute = |identity: &str, track: &str, muted| {
        let request =
            lk::MuteRoomTrackRequest { room: String::new(), identity: identity.into(), track_sid: track.into(), muted };
        room.state.mute_track(request).map(|info| info.muted)
    };
    assert_eq!(mute("alice", "TR_1", false), Err(crate::CallRefusal::UnmuteDisabled));
    assert_eq!(mute("alice", "TR_2", true), Err(crate::CallRefusal::NoTrack));
    assert_eq!(mute("nobody", "TR_1", true), Err(crate::CallRefusal::NoParticipant));
    assert_eq!(mute("alice", "TR_1", true), Ok(true));
    assert_eq!(message_names(&room.messages(), &alice), ["mute"]);
}

#[test]
fn own_metadata_needs_permission_and_respects_limits() {
    let mut room = Room::new();
    let alice = room.try_join("alice", |join| join.claims.video.can_update_own_metadata = Some(true)).unwrap().sid;
    let bob = room.join("bob");

    let response = |messages: &[(String, ToEndpoint)]| {
        messages.iter().find_map(|(_, message)| match message {
            ToEndpoint::Signal(Message::RequestResponse(response)) => Some((response.request_id, response.reason)),
            _ => None,
        })
    };

    let request = |name: &str, mood: &str| {
        FromEndpoint::UpdateMetadata(Box::new(lk::UpdateParticipantMetadata {
            name: name.into(),
            attributes: [("mood".to_owned(), mood.to_owned())].into(),
            request_id: 5,
            ..Default::default()
        }))
    };
    assert_eq!(response(&room.handle(&bob, request("x", "y"))), Some((5, 2)), "not allowed");
    assert_eq!(response(&room.handle(&alice, request(&"n".repeat(257), "y"))), Some((5, 3)), "limit exceeded");
    assert_eq!(response(&room.handle(&alice, request("Alice", "good"))), Some((5, 0)));
    assert_eq!(room.state.members[&alice].info.attributes["mood"], "good");

    room.handle(&alice, request("Alice", ""));
    assert!(room.state.members[&alice].info.attributes.is_empty(), "an empty value deletes");
}

#[test]
fn participant_count_is_sent_late_and_metadata_at_once() {
    let mut room = Room::new();
    let alice = room.join("alice");
    room.pass(Duration::from_secs(4));
    assert!(!message_names(&room.messages(), &alice).contains(&"room"));
    room.pass(Duration::from_secs(2));
    assert!(message_names(&room.messages(), &alice).contains(&"room"));
    room.state.update_room_metadata("new".into());
    assert_eq!(message_names(&room.messages(), &alice), ["room"]);
}

#[test]
fn first_token_keeps_the_settings_of_the_server_api() {
    let mut room = Room::new();
    room.state.create(
        &lk::CreateRoomRequest { max_participants: 20, metadata: "api".into(), ..Default::default() },
        room.now,
    );

    let token = lk::RoomConfiguration {
        max_participants: 1,
        metadata: "token".into(),
        departure_timeout: 7,
        ..Default::default()
    };
    room.configure(serde_json::to_value(token).unwrap());
    let lk::Room { max_participants, metadata, departure_timeout, .. } = room.state.info();

    assert_eq!((max_participants, metadata.as_str(), departure_timeout), (20, "api", 7));
}
