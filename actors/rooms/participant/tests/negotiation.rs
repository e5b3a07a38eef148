//! Negotiation and subscriptions.

use super::*;
use crate::participant::early_offer::FIRST_CANDIDATE_WAIT;

#[test]
fn a_v1_subscription_takes_a_free_section_of_the_next_offer() {
    let mut client = Client::v1();
    client.offer(&offer("aaaa", None));
    client.pass(Duration::from_secs(1));
    client.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(50, Kind::Audio))), client.now);
    assert!(client.seen().is_empty(), "the negotiation waits for further changes");

    let seen = client.pass(Duration::from_millis(10));
    let Some(Seen::Send(Message::MediaSectionsRequirement(required))) = seen.first() else { panic!("{seen:?}") };
    assert_eq!(
        (required.num_audios, required.num_videos),
        (0, 0),
        "a section is free, so the client needs no further one"
    );

    let seen = client.offer(&offer("aaaa", None));
    let answer = seen.iter().find_map(|seen| match seen {
        Seen::Send(Message::Answer(answer)) => Some(answer.clone()),
        _ => None,
    });
    let answer = answer.unwrap();
    assert_eq!(answer.mid_to_track_id["0"], "TR_50");
    assert!(answer.sdp.contains("a=msid:PA_bob|TR_50"));
    assert!(seen.contains(&Seen::Room(FromEndpoint::Subscribed { track_sid: "TR_50".into() })));

    client.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(51, Kind::Audio))), client.now);
    client.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(52, Kind::Video))), client.now);
    let seen = client.pass(Duration::from_millis(200));
    let asked = lk::MediaSectionsRequirement { num_audios: 1, num_videos: 1 };
    assert!(seen.contains(&Seen::Send(Message::MediaSectionsRequirement(asked))));
}

#[test]
fn v0_has_one_pending_offer_and_ignores_answers_to_earlier_ones() {
    let mut client = Client::v0();
    let seen = client.pass(Duration::from_millis(10));
    assert!(matches!(&seen[..], [Seen::Send(Message::Offer(offer))] if offer.id == 1), "{seen:?}");

    client.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(50, Kind::Audio))), client.now);
    assert!(client.pass(Duration::from_secs(1)).is_empty(), "the first offer is unanswered");
    let stale = lk::SessionDescription { id: 9, sdp: "v=0".into(), ..Default::default() };
    assert!(client.ask(Request::Answer(stale)).is_empty());

    let seen = client.pass(Duration::from_secs(15));
    assert!(matches!(&seen[0], Seen::Send(Message::Leave(leave)) if leave.action == Action::Reconnect as i32));
    assert_eq!(seen.last(), Some(&Seen::End));
}

#[test]
fn a_restart_offer_is_answered_with_new_credentials() {
    let mut client = Client::v1();
    client.offer(&offer("aaaa", None));
    let preference = client.state.publisher.local.local_preference;
    let seen = client.offer(&offer("bbbb", None));
    assert_eq!(seen[..2], [Seen::Media("restart"), Seen::Media("remote")]);

    let Some(Seen::Send(Message::Answer(answer))) = seen.last() else { panic!("{seen:?}") };
    assert!(!answer.sdp.contains("0abcdefghij"));
    assert!(client.state.publisher.local.ice.ufrag.starts_with('0'), "the first character names the worker");
    assert!(client.state.publisher.local.local_preference > preference);

    let seen = client.offer(&offer("bbbb", None));
    assert!(!seen.contains(&Seen::Media("restart")), "the ICE generation is the same");
}

#[test]
fn a_connected_client_restarts_only_its_own_ice_credentials() {
    let mut client = Client::v1();
    client.offer(&offer("aaaa", None));
    client.state.handle_media(MediaEvent::PeerConnected { peer: PUBLISHER }, client.now);
    client.seen();

    let ours = client.state.publisher.local.ice.clone();
    // As after a migration to a worker with another number.
    client.state.publisher.ufrag_prefix = Some('7');
    let seen = client.offer(&offer("bbbb", None));
    assert_eq!(seen[0], Seen::Media("remote"), "the worker receives the client's new credentials");
    assert_eq!(client.state.publisher.local.ice, ours, "the server keeps its own credentials");

    client.state.supports_migration = false;
    let seen = client.offer(&offer("cccc", None));
    assert_eq!(seen[0], Seen::Media("restart"), "other SDKs receive new credentials");
}

#[test]
fn an_invalid_description_ends_the_session_with_a_reason() {
    let mut client = Client::v1();
    let seen = client.offer("garbage");
    assert!(matches!(&seen[0], Seen::Send(Message::Leave(leave)) if leave.action == Action::Reconnect as i32));
    assert!(client.offer(&offer("aaaa", None)).is_empty(), "no message follows a Leave");
}

#[test]
fn track_settings_set_the_preference_and_the_wanted_quality() {
    let mut client = Client::v1();
    client.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(50, Kind::Video))), client.now);
    let want = |quality| {
        let codec = "vp8".to_owned();
        Seen::Room(FromEndpoint::RequestQuality { track_sid: "TR_50".into(), codec, quality })
    };
    assert_eq!(client.seen(), [want(Some(0))], "an adaptive stream begins with the lowest layer");
    assert!(client.state.subscriptions["TR_50"].preference.is_provisional, "the key frame request waits for settings");

    let mut settings = lk::UpdateTrackSettings {
        track_sids: vec!["TR_50".into()],
        quality: lk::VideoQuality::High as i32,
        fps: 15,
        ..Default::default()
    };
    assert_eq!(client.ask(Request::TrackSetting(settings.clone())), [want(Some(2))]);
    assert_eq!(client.state.subscriptions["TR_50"].preference.temporal_max, 1);
    assert!(!client.state.subscriptions["TR_50"].preference.is_provisional);

    settings.disabled = true;
    assert_eq!(client.ask(Request::TrackSetting(settings)), [want(None)]);
}

#[test]
fn invalid_candidates_are_ignored() {
    let mut client = Client::v1();
    for text in ["{", "", "{\"candidate\":\"\"}"] {
        let trickle = lk::TrickleRequest { candidate_init: text.into(), ..Default::default() };
        assert!(client.ask(Request::Trickle(trickle)).is_empty());
    }
}

#[test]
fn join_offer_of_gos_sdk_is_answered_after_its_first_candidate() {
    let join_offer = lk::SessionDescription { r#type: "offer".into(), sdp: offer("aaaa", None), ..Default::default() };
    let is_answered = |seen: &[Seen]| seen.iter().any(|seen| matches!(seen, Seen::Send(Message::Answer(_))));
    let mut client = Client::v1();
    client.state.client_offered_in_join(join_offer.clone(), client.now);
    assert!(is_answered(&client.seen()), "other SDKs get the answer at once");

    for sends_candidate in [true, false] {
        let mut client = Client::v1();
        client.state.sdk = lk::client_info::Sdk::Go as i32;
        client.state.client_offered_in_join(join_offer.clone(), client.now);
        assert!(!is_answered(&client.pass(FIRST_CANDIDATE_WAIT - Duration::from_millis(1))));

        let seen = if sends_candidate {
            client.ask(Request::Trickle(lk::TrickleRequest { candidate_init: "{}".into(), ..Default::default() }))
        } else {
            client.pass(Duration::from_millis(1))
        };
        assert!(is_answered(&seen), "{seen:?}");
        assert!(!is_answered(&client.pass(FIRST_CANDIDATE_WAIT)));
    }
}
