//! Entry points for fuzzers. Each accepts any bytes and must return without a panic.

use crate::frame::{Encoding, decode_binary, decode_text, encode};
use crate::join::JoinParameters;
use crate::keys::KeyRing;
use crate::partial_message::PartialMessage;
use crate::token;
use std::collections::BTreeMap;

/// Decodes and encodes signalling frames in both encodings.
pub fn frames(data: &[u8]) {
    if let Ok(request) = decode_binary(data) {
        let bytes = prost::Message::encode_to_vec(&request);
        assert_eq!(
            decode_binary(&bytes).ok().map(|decoded_again| decoded_again.message.is_some()),
            Some(request.message.is_some())
        );
    }

    if let Ok(text) = std::str::from_utf8(data) {
        drop(decode_text(text));
    }
    drop(encode(&crate::response::EncodedResponse(data.to_vec().into()), Encoding::Text));
}

/// Parses `join_request` and the query of `/rtc`.
pub fn join_request(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    drop(JoinParameters::from_join_request(&text));
    drop(JoinParameters::from_wrapped(data));
    let query: BTreeMap<String, String> = text
        .split('&')
        .filter_map(|pair| pair.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    drop(JoinParameters::from_query(&query));
}

/// Reads the bytes of a WebSocket in one and in two parts, with the same result. The first byte is the length of the
/// first part.
pub fn partial_message(data: &[u8]) {
    let Some((cut, bytes)) = data.split_first() else { return };
    let (first, second) = bytes.split_at(bytes.len().min(usize::from(*cut)));
    let mut whole = PartialMessage::default();
    let mut parts = PartialMessage::default();
    whole.read(bytes);
    parts.read(first);
    parts.read(second);
    assert_eq!(whole, parts);
}

/// Verifies access tokens.
pub fn tokens(data: &[u8]) {
    let keys = KeyRing::single("devkey", "secret");
    drop(token::verify(&String::from_utf8_lossy(data), &keys, 1_800_000_000));
}
