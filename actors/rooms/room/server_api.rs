//! Calls of the server API: performs each once, and logs the changes with their answers.

use crate::calls::call_log::{CallLog, LoggedCall};
use crate::calls::wire::{Attempt, CallRefusal, HostReply, RoomAnswer, RoomCall};
use crate::replication::wire::CHANNELS;
use crate::room::state::RoomState;
use prost::Message;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::token::Claims;
use starling_runtime::blob::Blob;
use starling_runtime::encoding::{decode, encode};
use std::time::Instant;

/// Result of a call in the room.
#[derive(Debug, PartialEq)]
pub(crate) enum CallProgress {
    /// The reply, which depends on no change.
    Read(HostReply),
    /// The answer, which waits until the standby has the room's changes.
    Changed(RoomAnswer),
    /// The change is complete once this participant's actor has handled the room's messages. [`RoomState::log_call`] follows.
    AwaitsParticipant { sid: String, answer: RoomAnswer },
    /// The answer follows as [`RoomEffect::RpcFinished`](crate::room::state::RoomEffect::RpcFinished).
    AwaitsClient,
}

impl RoomState {
    /// Performs a call, unless an earlier attempt has.
    pub(crate) fn handle_call(&mut self, attempt: &Attempt, call: RoomCall, now: Instant) -> CallProgress {
        if call.only_reads() {
            return CallProgress::Read(HostReply::Answered(self.read(&call)));
        }
        if let Some(progress) = self.recognize(attempt, &call, now) {
            return progress;
        }
        let awaited = match &call {
            RoomCall::MuteTrack { identity, .. } | RoomCall::UpdateParticipant { identity, .. } => {
                self.identities.get(identity).cloned()
            }
            _ => None,
        };
        let answer = match self.change(&attempt.id, call, now) {
            Ok(Some(answer)) => answer,
            Ok(None) => return CallProgress::AwaitsClient,
            Err(refusal) => RoomAnswer::Refused(refusal),
        };
        // Many requests of meeting pages only read, and their replies can be large.
        let has_changes = !self.changes.is_clean() || self.meeting.has_changes();
        if !answer.is_done() || (matches!(answer, RoomAnswer::Meeting(_)) && !has_changes) {
            return CallProgress::Read(HostReply::Answered(answer));
        }
        if let Some(sid) = awaited {
            return CallProgress::AwaitsParticipant { sid, answer };
        }
        self.log_call(attempt.id.clone(), &answer, now);
        CallProgress::Changed(answer)
    }

    /// The result of a call that must not be performed again.
    fn recognize(&self, attempt: &Attempt, call: &RoomCall, now: Instant) -> Option<CallProgress> {
        if self.awaits_client(&attempt.id) {
            return Some(CallProgress::AwaitsClient);
        }
        let forgotten = CallProgress::Read(HostReply::Forgotten);
        if let Some(logged) = self.calls.find(&attempt.id) {
            return Some(decode(&logged.answer.bytes()).map_or(forgotten, CallProgress::Changed));
        }
        let first_ms = self.calendar.unix_ms(now) - i64::from(attempt.repeats_after_ms?);
        // A younger room may be the successor of one that applied the call.
        let is_new = self.calls.reaches_back_to(first_ms) && self.room.creation_time_ms <= first_ms;
        (!is_new && !call.is_idempotent()).then_some(forgotten)
    }

    /// Logs a change with its answer.
    pub(crate) fn log_call(&mut self, id: String, answer: &RoomAnswer, now: Instant) {
        // An answer that cannot be encoded cannot be sent to another node either.
        let answer = encode(answer).map(Blob::from).unwrap_or_default();
        self.log(LoggedCall { id, at_ms: self.calendar.unix_ms(now), answer, awaits: None });
    }

    pub(crate) fn log(&mut self, call: LoggedCall) {
        self.changes.add_call(call.clone());
        self.calls.push(call);
    }

    /// Continues the log of the previous host, and its remote procedure calls.
    pub(crate) fn restore_calls(&mut self, calls: CallLog, is_complete: bool, now: Instant) {
        self.calls = calls.restored(is_complete, self.calendar.unix_ms(now));
        self.restore_server_calls(now);
    }

    fn read(&self, call: &RoomCall) -> RoomAnswer {
        match call {
            RoomCall::Room => RoomAnswer::Is(Blob::of(&self.room)),
            RoomCall::Participants => {
                RoomAnswer::Is(Blob::of(&lk::ListParticipantsResponse { participants: self.participants(None) }))
            }
            RoomCall::Participant { identity } => RoomAnswer::of(self.participants(Some(identity)).pop()),
            RoomCall::Dispatches { id } => {
                RoomAnswer::Is(Blob::of(&lk::ListAgentDispatchResponse { agent_dispatches: self.dispatches(id) }))
            }
            RoomCall::MayWrite { identity } => {
                let member = self.identities.get(identity).and_then(|sid| self.members.get(sid));
                RoomAnswer::done(member.is_some_and(|member| member.permission.can_publish_data))
            }
            // The media workers answer `Quality`.
            _ => RoomAnswer::Refused(CallRefusal::Unreadable),
        }
    }

