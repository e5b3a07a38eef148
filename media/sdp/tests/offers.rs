//! Tests of the server's offers, one for each rule.

use super::fixtures::*;
use crate::codec::{Codec, Kind};
use crate::id::TrackKey;
use crate::sdp::{CodecPolicy, Offerer, SdpError, SubscribedTrack, validate_local};

/// Returns a client's answer that accepts everything.
pub(super) fn answer_to(offer: &str) -> String {
    offer
        .replace("a=setup:actpass", "a=setup:active")
        .replace("a=ice-ufrag:srv1", "a=ice-ufrag:client")
        .replace("a=ice-lite\r\n", "")
        .replace("a=sendonly", "a=recvonly")
        .split_inclusive("\r\n")
        .filter(|line| !["a=msid:", "a=ssrc", "a=candidate", "a=end-of"].iter().any(|own| line.starts_with(own)))
        .collect()
}

fn offerer() -> Offerer {
    let mut o = Offerer::new(policy());
    o.request_offer();
    o
}

#[test]
fn first_offer_has_a_data_section_and_all_tracks() {
    let mut o = offerer();
    o.subscribe(SubscribedTrack { stereo: true, ..subscribed(1, Kind::Audio) });
    let h264 = "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42001f";
    o.subscribe(SubscribedTrack { codecs: vec![(Codec::H264, h264.to_owned())], ..subscribed(2, Kind::Video) });
    o.subscribe(SubscribedTrack { codecs: vec![(Codec::Vp9, String::new())], ..subscribed(3, Kind::Video) });

    let text = o.create_offer(&local()).unwrap();
    validate_local(&text).unwrap();
    assert!(lines(&text, "0")[0].starts_with("m=application 9") && has(&text, "0", "a=setup:actpass"));
    assert_eq!(lines(&text, "1")[0], "m=audio 9 UDP/TLS/RTP/SAVPF 111 63");
    assert!(has(&text, "1", "a=fmtp:111 minptime=10;useinbandfec=1;sprop-stereo=1") && has(&text, "1", "a=sendonly"));
    assert_eq!(lines(&text, "2")[0], "m=video 9 UDP/TLS/RTP/SAVPF 102 103 108 109 123 124");
    assert_eq!(lines(&text, "3")[0], "m=video 9 UDP/TLS/RTP/SAVPF 98 99");

    let descriptor = |mid| lines(&text, mid).iter().any(|line| line.contains("dependency-descriptor"));
    assert!(descriptor("3") && !descriptor("2") && has(&text, "2", "a=msid:PA_x|s2 TR_2"));
    assert!(text.contains("playout-delay") && !text.contains("rtp-stream-id"));
    assert_eq!(o.mid_to_track_id().into_values().collect::<Vec<_>>(), ["TR_1", "TR_2", "TR_3"]);

    let n = o.apply_answer(&answer_to(&text)).unwrap();
    assert_eq!((n.senders.len(), n.mid_to_track_id.len(), n.data), (3, 3, true));
    assert_eq!((n.senders[1].payloads[0].pt, n.senders[1].payloads[0].rtx_pt), (102, Some(103)));
    assert_eq!(
        (n.extensions.mid, n.extensions.transport_cc, n.extensions.dependency_descriptor),
        (Some(4), Some(3), Some(12))
    );
}

#[test]
fn next_offer_waits_for_the_answer() {
    let mut o = offerer();
    assert!(o.apply_answer("v=0\r\n").is_err());
    let first = o.create_offer(&local()).unwrap();
    o.subscribe(subscribed(1, Kind::Video));
    assert_eq!(o.create_offer(&local()), None);

    o.apply_answer(&answer_to(&first)).unwrap();
    let second = o.create_offer(&local()).unwrap();
    assert!(has(&second, "1", "a=sendonly") && second.contains(" 3 IN IP4"));

    o.apply_answer(&answer_to(&second)).unwrap();
    assert_eq!(o.create_offer(&local()), None);
    o.request_offer();
    assert!(o.create_offer(&local()).is_some());

    o.forget_unanswered_offer();
    assert!(o.create_offer(&local()).is_some());
}

#[test]
fn section_of_an_ended_track_is_inactive_once_then_reused() {
    let mut o = offerer();
    o.subscribe(subscribed(1, Kind::Video));
    let first = o.create_offer(&local()).unwrap();

    // Unsubscribe and subscribe again before the answer arrives.
    o.unsubscribe(TrackKey(1));
    o.subscribe(subscribed(2, Kind::Video));
    assert!(o.apply_answer(&answer_to(&first)).unwrap().senders.is_empty());

    let second = o.create_offer(&local()).unwrap();
    assert!(has(&second, "1", "a=inactive") && has(&second, "2", "a=msid:PA_x|s2 TR_2"));
    o.apply_answer(&answer_to(&second)).unwrap();
    o.subscribe(subscribed(3, Kind::Video));
    o.subscribe(subscribed(4, Kind::Audio));

    let third = o.create_offer(&local()).unwrap();
    assert!(has(&third, "1", "a=msid:PA_x|TR_3 TR_3") && has(&third, "3", "a=msid:PA_x|s4 TR_4"));
    assert_eq!(o.apply_answer(&answer_to(&third)).unwrap().senders.len(), 3);
}

