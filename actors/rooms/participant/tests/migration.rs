//! Migration of a session with its connections.

use super::restore::{description, media, publishing, restore};
use super::*;
use crate::continuity::migration::address_switch::{
    ADDRESS_SWITCH_TIMEOUT, RESCUED_SWITCH_TIMEOUT, RESUMED_SWITCH_TIMEOUT,
};
use crate::continuity::migration::wire::SessionTransfer;
use crate::participant::state::relayed_peer::{CANDIDATES_DELAY, TCP_CANDIDATES_DELAY};
use proptest::prelude::*;
use starling_media::codec::Candidate;
use starling_runtime::encoding::{decode, encode};
use std::collections::BTreeMap;

/// The target's track keys.
pub(super) fn numbers(session: &SessionTransfer) -> BTreeMap<TrackKey, TrackKey> {
    let own = session.tracks.iter().map(|track| track.key);
    let received = session.sections.1.iter().map(|section| section.track);
    own.chain(received).map(|key| (key, TrackKey(key.0 + 500))).collect()
}

pub(super) fn packed(client: &Client) -> SessionTransfer {
    let session = client.state.pack(7).expect("a session that can go");
    decode(&encode(&session).unwrap()).unwrap()
}

/// The session at the target, with its WebSocket.
pub(super) fn moved(client: &Client) -> Client {
    let session = packed(client);
    let mut there = restore(client, |_| {});
    there.seen();
    there.state.import(session.clone(), &numbers(&session), there.now).unwrap();

    let candidate = |tcp, address: &str| Candidate { tcp, address: address.parse().unwrap(), reflexive: false };
    there.state.publisher.local.candidates =
        vec![candidate(false, "192.0.2.9:7882"), candidate(true, "192.0.2.9:7881")];
    there.state.peers_imported(false, false, there.now);
    there.state.websocket_attached(1, there.now);
    there
}

#[test]
fn a_migrated_client_gets_no_message_and_keeps_its_keys() {
    let (client, sid, before) = publishing();
    let mut there = moved(&client);
    let seen = there.seen();
    assert!(!seen.iter().any(|seen| matches!(seen, Seen::Send(_) | Seen::Close)), "{seen:?}");
    assert_eq!(media(&seen), Vec::<&str>::new(), "the peers are imported, not opened");
    assert_eq!(there.state.tracks[&sid].key, TrackKey(client.state.tracks[&sid].key.0 + 500));

    let after = description(&there.offer(&offer("aaaa", Some("mic")))).unwrap();
    let line = |sdp: &str, start: &str| sdp.lines().find(|line| line.starts_with(start)).map(str::to_owned);
    for start in ["a=fingerprint", "a=ice-ufrag", "a=ice-pwd", "a=mid", "m=audio"] {
        assert_eq!(line(&before.sdp, start), line(&after.sdp, start), "{start}");
    }
    assert!(after.sdp.contains("192.0.2.9 7882"));
    assert!(there.state.tracks.contains_key(&sid), "the track keeps its section");
}

#[test]
fn an_ice_restart_after_a_migration_keeps_the_credentials_or_names_the_new_worker() {
    for (supports_migration, ufrag) in [(true, "a=ice-ufrag:0"), (false, "a=ice-ufrag:1")] {
        let (client, ..) = publishing();
        let mut there = moved(&client);
        there.seen();
        there.state.supports_migration = supports_migration;
        let answer = description(&there.offer(&offer("bbbb", Some("mic")))).unwrap();
        assert!(answer.sdp.contains(ufrag), "{}", answer.sdp);
    }
}

#[test]
fn a_migrated_subscription_keeps_ssrc_and_section_or_ends() {
    let mut client = Client::v1();
    client.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(31, Kind::Audio))), client.now);
    client.offer(&offer("aaaa", None));
    client.state.handle_media(MediaEvent::PeerConnected { peer: PUBLISHER }, client.now);
    client.seen();

    let ssrcs = client.state.subscriptions["TR_31"].ssrcs;
    let session = packed(&client);
    assert_eq!(session.sections.1.len(), 1);

    let mut there = restore(&client, |_| {});
    let facts = TrackFacts { key: TrackKey(531), ..bobs(31, Kind::Audio) };
    there.state.handle_room(ToEndpoint::Subscribe(Box::new(facts)), there.now);
    there.state.import(session.clone(), &numbers(&session), there.now).unwrap();

    let kept = &there.state.subscriptions["TR_31"];
    assert_eq!((kept.ssrcs, kept.has_section, kept.facts.key), (ssrcs, true, TrackKey(531)));
    assert_eq!(there.state.sections.1[0].track, TrackKey(531));

    // At this host the room does not subscribe the participant to the track.
    let mut other = restore(&client, |_| {});
    other.state.import(session.clone(), &numbers(&session), other.now).unwrap();
    assert!(other.state.subscriptions.is_empty() && other.state.senders.is_empty());
    assert!(other.state.negotiate_at.is_some(), "a negotiation has to end the section");
}

