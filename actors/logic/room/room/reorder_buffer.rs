//! Restores the order of one sender's reliable messages. Its association keeps them in order except when the host changes:
//! then some arrive directly and some through the former host, which takes longer, or is paused. Receivers drop messages
//! that arrive after a later one.

use crate::input::RoomInput;
use crate::room::RoomState;
use crate::room::data::DropReason;
use crate::state::member::Member;
use crate::state::reorder_buffer::RELAYED_WAIT;
use prost::Message as _;
use starling_media_types::codec::Channel;
use std::collections::VecDeque;
use std::time::Instant;

impl RoomState {
    /// Forwards messages whose predecessor has arrived or is no longer waited for.
    pub(crate) fn forward_reordered(&mut self, sid: &str, now: Instant) {
        let next = |member: &mut Member| member.reorder_buffer.pop(member.reliable_sequence, now);
        while let Some(packet) = self.members.get_mut(sid).and_then(next) {
            DropReason::count(self.forward(sid, Channel::Reliable, packet, now));
        }
    }

    /// Forwards the messages of all participants that waited for those of a merged document.
    pub(super) fn forward_unblocked(&mut self, now: Instant) {
        for sid in self.members.select(|member| !member.reorder_buffer.waiting.is_empty()) {
            self.forward_reordered(&sid, now);
        }
    }

    /// Waits longer for missing messages of a participant, because the former host may still pass them on.
    pub(crate) fn await_relayed(&mut self, sid: &str, now: Instant) {
        if let Some(member) = self.members.get_mut(sid) {
            member.reorder_buffer.relayed_until = Some(now + RELAYED_WAIT);
        }
    }

    /// Forwards all waiting messages of a participant.
    pub(crate) fn flush_reorder_buffer(&mut self, sid: &str, now: Instant) {
        if self.members.get(sid).is_some_and(|member| member.reorder_buffer.deadline.is_some())
            && let Some(member) = self.members.get_mut(sid)
        {
            member.reorder_buffer.deadline = Some(now);
            self.forward_reordered(sid, now);
        }
    }

    /// Forwards the waiting messages of all participants whose earlier ones cannot come through a former host any more.
    pub(crate) fn flush_reorder_buffers(&mut self, now: Instant) {
        for sid in self.members.select(|member| member.reorder_buffer.relayed_until.is_none_or(|until| until <= now)) {
            self.flush_reorder_buffer(&sid, now);
        }
    }

    /// Removes all waiting messages, as the inputs with which they arrived.
    pub(crate) fn take_reordered(&mut self) -> VecDeque<RoomInput> {
        let mut inputs = VecDeque::new();
        for sid in self.members.select(|member| !member.reorder_buffer.waiting.is_empty()) {
            let Some(member) = self.members.get_mut(&sid) else { continue };
            member.reorder_buffer.deadline = None;
            for packet in std::mem::take(&mut member.reorder_buffer.waiting).into_values() {
                let payload = packet.encode_to_vec().into();
                inputs.push_back(RoomInput::Data {
                    sid: sid.clone(),
                    channel: Channel::Reliable,
                    payload,
                    credit: None,
                });
            }
        }

        inputs
    }
}
