//! Tests of negotiations that continue from the last description of a dead server.

use super::fixtures::*;
use super::offers::answer_to;
use crate::codec::{Codec, IceCredentials, Kind, Setup};
use crate::id::TrackKey;
use crate::sdp::parse::parse;
use crate::sdp::{
    Answerer, LocalTransport, Offerer, SdpError, SubscribedTrack, highest_local_preference, next_local_preference,
    validate_local,
};
use proptest::prelude::*;

/// Returns a function that finds all tracks by sid, except those in `gone`.
fn tracks_without(gone: &'static [u64]) -> impl Fn(&str) -> Option<TrackKey> {
    move |sid| sid.strip_prefix("TR_")?.parse().ok().filter(|track| !gone.contains(track)).map(TrackKey)
}

/// Rewrites a local description as Chromium returns it: with a default candidate in `m=` and `c=`, and with more
/// candidate attributes.
fn given_back(text: &str) -> String {
    text.replace(" 9 UDP", " 7882 UDP")
        .replace("c=IN IP4 0.0.0.0", "c=IN IP4 192.0.2.1")
        .replace("typ host\r\n", "typ host generation 0 network-cost 999\r\n")
        .replace("a=end-of-candidates\r\n", "")
        .replace("a=msid-semantic: WMS *\r\n", "a=msid-semantic: WMS PA_x|s1 PA_x|s2\r\n")
}

#[test]
fn description_with_the_repeated_candidates_of_a_day_is_continued() {
    let line = |preference: u32| format!("a=candidate:1 1 udp {} 192.0.2.2 7882 typ host\r\n", preference << 8);
    let candidates = line(1_088).repeat(4_800) + &line(1_152);
    let last = format!("v=0\r\nm=audio 9 RTP/SAVPF 111\r\na=mid:0\r\n{candidates}");
    assert_eq!(parse(&last).unwrap().sections.len(), 1);
    assert_eq!(highest_local_preference(&last), Some(1_152));
}

/// Transport of the server that continues.
fn next_local(last: &str) -> LocalTransport {
    let ice = IceCredentials { ufrag: "srv2".to_owned(), pwd: "another-server-another-server".to_owned() };
    let fingerprint = PRINT.replace("D2", "2D");
    let local_preference = next_local_preference(highest_local_preference(last));
    LocalTransport { ice, fingerprint, local_preference, ..local() }
}

/// The client's next offer: the same sections with new ICE credentials.
fn restarted(parts: &[Part]) -> String {
    offer_with(parts, "kNew", "actpass")
}

fn pairs(map: &std::collections::BTreeMap<String, String>) -> Vec<(&str, &str)> {
    map.iter().map(|(mid, track)| (mid.as_str(), track.as_str())).collect()
}

/// An answer that sends tracks 1 (audio, section 0), 2 and 3 (video, sections 3 and 4), and receives a camera (section
/// 7).
fn answered() -> (Vec<Part>, String) {
    let mut a = Answerer::new(policy(), true);
    a.publish(published(9, Kind::Video, "cam"));
    for (track, kind) in [(1, Kind::Audio), (2, Kind::Video), (3, Kind::Video)] {
        a.subscribe(subscribed(track, kind));
    }

    let mut parts = first_v1();
    parts.push(Part::camera(7, "cam"));
    let (text, n) = a.apply_offer(&local(), &offer(&parts)).unwrap();
    assert_eq!(pairs(&n.mid_to_track_id), [("0", "TR_1"), ("3", "TR_2"), ("4", "TR_3")]);
    (parts, given_back(&text))
}

#[test]
fn resumed_answer_keeps_the_sections_of_subscribed_tracks() {
    let (parts, last) = answered();
    let mut a = Answerer::new(policy(), true);
    a.publish(published(9, Kind::Video, "cam"));

    // Another order than before, and a new track.
    a.subscribe(subscribed(3, Kind::Video));
    a.subscribe(subscribed(4, Kind::Video));
    a.resume(&last, &tracks_without(&[2])).unwrap();
    assert!(a.current().is_none() && a.sections_requirement().is_none());

    a.subscribe(subscribed(1, Kind::Audio));
    let (text, n) = a.apply_offer(&next_local(&last), &restarted(&parts)).unwrap();
    assert_eq!(pairs(&n.mid_to_track_id), [("0", "TR_1"), ("4", "TR_3"), ("5", "TR_4")]);

    // The section of the removed track is inactive in this answer, and free after it.
    assert!(has(&text, "3", "a=inactive") && has(&text, "0", "a=msid:PA_x|s1 TR_1"));
    assert_eq!((n.receivers.len(), n.published[0].mid.as_str(), n.data), (1, "7", true));
    assert_eq!((n.ice_restart, n.remote.ice.ufrag.as_str(), n.remote.setup), (false, "kNew", Setup::Active));

    a.subscribe(subscribed(5, Kind::Video));
    assert_eq!(a.sections_requirement(), Some((0, 0)));
    let n = a.apply_offer(&next_local(&last), &restarted(&parts)).unwrap().1;
    assert_eq!(pairs(&n.mid_to_track_id), [("0", "TR_1"), ("3", "TR_5"), ("4", "TR_3"), ("5", "TR_4")]);
}

