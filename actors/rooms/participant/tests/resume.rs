//! Resuming clients: state that continues, messages that they receive, and cases in which they have to rejoin.

use super::*;
use crate::participant::state::TOKEN_VALIDITY_MIN_S;

pub(super) fn resume_with(change: impl FnOnce(&mut starling_room_logic::Join)) -> Resume {
    let mut join = join("room", "alice");
    change(&mut join);
    Resume { claims: join.claims, parameters: join.parameters, updates: Vec::new() }
}

fn is_reconnect(seen: &Seen) -> bool {
    matches!(seen, Seen::Send(Message::Leave(leave)) if leave.action == Action::Reconnect as i32
        && leave.reason == lk::DisconnectReason::StateMismatch as i32)
}

#[test]
fn sync_state_is_applied_before_the_offer_is_answered() {
    let mut client = Client::v1();
    client.offer(&offer("aaaa", None));
    client.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(50, Kind::Video))), client.now);
    client.offer(&offer("aaaa", None));
    client.state.websocket_closed(1, client.now);
    client.seen();

    let subscription = lk::UpdateSubscription { track_sids: vec!["TR_51".into()], ..Default::default() };
    let states = vec![lk::DataChannelReceiveState { publisher_sid: "PA_bob".into(), last_seq: 7 }];
    let sync = lk::SyncState {
        subscription: Some(subscription.clone()),
        track_sids_disabled: vec!["TR_50".into()],
        datachannel_receive_states: states.clone(),
        ..Default::default()
    };

    let restart =
        lk::SessionDescription { r#type: "offer".into(), sdp: offer("bbbb", None), id: 9, ..Default::default() };
    let resume = resume_with(|join| {
        join.parameters.sync_state = Some(sync);
        join.parameters.publisher_offer = Some(restart);
    });
    client.state.resume(2, resume, client.now);

    let seen = client.seen();
    let place = |wanted: &dyn Fn(&Seen) -> bool| seen.iter().position(wanted).unwrap_or_else(|| panic!("{seen:?}"));
    let subscribed = place(&|seen| *seen == Seen::Room(FromEndpoint::UpdateSubscription(subscription.clone())));
    let disabled = place(&|seen| matches!(seen, Seen::Room(FromEndpoint::RequestQuality { quality: None, .. })));
    let replayed = place(&|seen| *seen == Seen::Room(FromEndpoint::ReceiveStates(states.clone())));
    let restarted = place(&|seen| *seen == Seen::Media("restart"));
    let answered = place(&|seen| matches!(seen, Seen::Send(Message::Answer(answer)) if answer.id == 9));
    assert!(subscribed < disabled && disabled < replayed && replayed < restarted && restarted < answered);
    assert!(!client.state.subscriptions["TR_50"].preference.enabled);
}

#[test]
fn a_resume_with_an_unknown_track_requires_a_rejoin() {
    for is_known in [true, false] {
        let mut client = Client::v1();
        let sid = client.publish(microphone()).sid;
        client.state.websocket_closed(1, client.now);

        let sid = if is_known { sid } else { "TR_AMunknown".into() };
        let track = Some(lk::TrackInfo { sid, ..Default::default() });
        let publish_tracks = vec![lk::TrackPublishedResponse { cid: "mic".into(), track }];
        let resume = resume_with(|join| {
            join.parameters.sync_state = Some(lk::SyncState { publish_tracks, ..Default::default() })
        });
        client.state.resume(2, resume, client.now);

        let seen = client.seen();
        assert_eq!(seen.iter().any(is_reconnect), !is_known, "{seen:?}");
        assert_eq!(seen.last() == Some(&Seen::End), !is_known);
    }
}

#[test]
fn a_resume_replaces_an_open_websocket() {
    let mut client = Client::v0();
    client.pass(Duration::from_millis(10));
    client.state.resume(2, resume_with(|_| {}), client.now);
    let restarts = client.seen().iter().filter(|seen| **seen == Seen::Media("restart")).count();
    assert_eq!(restarts, 1, "only the subscriber restarts ICE");
    assert!(client.ask(Request::Ping(1)).is_empty(), "requests of the first WebSocket are ignored");
    client.state.websocket_closed(1, client.now);
    assert!(matches!(client.state.websocket, crate::participant::state::WebSocketState::Open(2)));
}

