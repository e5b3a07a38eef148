//! Microphones beyond `room.microphones_max`.

use super::*;
use crate::subjects::microphones::SPEAKER_KEPT;

fn microphone(room: &mut Room, sid: &str, key: u64, muted: bool) {
    let mut facts = facts(sid, key, Kind::Audio);
    facts.info.source = lk::TrackSource::Microphone as i32;
    facts.info.muted = muted;
    room.now += Duration::from_millis(1);
    room.handle(sid, FromEndpoint::TrackChanged(Box::new(facts)));
}

/// A room that covers two of its three microphones, with a listener and the publishers.
fn meeting() -> (Room, String, [String; 3]) {
    let mut room = Room::with(|config| config.room.microphones_max = 2);
    let listener = room.join("listener");
    let publishers = ["a", "b", "c"].map(|identity| room.join(identity));
    publishers.iter().zip(0..).for_each(|(sid, key)| microphone(&mut room, sid, key, false));
    (room, listener, publishers)
}

fn speak(room: &mut Room, keys: &[u64]) {
    let levels: Vec<_> = keys.iter().map(|key| SpeakerLevel { track: TrackKey(*key), level: 0.5 }).collect();
    room.state.speakers(&levels, room.now);
}

fn heard<'a>(room: &'a Room, sid: &str) -> Vec<&'a str> {
    room.state.members[sid].subscribed.keys().map(String::as_str).collect()
}

#[test]
fn speaker_displaces_a_silent_microphone_but_no_other_speaker() {
    let (mut room, listener, _) = meeting();
    assert_eq!(heard(&room, &listener), ["TR_1", "TR_2"]);
    speak(&mut room, &[0, 2]);
    assert_eq!(heard(&room, &listener), ["TR_0", "TR_2"]);
    speak(&mut room, &[1, 2]);
    assert_eq!(heard(&room, &listener), ["TR_0", "TR_2"]);
    room.now += SPEAKER_KEPT;
    speak(&mut room, &[1, 2]);
    assert_eq!(heard(&room, &listener), ["TR_1", "TR_2"]);
}

#[test]
fn unmuted_microphone_displaces_a_muted_one_first() {
    let (mut room, listener, [a, _, c]) = meeting();
    microphone(&mut room, &c, 2, true);
    microphone(&mut room, &a, 0, true);
    microphone(&mut room, &a, 3, true);
    assert_eq!(heard(&room, &listener), ["TR_1", "TR_2"], "a muted microphone displaces none");
    microphone(&mut room, &a, 0, false);
    assert_eq!(heard(&room, &listener), ["TR_0", "TR_1"]);
}

#[test]
fn place_of_a_leaving_microphone_is_filled() {
    let (mut room, listener, [_, b, _]) = meeting();
    room.handle(&b, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });
    assert_eq!(heard(&room, &listener), ["TR_0", "TR_2"]);
    assert!(room.state.document().room.idle_microphones.is_empty());
}

#[test]
fn agents_and_explicit_subscriptions_receive_idle_microphones() {
    let (mut room, listener, _) = meeting();
    let agent = room.try_join("agent", |join| join.claims.video.agent = true).unwrap().sid;
    let request = lk::UpdateSubscription { track_sids: vec!["TR_0".into()], subscribe: true, ..Default::default() };
    room.handle(&listener, FromEndpoint::UpdateSubscription(request));
    assert_eq!([&agent, &listener].map(|sid| heard(&room, sid).len()), [3, 3]);
}

#[test]
fn idle_microphones_are_part_of_the_document() {
    let (room, ..) = meeting();
    let next = Room::new().state.restore(room.state.document());
    assert_eq!(Vec::from_iter(&next.room.idle_microphones), ["TR_0"]);
}
