//! Tests of a client's state, with the messages of a client.
#![expect(clippy::disallowed_methods, reason = "the tests count from the time of their start")]

use crate::message::{add_address, add_error, address, append_channel_data, channel_data, finish, text};
use crate::peers::Peers;
use crate::session::{CHANNELS_MAX, Effect, Now, PERMISSIONS_MAX, REALM, Session};
use crate::{Credentials, session::ALLOCATE_TIMEOUT};
use proptest::prelude::*;
use rtc_stun::attributes::{
    ATTR_CHANNEL_NUMBER, ATTR_DATA, ATTR_ERROR_CODE, ATTR_LIFETIME, ATTR_NONCE, ATTR_REALM,
    ATTR_REQUESTED_ADDRESS_FAMILY, ATTR_REQUESTED_TRANSPORT, ATTR_USERNAME, ATTR_XOR_PEER_ADDRESS,
    ATTR_XOR_RELAYED_ADDRESS, AttrType,
};
use rtc_stun::integrity::MessageIntegrity;
use rtc_stun::message::{
    CLASS_INDICATION, CLASS_REQUEST, METHOD_ALLOCATE, METHOD_CHANNEL_BIND, METHOD_CREATE_PERMISSION, METHOD_REFRESH,
    METHOD_SEND, Message, MessageType, Method,
};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

