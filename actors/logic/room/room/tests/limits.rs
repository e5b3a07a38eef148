//! Limits, and participants that do not count for them.

use super::*;
use crate::settings::RoomSettings;
use starling_media_types::codec::PlayoutDelay;

fn subscribed(room: &Room, sid: &str) -> Vec<String> {
    room.state.members[sid].subscribed.keys().cloned().collect()
}

fn choose(track_sid: &str, subscribe: bool) -> FromEndpoint {
    FromEndpoint::UpdateSubscription(lk::UpdateSubscription {
        track_sids: vec![track_sid.into()],
        subscribe,
        ..Default::default()
    })
}

#[test]
fn video_and_audio_limits_are_separate_and_free_places_are_used() {
    let mut room = Room::with(|config| {
        config.limits.change(|limits| {
            limits.video_subscriptions = 1;
            limits.audio_subscriptions = 2;
        });
    });

    let alice = room.join("alice");
    let bob = room.join("bob");
    for key in 1..=3 {
        room.publish(&alice, key, Kind::Video);
        room.publish(&alice, 10 + key, Kind::Audio);
    }
    assert_eq!(subscribed(&room, &bob), ["TR_1", "TR_11", "TR_12"]);

    let messages = room.handle(&bob, choose("TR_1", false));
    assert_eq!(message_names(&messages, &bob), ["unsubscribe", "subscribe"], "the next video takes the free place");
    assert_eq!(subscribed(&room, &bob), ["TR_11", "TR_12", "TR_2"]);

    room.handle(&alice, FromEndpoint::TrackUnpublished { track_sid: "TR_2".into() });
    room.handle(&alice, FromEndpoint::TrackUnpublished { track_sid: "TR_11".into() });
    assert_eq!(subscribed(&room, &bob), ["TR_12", "TR_13", "TR_3"]);
    assert_eq!(room.state.track_count(), 4 + 3);

    room.handle(&alice, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });
    assert_eq!(room.state.track_count(), 0);
    assert!(room.state.members[&bob].crowded_out.is_empty());
}

#[test]
fn agents_and_recorders_neither_count_nor_keep_room_open() {
    let mut room = Room::with(|config| config.room.defaults.max_participants = 1);
    let alice = room.join("alice");
    let agent = room.try_join("agent", |join| join.claims.kind = "agent".into()).unwrap();
    let info = agent.response.participant.unwrap();
    assert_eq!(info.kind, lk::participant_info::Kind::Agent as i32);
    assert_eq!(room.state.info().num_participants, 1);
    assert!(room.try_join("bob", |_| {}).is_err());

    room.handle(&alice, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });
    room.pass(Duration::from_secs(19));
    room.effects();
    room.pass(Duration::from_secs(2));

    let effects = room.effects();
    let reason = effects.iter().find_map(|effect| match effect {
        RoomEffect::To { sid, message } if *sid == agent.sid => match &**message {
            ToEndpoint::Leave { reason, .. } => Some(*reason),
            _ => None,
        },
        _ => None,
    });
    assert_eq!(reason, Some(DisconnectReason::RoomClosed));
    assert!(matches!(effects.last(), Some(RoomEffect::Closed { .. })));
}

#[test]
fn lone_agent_does_not_change_empty_timeout() {
    let mut room = Room::new();
    room.try_join("agent", |join| join.claims.video.agent = true).unwrap();
    room.pass(Duration::from_secs(298));
    assert!(!room.state.members.sids().is_empty());
    room.pass(Duration::from_secs(3));
    assert!(room.state.members.sids().is_empty(), "the room's empty timeout");
}

#[test]
fn hidden_recorder_only_sets_recording_flag_of_room() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let recorder = room
        .try_join("recorder", |join| {
            join.claims.kind = "egress".into();
            join.claims.video.recorder = true;
            join.claims.video.hidden = true;
        })
        .unwrap()
        .sid;

    let messages = room.messages();
    assert_eq!(message_names(&messages, &alice), ["room"], "a room update at once, and no participant update");
    assert!(room.state.info().active_recording);

    let messages = room.handle(&recorder, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });
    assert_eq!(message_names(&messages, &alice), ["room"]);
    assert!(!room.state.info().active_recording);
}

#[test]
fn room_configuration_of_token_ignores_malformed_fields() {
    let json = serde_json::json!({
        "emptyTimeout": "30", "departure_timeout": 7, "maxParticipants": -1, "metadata": "hello",
        "egress": {"room": 7}, "agents": [{"agentName": "a"}], "tags": null, "fromTheFuture": [1, 2],
    });
    let read = RoomSettings::from_json(&json);
    assert_eq!((read.empty_timeout_s, read.departure_timeout_s, read.max_participants), (30, 7, 0));
    assert_eq!(read.metadata, "hello");

    for odd in [serde_json::json!(null), serde_json::json!([1]), serde_json::json!("text")] {
        assert_eq!(RoomSettings::from_json(&odd), RoomSettings::default());
    }

    let wrong =
        RoomSettings::from_json(&serde_json::json!({"metadata": 5, "emptyTimeout": {}, "maxParticipants": 1e99}));
    assert_eq!(wrong, RoomSettings::default());
}