    /// Applies a change. Returns `None` if a participant's client answers it.
    fn change(&mut self, id: &str, call: RoomCall, now: Instant) -> Result<Option<RoomAnswer>, CallRefusal> {
        Ok(Some(match call {
            RoomCall::Create { request, .. } => RoomAnswer::Is(Blob::of(&self.create(read(&request)?, now))),
            RoomCall::UpdateMetadata { metadata } => RoomAnswer::Is(Blob::of(&self.update_room_metadata(metadata))),
            RoomCall::Delete | RoomCall::Close => {
                self.close(DisconnectReason::RoomDeleted, Action::Disconnect, now);
                RoomAnswer::Done
            }
            RoomCall::SendData { packet, channel } => {
                let packet = read(&packet)?;
                let channel = *CHANNELS.get(usize::from(channel)).ok_or(CallRefusal::Unreadable)?;
                self.observe_server_message(&packet, channel, now);
                self.send_data_once(id, &packet, channel, now);
                RoomAnswer::Done
            }
            RoomCall::PerformRpc { request, .. } => {
                return Ok((!self.perform_rpc(id, read(&request)?, now)).then_some(RoomAnswer::Nothing));
            }
            RoomCall::Record { info, reuse } => {
                let info: lk::EgressInfo = read(&info)?;
                let running =
                    self.recordings.values().find(|running| reuse && running.request == info.request).cloned();
                let info = running.or_else(|| self.request_recording(info, now));
                RoomAnswer::Is(Blob::of(&info.ok_or(CallRefusal::TooMany)?))
            }
            RoomCall::OrderRecording { id, order } => RoomAnswer::done(self.order_recording(&id, order, now)),
            RoomCall::CreateDispatch { request } => {
                RoomAnswer::Is(Blob::of(&self.create_dispatch(read(&request)?, now).ok_or(CallRefusal::TooMany)?))
            }
            RoomCall::DeleteDispatch { id } => RoomAnswer::of(self.delete_dispatch(&id, now)),
            RoomCall::Meeting { from, path, body } => {
                self.meeting_request(&from, &path, &body.bytes(), now).map_or(RoomAnswer::Nothing, RoomAnswer::Meeting)
            }
            RoomCall::Reserve { identity, takes_place, participant } => {
                self.reserve(identity, takes_place, now)?;
                if let Some(Ok(info)) = participant.map(|info| info.read()) {
                    self.keep_omitted_values(&info, &Claims::default(), now);
                }
                RoomAnswer::Done
            }
            RoomCall::CancelReservation { identity } => {
                self.end_reservation(&identity);
                RoomAnswer::Done
            }
            call => self.change_participant(call, now)?,
        }))
    }

    fn change_participant(&mut self, call: RoomCall, now: Instant) -> Result<RoomAnswer, CallRefusal> {
        Ok(match call {
            RoomCall::UpdateParticipant { identity, name, metadata, attributes, permission } => {
                let permission = permission.as_ref().map(read).transpose()?;
                RoomAnswer::of(self.update_participant(&identity, name, metadata, attributes, permission, now))
            }
            RoomCall::MuteTrack { identity, track_sid, muted } => {
                RoomAnswer::of(self.mute_track(&identity, &track_sid, muted))
            }
            RoomCall::RemoveParticipant { identity } | RoomCall::Disconnect { identity } => {
                let Some(sid) = self.identities.get(&identity).cloned() else { return Ok(RoomAnswer::Nothing) };
                self.disconnect(&sid, DisconnectReason::ParticipantRemoved, Action::Disconnect, now);
                RoomAnswer::Done
            }
            RoomCall::UpdateSubscriptions { identity, request } => {
                let Some(sid) = self.identities.get(&identity).cloned() else { return Ok(RoomAnswer::Nothing) };
                self.update_subscription(&sid, &read(&request)?, now);
                RoomAnswer::Done
            }
            RoomCall::MoveParticipant { identity, room } => {
                RoomAnswer::done(self.move_participant(&identity, read(&room)?, now))
            }
            RoomCall::ForwardParticipant { identity, .. } if !self.identities.contains_key(&identity) => {
                RoomAnswer::Nothing
            }
            RoomCall::ForwardParticipant { identity, room } => {
                self.forward_participant(&identity, room).then_some(RoomAnswer::Done).ok_or(CallRefusal::TooMany)?
            }
            call => self.read(&call),
        })
    }
}

fn read<M: Message + Default>(blob: &Blob) -> Result<M, CallRefusal> {
    blob.read().map_err(|_| CallRefusal::Unreadable)
}
