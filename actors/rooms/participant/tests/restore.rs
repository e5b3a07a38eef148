//! Sessions restored from their record at another host.

use super::*;
use crate::continuity::migration::session_migration::RESUME_ELSEWHERE_GRACE;
use crate::participant::early_offer::RESTART_OFFER_WAIT;
use crate::participant::leave::JOIN_TIMEOUT;
use crate::participant::restore::SYNC_STATE_WAIT;
use starling_room_logic::{ParticipantRecord, SessionStart};
use std::collections::BTreeMap;

const PUBLISHER_THERE: PeerId = PeerId(11);
const SUBSCRIBER_THERE: PeerId = PeerId(12);

pub(super) fn restore(from: &Client, change: impl FnOnce(&mut SessionStart)) -> Client {
    let record = from.state.record();
    let tracks = record.tracks.iter().enumerate().filter(|(_, track)| track.is_announced);
    let key = |index: usize| TrackKey(70 + u64::try_from(index).unwrap());
    let mut restored = SessionStart {
        info: from.state.info.clone(),
        permission: from.state.permission.clone(),
        tracks: tracks.map(|(index, it)| (it.info.read::<lk::TrackInfo>().unwrap().sid, key(index))).collect(),
        record,
        origin: SessionOrigin::Restored,
    };
    change(&mut restored);

    let ice = IceCredentials { ufrag: "1zyxwvutsrq".into(), pwd: "q".repeat(24) };
    let calendar = Calendar { at: from.now, unix_ms: 2_000_000 };
    let state =
        ParticipantState::new(restored, place(RoomKey(2), [PUBLISHER_THERE, SUBSCRIBER_THERE], &ice), calendar, 4);
    Client { state, now: from.now }
}

pub(super) fn back() -> Resume {
    let join = join("room", "alice");
    let updates = vec![Message::RoomUpdate(lk::RoomUpdate::default()).into()];
    Resume { claims: join.claims, parameters: join.parameters, updates }
}

fn tell(client: &mut Client, request: Request) -> Vec<Seen> {
    client.state.handle_request(2, lk::SignalRequest { message: Some(request) }, client.now);
    client.seen()
}

