//! Resume, leave, and other ends of a session.

use super::restore::back;
use super::*;

#[test]
fn sync_state_with_an_unknown_track_asks_for_a_full_reconnect() {
    let mut client = Client::v1();
    let info = client.publish(microphone());
    let sync = |sid: &str| {
        let track = Some(lk::TrackInfo { sid: sid.into(), ..Default::default() });
        let publish_tracks = vec![lk::TrackPublishedResponse { cid: "mic".into(), track }];
        Request::SyncState(lk::SyncState {
            publish_tracks,
            track_sids_disabled: vec!["TR_50".into()],
            ..Default::default()
        })
    };
    assert_eq!(client.ask(sync(&info.sid)), [Seen::Room(FromEndpoint::ReceiveStates(Vec::new()))]);
    assert!(client.state.settings["TR_50"].disabled);

    let seen = client.ask(sync("TR_unknown"));
    assert!(matches!(&seen[0], Seen::Send(Message::Leave(leave)) if leave.action == Action::Reconnect as i32));
}

#[test]
fn requests_of_a_replaced_websocket_are_ignored() {
    let mut client = Client::v1();
    let join = join("room", "alice");
    let resume = Resume { claims: join.claims, parameters: join.parameters, updates: Vec::new() };
    client.state.resume(2, resume, client.now);
    client.seen();
    assert!(client.ask(Request::Ping(1)).is_empty());
    client.state.websocket_closed(1, client.now);
    assert!(client.pass(Duration::from_secs(30)).is_empty(), "the session continues on the new WebSocket");
}

#[test]
fn a_lost_peer_requires_a_rejoin_and_a_closed_one_has_a_grace_period() {
    let mut client = Client::v1();
    client.state.handle_media(MediaEvent::PeerConnected { peer: PUBLISHER }, client.now);
    assert_eq!(client.seen(), [Seen::Room(FromEndpoint::Connected)]);

    client.state.handle_media(MediaEvent::PeerEnded { peer: PUBLISHER, end: PeerEnd::Closed }, client.now);
    assert!(client.pass(Duration::from_secs(4)).is_empty());
    let seen = client.pass(Duration::from_secs(1));
    assert!(matches!(&seen[0], Seen::Send(Message::Leave(leave)) if leave.action == Action::Reconnect as i32));

    let mut client = Client::v1();
    client.state.handle_media(MediaEvent::PeerEnded { peer: PUBLISHER, end: PeerEnd::Fault }, client.now);
    assert_eq!(client.seen().last(), Some(&Seen::End));
}

/// After a partition of seven seconds a client that had closed its transports here must still have time to return.
#[test]
fn a_client_back_from_the_other_partition_has_a_new_grace_period() {
    let mut client = Client::v1();
    client.state.handle_media(MediaEvent::PeerConnected { peer: PUBLISHER }, client.now);
    client.state.websocket_closed(1, client.now);
    client.state.handle_media(MediaEvent::PeerEnded { peer: PUBLISHER, end: PeerEnd::Closed }, client.now);
    client.seen();
    assert!(client.pass(Duration::from_secs(4)).is_empty());

    client.state.handle_room(ToEndpoint::ClientReturning, client.now);
    assert!(client.pass(Duration::from_secs(4)).is_empty());
    client.state.resume(2, back(), client.now);
    client.seen();

    let is_over = |seen: &[Seen]| seen.contains(&Seen::End);
    assert!(!is_over(&client.pass(Duration::from_secs(4))));
    assert!(is_over(&client.pass(Duration::from_secs(1))), "the new grace period has passed");
}

#[test]
fn participant_without_websocket_stays_while_its_media_flow() {
    let mut client = Client::v1();
    client.state.handle_media(MediaEvent::PeerConnected { peer: PUBLISHER }, client.now);
    client.state.websocket_closed(1, client.now);
    client.seen();
    assert!(client.pass(Duration::from_secs(600)).is_empty());

    let lost = MediaEvent::Quality { peer: PUBLISHER, quality: starling_media::command::Quality::Lost, score: 1.0 };
    client.state.handle_media(lost, client.now);
    client.seen();
    assert!(client.pass(Duration::from_secs(19)).is_empty());
    assert_eq!(client.pass(Duration::from_secs(1)).last(), Some(&Seen::End));
}

#[test]
fn moved_participant_joins_the_other_room_with_a_token_for_it() {
    let mut client = Client::v1();
    let room = Box::new(lk::Room { name: "other".into(), ..Default::default() });
    client.state.handle_room(ToEndpoint::MoveToRoom(room), client.now);
    let seen = client.seen();
    assert_eq!(seen[0], Seen::Moved("other".into(), "other".into()));
    assert!(matches!(&seen[1], Seen::Send(Message::Leave(leave)) if leave.action == Action::Reconnect as i32));
}

#[test]
fn a_leave_request_ends_the_session_without_an_answer() {
    let mut client = Client::v1();
    let seen = client.ask(Request::Leave(lk::LeaveRequest::default()));
    let left = FromEndpoint::Left { reason: lk::DisconnectReason::ClientInitiated };
    assert_eq!(seen, [Seen::Close, Seen::Room(left), Seen::End]);
}

#[test]
fn leave_keeps_a_clients_reason_but_not_one_of_the_server() {
    use lk::DisconnectReason::{ClientInitiated, ParticipantRemoved, UserRejected};
    for (given, reason) in [(UserRejected, UserRejected), (ParticipantRemoved, ClientInitiated)] {
        let seen = Client::v1().ask(Request::Leave(lk::LeaveRequest { reason: given as i32, ..Default::default() }));
        assert_eq!(seen[1], Seen::Room(FromEndpoint::Left { reason }));
    }
}

#[test]
fn allow_pause_is_applied_to_all_peers() {
    for (dual, allow_pause) in [(true, Some(true)), (false, Some(false)), (true, None)] {
        let (mut state, _) = Client::state(dual, allow_pause, false);
        let effects = std::iter::from_fn(|| state.poll_effect());
        let opened: Vec<_> = effects
            .filter_map(|effect| match effect {
                ParticipantEffect::Media(command) => match *command {
                    MediaCommand::OpenPeer { allow_pause, .. } => Some(allow_pause),
                    _ => None,
                },
                _ => None,
            })
            .collect();
        assert_eq!(opened, vec![allow_pause; if dual { 2 } else { 1 }]);
    }
}
