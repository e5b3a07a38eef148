//! Entry point for fuzzers.

use crate::digest::Credentials;
use crate::{
    Codec, Dialog, Encryption, Headers, Local, MediaPolicy, Message, Negotiation, ParseError, Peer, Transport,
};
use std::net::SocketAddr;
use std::time::Instant;

pub(crate) fn dialog(port: u16, peer_port: u16) -> Dialog {
    let [address, peer] = [port, peer_port].map(|port| SocketAddr::from(([192, 0, 2, 1], port)));
    let policy = MediaPolicy { codecs: Codec::ALL.into(), encryption: Encryption::Allow };
    let local = Local { transport: Transport::Udp, address };
    let peer = Peer::new(Transport::Udp, peer);
    let credentials = Credentials { username: "user".into(), password: "secret".into() };
    Dialog::idle(port.to_string(), local, peer, credentials, Negotiation::new(address, policy))
}

/// Reads the bytes as the messages of one incoming call.
///
/// # Panics
/// If a response does not end where its length says.
pub fn fuzz_call(mut bytes: &[u8], now: Instant) {
    let mut call = dialog(1, 2);
    let peer = call.state().peer.clone();
    while let Ok((mut message, length)) = Message::parse(bytes, false) {
        bytes = &bytes[length..];
        message.mark_source(peer.source);
        let _ = Credentials::default().verify(&message, &["nonce".into()]);

        if call.is_established() {
            call.handle(&peer, &message, now);
        } else {
            call.ring(message, now);
            call.answer(Headers::new(), now);
        }

        while let Some(sent) = call.poll_transmit(now).map(|(_, sent)| sent.encode()) {
            assert!(
                Message::parse(&sent, false)
                    .map_or_else(|error| error != ParseError::Incomplete, |it| it.1 == sent.len())
            );
        }
    }
}
