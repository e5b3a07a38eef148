//! Messages between a client and the server on a stream: STUN messages and ChannelData (RFC 8656 §12).

use rtc_crypto::RTCCrypto;
use rtc_stun::attributes::{ATTR_DATA, ATTR_ERROR_CODE, ATTR_XOR_PEER_ADDRESS, AttrType, RawAttribute};
use rtc_stun::fingerprint::FINGERPRINT;
use rtc_stun::integrity::MessageIntegrity;
use rtc_stun::message::{CLASS_INDICATION, METHOD_DATA, Message, MessageClass, MessageType, Setter};
use rtc_stun::xoraddr::XorMappedAddress;
use std::net::SocketAddr;
use tokio::io::{AsyncRead, AsyncReadExt};

/// Largest accepted message. Media datagrams have at most 1,500 bytes; a client that sends more is disconnected.
pub(crate) const MESSAGE_BYTES_MAX: usize = 4096;
const STUN_HEADER: usize = 20;
const CHANNEL_HEADER: usize = 4;
/// First byte from which on a message is ChannelData.
const CHANNELS: u8 = 0x40;

/// Reads one message, without the padding of ChannelData. Returns `None` at the end of the stream, and for a message that is
/// too large or neither STUN nor ChannelData.
pub(crate) async fn read_message(reader: &mut (impl AsyncRead + Unpin)) -> Option<Vec<u8>> {
    let mut head = [0; CHANNEL_HEADER];
    reader.read_exact(&mut head).await.ok()?;
    let length = usize::from(u16::from_be_bytes([head[2], head[3]]));
    let (bytes, padded) = match head[0] {
        0..CHANNELS => (STUN_HEADER + length, STUN_HEADER + length),
        CHANNELS..0x50 => (CHANNEL_HEADER + length, CHANNEL_HEADER + length.next_multiple_of(4)),
        _ => return None,
    };
    if padded > MESSAGE_BYTES_MAX {
        return None;
    }

    let mut message = vec![0; padded];
    message[..CHANNEL_HEADER].copy_from_slice(&head);
    reader.read_exact(&mut message[CHANNEL_HEADER..]).await.ok()?;
    message.truncate(bytes);
    Some(message)
}

/// The channel and the payload of ChannelData, without the padding that some clients also add to datagrams (RFC 8656 §12.5).
/// `None` for a STUN message, and for a datagram that is shorter than its length field says.
pub(crate) fn channel_data(message: &[u8]) -> Option<(u16, &[u8])> {
    let (head, rest) = message.split_at_checked(CHANNEL_HEADER)?;
    let payload = rest.get(..usize::from(u16::from_be_bytes([head[2], head[3]])))?;
    (head[0] >= CHANNELS).then(|| (u16::from_be_bytes([head[0], head[1]]), payload))
}

/// Appends ChannelData with its padding.
pub(crate) fn append_channel_data(out: &mut Vec<u8>, channel: u16, payload: &[u8]) {
    let Ok(length) = u16::try_from(payload.len()) else { return };
    out.extend_from_slice(&channel.to_be_bytes());
    out.extend_from_slice(&length.to_be_bytes());
    out.extend_from_slice(payload);
    out.resize(out.len() + payload.len().next_multiple_of(4) - payload.len(), 0);
}

/// Appends a Data indication.
pub(crate) fn append_data_indication(out: &mut Vec<u8>, peer: SocketAddr, payload: &[u8]) {
    let mut message = Message::new();
    message.typ = MessageType::new(METHOD_DATA, CLASS_INDICATION);
    message.write_header();
    add_address(&mut message, ATTR_XOR_PEER_ADDRESS, peer);
    message.add(ATTR_DATA, payload);
    out.extend_from_slice(&message.raw);
}

pub(crate) fn add_address(message: &mut Message, kind: AttrType, address: SocketAddr) {
    let address = XorMappedAddress { ip: address.ip(), port: address.port() };
    address.add_to_as(message, kind).expect("every address can be encoded");
}

pub(crate) fn address(message: &Message, kind: AttrType) -> Option<SocketAddr> {
    let mut address = XorMappedAddress::default();
    address.get_from_as(message, kind).ok()?;
    Some(SocketAddr::new(address.ip, address.port))
}

/// All addresses of this kind; `None` if one is malformed.
pub(crate) fn addresses(message: &Message, kind: AttrType) -> Option<Vec<SocketAddr>> {
    let attributes = message.attributes.0.iter().filter(|attribute| attribute.typ == kind);
    let read = |attribute: &RawAttribute| {
        // `XorMappedAddress` reads the first attribute of a message.
        let mut single = Message::new();
        single.transaction_id = message.transaction_id;
        single.attributes.0.push(attribute.clone());
        address(&single, kind)
    };
    attributes.map(read).collect()
}

pub(crate) fn text(message: &Message, kind: AttrType) -> Option<String> {
    String::from_utf8(message.get(kind).ok()?).ok()
}

/// Response to a request, without attributes.
pub(crate) fn response(request: &Message, class: MessageClass) -> Message {
    let mut response = Message::new();
    response.typ = MessageType::new(request.typ.method, class);
    response.transaction_id = request.transaction_id;
    response.write_header();
    response
}

pub(crate) fn add_error(message: &mut Message, code: u16, reason: &str) {
    let class = (code / 100) as u8;
    let number = (code % 100) as u8;
    message.add(ATTR_ERROR_CODE, &[&[0, 0, class, number], reason.as_bytes()].concat());
}

/// Adds MESSAGE-INTEGRITY if there is a key, and FINGERPRINT.
pub(crate) fn finish(mut message: Message, key: Option<&[u8]>, crypto: &dyn RTCCrypto) -> Vec<u8> {
    if let Some(key) = key {
        let integrity = MessageIntegrity::new_raw_integrity_with_provider(key, crypto);
        integrity.add_to(&mut message).expect("HMAC-SHA1 is supported");
    }
    FINGERPRINT.add_to(&mut message).expect("the message has no fingerprint yet");
    message.raw
}