type Attributes<'a> = &'a [(AttrType, &'a [u8])];

const USERNAME: &str = "2000:PA_ada";
const UDP: (AttrType, &[u8]) = (ATTR_REQUESTED_TRANSPORT, &[17, 0, 0, 0]);
const RELAYED: &str = "10.0.0.1:50000";

/// Allows ports 7882 and 7883 of 10.0.0.0/8 and of one IPv6 address.
#[derive(Debug)]
struct MediaPorts;

impl Peers for MediaPorts {
    fn has_ip(&self, ip: IpAddr) -> bool {
        matches!(ip, IpAddr::V4(v4) if v4.octets()[0] == 10) || ip == "2001:db8::1".parse::<IpAddr>().unwrap()
    }

    fn has_address(&self, address: SocketAddr) -> bool {
        self.has_ip(address.ip()) && (7882..=7883).contains(&address.port())
    }

    fn relay_ip(&self) -> Option<IpAddr> {
        Some(IpAddr::from([10, 0, 0, 1]))
    }
}

struct Client {
    session: Session,
    start: Instant,
    elapsed: Duration,
    key: Vec<u8>,
}

impl Client {
    fn new() -> Self {
        let start = Instant::now();
        let provider = rtc_crypto::default_provider().unwrap();
        let password = Credentials::new("north").password(USERNAME, 1).unwrap();
        let key = MessageIntegrity::long_term_integrity_key(USERNAME.into(), REALM.into(), password, provider.crypto());
        let remote = "192.0.2.1:4000".parse().unwrap();
        let credentials = Credentials::new("north");
        let session = Session::new(credentials, Arc::new(MediaPorts), provider, remote, "nonce".into(), start);
        Self { session, start, elapsed: Duration::ZERO, key: key.unwrap() }
    }

    fn allocated() -> Self {
        let mut client = Self::new();
        assert_eq!(client.request(METHOD_ALLOCATE, &[UDP]), 0);
        client
    }

    fn handle(&mut self, bytes: &[u8]) -> Option<Effect> {
        self.session.handle(bytes, Now { instant: self.start + self.elapsed, unix_s: 1000 })
    }

    /// A signed request with these attributes.
    fn signed(&self, method: Method, attributes: Attributes<'_>) -> Vec<u8> {
        let credentials = [(ATTR_USERNAME, USERNAME), (ATTR_REALM, REALM), (ATTR_NONCE, "nonce")];
        let credentials = credentials.map(|(kind, value)| (kind, value.as_bytes()));
        let message = message(MessageType::new(method, CLASS_REQUEST), &[attributes, &credentials].concat());
        finish(message, Some(&self.key), rtc_crypto::default_provider().unwrap().crypto())
    }

    /// Sends a signed request; returns the error code, or 0.
    fn request(&mut self, method: Method, attributes: Attributes<'_>) -> u16 {
        let request = self.signed(method, attributes);
        error_code(&self.answer(&request))
    }

    /// The response to a request. Relays open at once.
    fn answer(&mut self, request: &[u8]) -> Message {
        let response = match self.handle(request).expect("an effect") {
            Effect::Reply(response) | Effect::Close(response) => response,
            Effect::OpenRelay(request) => {
                self.session.relay_opened(request, Ok(RELAYED.parse().unwrap()), self.start + self.elapsed)
            }
            Effect::Forward { .. } => panic!("a request is not forwarded"),
        };

        let mut message = Message::new();
        message.unmarshal_binary(&response).unwrap();
        message
    }

    fn permit(&mut self, peer: &str) -> u16 {
        self.request(METHOD_CREATE_PERMISSION, &[(ATTR_XOR_PEER_ADDRESS, &peer_value(peer))])
    }

    fn bind(&mut self, channel: u16, peer: &str) -> u16 {
        let number = [&channel.to_be_bytes()[..], &[0, 0]].concat();
        self.request(METHOD_CHANNEL_BIND, &[(ATTR_CHANNEL_NUMBER, &number), (ATTR_XOR_PEER_ADDRESS, &peer_value(peer))])
    }

    /// Sends a datagram in a Send indication; returns whether it is forwarded.
    fn sends(&mut self, peer: &str) -> bool {
        let kind = MessageType::new(METHOD_SEND, CLASS_INDICATION);
        let sent = message(kind, &[(ATTR_XOR_PEER_ADDRESS, &peer_value(peer)), (ATTR_DATA, b"data")]);
        matches!(self.handle(&sent.raw), Some(Effect::Forward { payload, .. }) if payload == b"data")
    }

    fn receives(&self, peer: &str) -> Vec<u8> {
        let mut out = Vec::new();
        self.session.append_from_peer(&mut out, peer.parse().unwrap(), b"data", self.start + self.elapsed);
        out
    }
}

fn message(kind: MessageType, attributes: Attributes<'_>) -> Message {
    let mut message = Message::new();
    message.typ = kind;
    message.write_header();
    attributes.iter().for_each(|(kind, value)| message.add(*kind, value));
    message
}

/// Value of XOR-PEER-ADDRESS in a message with the transaction id 0.
fn peer_value(peer: &str) -> Vec<u8> {
    let mut message = Message::new();
    message.write_header();
    add_address(&mut message, ATTR_XOR_PEER_ADDRESS, peer.parse().unwrap());
    message.get(ATTR_XOR_PEER_ADDRESS).unwrap()
}

fn error_code(response: &Message) -> u16 {
    response.get(ATTR_ERROR_CODE).map_or(0, |value| u16::from(value[2]) * 100 + u16::from(value[3]))
}

#[test]
fn client_allocates_after_it_received_realm_and_nonce() {
    let mut client = Client::new();
    let first = client.answer(&message(MessageType::new(METHOD_ALLOCATE, CLASS_REQUEST), &[UDP]).raw);
    assert_eq!(error_code(&first), 401);
    assert_eq!(
        (text(&first, ATTR_REALM).as_deref(), text(&first, ATTR_NONCE).as_deref()),
        (Some(REALM), Some("nonce"))
    );
    assert_eq!(client.session.deadline(), client.start + ALLOCATE_TIMEOUT);

    let request = client.signed(METHOD_ALLOCATE, &[UDP]);
    let second = client.answer(&request);
    assert_eq!(address(&second, ATTR_XOR_RELAYED_ADDRESS), Some(RELAYED.parse().unwrap()));
    assert_eq!(second.get(ATTR_LIFETIME).unwrap(), 600_u32.to_be_bytes());
    assert_eq!(client.session.deadline(), client.start + Duration::from_secs(600));
}

#[test]
fn refused_allocations_have_the_code_of_the_rfc() {
    let cases: [(&str, Attributes<'_>, u16); 4] = [
        ("no transport", &[], 400),
        ("TCP", &[(ATTR_REQUESTED_TRANSPORT, &[6, 0, 0, 0])], 442),
        ("IPv6", &[UDP, (ATTR_REQUESTED_ADDRESS_FAMILY, &[2, 0, 0, 0])], 440),
        ("IPv4", &[UDP, (ATTR_REQUESTED_ADDRESS_FAMILY, &[1, 0, 0, 0])], 0),
    ];

    for (name, attributes, code) in cases {
        assert_eq!(Client::new().request(METHOD_ALLOCATE, attributes), code, "{name}");
    }
    assert_eq!(Client::allocated().request(METHOD_ALLOCATE, &[UDP]), 437);
}

#[test]
fn requests_without_valid_credentials_are_refused() {
    let provider = rtc_crypto::default_provider().unwrap();
    let cases = [
        ("expired", "999:PA_ada", "nonce", 400),
        ("wrong key", "3000:PA_ada", "nonce", 400),
        ("malformed", "ada", "nonce", 400),
        ("other nonce", USERNAME, "other", 438),
    ];

    for (name, username, nonce, code) in cases {
        let mut client = Client::new();
        let attributes =
            [(ATTR_USERNAME, username.as_bytes()), (ATTR_REALM, REALM.as_bytes()), (ATTR_NONCE, nonce.as_bytes()), UDP];
        let request = message(MessageType::new(METHOD_ALLOCATE, CLASS_REQUEST), &attributes);
        let response = client.answer(&finish(request, Some(&client.key.clone()), provider.crypto()));
        assert_eq!(error_code(&response), code, "{name}");
    }
}

#[test]
fn relay_reaches_only_media_ports() {
    let mut client = Client::allocated();
    let cases = [
        ("10.0.0.2:7882", 0, 0),
        ("10.0.0.2:22", 0, 403),
        ("127.0.0.1:7882", 403, 403),
        ("169.254.169.254:80", 403, 403),
        ("[2001:db8::1]:7882", 443, 443),
    ];

    for (number, (peer, permission, channel)) in (0x4000..).zip(cases) {
        assert_eq!((client.permit(peer), client.bind(number, peer)), (permission, channel), "{peer}");
        assert_eq!((client.sends(peer), !client.receives(peer).is_empty()), (channel == 0, channel == 0), "{peer}");
    }
}

#[test]
fn datagrams_use_the_channel_in_both_directions() {
    let mut client = Client::allocated();
    assert!(client.receives("10.0.0.2:7882").is_empty(), "no permission");
    assert_eq!(client.bind(0x4001, "10.0.0.2:7882"), 0);
    assert_eq!(channel_data(&client.receives("10.0.0.2:7882")), Some((0x4001, &b"data"[..])));

    let mut sent = Vec::new();
    append_channel_data(&mut sent, 0x4001, b"data");
    let Some(Effect::Forward { peer, payload }) = client.handle(&sent) else { panic!("not forwarded") };

    assert_eq!((peer, payload), ("10.0.0.2:7882".parse().unwrap(), b"data".to_vec()));
    assert_eq!(client.bind(0x4001, "10.0.0.3:7882"), 400, "the channel has another peer");
    assert_eq!(client.bind(0x4002, "10.0.0.2:7882"), 400, "the peer has another channel");
    assert_eq!(client.bind(0x3fff, "10.0.0.3:7882"), 400, "not a channel number");

    client.elapsed = Duration::from_secs(301);
    assert!(client.handle(&sent).is_none() && client.receives("10.0.0.2:7882").is_empty(), "the permission expired");
}

#[test]
fn permissions_and_channels_are_limited() {
    let mut client = Client::allocated();
    let peer = |number: usize| format!("10.0.1.{number}:7882");
    let permitted = (0..200).filter(|number| client.permit(&peer(*number)) == 0).count();
    assert_eq!(permitted, PERMISSIONS_MAX);
    let bound = (0..200).filter(|number| client.bind(0x4000 + *number as u16, &peer(*number)) == 0).count();
    assert_eq!(bound, CHANNELS_MAX);
    assert_eq!(client.permit(&peer(0)), 0, "a known permission is renewed");
}

#[test]
fn allocation_is_refreshed_and_ended() {
    let mut client = Client::allocated();
    client.elapsed = Duration::from_secs(500);
    assert_eq!(client.request(METHOD_REFRESH, &[(ATTR_LIFETIME, &u32::MAX.to_be_bytes())]), 0);
    assert_eq!(client.session.deadline(), client.start + Duration::from_secs(500 + 3600));
    let end = client.signed(METHOD_REFRESH, &[(ATTR_LIFETIME, &[0; 4])]);
    assert!(matches!(client.handle(&end), Some(Effect::Close(_))));
    assert_eq!(Client::new().request(METHOD_REFRESH, &[]), 437);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]
    #[test]
    fn damaged_messages_never_panic(at in 0usize..200, value in any::<u8>(), cut in 0usize..40) {
        let mut client = Client::allocated();
        client.permit("10.0.0.2:7882");
        let bind = [(ATTR_CHANNEL_NUMBER, &[0x40, 0, 0, 0][..]), (ATTR_XOR_PEER_ADDRESS, &peer_value("10.0.0.2:7882"))];
        let mut error = message(MessageType::new(METHOD_SEND, CLASS_INDICATION), &bind);
        add_error(&mut error, 400, "x");

        for mut bytes in [client.signed(METHOD_CHANNEL_BIND, &bind), client.signed(METHOD_ALLOCATE, &[UDP]), error.raw] {
            let length = bytes.len();
            bytes[at % length] = value;
            bytes.truncate(length - cut % length);
            client.handle(&bytes);
        }
    }
}

#[test]
fn channel_data_ends_at_its_length_field() {
    assert_eq!(channel_data(b"\x40\x01\0\x05hello\0\0\0"), Some((0x4001, &b"hello"[..])));
    assert_eq!(channel_data(b"\x40\x01\0\x05hello"), Some((0x4001, &b"hello"[..])));
    assert_eq!(channel_data(b"\x40\x01\0\x06hello"), None);
}
