//! Published tracks, from AddTrack to the message to the room.

use super::*;

#[test]
fn a_negotiated_track_is_announced_once_its_connection_is_up() {
    let mut client = Client::v1();
    let info = client.publish(microphone());
    assert!(info.sid.starts_with("TR_AM") && info.stream == "camera");

    let seen = client.offer(&offer("aaaa", Some("mic")));
    assert_eq!(seen[..3], [Seen::Media("remote"), Seen::Media("receivers"), Seen::Media("senders")]);
    let Some(Seen::Send(Message::Answer(answer))) = seen.last() else { panic!("{seen:?}") };

    assert_eq!(answer.id, 4);
    let seen = client.connect();
    let [Seen::Room(FromEndpoint::Connected), Seen::Room(FromEndpoint::TrackChanged(facts))] = &seen[..] else {
        panic!("{seen:?}")
    };

    assert_eq!((facts.info.mid.as_str(), facts.info.mime_type.as_str()), ("0", "audio/opus"));
    assert!(facts.info.version.is_some());
    let event = MediaEvent::LayerStarted { peer: PUBLISHER, track: facts.key, codec: Codec::Opus, layer: 0, ssrc: 9 };
    client.state.handle_media(event, client.now);
    assert_eq!(client.seen(), [], "the first packet changes nothing");
}

#[test]
fn a_muted_track_is_announced_by_its_section() {
    let mut client = Client::v1();
    client.connect();
    client.publish(lk::AddTrackRequest { muted: true, ..microphone() });
    let seen = client.offer(&offer("aaaa", Some("mic")));
    assert!(seen.contains(&Seen::Media("muted")));
    assert!(seen.iter().any(|seen| matches!(seen, Seen::Room(FromEndpoint::TrackChanged(facts)) if facts.info.muted)));
}

#[test]
fn a_section_that_ends_unpublishes_its_track_and_admits_the_queued_one() {
    let mut client = Client::v1();
    client.connect();
    let info = client.publish(lk::AddTrackRequest { muted: true, ..microphone() });
    client.offer(&offer("aaaa", Some("mic")));

    let seen = client.ask(Request::AddTrack(microphone()));
    let queued = |response: &lk::RequestResponse| response.reason == lk::request_response::Reason::Queued as i32;
    assert!(matches!(&seen[..], [Seen::Send(Message::RequestResponse(response))] if queued(response)));

    let seen = client.offer(&offer("aaaa", None));
    assert!(seen.contains(&Seen::Room(FromEndpoint::TrackUnpublished { track_sid: info.sid.clone() })));
    assert!(
        seen.iter().any(|seen| matches!(seen, Seen::Send(Message::TrackPublished(_)))),
        "the queued track is published"
    );
    assert!(!client.state.tracks.contains_key(&info.sid));
}

#[test]
fn a_repeated_announcement_keeps_its_sid() {
    let mut client = Client::v1();
    let first = client.publish(microphone());
    assert_eq!(client.publish(microphone()).sid, first.sid);
}

#[test]
fn forbidden_and_too_many_tracks_are_refused_with_their_request() {
    let mut client = Client::v1();
    client.state.permission.can_publish_sources = vec![lk::TrackSource::Camera as i32];
    let refusal = |seen: Vec<Seen>| match &seen[..] {
        [Seen::Send(Message::RequestResponse(response))] if response.request.is_some() => response.reason,
        other => panic!("{other:?}"),
    };
    let not_allowed = lk::request_response::Reason::NotAllowed as i32;
    assert_eq!(refusal(client.ask(Request::AddTrack(microphone()))), not_allowed);

    client.state.permission.can_publish_sources.clear();
    for cid in 0..20 {
        client.publish(lk::AddTrackRequest { cid: cid.to_string(), ..microphone() });
    }
    let over = refusal(client.ask(Request::AddTrack(microphone())));
    assert_eq!(over, lk::request_response::Reason::LimitExceeded as i32);
}

#[test]
fn a_revoked_publish_permission_unpublishes_the_track() {
    let mut client = Client::v1();
    client.connect();
    let info = client.publish(lk::AddTrackRequest { muted: true, ..microphone() });
    client.offer(&offer("aaaa", Some("mic")));

    let permission = Box::new(lk::ParticipantPermission { can_subscribe: true, ..Default::default() });
    client.state.handle_room(ToEndpoint::PermissionChanged(permission), client.now);
    let seen = client.seen();
    let gone = lk::TrackUnpublishedResponse { track_sid: info.sid.clone() };
    assert!(seen.contains(&Seen::Send(Message::TrackUnpublished(gone))));
    assert!(seen.contains(&Seen::Room(FromEndpoint::TrackUnpublished { track_sid: info.sid })));
}

#[test]
fn camera_lock_leaves_one_video_that_is_a_shared_screen() {
    use lk::TrackSource::{Camera, ScreenShare, Unknown};

    let video = |cid: &str, source: lk::TrackSource| lk::AddTrackRequest {
        cid: cid.into(),
        r#type: lk::TrackType::Video as i32,
        source: source as i32,
        ..Default::default()
    };

    let sources = |client: &Client| client.state.tracks.values().map(|track| track.info.source()).collect::<Vec<_>>();
    let mut client = Client::v1();
    for (cid, source) in [("a", Camera), ("b", Unknown), ("c", ScreenShare), ("d", ScreenShare)] {
        client.publish(video(cid, source));
    }

    let mut info = client.state.info.clone();
    info.attributes.insert("starling.locks".into(), "camera".into());
    client.state.handle_room(ToEndpoint::InfoChanged(Box::new(info)), client.now);
    assert_eq!(sources(&client), [ScreenShare]);

    for source in [Camera, Unknown, ScreenShare] {
        let seen = client.ask(Request::AddTrack(video("e", source)));
        assert!(format!("{seen:?}").contains("a host has locked this source"), "{seen:?}");
    }
    assert_eq!(sources(&client), [ScreenShare]);
}

#[test]
fn audio_stays_muted_while_a_host_forbids_unmuting() {
    let mut client = Client::v1();
    client.state.info.attributes.insert("starling.muted".into(), "true".into());
    let sid = client.publish(microphone()).sid;
    assert!(client.offer(&offer("aaaa", Some("mic"))).contains(&Seen::Media("muted")));

    let request = |muted| lk::MuteTrackRequest { sid: sid.clone(), muted };
    assert!(client.ask(Request::Mute(request(false))).contains(&Seen::Send(Message::Mute(request(true)))));
    assert!(client.state.tracks[&sid].info.muted);

    client.state.info.attributes.clear();
    client.ask(Request::Mute(request(false)));
    assert!(!client.state.tracks[&sid].info.muted);
}