#[test]
fn section_of_an_ended_track_stays_inactive_if_the_client_is_safari() {
    let mut o = offerer().avoid_section_reuse(true);
    o.subscribe(subscribed(1, Kind::Video));
    let first = o.create_offer(&local()).unwrap();
    o.apply_answer(&answer_to(&first)).unwrap();
    o.unsubscribe(TrackKey(1));

    let second = o.create_offer(&local()).unwrap();
    o.apply_answer(&answer_to(&second)).unwrap();
    o.subscribe(subscribed(2, Kind::Video));
    let third = o.create_offer(&local()).unwrap();
    assert!(has(&third, "1", "a=inactive") && has(&third, "2", "a=msid:PA_x|s2 TR_2"));
}

#[test]
fn rejected_section_is_never_reused() {
    let mut o = offerer();
    o.subscribe(subscribed(1, Kind::Video));
    o.subscribe(subscribed(2, Kind::Audio));

    let text = o.create_offer(&local()).unwrap();
    let answer = answer_to(&text).replace("m=video 9", "m=video 0").replace("BUNDLE 0 1 2", "BUNDLE 0 2");
    let n = o.apply_answer(&answer).unwrap();
    assert_eq!((n.senders.len(), o.incompatible()), (1, vec![TrackKey(1)]));

    o.subscribe(subscribed(3, Kind::Video));
    let next = o.create_offer(&local()).unwrap();
    assert!(lines(&next, "1")[0].starts_with("m=video 0 ") && has(&next, "3", "a=sendonly"));
    assert!(next.contains("a=group:BUNDLE 0 2 3\r\n"));
}

#[test]
fn mismatched_answer_is_refused_and_the_offer_stays_open() {
    let mut o = offerer();
    o.subscribe(subscribed(1, Kind::Video));
    let text = o.create_offer(&local()).unwrap();
    let good = answer_to(&text);
    let passive = good.replace("setup:active", "setup:passive");
    assert_eq!(o.apply_answer(&passive).unwrap_err(), SdpError::UnsupportedSetup);

    for bad in [
        good.replace("a=mid:1", "a=mid:x"),
        good.replace("m=video", "m=audio"),
        good.split("m=video").next().unwrap().into(),
    ] {
        assert!(matches!(o.apply_answer(&bad), Err(SdpError::Mismatch { .. })));
    }

    assert_eq!(o.apply_answer(&good).unwrap().senders.len(), 1);
}

#[test]
fn disabled_codec_is_not_offered() {
    let mut o = Offerer::new(CodecPolicy { enabled: vec![Codec::Opus], receive_only: Vec::new() });
    o.subscribe(subscribed(1, Kind::Video));
    o.request_offer();
    assert_eq!(o.create_offer(&local()).unwrap().matches("\r\nm=").count(), 1);
    assert_eq!(o.incompatible(), [TrackKey(1)]);
}

#[test]
fn transport_feedback_needs_the_extension_and_the_feedback_message() {
    let mut o = offerer();
    o.subscribe(subscribed(1, Kind::Audio));
    o.subscribe(subscribed(2, Kind::Video));
    o.subscribe(subscribed(3, Kind::Video));

    let answer = answer_to(&o.create_offer(&local()).unwrap());
    let sections: Vec<String> = answer.split_inclusive("\r\nm=").map(str::to_owned).collect();
    let without = |text: &str, word: &str| -> String {
        text.split_inclusive("\r\n").filter(|line| !line.contains(word)).collect()
    };

    // Firefox accepts neither for audio by default.
    let changed = [
        sections[0].clone(),
        sections[1].clone(),
        without(&sections[2], "rtcp-fb:111 transport-cc"),
        without(&sections[3], "transport-wide-cc-extensions"),
        sections[4].clone(),
    ];

    let n = o.apply_answer(&changed.concat()).unwrap();
    let numbered: Vec<bool> = n.senders.iter().map(|sender| sender.payloads[0].transport_cc).collect();
    assert_eq!(numbered, [false, false, true]);
}

#[test]
fn high_profile_reaches_clients_that_name_only_constrained_baseline() {
    let high = "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=640c1f";
    for (accepted, expected) in [(&["108", "109"][..], 108), (&["108", "109", "123", "124"], 123)] {
        let mut o = offerer();
        o.subscribe(SubscribedTrack { codecs: vec![(Codec::H264, high.to_owned())], ..subscribed(1, Kind::Video) });
        let offer = o.create_offer(&local()).unwrap();
        assert_eq!(lines(&offer, "1")[0], "m=video 9 UDP/TLS/RTP/SAVPF 123 124 108 109 102 103");
        let answer = answer_to(&offer).replace("123 124 108 109 102 103", &accepted.join(" "));
        let payloads = &o.apply_answer(&answer).unwrap().senders[0].payloads;
        assert_eq!(payloads.iter().map(|payload| payload.pt).collect::<Vec<_>>(), [expected]);
    }
}