#[test]
fn resumed_answer_changes_only_the_transport() {
    let (parts, last) = answered();
    let mut a = Answerer::new(policy(), true);
    a.publish(published(9, Kind::Video, "cam"));
    (1..=3).for_each(|track| a.subscribe(subscribed(track, if track == 1 { Kind::Audio } else { Kind::Video })));
    a.resume(&last, &tracks_without(&[])).unwrap();

    let (text, _) = a.apply_offer(&next_local(&last), &restarted(&parts)).unwrap();
    assert_eq!(without_transport(&given_back(&text)), without_transport(&last));
    assert!(text.contains("a=setup:passive") && !text.contains("actpass") && !text.contains("setup:active"));
    assert_every_candidate_is_above(&text, &last);
    assert_eq!(a.sections_requirement(), None, "no further offer is needed");
}

/// Returns all lines except the origin, ICE, the certificate and the candidates.
fn without_transport(text: &str) -> Vec<&str> {
    let own = ["o=", "a=ice-ufrag", "a=ice-pwd", "a=fingerprint", "a=candidate", "a=end-of"];
    text.lines().filter(|line| !own.iter().any(|key| line.starts_with(key))).collect()
}

/// Checks for UDP and TCP that the lowest new priority is above the highest old one.
fn assert_every_candidate_is_above(new: &str, old: &str) {
    let of = |text: &str, transport: &str| {
        let lines = text.lines().filter(|line| line.starts_with("a=candidate:"));
        let words = lines.map(|line| line.split(' ').map(str::to_owned).collect::<Vec<_>>());
        words.filter(|words| words[2] == transport).map(|words| words[3].parse().unwrap()).collect::<Vec<u32>>()
    };
    for transport in ["udp", "tcp"] {
        assert!(of(new, transport).iter().min() > of(old, transport).iter().max(), "{transport}");
    }
}

/// The same subscription as a newer version of the server describes it.
fn renamed(track: u64, kind: Kind) -> SubscribedTrack {
    SubscribedTrack { stream_id: format!("PA_x|TR_{track}"), ..subscribed(track, kind) }
}

#[test]
fn tracks_keep_the_stream_ids_of_an_earlier_version() {
    let (parts, last) = answered();
    let mut a = Answerer::new(policy(), true);
    a.subscribe(renamed(1, Kind::Audio));
    a.resume(&last, &tracks_without(&[])).unwrap();
    a.subscribe(renamed(2, Kind::Video));
    a.subscribe(renamed(2, Kind::Video));

    let text = a.apply_offer(&next_local(&last), &restarted(&parts)).unwrap().0;
    assert!(has(&text, "0", "a=msid:PA_x|s1 TR_1") && has(&text, "3", "a=msid:PA_x|s2 TR_2"), "{text}");

    let last = offered().1;
    let mut o = Offerer::new(policy());
    o.resume(&last, &tracks_without(&[])).unwrap();
    o.subscribe(renamed(1, Kind::Audio));

    let text = o.create_offer(&next_local(&last)).unwrap();
    assert!(has(&text, "1", "a=msid:PA_x|s1 TR_1"), "{text}");
    o.apply_answer(&client_answer(&text)).unwrap();
    o.subscribe(renamed(1, Kind::Audio));
    let text = o.create_offer(&next_local(&last)).unwrap();
    assert!(has(&text, "1", "a=msid:PA_x|s1 TR_1"), "{text}");
}

#[test]
fn late_subscription_returns_to_its_free_old_section() {
    let (parts, last) = answered();
    let mut a = Answerer::new(policy(), true);
    a.resume(&last, &tracks_without(&[])).unwrap();
    a.apply_offer(&next_local(&last), &restarted(&parts)).unwrap();
    a.subscribe(subscribed(3, Kind::Video));
    a.subscribe(subscribed(6, Kind::Video));
    let n = a.apply_offer(&next_local(&last), &restarted(&parts)).unwrap().1;
    assert_eq!(pairs(&n.mid_to_track_id), [("3", "TR_6"), ("4", "TR_3")]);
}

