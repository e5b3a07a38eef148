//! Calls of the server API to a simulated room, as `room/command.rs` and `room/call_commit.rs` handle them.

use super::outputs::Output;
use super::room::Room;
use super::stage::Stage;
use super::{Replica, ReplicaStore};
use crate::calls::survey::HeldRoom;
use crate::calls::wire::{Attempt, HostReply, RoomAnswer, RoomCall};
use crate::room::server_api::CallProgress;
use starling_protocol::livekit as lk;
use starling_runtime::blob::Blob;
use std::time::Instant;

/// A call that sends a reliable message with this number to an identity that no client has.
#[must_use]
pub fn numbered_message(number: u64) -> RoomCall {
    RoomCall::SendData { packet: packet(number), channel: 0 }
}

/// The room's sid from the answer to [`RoomCall::Room`].
#[must_use]
pub fn room_sid(answer: RoomAnswer) -> Option<String> {
    answer.message::<lk::Room>().map(|room| room.sid)
}

fn packet(number: u64) -> Blob {
    let user = lk::UserPacket { payload: number.to_be_bytes().to_vec(), ..Default::default() };
    let (value, destination_identities) = (Some(lk::data_packet::Value::User(user)), vec!["nobody".to_owned()]);
    Blob::of(&lk::DataPacket { value, destination_identities, ..Default::default() })
}

impl Room {
    pub(super) fn call(&mut self, attempt: &Attempt, call: RoomCall, number: u64, now: Instant) {
        match self.state.handle_call(attempt, call, now) {
            CallProgress::Read(reply) => self.outputs.push(Output::CallReply { number, reply }),
            CallProgress::Changed(answer) => self.calls.push_back((None, number, answer)),
            // Simulated applications make no such calls.
            CallProgress::AwaitsParticipant { .. } | CallProgress::AwaitsClient => {}
        }
    }

    /// Sends the answers whose changes the standby has, and interrupts all calls of a room that has left or ended.
    pub(super) fn release_calls(&mut self) {
        let (version, replicated) = (self.replicator.version(), Some(self.replicator.replicated()));
        let is_over = self.state.closed || matches!(self.stage, Stage::Leaving { .. } | Stage::Gone { .. });
        self.calls.iter_mut().for_each(|(made, ..)| *made = made.or(Some(version)));
        while let Some((_, number, answer)) = self.calls.pop_front_if(|(made, ..)| is_over || *made <= replicated) {
            let reply = if is_over { HostReply::Interrupted } else { HostReply::Answered(answer) };
            self.outputs.push(Output::CallReply { number, reply });
        }
    }
}

impl Replica {
    /// Times that the document has the message of [`numbered_message`].
    #[must_use]
    pub fn count_message(&self, number: u64) -> usize {
        let payload = packet(number);
        self.document.reliable_messages.iter().filter(|message| message.payload == payload).count()
    }

    /// Whether the document has logged the call with this id.
    #[must_use]
    pub fn has_call(&self, id: &str) -> bool {
        self.document.calls.find(id).is_some()
    }
}

impl ReplicaStore {
    /// This store's part of the answer to a survey.
    #[must_use]
    pub fn held(&self, room: &str, now: Instant) -> Vec<HeldRoom> {
        self.replicas.held(Some(room), now)
    }
}