#[test]
fn both_v0_connections_migrate_with_their_pending_offer() {
    let mut client = Client::v0();
    let offered = client.pass(Duration::from_secs(1));
    let first = description(&offered).unwrap();
    client.state.handle_media(MediaEvent::PeerConnected { peer: SUBSCRIBER }, client.now);
    client.seen();

    let session = packed(&client);
    assert!(session.subscriber.as_ref().is_some_and(|one| one.is_offer_pending && one.offer_id == first.id));
    let there = moved(&client);
    let subscriber = there.state.subscriber.as_ref().unwrap();
    assert_eq!(subscriber.offer_id, first.id);
    assert!(subscriber.offered_at.is_some() && subscriber.transport.connected);

    let told = &client.state.publisher.local.fingerprint;
    assert_eq!(there.state.publisher.local.fingerprint, *told, "a connection that has not begun keeps its certificate");
}

#[test]
fn a_session_that_cannot_migrate_is_not_packed() {
    let (mut client, ..) = publishing();
    assert!(client.state.pack(1).is_some());
    client.state.supports_migration = false;
    assert!(client.state.pack(1).is_none(), "the SDK does not support migration");

    client.state.supports_migration = true;
    client.state.publisher.connected = false;
    assert!(client.state.pack(1).is_none(), "the client is still connecting");

    client.state.publisher.connected = true;
    client.state.websocket_closed(1, client.now);
    assert!(client.state.pack(1).is_none(), "the WebSocket is closed");
    assert!(client.state.checkpoint().is_some(), "a checkpoint needs no WebSocket");

    let mut returning = restore(&publishing().0, |_| {});
    returning.state.websocket_attached(2, returning.now);
    assert!(returning.state.pack(1).is_none(), "the client is still resuming");
}

#[test]
fn the_relay_ends_after_the_switch_or_the_client_resumes() {
    let (client, ..) = publishing();
    let mut there = moved(&client);
    there.seen();

    let followed = MediaEvent::PathChanged { peer: there.state.publisher.peer, remote: "192.0.2.1:9".parse().unwrap() };
    there.state.handle_media(followed, there.now);
    assert!(media(&there.pass(CANDIDATES_DELAY)).is_empty());
    assert!(media(&there.pass(ADDRESS_SWITCH_TIMEOUT / 2)).is_empty(), "datagrams may still arrive through the relay");
    assert_eq!(media(&there.pass(ADDRESS_SWITCH_TIMEOUT)), ["other"], "the relay ends");
    assert!(there.state.relayed_peers.is_empty());

    let mut there = moved(&client);
    there.seen();
    let trickled = |told: &[Seen], port: &str| {
        let is_of =
            |seen: &Seen| matches!(seen, Seen::Send(Message::Trickle(one)) if one.candidate_init.contains(port));
        told.iter().any(is_of)
    };

    let told = there.pass(CANDIDATES_DELAY);
    assert!(trickled(&told, "192.0.2.9 7882") && !trickled(&told, "192.0.2.9 7881"), "{told:?}");
    let told = there.pass(TCP_CANDIDATES_DELAY);
    assert!(!trickled(&told, "192.0.2.9 7882") && trickled(&told, "192.0.2.9 7881"), "{told:?}");

    let resumed = there.pass(ADDRESS_SWITCH_TIMEOUT);
    let leaves = |seen: &Seen| matches!(seen, Seen::Send(Message::Leave(leave)) if leave.action() == Action::Resume);
    assert!(resumed.iter().any(leaves) && resumed.contains(&Seen::Close), "{resumed:?}");
}

/// UDP candidates that the client was sent by trickle.
fn told(seen: &[Seen]) -> Vec<String> {
    let candidate = |seen: &Seen| match seen {
        Seen::Send(Message::Trickle(one)) if one.candidate_init.contains(" udp ") => Some(one.candidate_init.clone()),
        _ => None,
    };
    seen.iter().filter_map(candidate).collect()
}

