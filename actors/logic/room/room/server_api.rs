//! Calls of the server API: performs each once, and logs the changes with their answers.

use crate::calls::call_log::LoggedCall;
use crate::calls::wire::{Attempt, CallRefusal, HostReply, RoomAnswer, RoomCall};
use crate::continuity::wire::CHANNELS;
use crate::endpoint::Endpoint;
use crate::endpoint::message::ToEndpoint;
use crate::permission;
use crate::room::RoomState;
use crate::state::member::Member;
use prost::Message;
use starling_actor_types::blob::Blob;
use starling_actor_types::encoding::decode;
use starling_media_types::codec::Channel;
use starling_meeting::method::InternalMethod;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::token::Claims;
use starling_protocol::{ParticipantIdentity, Realm};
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
    /// A client answers; see [`RoomState::take_finished_rpcs`].
    AwaitsClient,
}

impl RoomState {
    /// Performs a call, unless an earlier attempt has.
    pub(crate) fn handle_call(&mut self, attempt: &Attempt, call: RoomCall, now: Instant) -> CallProgress {
        if self.lacks_members_for(&call) && self.logged(&attempt.id, &call).is_none() {
            return CallProgress::Read(HostReply::NotHere);
        }

        let delegation = self.delegation(&call);
        if call.only_reads() {
            let answer = delegation.unwrap_or_else(|| self.read(&call).unwrap_or_else(RoomAnswer::Refused));
            return CallProgress::Read(HostReply::Answered(answer));
        }
        if let Some(progress) = self.recognize(attempt, &call, now) {
            return progress;
        }

        match delegation {
            // A repetition has to reach the same subroom, although the participant may have left by then.
            Some(answer @ RoomAnswer::Delegated(_)) if !call.is_idempotent() => {
                // The subroom's report of the removal would come after the answer, and can be lost.
                if let RoomCall::RemoveParticipant { identity } | RoomCall::Disconnect { identity } = &call
                    && let Some(sid) = self.members.sid_of(identity).cloned()
                {
                    self.remove_person(&sid, now);
                    self.apply_meeting_effects(now);
                }
                self.log_call(attempt.id.clone(), &answer, now);
                return CallProgress::Changed(answer);
            }
            Some(answer) => return CallProgress::Read(HostReply::Answered(answer)),
            None => {}
        }

        let awaited = match &call {
            RoomCall::MuteTrack(lk::MuteRoomTrackRequest { identity, .. })
            | RoomCall::UpdateParticipant(lk::UpdateParticipantRequest { identity, .. }) => {
                self.members.sid_of(ParticipantIdentity::from_ref(identity)).cloned()
            }
            _ => None,
        };

        let is_rpc = matches!(call, RoomCall::PerformRpc { .. });
        let answer = self.change(&attempt.id, call, now).unwrap_or_else(RoomAnswer::Refused);
        if is_rpc && answer.is_done() {
            return CallProgress::AwaitsClient;
        }

        // Many requests of meeting pages only read, and their replies can be large.
        if !answer.is_done() || (matches!(answer, RoomAnswer::Meeting(_)) && !self.has_changes()) {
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
        if let Some(logged) = self.logged(&attempt.id, call) {
            return Some(decode(&logged.answer.bytes()).map_or(forgotten, CallProgress::Changed));
        }

        let first_ms = self.calendar.unix_ms(now) - i64::from(attempt.repeats_after_ms?);
        // A younger room may be the successor of one that applied the call.
        let is_new = self.log.calls().reaches_back_to(first_ms) && self.room.creation_time_ms <= first_ms;
        (!is_new && !call.is_idempotent()).then_some(forgotten)
    }

    /// An earlier attempt of the call with this id, if the room has its change.
    pub(crate) fn logged(&self, id: &str, call: &RoomCall) -> Option<&LoggedCall> {
        self.log.calls().find(id).filter(|logged| !logged.is_merged || call.survives_merge())
    }

    /// Logs a change with its answer.
    pub(crate) fn log_call(&mut self, id: String, answer: &RoomAnswer, now: Instant) {
        self.log.log_answer(id, answer, self.calendar.unix_ms(now));
    }

    pub(crate) fn awaits_client(&self, call: &str) -> bool {
        self.server_calls.awaits_client(call)
    }

    pub(crate) fn take_finished_rpcs(&mut self) -> Vec<(String, lk::RpcResponse)> {
        self.server_calls.take_finished()
    }

    pub(super) fn perform_rpc(
        &mut self,
        call: &str,
        request: lk::PerformRpcRequest,
        now: Instant,
    ) -> Result<(), CallRefusal> {
        let sid = self.sid(ParticipantIdentity::from_ref(&request.destination_identity))?;
        self.require_sdk(ParticipantIdentity::from_ref(&request.destination_identity))?;
        if let Some(callee) = self.members.get(&sid)
            && let Some(packet) = self.server_calls.start(&mut self.log, call, callee, request, now)
        {
            // Like other reliable messages, it reaches a client whose connection arrives here a moment after the room.
            self.send_data_once(&packet.participant_identity, &packet, Channel::Reliable, now);
        }
        Ok(())
    }

    fn read(&self, call: &RoomCall) -> Result<RoomAnswer, CallRefusal> {
        Ok(match call {
            RoomCall::Room => RoomAnswer::of(&self.info()),
            RoomCall::Participants => {
                let participants = self.members.everybody().map(|member| member.info.clone()).collect();
                RoomAnswer::of(&lk::ListParticipantsResponse { participants })
            }
            RoomCall::Participant { identity } => RoomAnswer::of(&self.participant(identity)?.info),
            RoomCall::Dispatches { id } => {
                let agent_dispatches = self.room.agents.dispatches(id, &self.info(), &self.members);
                RoomAnswer::of(&lk::ListAgentDispatchResponse { agent_dispatches })
            }
            RoomCall::MayWrite { identity } => RoomAnswer::done(self.files().may_upload(identity)?),
            RoomCall::Meeting { method, body, .. } if *method == InternalMethod::Standing => {
                RoomAnswer::Meeting(self.standing(&body.bytes()))
            }
            // The media workers answer `Quality`.
            _ => return Err(CallRefusal::Unreadable),
        })
    }

    /// Applies the change of the call with this id.
    fn change(&mut self, id: &str, call: RoomCall, now: Instant) -> Result<RoomAnswer, CallRefusal> {
        let changed = match &call {
            RoomCall::MuteTrack(lk::MuteRoomTrackRequest { identity, .. })
            | RoomCall::UpdateParticipant(lk::UpdateParticipantRequest { identity, .. })
            | RoomCall::UpdateSubscriptions(lk::UpdateSubscriptionsRequest { identity, .. }) => {
                Some(ParticipantIdentity::from_ref(identity))
            }
            RoomCall::MoveParticipant { identity, .. } => Some(identity),
            _ => None,
        };

        if let Some(identity) = changed {
            if matches!(self.participant(identity)?.endpoint, Endpoint::Forwarded { .. }) {
                return Err(CallRefusal::Forwarded);
            }
            if matches!(call, RoomCall::UpdateSubscriptions(_) | RoomCall::MoveParticipant { .. }) {
                self.require_sdk(identity)?;
            }
        }

        match call {
            RoomCall::Create { .. } if self.excludes(Some(Realm::Application)) => return Err(CallRefusal::OtherRealm),
            RoomCall::Create { request, .. } => return Ok(RoomAnswer::of(&self.create(&read(&request)?, now))),
            RoomCall::UpdateMetadata(request) => {
                return Ok(RoomAnswer::of(&self.update_room_metadata(request.metadata)));
            }
            RoomCall::MuteTrack(request) => return Ok(RoomAnswer::of(&self.mute_track(request)?)),
            RoomCall::UpdateParticipant(request) => return Ok(RoomAnswer::of(&self.update_participant(request, now)?)),
            RoomCall::Record { info, reuse } => {
                let info: lk::EgressInfo = read(&info)?;
                let running = self.room.recordings.running().values().find(|it| reuse && it.request == info.request);
                let info = running.cloned().or_else(|| self.with_recordings(now, |it, cx| it.request(info, cx)));
                return Ok(RoomAnswer::of(&info.ok_or(CallRefusal::TooMany)?));
            }
            RoomCall::OrderRecording { id, order } => {
                return self.with_recordings(now, |it, cx| it.order(&id, order, cx)).map(RoomAnswer::done);
            }
            RoomCall::CreateDispatch { request } => {
                let request = read(&request)?;
                let dispatch = self.with_agents(now, |it, cx| it.create_dispatch(request, cx));
                return Ok(RoomAnswer::of(&dispatch.ok_or(CallRefusal::TooMany)?));
            }
            RoomCall::DeleteDispatch { id } => {
                let dispatch = self.with_agents(now, |it, cx| it.delete_dispatch(&id, cx));
                return Ok(RoomAnswer::of(&dispatch.ok_or(CallRefusal::NoDispatch)?));
            }
            RoomCall::Meeting { from, method, body } => {
                return self
                    .meeting_request(&from, &method, &body.bytes(), now)
                    .map(RoomAnswer::Meeting)
                    .ok_or(CallRefusal::NoParticipant);
            }
            RoomCall::Delete | RoomCall::Close => self.close(DisconnectReason::RoomDeleted, Action::Disconnect, now),
            RoomCall::SendData { packet, channel } => {
                let packet = read(&packet)?;
                let channel = *CHANNELS.get(usize::from(channel)).ok_or(CallRefusal::Unreadable)?;
                self.observe_server_message(&packet, channel, now);
                self.send_data_once(id, &packet, channel, now);
            }
            RoomCall::PerformRpc { request, .. } => self.perform_rpc(id, read(&request)?, now)?,
            RoomCall::RemoveParticipant { identity } | RoomCall::Disconnect { identity } => {
                self.disconnect(&self.sid(&identity)?, DisconnectReason::ParticipantRemoved, Action::Disconnect, now);
            }
            RoomCall::UpdateSubscriptions(lk::UpdateSubscriptionsRequest {
                identity,
                track_sids,
                subscribe,
                participant_tracks,
                ..
            }) => {
                self.update_subscription(
                    &self.sid(ParticipantIdentity::from_ref(&identity))?,
                    &lk::UpdateSubscription { track_sids, subscribe, participant_tracks },
                    now,
                );
            }
            RoomCall::MoveParticipant { identity, room } => {
                let sid = self.sid(&identity)?;
                self.to(&sid, ToEndpoint::MoveToRoom(Box::new(read(&room)?)));
                self.remove(&sid, DisconnectReason::Migration, now);
            }
            RoomCall::ForwardParticipant { identity, room } => self.forward_participant(&identity, room)?,
            RoomCall::Reserve { identity, takes_place, participant } => {
                self.reserve(identity, takes_place, now)?;
                if let Some(Ok(info)) = participant.map(|info| info.read()) {
                    self.room.omitted_values.keep(&info, &Claims::default(), self.calendar.unix_ms(now));
                }
            }
            RoomCall::CancelReservation { identity } => self.end_reservation(&identity),
            call => return self.read(&call),
        }

        Ok(RoomAnswer::Done)
    }

    /// Has a participant's endpoint mute or unmute a track. Returns the track as it will be.
    pub(super) fn mute_track(&mut self, request: lk::MuteRoomTrackRequest) -> Result<lk::TrackInfo, CallRefusal> {
        let lk::MuteRoomTrackRequest { identity, track_sid, muted, .. } = request;
        let member = self.participant(ParticipantIdentity::from_ref(&identity))?;
        let mut info = member.tracks().get(&track_sid).ok_or(CallRefusal::NoTrack)?.facts.info.clone();

        // An encoder cannot unmute itself.
        let is_ingress = member.info.kind() == lk::participant_info::Kind::Ingress;
        if info.muted && !muted && !is_ingress && !self.config.room.enable_remote_unmute {
            return Err(CallRefusal::UnmuteDisabled);
        }

        let is_forbidden = member.info.attributes.contains_key(permission::MUTED_ATTRIBUTE);
        info.muted = muted || (is_forbidden && info.r#type() == lk::TrackType::Audio);
        self.to(&member.info.sid.clone(), ToEndpoint::MuteTrack { track_sid, muted });
        Ok(info)
    }

    fn participant(&self, identity: &ParticipantIdentity) -> Result<&Member, CallRefusal> {
        self.members.by_identity(identity).ok_or(CallRefusal::NoParticipant)
    }

    pub(super) fn require_sdk(&self, identity: &ParticipantIdentity) -> Result<(), CallRefusal> {
        let member = self.participant(identity)?;
        let is_stream = member.info.kind() == lk::participant_info::Kind::Ingress
            && member.info.attributes.contains_key("ingress.ingressID");
        if is_stream || member.session().is_some_and(|session| session.record.has_fixed_address) {
            Err(CallRefusal::NoSdk)
        } else {
            Ok(())
        }
    }

    pub(super) fn sid(&self, identity: &ParticipantIdentity) -> Result<String, CallRefusal> {
        Ok(self.participant(identity)?.info.sid.clone())
    }
}

fn read<M: Message + Default>(blob: &Blob) -> Result<M, CallRefusal> {
    blob.read().map_err(|_| CallRefusal::Unreadable)
}
