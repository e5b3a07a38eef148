//! Subscriptions of clients that rejoin after `Leave{RECONNECT}`.

use super::*;
use crate::participant::rejoin::REJOIN_CONNECTED_WAIT;
use crate::participant::state::deferred_subscriptions::REJOIN_SUBSCRIPTION_WAIT;

/// Whether the room was sent a wanted quality for this track.
fn is_wanted(seen: &[Seen], wanted: &str) -> bool {
    seen.iter()
        .any(|seen| matches!(seen, Seen::Room(FromEndpoint::RequestQuality { track_sid, .. }) if track_sid == wanted))
}

fn rejoined() -> Client {
    let (state, now) = Client::state(false, None, true);
    let mut client = Client { state, now };
    client.seen();
    client
}

fn subscribe(client: &mut Client, key: u64) -> Vec<Seen> {
    client.state.handle_room(ToEndpoint::Subscribe(Box::new(bobs(key, Kind::Video))), client.now);
    client.seen()
}

fn connect(client: &mut Client) {
    client.state.handle_media(MediaEvent::PeerConnected { peer: PUBLISHER }, client.now);
    client.seen();
}

#[test]
fn a_rejoining_client_gets_its_subscriptions_after_the_delay() {
    let mut client = rejoined();
    assert!(!is_wanted(&subscribe(&mut client, 50), "TR_50"));
    client.pass(Duration::from_secs(1));
    connect(&mut client);
    let almost = REJOIN_SUBSCRIPTION_WAIT - Duration::from_millis(1_001);
    assert!(!is_wanted(&client.pass(almost), "TR_50"), "the delay has not passed");
    assert!(is_wanted(&client.pass(Duration::from_millis(1)), "TR_50"));
    assert!(is_wanted(&subscribe(&mut client, 51), "TR_51"), "later subscriptions are not delayed");
}

#[test]
fn a_late_connection_extends_the_subscription_delay() {
    let mut client = rejoined();
    subscribe(&mut client, 50);
    assert!(!is_wanted(&client.pass(Duration::from_secs(5)), "TR_50"), "the client is not connected");
    connect(&mut client);
    assert_eq!(client.state.deferral_deadline(), Some(client.now + REJOIN_CONNECTED_WAIT));
    assert!(is_wanted(&client.pass(REJOIN_CONNECTED_WAIT), "TR_50"));
}

#[test]
fn delayed_tracks_follow_changes_and_ends() {
    let mut client = rejoined();
    connect(&mut client);
    subscribe(&mut client, 50);
    subscribe(&mut client, 51);
    client.state.handle_room(ToEndpoint::Unsubscribe { track_sid: "TR_50".into() }, client.now);

    let mut changed = bobs(51, Kind::Video);
    changed.codecs = vec![(Codec::H264, String::new())];
    changed.info.mime_type = Codec::H264.mime();
    client.state.handle_room(ToEndpoint::TrackChanged(Box::new(changed)), client.now);

    let seen = client.pass(REJOIN_SUBSCRIPTION_WAIT);
    assert!(!is_wanted(&seen, "TR_50") && is_wanted(&seen, "TR_51"));
    assert_eq!(client.state.subscriptions["TR_51"].codec, "h264");
}

#[test]
fn clients_that_do_not_rejoin_get_subscriptions_at_once() {
    let mut client = Client::v1();
    assert!(is_wanted(&subscribe(&mut client, 50), "TR_50"));
}