#[test]
fn client_metadata_needs_permission_of_token() {
    let mut room = Room::new();
    let with_metadata = |join: &mut Join| {
        join.claims.attributes = [("role".to_owned(), "host".to_owned())].into();
        join.parameters.attributes = [("role".to_owned(), "king".to_owned()), ("x".to_owned(), String::new())].into();
        join.parameters.metadata = "mine".into();
    };

    let info = room.try_join("alice", with_metadata).unwrap().response.participant.unwrap();
    assert_eq!((info.attributes["role"].as_str(), info.metadata.as_str()), ("host", ""));
    let allowed = |join: &mut Join| {
        with_metadata(join);
        join.claims.video.can_update_own_metadata = Some(true);
    };
    let info = room.try_join("alice", allowed).unwrap().response.participant.unwrap();
    assert_eq!((info.attributes["role"].as_str(), info.metadata.as_str()), ("king", "mine"));
    assert_eq!(info.attributes.len(), 1, "an empty value is no attribute");

    let emptied = |join: &mut Join| {
        allowed(join);
        join.parameters.attributes = [("role".to_owned(), String::new())].into();
    };
    assert_eq!(room.try_join("alice", emptied).unwrap().response.participant.unwrap().attributes["role"], "host");
}

#[test]
fn spotlight_is_set_only_by_token_and_server_api() {
    let mut room = Room::new();
    let key = || "starling.spotlight".to_owned();
    let own = |join: &mut Join| {
        join.claims.video.can_update_own_metadata = Some(true);
        join.parameters.attributes = [(key(), "1".to_owned())].into();
    };
    let alice = room.try_join("alice", own).unwrap().sid;
    assert!(room.state.members[&alice].info.attributes.is_empty());

    let request = lk::UpdateParticipantMetadata { attributes: [(key(), "1".to_owned())].into(), ..Default::default() };
    room.handle(&alice, FromEndpoint::UpdateMetadata(Box::new(request)));
    assert!(room.state.members[&alice].info.attributes.is_empty());

    room.state
        .update_participant(
            lk::UpdateParticipantRequest { attributes: [(key(), "1".to_owned())].into(), ..update("alice") },
            room.now,
        )
        .unwrap();

    assert_eq!(room.state.members[&alice].info.attributes[&key()], "1");
}

#[test]
fn webhook_of_a_track_has_the_whole_room_if_configured() {
    for is_full in [false, true] {
        let mut room = Room::with(|config| {
            config.webhook_urls.set(vec!["http://receiver.invalid".into()]);
            config.room.defaults.metadata = "about".into();
            config.room.full_room_in_webhooks = is_full;
        });

        let ada = room.join("ada");
        room.publish(&ada, 1, Kind::Audio);
        let mut events =
            room.state.room.webhooks.iter().map(|pending| pending.event.read::<lk::WebhookEvent>().unwrap());
        let event = events.find(|event| event.track.is_some()).unwrap();
        assert_eq!(event.room.unwrap().metadata == "about", is_full);
    }
}

#[test]
fn settings_of_a_token_replace_those_of_its_preset() {
    let preset = RoomSettings::from_json(&serde_json::json!({"max_participants": 500, "min_playout_delay": 100}));
    let presets = [("webinar".to_owned(), preset)].into();
    let mut claims = crate::tests::join("room", "ada").claims;
    claims.room_preset = "webinar".into();

    let of = |claims: &Claims| {
        let settings = RoomSettings::of_token(claims, &presets);
        (settings.max_participants, settings.media.playout_delay.unwrap())
    };
    assert_eq!(of(&claims), (500, PlayoutDelay { min_ms: 100, max_ms: 0 }));

    claims.room_config = Some(serde_json::json!({"maxParticipants": 7, "maxPlayoutDelay": 900}));
    assert_eq!(of(&claims), (7, PlayoutDelay { min_ms: 100, max_ms: 900 }));
}

#[test]
fn every_setting_of_a_preset_reaches_the_room_and_its_next_host() {
    let preset = RoomSettings {
        empty_timeout_s: 1,
        departure_timeout_s: 2,
        max_participants: 3,
        metadata: "m".into(),
        media: crate::MediaSettings { sync_streams: true, playout_delay: Some(PlayoutDelay { min_ms: 4, max_ms: 5 }) },
        egress: lk::RoomEgress { tracks: Some(lk::AutoTrackEgress::default()), ..Default::default() },
        agents: vec![lk::RoomAgentDispatch::default()],
        tags: [("starling.entry".to_owned(), "waiting".to_owned())].into(),
    };

    let with_preset = |request: lk::CreateRoomRequest| {
        RoomSettings::of_request(&request).with_preset(preset.clone()).into_request(request)
    };
    let request = with_preset(lk::CreateRoomRequest { name: "room".into(), ..Default::default() });
    assert_eq!(RoomSettings::of_request(&request), preset);

    let mut room = Room::new();
    room.state.create(&request, room.now);
    let next = super::change_tracker::restored(&room, room.state.document());
    assert_eq!(next.state.room.settings, RoomSettings { agents: Vec::new(), tags: [].into(), ..preset.clone() });
    assert_eq!((next.state.document().room.dispatches.len(), next.state.meeting.entry_mode().name()), (1, "waiting"));

    let tags = [("a".to_owned(), "b".to_owned())].into();
    let merged =
        with_preset(lk::CreateRoomRequest { name: "room".into(), max_participants: 9, tags, ..Default::default() });
    assert_eq!((merged.name.as_str(), merged.max_participants, merged.tags.len()), ("room", 9, 2));
}
