//! `livekit.RoomService`: rooms, participants and their tracks.

use super::agent_dispatch::check_agent;
use super::call::Call;
use super::error::{Code, TwirpError};
use crate::http::door::standing::standing_of_target;
use crate::http::state::HttpState;
use axum::response::Response;
use prost::Message;
use starling_access::{Action, Caller, Object};
use starling_audit::{AuditAction, AuditEvent};
use starling_node::Rooms;
use starling_node::{RoomAnswer, RoomCall, Transfer};
use starling_protocol::limits::{Limits, TOKEN_LEEWAY_SECONDS};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::rpc_response;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_revocation::Revocation;
use starling_room_logic::{CallRefusal, attributes_bytes};
use starling_runtime::blob::Blob;

/// Length of a nonce, if there is one: a UUID.
const NONCE_BYTES: usize = 16;
/// Largest payload of a remote procedure call: LiveKit's limit.
const RPC_PAYLOAD_BYTES_MAX: usize = 15_360;
/// Time for the response to a remote procedure call if the request has none, in milliseconds.
const RPC_TIMEOUT_MS: u32 = 10_000;
const RPC_TIMEOUT_MAX_MS: u32 = 600_000;
/// Larger values of `revoke_token_ts` are milliseconds, and would revoke all future tokens as well.
const REVOKE_TOKEN_TS_MAX: i64 = 100_000_000_000;
/// The attributes of others that the controls of a host change.
const HOST_ATTRIBUTES: [&str; 3] = ["starling.hand", "starling.spotlight", "starling.ask_unmute"];

/// Carries out a call.
pub(super) async fn serve(
    state: &HttpState,
    rooms: &Rooms,
    caller: &Caller,
    method: &str,
    call: &Call,
) -> Result<Response, TwirpError> {
    let service = RoomService { state, rooms, limits: &state.limits.get(), caller, may_unmute: state.may_unmute };
    match method {
        "CreateRoom" => Ok(call.answer(&service.create_room(call.read()?).await?)),
        "ListRooms" => Ok(call.answer(&service.list_rooms(call.read()?).await?)),
        "DeleteRoom" => Ok(call.answer(&service.delete_room(&call.read()?).await?)),
        "ListParticipants" => Ok(call.answer(&service.list_participants(&call.read()?).await?)),
        "GetParticipant" => Ok(call.answer(&service.get_participant(call.read()?).await?)),
        "RemoveParticipant" => Ok(call.answer(&service.remove_participant(call.read()?).await?)),
        "ForwardParticipant" => Ok(call.answer(&service.forward_participant(call.read()?).await?)),
        "MoveParticipant" => Ok(call.answer(&service.move_participant(call.read()?).await?)),
        "MutePublishedTrack" => Ok(call.answer(&service.mute_published_track(call.read()?).await?)),
        "UpdateParticipant" => Ok(call.answer(&service.update_participant(call.read()?).await?)),
        "UpdateSubscriptions" => Ok(call.answer(&service.update_subscriptions(call.read()?).await?)),
        "SendData" => Ok(call.answer(&service.send_data(call.read()?).await?)),
        "PerformRpc" => Ok(call.answer(&service.perform_rpc(call.read()?).await?)),
        "UpdateRoomMetadata" => Ok(call.answer(&service.update_room_metadata(call.read()?).await?)),
        _ => Err(TwirpError::new(Code::Unimplemented, format!("{method} is not supported"))),
    }
}

struct RoomService<'a> {
    state: &'a HttpState,
    rooms: &'a Rooms,
    limits: &'a Limits,
    caller: &'a Caller,
    /// `room.enable_remote_unmute`.
    may_unmute: bool,
}

/// # Errors
/// The text is longer than the limit; 0 = no limit.
pub(super) fn check_length(what: &str, bytes: usize, limit: u32) -> Result<(), TwirpError> {
    if limit == 0 || bytes <= limit as usize {
        return Ok(());
    }
    Err(TwirpError::new(Code::InvalidArgument, format!("{what} exceeds limits: {bytes} bytes, at most {limit}")))
}

