//! The envelope of every message between two gateways. Its own fields never change; its content may differ between
//! versions. A message that cannot be decoded breaks neither the link nor the order of the others.

use crate::messaging::Topic;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The version of [`Content`] that this software writes.
pub(crate) const VERSION: u16 = 1;

/// The envelope of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Envelope {
    /// Version of `content`.
    pub(crate) version: u16,
    /// Number of the link, which both ends derive from their TLS session. So messages of an earlier link are
    /// recognised.
    pub(crate) link: u64,
    /// Sequence number of the message on its link, from 1; 0 = the message is not acknowledged and not ordered.
    pub(crate) seq: u64,
    /// All messages of the other direction up to this sequence number have been handled.
    pub(crate) ack: u64,
    /// Number of the call that this message makes; 0 = it is no call.
    pub(crate) call: u64,
    /// Number of the call that this message answers; 0 = it is no answer.
    pub(crate) answer: u64,
    /// [`Content`], encoded in that version.
    pub(crate) content: Bytes,
}

/// Content of an envelope. The names of the variants are part of the protocol.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Content {
    /// A message without an answer.
    Cast { topic: Topic, body: Bytes },
    /// A message whose sender waits for an answer for this long.
    Call { topic: Topic, timeout_ms: u32, body: Bytes },
    /// The answer to a call.
    Answer(AnswerBody),
    /// No content. Shows that the sender is alive, and carries the acknowledgement in the envelope.
    Ping,
    /// A part of another encoded `Content`.
    Part { offset: u32, total: u32, bytes: Bytes },
    /// A ping that a resting peer has to answer with a [`Content::Ping`]. Only on links of protocol version 2.
    Probe,
}

/// Answer to a call. The names of the variants are part of the protocol.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum AnswerBody {
    /// The call was carried out.
    Done(Bytes),
    /// The call could not be decoded.
    Unreadable { why: String },
    /// The call was not carried out, because too many others wait for an answer.
    Busy,
    /// The call was carried out, but its answer has too many bytes.
    TooLarge { bytes: usize },
}

/// Encodes a value as MessagePack.
pub(crate) fn encode<T: Serialize>(value: &T) -> Bytes {
    rmp_serde::to_vec(value).expect("these types always have a MessagePack form").into()
}

/// Decodes an envelope, but not its content.
pub(crate) fn decode_envelope(bytes: &[u8]) -> Result<Envelope, rmp_serde::decode::Error> {
    rmp_serde::from_slice(bytes)
}

/// Decodes the content of an envelope.
pub(crate) fn decode_content(bytes: &[u8]) -> Result<Content, rmp_serde::decode::Error> {
    rmp_serde::from_slice(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn only_the_envelope_of_a_later_version_is_decoded() {
        #[derive(Serialize)]
        enum Later {
            Teleport { place: u8 },
        }
        let content = encode(&Later::Teleport { place: 3 });
        let envelope = Envelope { version: 2, link: 9, seq: 1, ack: 0, call: 5, answer: 0, content };
        let read = decode_envelope(&encode(&envelope)).expect("envelopes of later versions have the same fields");
        assert_eq!(read, envelope);
        assert!(decode_content(&read.content).is_err());
    }

    #[test]
    fn envelopes_equal_those_of_released_nodes() {
        let call = Content::Call { topic: Topic(0x0200), timeout_ms: 900, body: Bytes::from_static(b"body") };
        let envelope =
            Envelope { version: VERSION, link: 9, seq: 3, ack: 2, call: 5, answer: 0, content: encode(&call) };
        let part = Content::Part { offset: 4, total: 9, bytes: Bytes::from_static(b"part") };
        let refused = Content::Answer(AnswerBody::Unreadable { why: "new".into() });
        assert_eq!(hex::encode(encode(&envelope)), "97010903020500c41381a443616c6c93cd0200cd0384c404626f6479");
        assert_eq!(hex::encode(encode(&part)), "81a450617274930409c40470617274");
        assert_eq!(hex::encode(encode(&refused)), "81a6416e7377657281aa556e7265616461626c6591a36e6577");
    }

    proptest! {
        #[test]
        fn random_bytes_do_not_panic_the_decoder(bytes in proptest::collection::vec(any::<u8>(), 0..256)) {
            let _ = decode_envelope(&bytes);
            let _ = decode_content(&bytes);
        }
    }
}
