//! Mutes of the server that a client misses.

use super::resume::resume_with;
use super::*;
use crate::participant::mute::{OUTDATED_UNMUTE_WINDOW, REPUBLISH_WINDOW};

/// A client whose microphone the server has muted, and the track's sid.
fn muted_client() -> (Client, String) {
    let mut client = Client::v1();
    client.connect();
    let track_sid = client.publish(microphone()).sid;
    client.offer(&offer("aaaa", Some("mic")));

    client.state.handle_room(ToEndpoint::MuteTrack { track_sid: track_sid.clone(), muted: true }, client.now);
    client.seen();
    (client, track_sid)
}

fn mute(sid: &str, muted: bool) -> lk::MuteTrackRequest {
    lk::MuteTrackRequest { sid: sid.into(), muted }
}

/// Returns whether the server has requested the mute again.
fn resume(client: &mut Client, sid: &str) -> bool {
    client.state.resume(1, resume_with(|_| {}), client.now);
    client.seen().contains(&Seen::Send(Message::Mute(mute(sid, true))))
}

/// Returns whether the track is unmuted afterwards.
fn unmute(client: &mut Client, sid: &str) -> bool {
    client.ask(Request::Mute(mute(sid, false)));
    !client.state.tracks[sid].info.muted
}

/// The next session of the same participant.
fn rejoined(former: &Client) -> Client {
    let mut client = Client::v1();
    client.state.unconfirmed_mutes = former.state.record().unconfirmed_mutes;
    client
}

#[test]
fn a_client_that_stays_connected_may_unmute_at_once() {
    let (mut client, sid) = muted_client();

    assert!(unmute(&mut client, &sid));
    assert!(!resume(&mut client, &sid));
}

#[test]
fn a_missed_mute_holds_until_the_client_has_confirmed_it() {
    let (mut client, sid) = muted_client();

    assert!(resume(&mut client, &sid));
    assert!(!unmute(&mut client, &sid));

    client.ask(Request::Mute(mute(&sid, true)));
    assert!(!resume(&mut client, &sid));
    assert!(unmute(&mut client, &sid));
}

#[test]
fn a_client_that_never_confirms_may_unmute_later() {
    let (mut client, sid) = muted_client();
    resume(&mut client, &sid);

    client.now += OUTDATED_UNMUTE_WINDOW;
    assert!(unmute(&mut client, &sid));
}

#[test]
fn a_missed_mute_applies_to_the_same_track_of_the_next_session() {
    let mut client = rejoined(&muted_client().0);
    let other = client.publish(lk::AddTrackRequest { cid: "music".into(), name: "music".into(), ..microphone() });
    let same = client.publish(microphone());

    assert!(!client.state.tracks[&other.sid].info.muted);
    assert!(client.state.tracks[&same.sid].info.muted);
    assert!(!unmute(&mut client, &same.sid));
}

#[test]
fn a_track_that_is_published_much_later_is_not_muted() {
    let mut client = rejoined(&muted_client().0);
    client.now += REPUBLISH_WINDOW;
    let sid = client.publish(microphone()).sid;

    assert!(!client.state.tracks[&sid].info.muted);
}

#[test]
fn a_mute_ends_with_its_track() {
    let (mut client, _) = muted_client();
    client.offer(&offer("aaaa", None));
    let sid = client.publish(microphone()).sid;

    assert!(!client.state.tracks[&sid].info.muted);
}
