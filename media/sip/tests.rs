//! Two user agents in virtual time, and single messages.

mod habits;
mod registration;

use crate::digest::Credentials;
use crate::fuzz::dialog;
use crate::*;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::time::{Duration, Instant};

pub(crate) struct Pair {
    pub(crate) sides: [Dialog; 2],
    pub(crate) now: Instant,
    pub(crate) events: [Vec<DialogEvent>; 2],
    sent: Vec<Message>,
    rings: bool,
}

impl Pair {
    #[expect(clippy::disallowed_methods, reason = "a base for virtual time")]
    pub(crate) fn calling(headers: &[(&str, &str)]) -> Self {
        let mut caller = dialog(1, 2);
        let now = Instant::now();
        let address = NameAddr { name: "A \"<b>\"".into(), uri: "sip:a@example.org".into() };
        let headers = headers.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
        caller.invite(Invitation { uri: address.uri.clone(), from: address.clone(), to: address, headers }, now);
        Self { sides: [caller, dialog(2, 1)], now, events: Default::default(), sent: Vec::new(), rings: false }
    }

    pub(crate) fn established(headers: &[(&str, &str)]) -> Self {
        let mut pair = Self::calling(headers);
        pair.run(1, |_| true);
        pair.sides[1].answer(Headers::new(), pair.now);
        pair.run(1, |_| true);
        pair
    }

    /// Both sides send before either receives. `passes` may change or drop a message.
    pub(crate) fn run(&mut self, seconds: u32, mut passes: impl FnMut(&mut Message) -> bool) {
        for _ in 0..seconds * 10 {
            self.now += Duration::from_millis(100);
            let mut flying = Vec::new();
            for (at, side) in self.sides.iter_mut().enumerate() {
                side.handle_timeout(self.now);
                self.events[at].extend(std::iter::from_fn(|| side.poll_event()));
                flying.extend(
                    std::iter::from_fn(|| side.poll_transmit(self.now)).map(|(_, message)| (1 - at, message.encode())),
                );
            }

            for (to, bytes) in flying {
                let mut message = Message::parse(&bytes, true).unwrap().0;
                let peer = self.sides[to].state().peer.clone();
                self.sent.push(message.clone());
                match passes(&mut message).then(|| std::mem::replace(&mut self.rings, true)) {
                    Some(true) => self.sides[to].handle(&peer, &message, self.now),
                    Some(false) => self.sides[to].ring(message, self.now),
                    None => {}
                }
            }
        }
    }

    fn count(&self, method: &str, code: u16) -> usize {
        self.sent.iter().filter(|it| it.method == method && it.code() == code).count()
    }

    pub(crate) fn are_established(&self) -> [bool; 2] {
        self.sides.each_ref().map(Dialog::is_established)
    }
}

#[test]
fn call_is_set_up_moved_and_ended_although_messages_are_lost() {
    for seed in 0..50 {
        let mut pair = Pair::calling(&[]);
        let mut random = StdRng::seed_from_u64(seed);
        let mut network = |_: &mut Message| random.random_bool(0.8);
        pair.run(30, &mut network);
        pair.sides[1].answer(Headers::new(), pair.now);
        pair.run(40, &mut network);

        let keys = pair.sides[0].agreement().unwrap().keys.unwrap();
        let address = "192.0.2.9:9".parse().unwrap();
        pair.sides[1] = Dialog::take_over(
            pair.sides[1].state().clone(),
            Local { transport: Transport::Udp, address },
            address,
            pair.now,
        );

        pair.run(40, &mut network);
        let agreement = pair.sides[0].agreement().unwrap();
        assert_eq!(
            (agreement.remote, agreement.keys, pair.sides[0].state().peer.address),
            (address, Some(keys), address)
        );
        assert_eq!(pair.are_established(), [true; 2], "seed {seed}");

        pair.sides[0].hang_up(0, Headers::new(), pair.now);
        pair.run(40, &mut network);
        assert_eq!(pair.events[1].last(), Some(&DialogEvent::Ended(End::HungUp)));
        assert!(pair.sides.iter().all(Dialog::is_settled));
    }
}