#[test]
fn resume_requires_a_new_state_and_an_own_description() {
    let (parts, last) = answered();
    let mut a = Answerer::new(policy(), true);
    assert!(matches!(a.resume("v=1", &tracks_without(&[])), Err(SdpError::Malformed { line: 1, .. })));
    assert_eq!(a.resume("v=0\r\n", &tracks_without(&[])), Err(SdpError::Missing { what: "an m= section" }));

    a.apply_offer(&local(), &offer(&parts)).unwrap();
    assert!(matches!(a.resume(&last, &tracks_without(&[])), Err(SdpError::Mismatch { .. })));

    let mut o = Offerer::new(policy());
    let last = offered().1;
    for bad in [last.replace("a=mid:1", "a=mid:x"), last.replace("m=application", "m=other"), offer(&first_v1())] {
        assert!(matches!(o.resume(&bad, &tracks_without(&[])), Err(SdpError::Mismatch { .. })), "{bad}");
    }
    assert_eq!(o.create_offer(&local()), None, "there is no change to offer");

    o.resume(&last, &tracks_without(&[])).unwrap();
    assert!(matches!(o.resume(&last, &tracks_without(&[])), Err(SdpError::Mismatch { .. })));
}

#[test]
fn first_of_two_sections_with_one_track_keeps_it() {
    let (parts, last) = answered();
    let last = last.replace("a=msid:PA_x|s3 TR_3", "a=msid:PA_x|s3 TR_2");
    let mut a = Answerer::new(policy(), true);
    a.resume(&last, &tracks_without(&[])).unwrap();
    a.subscribe(subscribed(2, Kind::Video));
    let n = a.apply_offer(&next_local(&last), &restarted(&parts)).unwrap().1;
    assert_eq!(pairs(&n.mid_to_track_id), [("3", "TR_2")]);
}

/// An offer with data, track 1 (audio, section 1), an inactive section, track 3 (VP9, section 3), and track 5 in a
/// section that track 4 used before.
fn offered() -> (Offerer, String) {
    let mut o = Offerer::new(policy());
    for track in first_subscriptions() {
        o.subscribe(track);
    }

    let mut text = o.create_offer(&local()).unwrap();
    o.apply_answer(&answer_to(&text)).unwrap();
    o.unsubscribe(TrackKey(2));
    o.unsubscribe(TrackKey(4));

    for _ in 0..2 {
        text = o.create_offer(&local()).unwrap();
        o.apply_answer(&answer_to(&text)).unwrap();
        // Track 6 takes the first free section, which is section 2.
        o.subscribe(subscribed(6, Kind::Video));
        o.subscribe(subscribed(5, Kind::Video));
    }

    o.unsubscribe(TrackKey(6));
    text = o.create_offer(&local()).unwrap();
    o.apply_answer(&answer_to(&text)).unwrap();
    assert!(has(&text, "2", "a=inactive") && has(&text, "4", "a=msid:PA_x|TR_5 TR_5"), "{text}");
    (o, given_back(&text))
}

fn first_subscriptions() -> Vec<SubscribedTrack> {
    let vp9 = SubscribedTrack { codecs: vec![(Codec::Vp9, String::new())], ..subscribed(3, Kind::Video) };
    vec![subscribed(1, Kind::Audio), subscribed(2, Kind::Video), vp9, subscribed(4, Kind::Video)]
}

fn client_answer(offer: &str) -> String {
    answer_to(offer).replace("a=ice-ufrag:srv2", "a=ice-ufrag:client2")
}

#[test]
fn resumed_offer_changes_only_the_transport() {
    let last = offered().1;
    let mut o = Offerer::new(policy());
    let tracks = first_subscriptions();
    o.subscribe(tracks[2].clone());
    o.subscribe(subscribed(5, Kind::Video));
    o.resume(&last, &tracks_without(&[2, 4])).unwrap();
    o.subscribe(tracks[0].clone());

    let text = o.create_offer(&next_local(&last)).unwrap();
    validate_local(&text).unwrap();
    assert_eq!(without_transport(&given_back(&text)), without_transport(&last));
    assert!(has(&text, "0", "a=ice-ufrag:srv2") && has(&text, "0", "a=setup:actpass"));
    assert_every_candidate_is_above(&text, &last);

    let n = o.apply_answer(&client_answer(&text)).unwrap();
    assert_eq!(pairs(&n.mid_to_track_id), [("1", "TR_1"), ("3", "TR_3"), ("4", "TR_5")]);
    assert_eq!((n.senders.len(), n.data, n.ice_restart, n.remote.setup), (3, true, false, Setup::Active));
    assert_eq!(o.create_offer(&next_local(&last)), None);
}