/// Has the room perform a call, and returns its answer or its error.
pub(super) async fn call_room(rooms: &Rooms, room: &RoomName, call: RoomCall) -> Result<RoomAnswer, TwirpError> {
    let not_found = call.not_found();
    match rooms.call(room, call).await? {
        RoomAnswer::Refused(refusal) => Err(refusal.into()),
        RoomAnswer::Nothing => Err(not_found.into()),
        answer => Ok(answer),
    }
}

/// The same for a call whose answer is a message.
pub(super) async fn ask_room<M: Message + Default>(
    rooms: &Rooms,
    room: &RoomName,
    call: RoomCall,
) -> Result<M, TwirpError> {
    call_room(rooms, room, call)
        .await?
        .message()
        .ok_or_else(|| TwirpError::new(Code::Internal, "the room's answer is unreadable"))
}

/// The same for a list, which is empty if the room does not exist.
pub(super) async fn list<M: Message + Default>(
    rooms: &Rooms,
    room: &RoomName,
    call: RoomCall,
) -> Result<M, TwirpError> {
    match ask_room(rooms, room, call).await {
        Err(error) if error == CallRefusal::NoRoom.into() => Ok(M::default()),
        answer => answer,
    }
}

impl RoomService<'_> {
    async fn create_room(&self, request: lk::CreateRoomRequest) -> Result<lk::Room, TwirpError> {
        if request.name.is_empty() {
            return Err(TwirpError::new(Code::InvalidArgument, "no room name"));
        }

        check_length("room name length", request.name.len(), self.limits.max_room_name_length)?;
        check_length("metadata size", request.metadata.len(), self.limits.max_metadata_size)?;
        for agent in &request.agents {
            check_agent(&agent.metadata, &agent.attributes, &agent.deployment, self.limits)?;
        }

        let plans = request.egress.as_ref().map_or(Ok(Vec::new()), starling_room_logic::check_auto_egress);
        for plan in plans.map_err(|error| TwirpError::new(Code::InvalidArgument, format!("egress: {error}")))? {
            self.rooms.egress().check_destinations(&plan).await?;
        }
        Ok(self.rooms.create_room(request).await?)
    }

    async fn list_rooms(&self, request: lk::ListRoomsRequest) -> Result<lk::ListRoomsResponse, TwirpError> {
        Ok(lk::ListRoomsResponse {
            rooms: self.rooms.list_rooms(request.names.into_iter().map(RoomName::from).collect()).await?,
        })
    }

    async fn delete_room(&self, request: &lk::DeleteRoomRequest) -> Result<lk::DeleteRoomResponse, TwirpError> {
        self.caller.may(Action::EndMeeting, Object::Room(RoomName::from_ref(&request.room)))?;
        self.state.end_meeting_in(RoomName::from_ref(&request.room)).await?;
        let closed = call_room(self.rooms, RoomName::from_ref(&request.room), RoomCall::Close).await;
        // The coordinator of an application's meeting may have been quicker.
        if self.state.application_of(RoomName::from_ref(&request.room))?.is_none() {
            closed?;
        }
        self.audit(AuditAction::MeetingEnded, RoomName::from_ref(&request.room), "");
        Ok(lk::DeleteRoomResponse {})
    }

    async fn list_participants(
        &self,
        request: &lk::ListParticipantsRequest,
    ) -> Result<lk::ListParticipantsResponse, TwirpError> {
        self.caller.may(Action::Moderate, Object::Room(RoomName::from_ref(&request.room)))?;
        list(self.rooms, RoomName::from_ref(&request.room), RoomCall::Participants).await
    }

    async fn get_participant(&self, request: lk::RoomParticipantIdentity) -> Result<lk::ParticipantInfo, TwirpError> {
        self.caller.may(Action::Moderate, Object::Room(RoomName::from_ref(&request.room)))?;
        ask_room(
            self.rooms,
            RoomName::from_ref(&request.room),
            RoomCall::Participant { identity: request.identity.into() },
        )
        .await
    }

    async fn remove_participant(
        &self,
        request: lk::RoomParticipantIdentity,
    ) -> Result<lk::RemoveParticipantResponse, TwirpError> {
        self.caller.may(Action::Moderate, Object::Room(RoomName::from_ref(&request.room)))?;
        let lk::RoomParticipantIdentity { room, identity, revoke_token_ts } = request;
        let person = self.check_target(RoomName::from_ref(&room), ParticipantIdentity::from_ref(&identity)).await?;

        // Without a time, an application's participant may join again with the same token, as with LiveKit's server.
        if revoke_token_ts != 0 {
            self.revoke_tokens(RoomName::from_ref(&room), ParticipantIdentity::from_ref(&identity), revoke_token_ts)
                .await?;
        }

        call_room(self.rooms, RoomName::from_ref(&room), RoomCall::Disconnect { identity: identity.into() }).await?;
        self.audit(AuditAction::Removed, RoomName::from_ref(&room), &person);
        Ok(lk::RemoveParticipantResponse {})
    }

    /// Asks the policy again if the participant is a host, and returns the person. An application's call costs no second call to the room.
    async fn check_target(&self, room: &RoomName, identity: &ParticipantIdentity) -> Result<String, TwirpError> {
        if !self.caller.has_meeting_role() {
            return Ok(identity.to_string());
        }
        let target = standing_of_target(self.state, room, identity).await;
        let target = target.map_err(|refusal| TwirpError::new(Code::Unavailable, refusal.to_string()))?;
        if target.is_host_by_token {
            self.caller.may(Action::ModerateHost, Object::Room(room))?;
        }
        Ok(target.person)
    }

    fn audit(&self, action: AuditAction, room: &RoomName, object: &str) {
        self.state.audit(AuditEvent::by(self.caller, action).room(room).object(object));
    }

    async fn revoke_tokens(
        &self,
        room: &RoomName,
        identity: &ParticipantIdentity,
        valid_from: i64,
    ) -> Result<(), TwirpError> {
        if !(0..REVOKE_TOKEN_TS_MAX).contains(&valid_from) {
            let text = format!("revoke_token_ts is {valid_from}, but must be a Unix time in seconds");
            return Err(TwirpError::new(Code::InvalidArgument, text));
        }

        check_length("room name length", room.len(), self.limits.max_room_name_length)?;
        check_length("participant identity length", identity.len(), self.limits.max_participant_identity_length)?;

        // A revocation without an identity would be for everybody. The room answers that it has no such participant.
        if identity.is_empty() {
            return Ok(());
        }

        let next_second = self.caller.now_ms / 1_000 + 1;
        let revocation = match self.caller.may(Action::RevokeFutureTokens, Object::Room(room)) {
            Ok(()) => Revocation::of_tokens_before(room, identity, valid_from),
            // The caller means the present, and its clock may be fast.
            Err(_) if valid_from <= next_second + TOKEN_LEEWAY_SECONDS => {
                Revocation::by_participant(room, identity, valid_from.min(next_second), next_second)
            }
            Err(denial) => return Err(denial.into()),
        };
        self.rooms.revocations().revoke(vec![revocation]).await;

        Ok(())
    }

    async fn forward_participant(
        &self,
        request: lk::ForwardParticipantRequest,
    ) -> Result<lk::ForwardParticipantResponse, TwirpError> {
        let lk::ForwardParticipantRequest { room, identity, destination_room } = request;
        self.transfer(
            RoomName::from_ref(&room),
            ParticipantIdentity::from_ref(&identity),
            RoomName::from_ref(&destination_room),
            Transfer::Forward,
        )
        .await?;
        Ok(lk::ForwardParticipantResponse {})
    }

    async fn move_participant(
        &self,
        request: lk::MoveParticipantRequest,
    ) -> Result<lk::MoveParticipantResponse, TwirpError> {
        let lk::MoveParticipantRequest { room, identity, destination_room } = request;
        self.transfer(
            RoomName::from_ref(&room),
            ParticipantIdentity::from_ref(&identity),
            RoomName::from_ref(&destination_room),
            Transfer::Move,
        )
        .await?;
        Ok(lk::MoveParticipantResponse {})
    }

    async fn transfer(
        &self,
        room: &RoomName,
        identity: &ParticipantIdentity,
        destination: &RoomName,
        how: Transfer,
    ) -> Result<(), TwirpError> {
        self.caller.may(Action::Administer, Object::Room(room))?;
        self.caller.may(Action::TransferInto, Object::Room(destination))?;
        if room == destination {
            return Err(TwirpError::new(Code::InvalidArgument, "the destination room is the participant's room"));
        }
        check_length("room name length", destination.len(), self.limits.max_room_name_length)?;
        Ok(self.rooms.transfer(room, identity, destination, how).await?)
    }

    async fn mute_published_track(
        &self,
        request: lk::MuteRoomTrackRequest,
    ) -> Result<lk::MuteRoomTrackResponse, TwirpError> {
        self.caller.may(Action::Moderate, Object::Room(RoomName::from_ref(&request.room)))?;
        if !request.muted && !self.may_unmute {
            return Err(CallRefusal::UnmuteDisabled.into());
        }
        let track = ask_room(self.rooms, &RoomName::from(&request.room), RoomCall::MuteTrack(request)).await?;
        Ok(lk::MuteRoomTrackResponse { track: Some(track) })
    }

    async fn update_participant(
        &self,
        request: lk::UpdateParticipantRequest,
    ) -> Result<lk::ParticipantInfo, TwirpError> {
        self.caller.may(update_action(&request), Object::Room(RoomName::from_ref(&request.room)))?;
        if request.permission.is_some() {
            self.check_target(RoomName::from_ref(&request.room), ParticipantIdentity::from_ref(&request.identity))
                .await?;
        }
        check_length("name length", request.name.len(), self.limits.max_participant_name_length)?;
        check_length("metadata size", request.metadata.len(), self.limits.max_metadata_size)?;
        check_length("attribute size", attributes_bytes(&request.attributes), self.limits.max_attributes_size)?;
        ask_room(self.rooms, &RoomName::from(&request.room), RoomCall::UpdateParticipant(request)).await
    }

    async fn update_subscriptions(
        &self,
        request: lk::UpdateSubscriptionsRequest,
    ) -> Result<lk::UpdateSubscriptionsResponse, TwirpError> {
        self.caller.may(Action::Administer, Object::Room(RoomName::from_ref(&request.room)))?;
        call_room(self.rooms, &RoomName::from(&request.room), RoomCall::UpdateSubscriptions(request)).await?;
        Ok(lk::UpdateSubscriptionsResponse {})
    }

    async fn send_data(&self, request: lk::SendDataRequest) -> Result<lk::SendDataResponse, TwirpError> {
        self.caller.may(Action::Administer, Object::Room(RoomName::from_ref(&request.room)))?;
        if ![0, NONCE_BYTES].contains(&request.nonce.len()) {
            let text = format!("nonce should be 16-bytes or not present, got: {} bytes", request.nonce.len());
            return Err(TwirpError::new(Code::InvalidArgument, text));
        }

        let room = request.room.clone();
        // The index in `starling_room_logic::CHANNELS`.
        let channel = u8::from(request.kind() == lk::data_packet::Kind::Lossy);
        let call = RoomCall::SendData { packet: Blob::of(&data_packet(request)), channel };
        call_room(self.rooms, RoomName::from_ref(&room), call).await?;
        Ok(lk::SendDataResponse {})
    }

    async fn perform_rpc(&self, mut request: lk::PerformRpcRequest) -> Result<lk::PerformRpcResponse, TwirpError> {
        self.caller.may(Action::Administer, Object::Room(RoomName::from_ref(&request.room)))?;
        if request.destination_identity.is_empty() {
            return Err(TwirpError::new(Code::InvalidArgument, "destination identity is required"));
        }
        if request.payload.len() > RPC_PAYLOAD_BYTES_MAX {
            let text =
                format!("request payload too large: {} bytes, at most {RPC_PAYLOAD_BYTES_MAX}", request.payload.len());
            return Err(TwirpError::new(Code::InvalidArgument, text));
        }
        if request.response_timeout_ms > RPC_TIMEOUT_MAX_MS {
            let text = format!("response_timeout_ms is {}, at most {RPC_TIMEOUT_MAX_MS}", request.response_timeout_ms);
            return Err(TwirpError::new(Code::InvalidArgument, text));
        }

        if request.response_timeout_ms == 0 {
            request.response_timeout_ms = RPC_TIMEOUT_MS;
        }

        let room = request.room.clone();
        let timeout_ms = request.response_timeout_ms;
        let call = RoomCall::PerformRpc { request: Blob::of(&request), timeout_ms };
        let response: lk::RpcResponse = ask_room(self.rooms, RoomName::from_ref(&room), call).await?;
        match response.value {
            Some(rpc_response::Value::Payload(payload)) => Ok(lk::PerformRpcResponse { payload }),
            Some(rpc_response::Value::Error(error)) => Err(rpc_error(&error)),
            _ => Err(TwirpError::new(Code::Internal, "the participant's response has no payload")),
        }
    }

    async fn update_room_metadata(&self, request: lk::UpdateRoomMetadataRequest) -> Result<lk::Room, TwirpError> {
        self.caller.may(Action::Administer, Object::Room(RoomName::from_ref(&request.room)))?;
        check_length("metadata size", request.metadata.len(), self.limits.max_metadata_size)?;
        ask_room(self.rooms, &RoomName::from(&request.room), RoomCall::UpdateMetadata(request)).await
    }
}