#[test]
fn answer_that_crosses_a_cancel_is_hung_up() {
    let mut pair = Pair::calling(&[]);
    pair.run(1, |_| true);
    pair.sides[0].hang_up(0, Headers::new(), pair.now);
    pair.sides[1].answer(Headers::new(), pair.now);
    pair.run(2, |_| true);
    assert_eq!((pair.are_established(), pair.count("CANCEL", 200), pair.count("BYE", 200)), ([false; 2], 1, 1));
}

#[test]
fn offer_succeeds_after_another_node_has_used_higher_numbers() {
    let mut pair = Pair::established(&[]);
    let stale = pair.sides[0].state().clone();
    let address = "192.0.2.9:9".parse().unwrap();
    pair.sides[0].take_back(pair.now);
    pair.run(1, |_| true);
    pair.sides[0] = Dialog::take_over(stale, Local { transport: Transport::Udp, address }, address, pair.now);
    pair.run(2, |_| true);
    assert_eq!(pair.sides[1].agreement().unwrap().remote, address);
}

#[test]
fn offers_that_cross_are_both_repeated() {
    let mut pair = Pair::established(&[]);
    pair.sides.iter_mut().for_each(|side| side.take_back(pair.now));
    pair.run(30, |_| true);
    assert!(pair.count("INVITE", 491) >= 2);
    assert!(
        pair.events.iter().all(|events| events.contains(&DialogEvent::Reinvited(Status::of(200)))),
        "{:?}",
        pair.events
    );
}

#[test]
fn session_timer_keeps_a_call_and_ends_one_whose_peer_is_gone() {
    for refresher in ["90", "90;refresher=uas"] {
        let mut pair = Pair::established(&[("Session-Expires", refresher)]);
        pair.run(1_200, |_| true);
        assert_eq!((pair.are_established(), pair.count("INVITE", 200)), ([true; 2], 27));
        pair.run(100, |_| false);
        assert_eq!(pair.are_established(), [false; 2]);
    }
    assert_eq!(Pair::established(&[("Session-Expires", "30")]).count("INVITE", 422), 1);
}

#[test]
fn invite_without_an_offer_takes_the_answer_from_the_ack() {
    let mut pair = Pair::calling(&[]);
    let mut held = String::new();
    let mut delay = |message: &mut Message| {
        if message.status.is_none() {
            std::mem::swap(&mut message.body, &mut held);
        }
        true
    };
    pair.run(1, &mut delay);

    pair.sides[1].answer(Headers::new(), pair.now);
    assert!(pair.sides[1].agreement().is_none());
    pair.run(1, &mut delay);
    assert_eq!(pair.sides[1].agreement().unwrap().codec, (9, Codec::G722));
}

#[test]
fn answer_skips_video_and_other_clock_rates_and_mirrors_hold() {
    let policy = MediaPolicy { codecs: Codec::ALL.into(), encryption: Encryption::Disable };
    let mut negotiation = Negotiation::new("192.0.2.1:4".parse().unwrap(), policy);
    let offer = "v=0\nc=IN IP4 192.0.2.2\na=sendonly\nm=video 8 RTP/AVP 96\nm=audio 6 RTP/AVP 120 8 99\na=rtpmap:120 PCMA/16000\n\
                 a=rtpmap:99 telephone-event/8000\n";
    let answer = negotiation.answer(offer).unwrap();
    assert!(
        answer.contains("m=video 0 RTP/AVP 96\r\nm=audio 4 RTP/AVP 8 99\r\n") && answer.contains("a=recvonly"),
        "{answer}"
    );
    assert_eq!(negotiation.answer(offer), Some(answer), "the version stays");
    assert!(negotiation.answer(&offer.replace("AVP", "SAVP")).is_none() && negotiation.agreement.unwrap().is_held);
}

#[test]
fn compact_folded_and_latin_1_headers_are_read_within_the_limit() {
    let head = b"INFO sip:a@b SIP/2.0\r\nv: x\r\nf:\r\n \"M\xfcller <;tag=no>\" <tel:%2B49;a=b>;tag=7\r\nt: sip:a@b\r\ni: c\r\nCSeq: 1 INFO\r\n";
    let parse = |rest: &str| Message::parse(&[head, rest.as_bytes()].concat(), false).map(|it| it.0);
    let message = parse("l: 1\r\n\r\n5next").unwrap();
    let from = message.address("From").unwrap();
    assert_eq!(
        (&*from.name, &*from.parts().user, message.tag("From"), &*message.body),
        ("Müller <;tag=no>", "+49", Some("7"), "5")
    );
    assert_eq!(parse("l: 2\r\n\r\n5"), Err(ParseError::Incomplete));
    assert_eq!(parse("l: 18446744073709551615\r\n\r\n"), Err(ParseError::TooLarge));
    assert_eq!(parse(&"a: b\r\n".repeat(3_000)), Err(ParseError::TooLarge));
}

