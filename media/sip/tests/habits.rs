//! The habits of providers, as the messages that they send.

use super::Pair;
use crate::fuzz::dialog;
use crate::*;
use std::time::{Duration, Instant};

const KEY: &str = "inline:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwd";
const PCMA: &str = "v=0\nc=IN IP4 192.0.2.1\nm=audio 6 RTP/AVP 8 96\na=rtpmap:96 telephone-event/8000\n";

fn negotiation(encryption: Encryption) -> Negotiation {
    Negotiation::new("192.0.2.1:4".parse().unwrap(), MediaPolicy { codecs: Codec::ALL.into(), encryption })
}

/// An outgoing call with its INVITE.
fn calling() -> (Dialog, Message, Instant) {
    let Pair { sides: [mut call, _], now, .. } = Pair::calling(&[]);
    let (_, invite) = call.poll_transmit(now).unwrap();
    (call, invite, now)
}

/// Returns the requests that follow, without the ACK.
fn respond(call: &mut Dialog, response: &Message, now: Instant) -> Vec<Message> {
    call.handle(&call.state().peer.clone(), response, now);
    let sent = std::iter::from_fn(|| call.poll_transmit(now)).map(|(_, message)| message);
    sent.filter(|message| message.method != "ACK").collect()
}

fn last_event(call: &mut Dialog) -> Option<DialogEvent> {
    std::iter::from_fn(|| call.poll_event()).last()
}

#[test]
fn optional_srtp_is_offered_as_savp_and_left_out_after_488() {
    let (mut call, secure, now) = calling();
    assert!(secure.body.contains(" RTP/SAVP ") && secure.body.matches("a=crypto").count() == 2, "{}", secure.body);

    let plain = respond(&mut call, &secure.response(488, "a"), now).remove(0);
    assert!(plain.body.contains(" RTP/AVP ") && !plain.body.contains("a=crypto"), "{}", plain.body);

    assert!(respond(&mut call, &plain.response(488, "a"), now).is_empty());
    let reason = "the other side refuses the offer of G722, opus, PCMU, PCMA with or without SRTP";
    assert_eq!(last_event(&mut call), Some(DialogEvent::Ended(End::NoMedia(reason.into()))));
}

#[test]
fn required_srtp_is_never_left_out() {
    assert!(!negotiation(Encryption::Require).give_up_srtp());
}

#[test]
fn short_tag_and_mki_are_accepted() {
    for (attributes, answered, has_short_tag, mki_bytes) in [
        (format!("3 AES_CM_128_HMAC_SHA1_32 {KEY}"), "a=crypto:3 AES_CM_128_HMAC_SHA1_32", true, 0),
        (format!("1 AES_CM_128_HMAC_SHA1_80 {KEY}|2^31|1:4 WSH=64"), "a=crypto:1 AES_CM_128_HMAC_SHA1_80", false, 4),
        (
            format!("1 AES_CM_128_HMAC_SHA1_32 {KEY}\na=crypto:2 AES_CM_128_HMAC_SHA1_80 {KEY}|7:1"),
            "a=crypto:2",
            false,
            1,
        ),
    ] {
        let mut side = negotiation(Encryption::Require);
        let answer = side.answer(&format!("{}a=crypto:{attributes}\n", PCMA.replace("AVP", "SAVP"))).unwrap();
        assert!(answer.contains(answered), "{answer}");
        assert_eq!(side.agreement.unwrap().srtp_format, SrtpFormat { has_short_tag, mki_bytes });
    }
}