#[test]
fn an_abandoned_address_is_sent_again_at_once() {
    let (client, ..) = publishing();
    let is_anew = |told: &[String]| told.iter().map(|line| line.contains(" generation ")).collect::<Vec<_>>();
    for (is_rescued, was_here, at_once) in
        [(false, true, vec![true]), (true, true, vec![true]), (true, false, vec![false])]
    {
        let mut there = moved(&client);
        there.seen();
        there.state.peers_imported(is_rescued, was_here, there.now);
        assert_eq!(is_anew(&told(&there.pass(Duration::ZERO))), at_once, "{is_rescued} {was_here}");
        let later = told(&there.pass(CANDIDATES_DELAY));
        assert_eq!(is_anew(&later), if was_here { vec![] } else { vec![true] }, "{is_rescued} {was_here}");
    }
}

#[test]
fn candidates_are_sent_again_to_a_client_that_resumes_before_it_has_switched() {
    let (client, ..) = publishing();
    for (has_switched, expected) in [(false, 1), (true, 0)] {
        let mut there = moved(&client);
        there.state.peers_imported(true, true, there.now);
        there.pass(Duration::ZERO);
        if has_switched {
            there.state.client_switched(there.state.publisher.peer, there.now);
        }

        there.state.resume(2, super::resume::resume_with(|_| {}), there.now);
        let told = told(&there.pass(CANDIDATES_DELAY));
        assert_eq!(told.len(), expected, "{told:?}");
        assert!(told.iter().all(|line| line.contains(" generation ")), "{told:?}");
    }
}

#[test]
fn a_resume_just_before_the_switch_timeout_is_not_interrupted() {
    let (client, ..) = publishing();
    let second = Duration::from_secs(1);
    for (is_rescued, timeout) in [(true, RESCUED_SWITCH_TIMEOUT), (false, ADDRESS_SWITCH_TIMEOUT)] {
        let mut there = moved(&client);
        there.state.peers_imported(is_rescued, false, there.now);
        there.pass(timeout - second);
        there.state.resume(2, super::resume::resume_with(|_| {}), there.now);

        let during = there.pass(RESUMED_SWITCH_TIMEOUT - second);
        assert!(!during.contains(&Seen::Close), "{during:?}");
        let after = there.pass(second);
        assert!(after.contains(&Seen::Close), "{after:?}");
    }
}

/// libwebrtc checks a candidate with the credentials that were current when it received the candidate, so it needs new
/// candidates after new credentials.
#[test]
fn a_migrated_client_gets_candidates_after_new_credentials() {
    let (mut client, ..) = publishing();
    let mut there = moved(&client);
    for (client, expected) in [(&mut client, 0), (&mut there, 1)] {
        client.state.publisher.connected = false;
        client.seen();
        let told = told(&client.offer(&offer("cccc", Some("mic"))));
        assert_eq!(told.len(), expected, "{told:?}");
        assert!(told.iter().all(|line| line.contains(" generation ")), "{told:?}");
    }
}

#[test]
fn a_switch_before_the_import_is_complete_counts() {
    let (client, ..) = publishing();
    for is_rescued in [false, true] {
        let session = packed(&client);
        let mut there = restore(&client, |_| {});
        there.state.import(session.clone(), &numbers(&session), there.now).unwrap();

        let peer = there.state.publisher.peer;
        there.state.handle_media(MediaEvent::PathChanged { peer, remote: "192.0.2.1:9".parse().unwrap() }, there.now);
        there.state.peers_imported(is_rescued, false, there.now);
        there.state.websocket_attached(1, there.now);
        there.seen();

        let seen: Vec<Seen> = [ADDRESS_SWITCH_TIMEOUT / 2, ADDRESS_SWITCH_TIMEOUT]
            .into_iter()
            .flat_map(|time| there.pass(time))
            .collect();
        assert!(!seen.iter().any(|seen| matches!(seen, Seen::Send(Message::Leave(_)) | Seen::Close)), "{seen:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]
    #[test]
    fn no_transferred_session_makes_the_target_panic(places in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..6)) {
        let (client, ..) = publishing();
        let mut bytes = encode(&packed(&client)).unwrap().to_vec();
        for (place, value) in places {
            let at = place.index(bytes.len() - 1) + 1;
            bytes[at] = value;
        }

        let Ok(session) = decode::<SessionTransfer>(&bytes) else { return Ok(()) };
        let mut there = restore(&client, |_| {});
        if there.state.import(session.clone(), &numbers(&session), there.now).is_ok() {
            there.state.peers_imported(false, false, there.now);
            there.state.websocket_attached(1, there.now);
            // The descriptions in the session come from the other node and may contain anything.
            there.pass(ADDRESS_SWITCH_TIMEOUT);
            there.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(31, Kind::Audio))), there.now);
            there.state.pack(3);
        }
    }
}