/// Hosts lower hands, spotlight, ask to unmute, and admit by permissions. They neither rename nor hide anybody.
fn update_action(request: &lk::UpdateParticipantRequest) -> Action {
    #[expect(deprecated, reason = "older applications still set these")]
    let hides = request.permission.as_ref().is_some_and(|it| it.hidden || it.recorder || it.agent);
    let is_of_page = request.name.is_empty()
        && request.metadata.is_empty()
        && !hides
        && request.attributes.keys().all(|name| HOST_ATTRIBUTES.contains(&name.as_str()));
    if is_of_page { Action::Moderate } else { Action::Administer }
}

/// Error of a participant's client, or of the room if the client does not answer.
fn rpc_error(error: &lk::RpcError) -> TwirpError {
    let code = match error.code {
        1400 | 1402 => Code::InvalidArgument,
        1401 => Code::NotFound,
        1403 | 1404 => Code::Unimplemented,
        1501 | 1502 => Code::Canceled,
        1503 => Code::Unavailable,
        _ => Code::Internal,
    };

    let details = if error.data.is_empty() { String::new() } else { format!(": {}", error.data) };
    TwirpError::new(code, format!("RpcError {}: {}{details}", error.code, error.message))
}

/// The packet that participants receive from the server.
fn data_packet(request: lk::SendDataRequest) -> lk::DataPacket {
    let kind = request.kind;
    let identities = request.destination_identities;
    #[expect(deprecated, reason = "older applications select participants by sid")]
    let user = lk::UserPacket {
        payload: request.data,
        destination_sids: request.destination_sids,
        destination_identities: identities.clone(),
        topic: request.topic,
        nonce: request.nonce,
        ..Default::default()
    };

    #[expect(deprecated, reason = "older clients read it")]
    lk::DataPacket {
        kind,
        destination_identities: identities,
        value: Some(lk::data_packet::Value::User(user)),
        ..Default::default()
    }
}