#[test]
fn of_two_concurrent_resumes_the_later_one_wins() {
    let mut client = Client::v0();
    client.pass(Duration::from_millis(10));
    let preference = |client: &Client| client.state.subscriber.as_ref().map(|one| one.transport.local.local_preference);

    let mut before = preference(&client);
    for websocket in [2, 3] {
        client.state.resume(websocket, resume_with(|_| {}), client.now);
        assert!(preference(&client) > before);
        before = preference(&client);
    }

    client.seen();
    client.state.websocket_closed(2, client.now);
    let seen = client.pass(Duration::from_millis(10));
    let offers = seen.iter().filter(|seen| matches!(seen, Seen::Send(Message::Offer(offer)) if offer.id == 2)).count();
    assert_eq!(offers, 1, "both resumes share one offer: {seen:?}");
    assert!(client.pass(Duration::from_secs(10)).is_empty());
}

#[test]
fn a_resume_of_an_ended_session_requires_a_rejoin() {
    let mut client = Client::v1();
    client.ask(Request::Leave(lk::LeaveRequest::default()));
    client.state.resume(2, resume_with(|_| {}), client.now);
    let seen = client.seen();
    assert!(is_reconnect(&seen[0]) && seen.len() == 1, "{seen:?}");
}

#[test]
fn a_session_without_websocket_and_media_ends_after_its_grace_period() {
    let mut client = Client::v1();
    client.state.handle_media(MediaEvent::PeerConnected { peer: PUBLISHER }, client.now);
    let lost = MediaEvent::Quality { peer: PUBLISHER, quality: starling_media::command::Quality::Lost, score: 1.0 };
    client.state.handle_media(lost, client.now);
    client.state.websocket_closed(1, client.now);
    client.seen();
    assert!(client.pass(Duration::from_secs(19)).is_empty());

    client.state.resume(2, resume_with(|_| {}), client.now);
    client.seen();
    assert!(!client.pass(Duration::from_secs(60)).contains(&Seen::End), "the client resumed in time");

    client.state.websocket_closed(2, client.now);
    let seen = client.pass(Duration::from_secs(20));
    let left = FromEndpoint::Left { reason: lk::DisconnectReason::ConnectionTimeout };
    let lost = Seen::Room(FromEndpoint::WebSocketClosed { websocket: 2 });
    assert_eq!(seen, [lost, Seen::Close, Seen::Room(left), Seen::End]);
}

#[test]
fn a_refresh_token_has_the_grants_and_the_current_permissions() {
    let mut client = Client::v1();
    client.state.handle_media(MediaEvent::PeerConnected { peer: PUBLISHER }, client.now);
    client.state.claims.video.room_admin = true;
    client.state.claims.kind = "agent".into();
    client.state.claims.exp = 0;
    client.state.claims.nbf = Some(7);

    let info = lk::ParticipantInfo {
        name: "Alice".into(),
        metadata: "now".into(),
        attributes: [("mood".to_owned(), "good".to_owned())].into(),
        ..client.state.info.clone()
    };
    client.state.handle_room(ToEndpoint::InfoChanged(Box::new(info)), client.now);

    let permission = lk::ParticipantPermission { can_subscribe: true, can_publish_data: true, ..Default::default() };
    client.state.handle_room(ToEndpoint::PermissionChanged(Box::new(permission)), client.now);
    let claims = client.claims().expect("a changed permission makes a token");
    assert_eq!((claims.sub.as_str(), claims.name.as_str(), claims.metadata.as_str()), ("alice", "Alice", "now"));
    assert_eq!(claims.attributes["mood"], "good");

    let video = &claims.video;
    assert!(video.room_join && video.room_admin && video.room == "room", "grants without a matching permission stay");
    assert_eq!(claims.kind, "agent");
    assert_eq!((video.can_publish, video.can_subscribe, video.can_publish_data), (Some(false), Some(true), Some(true)));
    assert_eq!(claims.exp, 1_000 + TOKEN_VALIDITY_MIN_S, "the token is valid for ten minutes at least");
    assert_eq!((claims.issued_at(), claims.original_exp()), (Some(7), 0), "a revocation of the original token applies");

    client.now += Duration::from_secs(300);
    client.state.handle_timeout(client.now);
    assert_eq!(client.claims().map(|claims| claims.exp), Some(1_300 + TOKEN_VALIDITY_MIN_S));

    client.state.websocket_closed(1, client.now);
    client.now += Duration::from_secs(10);
    client.state.handle_timeout(client.now);
    assert!(client.claims().is_none(), "there is no WebSocket for the token");
}
