//! Entry point for fuzzers.

use crate::Line;
use starling_sip::{Agreement, Codec, Peer, SrtpFormat, Transport};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

pub(crate) const PHONE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), 4_000);

pub(crate) fn line(codec: Codec, key: Option<[u8; 30]>, index: Option<(u32, u64)>) -> Line {
    let received = Codec::ALL.into_iter().map(|it| (it as u8, Some(it))).chain([(101, None)]).collect();
    let agreement = Agreement {
        remote: PHONE,
        codec: (codec as u8, codec),
        event: Some((101, 8_000)),
        received,
        is_held: false,
        keys: key.zip(key),
        srtp_format: SrtpFormat::default(),
    };
    Line::new(agreement, Peer::new(Transport::Udp, PHONE), Vec::new(), index)
}

/// Reads the bytes as the RTP packets of a phone, each after one byte with its length, and decodes them.
pub fn fuzz_line(mut bytes: &[u8]) {
    let mut line = line(Codec::G722, None, None);
    while let Some((packet, rest)) =
        bytes.split_first().and_then(|(length, rest)| rest.split_at_checked((*length).into()))
    {
        bytes = rest;
        line.handle(PHONE, &mut packet.to_vec());
        line.pull();
    }
}