#[test]
fn refusal_names_the_offer_without_its_key() {
    let (_, invite, now) = calling();
    let body =
        format!("v=0\nc=IN IP4 192.0.2.1\nm=audio 6 RTP/SAVP 18 8\na=rtpmap:18 G729/8000\na=crypto:1 F8_128 {KEY}\n");
    let mut callee = dialog(2, 1);
    callee.ring(Message { body, ..invite }, now);

    let reason = "the other side offers audio over RTP/SAVP with G729, PCMA, F8_128, \
                  and the trunk allows G722, opus, PCMU, PCMA with or without SRTP \
                  (AES_CM_128_HMAC_SHA1_80 or AES_CM_128_HMAC_SHA1_32)";
    assert_eq!(last_event(&mut callee), Some(DialogEvent::Ended(End::NoMedia(reason.into()))));
    let (_, refusal) = callee.poll_transmit(now).unwrap();
    assert_eq!(refusal.header("Warning"), Some(&*format!("305 starling \"{reason}\"")));
}

#[test]
fn response_goes_to_the_port_in_via_unless_rport_or_a_nat_is_there() {
    for (via, port) in [
        ("SIP/2.0/UDP 192.0.2.1:5070;branch=a", 5_070),
        ("SIP/2.0/UDP sip.example.net;branch=a, SIP/2.0/UDP other:9;rport", 5_060),
        ("SIP/2.0/UDP 192.0.2.1:5070;rport;branch=a", 52_174),
        ("SIP/2.0/UDP 192.168.1.9:5070;branch=a", 52_174),
    ] {
        let reply = Message::default().with("Via", via).reply_address("192.0.2.1:52174".parse().unwrap());
        assert_eq!(reply.to_string(), format!("192.0.2.1:{port}"), "{via}");
    }
}

#[test]
fn early_announcement_is_heard_and_keys_keep_the_offered_number() {
    let (mut call, invite, now) = calling();
    for (code, direction) in [(183, "a=sendonly\n"), (200, "")] {
        respond(&mut call, &invite.response(code, "a").with_sdp(format!("{PCMA}{direction}")), now);
        let agreement = call.agreement().unwrap();
        assert!(!agreement.is_held, "{code}");
        assert!([96, 101].iter().all(|number| agreement.received.contains(&(*number, None))), "{code}");
    }
}

#[test]
fn full_offer_has_all_codecs_and_keeps_the_numbers_in_use() {
    let mut side = negotiation(Encryption::Disable);
    side.answer("v=0\nc=IN IP4 192.0.2.1\nm=audio 6 RTP/AVP 9 111\na=rtpmap:111 telephone-event/8000\n").unwrap();
    assert!(side.offer().contains("RTP/AVP 9 111\r"));
    let offer = side.full_offer();
    assert!(offer.contains("RTP/AVP 9 96 0 8 111 110\r") && offer.contains("a=rtpmap:96 opus"), "{offer}");

    assert!(side.accept("v=0\nc=IN IP4 192.0.2.7\nm=audio 6 RTP/AVP 8\n"));
    assert_eq!(side.agreement.unwrap().codec, (8, Codec::Pcma));
}

#[test]
fn probe_fails_only_if_options_and_info_are_both_ignored() {
    for (ignored, fails) in [(&["OPTIONS"][..], false), (&["OPTIONS", "INFO"], true)] {
        let mut pair = Pair::established(&[]);
        pair.sides[0].probe(pair.now);
        pair.run(33, |message| !ignored.contains(&message.method.as_str()));
        assert_eq!(pair.events[0].contains(&DialogEvent::ProbeFailed(Status::of(408))), fails);
        assert_eq!(pair.are_established(), [true; 2]);
    }
}

#[test]
fn refused_password_is_repeated_only_for_a_stale_nonce() {
    let (mut call, mut invite, now) = calling();
    for (stale, repeats) in [("", true), (", stale=TRUE", true), ("", false)] {
        let challenge =
            invite.response(401, "a").with("WWW-Authenticate", format!("Digest realm=\"a\", nonce=\"b\"{stale}"));
        let again = respond(&mut call, &challenge, now + Duration::from_millis(1)).pop();
        assert_eq!(again.is_some(), repeats);
        invite = again.unwrap_or_default();
    }
    assert_eq!(last_event(&mut call), Some(DialogEvent::Ended(End::Failed(Status::of(401)))));
}
