//! Responses to clients in protobuf's encoding. A room encodes an update once for all its receivers, and each participant once for all
//! updates; relays and WebSockets pass the bytes on without decoding them.

use crate::livekit as lk;
use lk::signal_response::Message;
use prost::Message as _;
use prost::bytes::Bytes;
use prost::encoding::{WireType, decode_key, encode_key, encode_varint, encoded_len_varint, key_len};
use std::fmt;

// Field numbers of `SignalResponse`.
const JOIN: u32 = 1;
const UPDATE: u32 = 5;
const LEAVE: u32 = 8;
const PONGS: [u32; 2] = [18, 20];
/// Field number of `JoinResponse.other_participants`.
const OTHER_PARTICIPANTS: u32 = 3;
/// Field number of `ParticipantUpdate.participants`.
const PARTICIPANTS: u32 = 1;

/// An encoded `SignalResponse`. Clones share the bytes.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct EncodedResponse(pub Bytes);

/// A join response without the other participants, which decoding skips.
#[derive(prost::Message)]
struct OwnJoin {
    #[prost(message, optional, tag = "1")]
    join: Option<OwnParticipant>,
}

#[derive(prost::Message)]
struct OwnParticipant {
    #[prost(message, optional, tag = "2")]
    participant: Option<lk::ParticipantInfo>,
}

impl From<Message> for EncodedResponse {
    fn from(message: Message) -> Self {
        Self(lk::SignalResponse { message: Some(message) }.encode_to_vec().into())
    }
}

impl EncodedResponse {
    /// A join response with these encoded `ParticipantInfo`s as the other participants.
    #[must_use]
    pub fn join(response: &lk::JoinResponse, others: &[&[u8]]) -> Self {
        Self::with_list(JOIN, &response.encode_to_vec(), OTHER_PARTICIPANTS, others)
    }

    /// An update with these encoded `ParticipantInfo`s.
    #[must_use]
    pub fn update(participants: &[&[u8]]) -> Self {
        Self::with_list(UPDATE, &[], PARTICIPANTS, participants)
    }

    fn with_list(field: u32, other_fields: &[u8], list_field: u32, list: &[&[u8]]) -> Self {
        let size = |field: u32, bytes: usize| key_len(field) + encoded_len_varint(bytes as u64) + bytes;
        let length = other_fields.len() + list.iter().map(|item| size(list_field, item.len())).sum::<usize>();
        let mut bytes = Vec::with_capacity(size(field, length));
        encode_key(field, WireType::LengthDelimited, &mut bytes);
        encode_varint(length as u64, &mut bytes);
        bytes.extend_from_slice(other_fields);

        for item in list {
            encode_key(list_field, WireType::LengthDelimited, &mut bytes);
            encode_varint(item.len() as u64, &mut bytes);
            bytes.extend_from_slice(item);
        }

        Self(bytes.into())
    }

    /// Decodes the message; `None` if it is malformed or of a later protocol version.
    #[must_use]
    pub fn message(&self) -> Option<Message> {
        lk::SignalResponse::decode(&self.0[..]).ok()?.message
    }

    /// The request to leave, if this is one.
    #[must_use]
    pub fn leave(&self) -> Option<lk::LeaveRequest> {
        let Message::Leave(leave) = self.is(LEAVE).then(|| self.message())?? else { return None };
        Some(leave)
    }

    /// The sid of the participant that joins, if this is a join response.
    #[must_use]
    pub fn joined_sid(&self) -> Option<String> {
        Some(OwnJoin::decode(&self.0[..]).ok()?.join?.participant?.sid)
    }

    /// Whether this is an update of participants.
    #[must_use]
    pub fn is_update(&self) -> bool {
        self.is(UPDATE)
    }

    /// Whether this answers a ping.
    #[must_use]
    pub fn is_pong(&self) -> bool {
        PONGS.iter().any(|field| self.is(*field))
    }

    fn is(&self, field: u32) -> bool {
        decode_key(&mut &self.0[..]).is_ok_and(|(first, _)| first == field)
    }
}

impl fmt::Debug for EncodedResponse {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message().fmt(formatter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_of_encoded_participants_decode_as_livekits_messages() {
        let info = |sid: &str| lk::ParticipantInfo { sid: sid.into(), metadata: sid.repeat(50), ..Default::default() };
        let others = vec![info("PA_a"), lk::ParticipantInfo::default(), info("PA_b")];
        let encoded: Vec<Vec<u8>> = others.iter().map(prost::Message::encode_to_vec).collect();
        let list: Vec<&[u8]> = encoded.iter().map(Vec::as_slice).collect();
        let own = lk::JoinResponse { participant: Some(info("PA_me")), ping_interval: 2, ..Default::default() };

        let join = EncodedResponse::join(&own, &list);
        assert_eq!(join.message(), Some(Message::Join(lk::JoinResponse { other_participants: others.clone(), ..own })));
        assert_eq!(join.joined_sid().as_deref(), Some("PA_me"));

        let update = EncodedResponse::update(&list);
        assert_eq!(update, Message::Update(lk::ParticipantUpdate { participants: others }).into());
        assert!(update.is_update() && !update.is_pong() && update.leave().is_none() && update.joined_sid().is_none());

        let leave = lk::LeaveRequest { action: 1, ..Default::default() };
        assert_eq!(EncodedResponse::from(Message::Leave(leave.clone())).leave(), Some(leave));
        let pongs = [Message::Pong(0), Message::PongResp(lk::Pong::default())];
        assert!(pongs.map(EncodedResponse::from).iter().all(EncodedResponse::is_pong));
    }
}