fn offered(sdp: String) -> Request {
    Request::Offer(lk::SessionDescription { r#type: "offer".into(), sdp, id: 5, ..Default::default() })
}

pub(super) fn description(seen: &[Seen]) -> Option<lk::SessionDescription> {
    seen.iter().find_map(|seen| match seen {
        Seen::Send(Message::Answer(description) | Message::Offer(description)) => Some(description.clone()),
        _ => None,
    })
}

fn candidate(local_preference: u32) -> String {
    format!("a=candidate:1 1 udp {} 192.0.2.1 7882 typ host\r\n", 126_u32 << 24 | local_preference << 8 | 255)
}

fn unpublished(seen: &[Seen]) -> bool {
    seen.iter().any(|seen| matches!(seen, Seen::Room(FromEndpoint::TrackUnpublished { .. })))
}

pub(super) fn media(seen: &[Seen]) -> Vec<&'static str> {
    let media = seen.iter().filter_map(|seen| if let Seen::Media(name) = seen { Some(*name) } else { None });
    media.collect()
}

/// A v1 client with a published microphone, and its last answer.
pub(super) fn publishing() -> (Client, String, lk::SessionDescription) {
    let mut client = Client::v1();
    let sid = client.publish(microphone()).sid;
    let seen = client.offer(&offer("aaaa", Some("mic")));
    let answer = description(&seen).unwrap();
    let key = client.state.tracks[&sid].key;
    let started = MediaEvent::LayerStarted { peer: PUBLISHER, track: key, codec: Codec::Opus, layer: 0, ssrc: 9 };
    client.state.handle_media(started, client.now);
    client.state.handle_media(MediaEvent::PeerConnected { peer: PUBLISHER }, client.now);
    client.seen();

    (client, sid, answer)
}

pub(super) fn sync_of(sid: &str, answer: lk::SessionDescription) -> lk::SyncState {
    let track = Some(lk::TrackInfo { sid: sid.into(), ..Default::default() });
    let channel = |label: &str, id| lk::DataChannelInfo { label: label.into(), id, ..Default::default() };
    lk::SyncState {
        answer: Some(answer),
        publish_tracks: vec![lk::TrackPublishedResponse { cid: "mic".into(), track }],
        data_channels: vec![channel("_reliable", 0), channel("_lossy", 2), channel("_lossy", 70_000)],
        ..Default::default()
    }
}

#[test]
fn a_restored_session_has_the_same_record_and_higher_candidates() {
    let (client, sid, _) = publishing();
    let there = restore(&client, |_| {});
    let before = client.state.record();
    let after = there.state.record();
    assert!(after.local_preference > before.local_preference);
    assert_eq!(ParticipantRecord { local_preference: before.local_preference, ..after }, before);
    assert_eq!(there.state.tracks[&sid].key, TrackKey(70));
}

#[test]
fn the_first_record_equals_the_one_that_the_room_creates() {
    let client = Client::v0();
    let mut join = join("room", "alice");
    join.parameters.adaptive_stream = true;
    join.parameters.client.sdk = lk::client_info::Sdk::Js as i32;
    join.parameters.client.browser = "Chrome".into();

    let mut config = RoomsConfig::new(Arc::new(NoSigner));
    config.ice_lite = true;
    assert_eq!(
        client.state.record(),
        starling_room_logic::first_record(&join, &config, starling_room_logic::MediaSettings::default())
    );
}

#[test]
fn a_v1_client_continues_a_restored_session_with_all_ids() {
    let (client, sid, answer) = publishing();
    let mut there = restore(&client, |_| {});
    there.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(50, Kind::Video))), there.now);
    assert!(media(&there.seen()).is_empty(), "no peer opens before the client resumes");

    there.state.resume(2, back(), there.now);
    let seen = there.seen();
    assert!(matches!(seen[0], Seen::Send(Message::RoomUpdate(_))) && media(&seen).is_empty(), "{seen:?}");

    let seen = tell(&mut there, Request::SyncState(sync_of(&sid, answer)));
    assert_eq!(media(&seen), ["open"], "{seen:?}");
    let seen = tell(&mut there, offered(offer("bbbb", Some("mic"))));
    assert_eq!(media(&seen)[..2], ["remote", "receivers"], "{seen:?}");

    let answer = description(&seen).unwrap();
    let ours = there.state.certificate.fingerprint();
    let before = client.state.certificate.fingerprint();
    assert!(answer.id == 5 && answer.sdp.contains(&ours) && !answer.sdp.contains(&before), "{}", answer.sdp);
    assert!(!unpublished(&seen), "{seen:?}");

    let told = seen.iter().find_map(|seen| match seen {
        Seen::Room(FromEndpoint::TrackChanged(facts)) => Some((facts.info.sid.clone(), facts.key)),
        _ => None,
    });
    assert_eq!(told, Some((sid, TrackKey(70))));

    there.state.handle_media(MediaEvent::PeerConnected { peer: PUBLISHER_THERE }, there.now);
    assert!(!there.pass(JOIN_TIMEOUT * 2).contains(&Seen::End));
}