#[test]
fn sections_of_ended_tracks_are_inactive_once_after_a_resume() {
    let last = offered().1;
    let mut o = Offerer::new(policy());
    o.resume(&last, &tracks_without(&[5])).unwrap();
    o.subscribe(subscribed(7, Kind::Video));
    o.subscribe(subscribed(8, Kind::Video));

    let text = o.create_offer(&next_local(&last)).unwrap();
    // Section 2 was free already. Sections 1, 3 and 4 carried tracks until now, so they must be inactive once.
    assert!(has(&text, "2", "a=msid:PA_x|TR_7 TR_7") && has(&text, "5", "a=msid:PA_x|s8 TR_8"), "{text}");
    for mid in ["1", "3", "4"] {
        assert!(has(&text, mid, "a=inactive"));
    }

    o.apply_answer(&client_answer(&text)).unwrap();
    // A track that is subscribed late returns to its old section; a new one takes the next free section.
    o.subscribe(subscribed(9, Kind::Video));
    o.subscribe(first_subscriptions()[0].clone());

    let text = o.create_offer(&next_local(&last)).unwrap();
    assert!(has(&text, "1", "a=msid:PA_x|TR_1 TR_1") && has(&text, "3", "a=msid:PA_x|TR_9 TR_9"), "{text}");
    assert_eq!(o.apply_answer(&client_answer(&text)).unwrap().senders.len(), 4);
}

#[test]
fn rejected_section_stays_rejected_after_a_resume() {
    let last = offered().1.replace("m=video 7882", "m=video 0").replace("BUNDLE 0 1 2 3 4", "BUNDLE 0 1");
    let mut o = Offerer::new(policy());
    o.resume(&last, &tracks_without(&[])).unwrap();
    o.subscribe(subscribed(5, Kind::Video));
    let text = o.create_offer(&next_local(&last)).unwrap();
    assert!(lines(&text, "4")[0].starts_with("m=video 0 ") && has(&text, "5", "a=msid:PA_x|s5 TR_5"));
    assert!(text.contains("a=group:BUNDLE 0 1 5\r\n"));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    /// Mutates lines of the last local description. All following descriptions pass the validation.
    #[test]
    fn mutated_previous_descriptions_lead_to_valid_ones(
        edits in proptest::collection::vec((0u8..5, any::<u16>(), any::<u16>(), any::<char>()), 1..10),
    ) {
        let (parts, answer) = answered();
        for (is_answer, last) in [(true, answer), (false, offered().1)] {
            let mut all: Vec<String> = last.split("\r\n").map(str::to_owned).collect();
            for (what, at, other, letter) in &edits {
                let i = usize::from(*at) % all.len();
let j = usize::from(*other) % all.len();
                match what {
                    0 if all.len() > 2 => { all.remove(i); }
                    1 => { let line = all[j].clone(); all.insert(i, line); }
                    2 => all.swap(i, j),
                    3 => { let keep = all[i].chars().take(usize::from(*other) % 40).collect(); all[i] = keep; }
                    _ => all[i].push(*letter),
                }
            }

            let text = all.join("\r\n");
            let subscriptions = || (1..8).map(|track| subscribed(track, if track == 1 { Kind::Audio } else { Kind::Video }));
            if is_answer {
                let mut a = Answerer::new(policy(), true);
                let seeded = a.resume(&text, &tracks_without(&[2])).is_ok();
                prop_assert_eq!(seeded, parse(&text).is_ok_and(|text| !text.sections.is_empty()));
                subscriptions().for_each(|track| a.subscribe(track));
                let (answer, n) = a.apply_offer(&next_local(&text), &restarted(&parts)).expect("the offer is valid");
                prop_assert_eq!(validate_local(&answer), Ok(()));
                prop_assert_eq!(n.mid_to_track_id.len(), n.senders.len());
            } else {
                let mut o = Offerer::new(policy());
                let seeded = o.resume(&text, &tracks_without(&[2])).is_ok();
                subscriptions().for_each(|track| o.subscribe(track));
                let offer = o.create_offer(&next_local(&text)).expect("subscriptions wait for a section");
                prop_assert_eq!(validate_local(&offer), Ok(()));
                let sections = parse(&offer).expect("written descriptions can be parsed").sections;
                prop_assert!(!seeded || sections.len() >= parse(&text).expect("the text was parsed before").sections.len());
            }
        }
    }
}
