//! A reliable message as room documents and the links between subrooms carry it.

use crate::continuity::position::{Cursor, Position};
use prost::Message;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use starling_actor_types::blob::Blob;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use std::borrow::Cow;
use std::ops::Deref;
use std::sync::Arc;

/// One reliable message. Clones share its content, since documents are cloned with hundreds of messages.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ReliableMessage(Arc<ReliableMessageBody>);

/// Content of a reliable message.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReliableMessageBody {
    /// Time of acceptance by this node's clock, in Unix milliseconds, from which the message ages.
    pub at_ms: i64,
    /// `PA_…`; empty for messages of the server API.
    pub sender: String,
    pub sequence: u32,
    #[serde(skip_serializing_if = "Blob::is_empty")]
    pub nonce: Blob,
    /// Recipients by identity and by sid. If both are empty, all participants.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub identities: Vec<ParticipantIdentity>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sids: Vec<String>,
    /// The encoded `lk::DataPacket` as it is sent to recipients.
    pub payload: Blob,
    /// Lossy messages have none.
    pub position: Option<Position>,
}

impl From<ReliableMessageBody> for ReliableMessage {
    fn from(words: ReliableMessageBody) -> Self {
        Self(Arc::new(words))
    }
}

impl Deref for ReliableMessage {
    type Target = ReliableMessageBody;

    fn deref(&self) -> &ReliableMessageBody {
        &self.0
    }
}

/// A lossy message is an array without field names, which is shorter.
impl Serialize for ReliableMessage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let ReliableMessageBody { at_ms, sender, sequence, nonce, identities, sids, payload, position: None } = &**self
        else {
            return self.0.as_ref().serialize(serializer);
        };
        (at_ms, sender, sequence, nonce, identities, sids, payload).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ReliableMessage {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        ReliableMessageBody::deserialize(deserializer).map(Self::from)
    }
}

impl ReliableMessage {
    /// Moves the message's time back.
    pub fn antedate(&mut self, ms: i64) {
        let words = Arc::make_mut(&mut self.0);
        words.at_ms = words.at_ms.saturating_sub(ms);
    }
}

/// The fields of `lk::DataPacket` by which clients recognise a repetition.
#[derive(Message)]
struct PacketNumber {
    #[prost(uint32, tag = "16")]
    sequence: u32,
    #[prost(string, tag = "17")]
    participant_sid: String,
}

/// Numbers a packet of the server by its position. To clients, each host looks like a hidden participant.
pub(crate) fn number_packet(packet: &mut lk::DataPacket, Position { origin, number }: Position) {
    packet.participant_sid = format!("PA_{origin:016x}");
    packet.sequence = u32::try_from(number).unwrap_or_default();
}

impl ReliableMessageBody {
    /// The sender and the sequence number that clients see, if the message has one.
    pub(crate) fn number(&self) -> Option<(Cow<'_, str>, u32)> {
        let (sender, sequence) = if self.sender.is_empty() {
            let number: PacketNumber = self.payload.read().ok()?;
            (number.participant_sid.into(), number.sequence)
        } else {
            (self.sender.as_str().into(), self.sequence)
        };
        (sequence > 0).then_some((sender, sequence))
    }

    /// Whether a sequence number or a nonce tells the message from its sender's others.
    pub(crate) fn has_name(&self) -> bool {
        self.sequence > 0 || !self.nonce.is_empty()
    }

    /// A message has two positions if its sender has repeated it at another host.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        if self.has_name() {
            self.sequence == other.sequence && self.sender == other.sender && self.nonce == other.nonce
        } else {
            self.payload == other.payload && (self.position == other.position || self.at_ms == other.at_ms)
        }
    }

    pub(crate) fn is_before(&self, cursor: &Cursor) -> bool {
        self.position.is_some_and(|position| cursor.has_passed(position))
    }

    /// Whether the message is for this participant.
    pub fn is_for(&self, sid: &str, identity: &ParticipantIdentity) -> bool {
        (self.identities.is_empty() && self.sids.is_empty())
            || self.identities.iter().any(|wanted| wanted == identity)
            || self.sids.iter().any(|wanted| wanted == sid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_actor_types::encoding::{decode, encode};

    #[test]
    fn a_message_is_decoded_with_and_without_field_names() {
        #[derive(Serialize)]
        struct Named {
            sender: &'static str,
            sequence: u32,
            payload: Blob,
        }

        let sender = "PA_a";
        let sequence = 7;
        let payload = Blob::from(vec![1, 2]);
        let words = ReliableMessageBody {
            sender: sender.into(),
            sequence,
            payload: payload.clone(),
            ..ReliableMessageBody::default()
        };

        let message = ReliableMessage::from(words);
        let named = encode(&Named { sender, sequence, payload }).unwrap();
        let short = encode(&message).unwrap();
        assert_eq!((decode(&named).as_ref(), decode(&short).as_ref()), (Ok(&message), Ok(&message)));
        assert!(short.len() < named.len(), "{} bytes, and {} with names", short.len(), named.len());
    }
}