/// Go's SDK names the descriptions of its only connection by their roles on a subscriber connection.
#[test]
fn swapped_descriptions_in_sync_state_keep_the_connection() {
    let (mut client, sid, answer) = publishing();
    let own = lk::SessionDescription { r#type: "offer".into(), sdp: offer("aaaa", Some("mic")), ..Default::default() };
    let mut sync = sync_of(&sid, own);
    sync.offer = Some(answer);
    client.state.resume(2, back(), client.now);
    client.seen();
    let seen = tell(&mut client, Request::SyncState(sync));
    assert!(media(&seen).is_empty(), "{seen:?}");
}

#[test]
fn candidates_outrank_those_in_the_last_answer() {
    let (client, sid, mut answer) = publishing();
    answer.sdp.push_str(&candidate(9_000));
    let mut there = restore(&client, |_| {});
    there.state.resume(2, back(), there.now);
    tell(&mut there, Request::SyncState(sync_of(&sid, answer)));
    assert!(there.state.publisher.local.local_preference > 9_000);
}

#[test]
fn a_v0_client_gets_an_offer_after_its_sync_state() {
    let mut client = Client::v0();
    client.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(50, Kind::Video))), client.now);
    let before = description(&client.pass(Duration::from_millis(10))).expect("our offer");
    for is_told in [true, false] {
        let mut there = restore(&client, |_| {});
        there.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(50, Kind::Video))), there.now);
        there.state.resume(2, back(), there.now);
        there.seen();

        let seen = there.pass(SYNC_STATE_WAIT - Duration::from_millis(1));
        assert!(media(&seen).is_empty() && description(&seen).is_none(), "{seen:?}");
        let seen = if is_told {
            let sync = lk::SyncState { offer: Some(before.clone()), ..Default::default() };
            tell(&mut there, Request::SyncState(sync))
        } else {
            there.pass(Duration::from_millis(1))
        };
        assert_eq!(media(&seen), ["open", "open"], "{seen:?}");

        let after = description(&there.pass(Duration::from_millis(10))).expect("our offer from here");
        assert!(after.id > before.id, "{} after {}", after.id, before.id);
        assert!(after.sdp.contains("PA_bob") && after.sdp.contains("TR_50"));

        let sections = |sdp: &str| sdp.lines().filter(|line| line.starts_with("m=")).count();
        assert_eq!(sections(&after.sdp), sections(&before.sdp));
    }
}

#[test]
fn a_late_sync_state_restores_the_data_channels() {
    let (client, sid, answer) = publishing();
    let mut there = restore(&client, |_| {});
    there.state.resume(2, back(), there.now);
    let opened = there.pass(SYNC_STATE_WAIT);
    assert!(media(&opened).contains(&"open"), "{opened:?}");
    let seen = tell(&mut there, Request::SyncState(sync_of(&sid, answer)));
    assert_eq!(media(&seen), ["channels"], "{seen:?}");
    assert!(!seen.contains(&Seen::End));
}

#[test]
fn a_late_sync_state_restores_the_data_channels_of_the_subscriber() {
    let mut there = restore(&Client::v0(), |_| {});
    there.state.resume(2, back(), there.now);
    assert_eq!(media(&there.pass(SYNC_STATE_WAIT)), ["open", "open"]);

    let target = lk::SignalTarget::Subscriber as i32;
    let data_channels = vec![lk::DataChannelInfo { label: "_reliable".into(), id: 1, target }];
    let seen = tell(&mut there, Request::SyncState(lk::SyncState { data_channels, ..Default::default() }));
    assert_eq!(media(&seen), ["channels"], "{seen:?}");
}

/// A v1 client that receives two tracks, its last offer, and the server's answer.
fn receiving() -> (Client, lk::SessionDescription, lk::SessionDescription) {
    let mut client = Client::v1();
    for key in [50, 51] {
        client.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(key, Kind::Audio))), client.now);
    }
    let sdp = receiving_offer("aaaa");
    let Request::Offer(current) = offered(sdp.clone()) else { unreachable!() };
    let answer = description(&client.offer(&sdp)).unwrap();
    (client, current, answer)
}

/// An offer with two sections for received audio.
fn receiving_offer(ufrag: &str) -> String {
    let sdp = offer(ufrag, None).replace("BUNDLE 0 1", "BUNDLE 0 1 2");
    let audio = sdp.find("m=audio").unwrap();
    let after = sdp.find("m=application").unwrap();
    let second = sdp[audio..after].replace("a=mid:0", "a=mid:2");
    format!("{sdp}{second}")
}

/// The tracks in the sections of a description of the server.
fn carried(sdp: &str) -> Vec<&str> {
    sdp.lines().filter_map(|line| line.strip_prefix("a=msid:")).collect()
}

