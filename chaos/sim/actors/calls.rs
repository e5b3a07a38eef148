//! Calls of the server API that simulated applications make, and their traces in replicas.

use super::{Replica, ReplicaStore};
use starling_actor_types::blob::Blob;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_room_logic::{HeldRoom, RoomAnswer, RoomCall};
use std::collections::BTreeSet;
use std::time::Instant;

/// A call that sends a reliable message with this number to an identity that no client has.
#[must_use]
pub(crate) fn numbered_message(number: u64) -> RoomCall {
    RoomCall::SendData { packet: packet(number, &["nobody"]), channel: 0 }
}

/// A call that sends a reliable message with this number to everybody.
#[must_use]
pub(crate) fn message_to_all(number: u64) -> RoomCall {
    RoomCall::SendData { packet: packet(number, &[]), channel: 0 }
}

/// The room's sid from the answer to [`RoomCall::Room`].
#[must_use]
pub(crate) fn room_sid(answer: RoomAnswer) -> Option<String> {
    answer.message::<lk::Room>().map(|room| room.sid)
}

fn packet(number: u64, to: &[&str]) -> Blob {
    let user = lk::UserPacket { payload: number.to_be_bytes().to_vec(), ..Default::default() };
    let value = Some(lk::data_packet::Value::User(user));
    let destination_identities = to.iter().map(|to| (*to).to_owned()).collect();
    Blob::of(&lk::DataPacket { value, destination_identities, ..Default::default() })
}

impl Replica {
    /// Times that the document has the message of [`numbered_message`].
    #[must_use]
    pub(crate) fn count_message(&self, number: u64) -> usize {
        self.server_payloads().filter(|payload| *payload == number.to_be_bytes()).count()
    }

    /// Whether the document has a message of the server API more than once.
    #[must_use]
    pub(crate) fn has_repeated_message(&self) -> bool {
        let mut seen = BTreeSet::new();
        self.server_payloads().any(|payload| !seen.insert(payload))
    }

    /// The payloads of `SendData` calls. Two packets with one payload differ in their sequence numbers.
    fn server_payloads(&self) -> impl Iterator<Item = Vec<u8>> {
        let messages = self.document.reliable_messages.iter().filter(|message| message.sender.is_empty());
        messages.filter_map(|message| match message.payload.read::<lk::DataPacket>().ok()?.value? {
            lk::data_packet::Value::User(user) => Some(user.payload),
            _ => None,
        })
    }

    /// Whether the document has logged the call with this id.
    #[must_use]
    pub(crate) fn has_call(&self, id: &str) -> bool {
        self.document.calls.find(id).is_some()
    }
}

impl ReplicaStore {
    /// This store's part of the answer to a survey.
    #[must_use]
    pub(crate) fn held(&self, room: &RoomName, now: Instant) -> Vec<HeldRoom> {
        self.replicas.held(Some(room), now)
    }
}