#[test]
fn digest_matches_the_example_of_rfc_2617() {
    let credentials = Credentials { username: "Mufasa".into(), password: "Circle Of Life".into() };
    let header = r#"Digest realm="testrealm@host.com", nonce="dcd98b7102dd2f0e8b11d0f600bfb0c093", uri="/dir/index.html", qop=auth,
        nc=00000001, cnonce="0a4f113b""#;
    assert_eq!(credentials.response("GET", header).unwrap(), "6629fae49393a05397450978507c4ef1");
}

#[test]
fn peer_on_the_internet_cannot_name_private_addresses() {
    let peer = Peer::new(Transport::Udp, "192.0.2.1:5060".parse().unwrap());
    let named = ["198.51.100.1", "10.0.0.1", "127.0.0.1", "169.254.0.1", "0.0.0.0"]
        .map(|ip| peer.may_name(ip.parse().unwrap()));
    assert_eq!(named, [true, false, false, false, false]);
}

#[test]
fn call_tries_the_next_address_until_it_has_rung() {
    let peer = |port| Peer::new(Transport::Udp, ([192, 0, 2, 1], port).into());
    let mut call = dialog(1, 2).with_fallbacks((3..7).map(peer).collect());
    let now = Pair::calling(&[]).now;
    let later = now + Duration::from_secs(4);
    let expect = |call: &mut Dialog, method: &str, port| {
        let (to, message) = call.poll_transmit(later).unwrap();
        assert_eq!((message.method.as_str(), to), (method, peer(port)));
        message
    };

    call.invite(Invitation::default(), now);
    let slow = expect(&mut call, "INVITE", 2);
    call.handle_timeout(later);

    let refused = expect(&mut call, "INVITE", 3);
    call.handle_unreachable(peer(2).address, "late news", later);
    call.handle(&peer(3), &refused.response(503, "a"), later);
    expect(&mut call, "ACK", 3);
    expect(&mut call, "INVITE", 4);
    call.handle_unreachable(peer(4).address, "closed", later);

    let ringing = expect(&mut call, "INVITE", 5);
    for (code, methods) in [(180, &["CANCEL"][..]), (200, &["ACK", "BYE"])] {
        call.handle(&peer(2), &slow.response(code, "b"), later);
        methods.iter().for_each(|method| drop(expect(&mut call, method, 2)));
    }

    for code in [180, 503] {
        call.handle(&peer(5), &ringing.response(code, "c"), later);
    }
    let events = Vec::from_iter(std::iter::from_fn(|| call.poll_event()));
    assert_eq!(events, [DialogEvent::Ringing, DialogEvent::Ended(End::Failed(Status::of(503)))]);
}

#[test]
fn cancel_to_a_slow_address_is_repeated_until_it_is_answered() {
    let [slow, next] = [2, 3].map(|port| Peer::new(Transport::Udp, ([192, 0, 2, 1], port).into()));
    let mut call = dialog(1, 2).with_fallbacks(vec![next]);
    let began = Pair::calling(&[]).now;
    let at = |seconds| began + Duration::from_secs(seconds);
    let sent = |call: &mut Dialog, seconds| {
        call.handle_timeout(at(seconds));
        let all = std::iter::from_fn(|| call.poll_transmit(at(seconds)));
        Vec::from_iter(all.filter(|(to, _)| *to == slow).map(|(_, message)| message))
    };

    call.invite(Invitation::default(), began);
    let invite = sent(&mut call, 0).remove(0);
    assert!(sent(&mut call, 4).is_empty());
    for code in [100, 180] {
        call.handle(&slow, &invite.response(code, "a"), at(5));
    }

    let cancels = [5, 6].map(|seconds| sent(&mut call, seconds));
    assert!(cancels.iter().all(|sent| sent.len() == 1 && sent[0].method == "CANCEL"), "{cancels:?}");
    call.handle(&slow, &cancels[1][0].response(200, "a"), at(6));
    assert!(sent(&mut call, 20).is_empty());
}