#[test]
fn an_offer_before_sync_state_waits_and_keeps_all_sections() {
    let (client, current, answer) = receiving();
    assert_eq!(carried(&answer.sdp).len(), 2);

    // Cases: ICE username fragment of the early offer, whether SyncState arrives, and whether an offer with an ICE restart follows.
    for (early, is_told, is_followed) in
        [("aaaa", true, true), ("aaaa", true, false), ("bbbb", true, false), ("aaaa", false, false)]
    {
        let mut there = restore(&client, |_| {});
        // In the reverse order, which the sections would have without SyncState.
        for key in [51, 50] {
            there.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(key, Kind::Audio))), there.now);
        }

        there.state.resume(2, back(), there.now);
        there.seen();
        let seen = tell(&mut there, offered(receiving_offer(early)));
        assert!(description(&seen).is_none() && media(&seen).is_empty(), "{seen:?}");

        let sync = lk::SyncState { offer: Some(current.clone()), answer: Some(answer.clone()), ..Default::default() };
        let seen = if is_told { tell(&mut there, Request::SyncState(sync)) } else { there.pass(SYNC_STATE_WAIT) };
        let at_once = description(&seen);
        assert_eq!(at_once.is_some(), early == "bbbb" || !is_told, "{early}: {seen:?}");

        let late = if is_followed { Some(tell(&mut there, offered(receiving_offer("bbbb")))) } else { None };
        let waited = there.pass(RESTART_OFFER_WAIT);
        let answers = [at_once, late.and_then(|seen| description(&seen)), description(&waited)];
        let answers: Vec<_> = answers.into_iter().flatten().collect();
        assert_eq!(answers.len(), 1, "{early} {is_told} {is_followed}: {answers:?}");

        if is_told {
            assert_eq!(carried(&answers[0].sdp), carried(&answer.sdp));
        }
    }
}

#[test]
fn a_track_missing_in_the_first_offer_has_ended() {
    let (client, sid, answer) = publishing();
    let mut there = restore(&client, |_| {});
    there.state.resume(2, back(), there.now);
    let sync = lk::SyncState { publish_tracks: Vec::new(), ..sync_of(&sid, answer) };
    tell(&mut there, Request::SyncState(sync));
    let seen = tell(&mut there, offered(offer("bbbb", None)));
    assert!(unpublished(&seen), "{seen:?}");
}

#[test]
fn a_restored_client_that_never_returns_leaves_the_room() {
    let (client, ..) = publishing();
    let mut there = restore(&client, |_| {});
    assert!(there.pass(Duration::from_secs(19)).is_empty());
    let left = FromEndpoint::Left { reason: lk::DisconnectReason::ConnectionTimeout };
    assert_eq!(there.pass(Duration::from_secs(1)), [Seen::Close, Seen::Room(left), Seen::End]);
}

#[test]
fn a_restored_client_that_never_connects_has_to_rejoin() {
    let (client, sid, answer) = publishing();
    let mut there = restore(&client, |_| {});
    there.state.resume(2, back(), there.now);
    tell(&mut there, Request::SyncState(sync_of(&sid, answer)));
    assert!(there.pass(JOIN_TIMEOUT).contains(&Seen::End));
}

#[test]
fn unrecorded_tracks_are_restored_if_the_client_may_publish_them() {
    let cases = [("TR_AMabcdefghijkl", true, true), ("TR_x", true, false), ("TR_AMabcdefghijkl", false, false)];
    for (sid, may_publish, is_taken) in cases {
        let client = Client::v1();
        let mut there = restore(&client, |restored| {
            restored.origin = SessionOrigin::Rebuilt;
            restored.permission.can_publish = may_publish;
        });
        there.state.resume(2, back(), there.now);
        there.seen();

        let sync = sync_of(sid, lk::SessionDescription::default());
        let seen = tell(&mut there, Request::SyncState(sync));
        let rebuilt: BTreeMap<String, bool> = seen
            .iter()
            .filter_map(|seen| match seen {
                Seen::Room(FromEndpoint::Rebuilt { tracks }) => Some(tracks),
                _ => None,
            })
            .flatten()
            .map(|facts| (facts.info.sid.clone(), true))
            .collect();
        assert_eq!(rebuilt.contains_key(sid), is_taken, "{sid} {seen:?}");
        assert_eq!(seen.contains(&Seen::End), !is_taken, "a client with a refused track has to rejoin: {seen:?}");
    }
}

