//! Packets from other addresses and in other formats.

use crate::fuzz::{PHONE, line};
use crate::*;
use starling_sip::{Peer, Transport};

/// Sends two seconds with the key 5, and returns the keys that arrive.
fn press(phone: &mut Line, node: &mut Line, from: &str, change: impl Fn(&mut Vec<u8>)) -> String {
    let mut packet = Vec::new();
    let mut keys = String::new();
    phone.press("5");
    for _ in 0..100 {
        phone.send(&[0; FRAME], &mut packet);
        change(&mut packet);
        keys.extend(node.handle(from.parse().unwrap(), &mut packet));
        node.pull();
    }
    keys
}

#[test]
fn provider_may_send_from_its_networks_and_other_sources_are_reported() {
    let mut phone = line(Codec::Pcma, None, None);
    let networks = vec!["198.51.100.0/24".parse().unwrap()];
    let mut node = Line::new(phone.agreement.clone(), Peer::new(Transport::Udp, PHONE), networks, None);

    assert_eq!(press(&mut phone, &mut node, "198.51.100.7:4000", |_| {}), "5");
    assert_eq!(node.dropped(), None);
    assert_eq!(press(&mut phone, &mut node, "203.0.113.7:4000", |_| {}), "");
    assert_eq!(node.dropped(), Some(Dropped::Stranger([203, 0, 113, 7].into())));
    assert_eq!(node.send(&[0; FRAME], &mut Vec::new()), Some(PHONE));
}

#[test]
fn unknown_payload_type_and_wrong_key_are_reported() {
    let from = PHONE.to_string();
    let mut phone = line(Codec::Pcma, None, None);
    let mut node = line(Codec::Pcma, None, None);
    phone.agreement.event = Some((97, 8_000));
    assert_eq!(press(&mut phone, &mut node, &from, |_| {}), "");
    assert_eq!(node.dropped(), Some(Dropped::PayloadType(97)));

    let mut node = line(Codec::Pcma, Some([1; 30]), None);
    assert_eq!(press(&mut line(Codec::Pcma, Some([2; 30]), None), &mut node, &from, |_| {}), "");
    assert_eq!(node.dropped(), Some(Dropped::Undecryptable));
}

#[test]
fn short_tag_behind_an_mki_is_verified() {
    let mut phone = line(Codec::Pcma, Some([1; 30]), None);
    let mut node = line(Codec::Pcma, Some([1; 30]), None);
    let mut agreement = node.agreement.clone();
    agreement.srtp_format = starling_sip::SrtpFormat { has_short_tag: true, mki_bytes: 2 };
    node.update(agreement, Peer::new(Transport::Udp, PHONE));

    // A short tag is the beginning of the long one.
    for (flip, keys) in [(0, "5"), (1, "")] {
        let convert = |packet: &mut Vec<u8>| {
            let tag = packet.split_off(packet.len() - 10);
            packet.extend([0, 1, tag[0], tag[1], tag[2], tag[3] ^ flip]);
        };
        assert_eq!(press(&mut phone, &mut node, &PHONE.to_string(), convert), keys);
    }
}
