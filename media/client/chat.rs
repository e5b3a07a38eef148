//! Chat messages on the reliable data channel, with the SDKs' resume protocol: messages stay in a buffer
//! until the server acknowledges them, and duplicates from a sender are dropped.

use prost::Message as _;
use starling_protocol::livekit::data_packet::Value;
use starling_protocol::livekit::{self as proto};
use std::collections::{BTreeMap, VecDeque};

/// Sent messages that are buffered for a resume.
const UNACKED_MAX: usize = 1_000;

/// Received message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChatMessage {
    /// Identity of the sender.
    pub sender: String,
    /// Content.
    pub payload: Vec<u8>,
    /// Messages of the sender between the previous one and this one, which have not arrived.
    pub skipped: u32,
}

/// Content of a data packet.
#[derive(Debug, PartialEq)]
pub(super) enum Received {
    Chat(ChatMessage),
    Dtmf(proto::SipDtmf),
    Call(proto::RpcRequest),
}

/// Chat state of one session.
#[derive(Debug, Default)]
pub(super) struct Chat {
    sequence: u32,
    /// Sent messages by sequence number, oldest first.
    unacked: VecDeque<(u32, Vec<u8>)>,
    /// True between the loss of the WebSocket and the open data channel of the resumed session: messages sent in
    /// between would go to the old SCTP association.
    is_paused: bool,
    /// Last received sequence number of each sender, by participant sid.
    pub(super) last_received: BTreeMap<String, u32>,
}

impl Chat {
    /// Creates a message; `None` if it has to wait for [`Chat::take_unacked`].
    pub(super) fn create(&mut self, identity: &str, payload: Vec<u8>) -> Option<Vec<u8>> {
        self.create_packet(identity, Value::User(proto::UserPacket { payload, ..Default::default() }))
    }

    /// The same for any kind of packet.
    pub(super) fn create_packet(&mut self, identity: &str, value: Value) -> Option<Vec<u8>> {
        self.sequence += 1;
        let packet = proto::DataPacket {
            participant_identity: identity.to_owned(),
            sequence: self.sequence,
            value: Some(value),
            ..Default::default()
        };

        let message = packet.encode_to_vec();
        if self.unacked.len() >= UNACKED_MAX {
            self.unacked.pop_front();
        }
        self.unacked.push_back((self.sequence, message.clone()));
        (!self.is_paused).then_some(message)
    }

    /// Holds new messages back: the WebSocket is closed, and the server may be gone.
    pub(super) fn pause(&mut self) {
        self.is_paused = true;
    }

    /// Drops the messages that the server has received, up to sequence number `last`.
    pub(super) fn acknowledge(&mut self, last: u32) {
        // A client that has taken a session over continues its numbers.
        self.sequence = self.sequence.max(last);
        self.unacked.retain(|(sequence, _)| *sequence > last);
        self.is_paused = true;
    }

    /// Messages that the server has not received; to be sent once the resumed session's data channel is open.
    pub(super) fn take_unacked(&mut self) -> Vec<Vec<u8>> {
        if !std::mem::take(&mut self.is_paused) {
            return Vec::new();
        }
        self.unacked.iter().map(|(_, message)| message.clone()).collect()
    }

    /// Last received sequence numbers for SyncState.
    pub(super) fn receive_states(&self) -> Vec<proto::DataChannelReceiveState> {
        let state = |(sid, last): (&String, &u32)| proto::DataChannelReceiveState {
            publisher_sid: sid.clone(),
            last_seq: *last,
        };
        self.last_received.iter().map(state).collect()
    }

    /// Decodes a message; `None` for duplicates, which SDKs hide too, and for other packets than those of users, keypads and callers.
    pub(super) fn receive(&mut self, message: &[u8]) -> Option<Received> {
        let packet = proto::DataPacket::decode(message).ok()?;
        let mut skipped = 0;
        if packet.sequence > 0 {
            let last = self.last_received.entry(packet.participant_sid).or_insert(packet.sequence - 1);
            skipped = packet.sequence.checked_sub(*last)?.checked_sub(1)?;
            *last = packet.sequence;
        }

        match packet.value? {
            Value::User(user) => Some(Received::Chat(ChatMessage {
                sender: packet.participant_identity,
                payload: user.payload,
                skipped,
            })),
            Value::SipDtmf(key) => Some(Received::Dtmf(key)),
            Value::RpcRequest(request) => Some(Received::Call(request)),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unacked_messages_are_resent_once_after_a_resume() {
        let mut chat = Chat::default();
        let sent: Vec<_> =
            (0..3).map(|number| chat.create("ada", vec![number]).expect("the chat is not paused")).collect();
        chat.pause();
        assert_eq!(chat.create("ada", vec![3]), None);

        chat.acknowledge(2);
        let again = chat.take_unacked();
        assert_eq!((again.len(), &again[0]), (2, &sent[2]));
        assert!(chat.take_unacked().is_empty());
        assert!(chat.create("ada", vec![4]).is_some());
    }

    #[test]
    fn a_repeated_message_is_dropped() {
        let mut ada = Chat::default();
        let mut bob = Chat::default();
        let first = ada.create("ada", vec![7]).expect("the chat is not paused");
        assert_eq!(
            bob.receive(&first),
            Some(Received::Chat(ChatMessage { sender: "ada".into(), payload: vec![7], skipped: 0 }))
        );
        assert_eq!(bob.receive(&first), None);
        assert_eq!(bob.receive_states()[0].last_seq, 1);
        assert_eq!(bob.receive(b"\xff\xff"), None);
    }

    #[test]
    fn only_messages_after_the_first_received_one_count_as_skipped() {
        let mut ada = Chat::default();
        let mut bob = Chat::default();
        let sent: Vec<_> = (0..6).filter_map(|number| ada.create("ada", vec![number])).collect();
        for (number, skipped) in [(2, 0), (5, 2)] {
            assert!(matches!(bob.receive(&sent[number]), Some(Received::Chat(it)) if it.skipped == skipped));
        }
    }
}