#[test]
fn a_client_sent_to_another_host_keeps_its_peers_until_it_closes_them() {
    let leave = |client: &mut Client| {
        let reason = lk::DisconnectReason::Migration;
        client.state.handle_room(ToEndpoint::ResumeElsewhere { reason }, client.now);
        let seen = client.seen();
        assert!(
            matches!(&seen[..], [Seen::Send(Message::Leave(leave)), Seen::Close]
                if leave.action == Action::Resume as i32 && leave.can_reconnect),
            "{seen:?}"
        );
    };

    let ended = [Seen::Close, Seen::Room(FromEndpoint::Left { reason: lk::DisconnectReason::Migration }), Seen::End];
    let (mut client, ..) = publishing();
    leave(&mut client);
    assert!(client.pass(RESUME_ELSEWHERE_GRACE - Duration::from_millis(1)).is_empty());

    client.state.handle_media(MediaEvent::PeerEnded { peer: PUBLISHER, end: PeerEnd::Closed }, client.now);
    assert_eq!(client.seen(), ended);
    assert!(client.state.may_resume_elsewhere, "a DTLS alert would close the client's data channels");
    let (mut client, ..) = publishing();
    leave(&mut client);
    assert_eq!(client.pass(RESUME_ELSEWHERE_GRACE), ended);
}

#[test]
fn a_v1_client_back_from_another_host_gets_a_new_transport() {
    let (mut client, sid, answer) = publishing();
    client.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(50, Kind::Audio))), client.now);
    client.state.websocket_closed(1, client.now);
    client.seen();

    let mut there = restore(&client, |_| {});
    there.state.resume(2, back(), there.now);
    tell(&mut there, Request::SyncState(sync_of(&sid, answer.clone())));

    let mut there = description(&tell(&mut there, offered(offer("bbbb", Some("mic"))))).unwrap();
    there.sdp.push_str(&candidate(5_000));
    assert!(there.sdp.contains("1zyxwvutsrq"));

    client.state.resume(2, back(), client.now);
    client.seen();
    let seen = tell(&mut client, Request::SyncState(sync_of(&sid, there.clone())));
    assert_eq!(media(&seen), ["drop", "open"], "{seen:?}");

    let seen = tell(&mut client, offered(offer("cccc", Some("mic"))));
    assert_eq!(media(&seen)[..2], ["remote", "receivers"], "a new peer, which has no generation to restart: {seen:?}");
    let ours = description(&seen).unwrap().sdp;
    assert!(client.state.publisher.local.local_preference > 5_000);

    let ufrag = |sdp: &str| sdp.lines().find(|line| line.starts_with("a=ice-ufrag:")).map(str::to_owned);
    assert!(ufrag(&ours) != ufrag(&answer.sdp) && ufrag(&ours) != ufrag(&there.sdp));
    assert!(!unpublished(&seen) && client.state.tracks.contains_key(&sid));
    assert!(client.state.subscriptions.contains_key("TR_50"));

    // The next resume matches the client's last transport.
    client.state.websocket_closed(2, client.now);
    client.state.resume(2, back(), client.now);
    let answer = lk::SessionDescription { sdp: ours, ..answer };
    assert_eq!(media(&tell(&mut client, Request::SyncState(sync_of(&sid, answer)))), [""; 0]);
}

#[test]
fn a_v0_client_back_from_another_host_gets_new_transports() {
    let mut client = Client::v0();
    client.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(50, Kind::Video))), client.now);
    let here = description(&client.pass(Duration::from_millis(10))).expect("our offer");
    let mut there = restore(&client, |_| {});
    there.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(50, Kind::Video))), there.now);
    there.state.resume(2, back(), there.now);

    let sync = lk::SyncState { offer: Some(here.clone()), ..Default::default() };
    tell(&mut there, Request::SyncState(sync));
    let mut there = description(&there.pass(Duration::from_millis(10))).expect("an offer from there");
    there.sdp.push_str(&candidate(5_000));

    for (told, is_lost) in [(here, false), (there, true)] {
        client.state.websocket_closed(1, client.now);
        client.state.resume(2, back(), client.now);
        client.seen();
        let sync = lk::SyncState { offer: Some(told.clone()), ..Default::default() };
        let seen = tell(&mut client, Request::SyncState(sync));
        assert_eq!(media(&seen), if is_lost { vec!["drop", "drop", "open", "open"] } else { vec![] }, "{seen:?}");
        let offer = description(&client.pass(Duration::from_millis(50))).expect("our offer");
        assert!(offer.id > told.id && offer.sdp.contains("TR_50"));
    }
}
