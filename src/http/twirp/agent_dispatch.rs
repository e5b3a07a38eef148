//! `livekit.AgentDispatchService`: agents that join a room on request.

use super::call::Call;
use super::error::{Code, TwirpError};
use super::grants::may_administer;
use super::room_service::{call_room, check_length};
use crate::http::state::HttpState;
use crate::rooms::RoomBackend;
use axum::response::Response;
use starling_node::RoomCall;
use starling_protocol::limits::Limits;
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use starling_rooms::check_deployment;
use starling_runtime::blob::Blob;
use std::collections::HashMap;

/// Carries out a call. The token's grants are checked first.
pub(super) async fn serve(
    state: &HttpState,
    rooms: &dyn RoomBackend,
    claims: &Claims,
    method: &str,
    call: &Call,
) -> Result<Response, TwirpError> {
    match method {
        "CreateDispatch" => {
            let request: lk::CreateAgentDispatchRequest = call.read()?;
            may_administer(&claims.video, &request.room)?;
            check_agent(&request.metadata, &request.attributes, &request.deployment, &state.limits.get())?;
            Ok(call.answer(&create(rooms, request, state.auto_create).await?))
        }
        "DeleteDispatch" => {
            let lk::DeleteAgentDispatchRequest { dispatch_id: id, room } = call.read()?;
            may_administer(&claims.video, &room)?;
            let deleted =
                call_room(rooms, &room, RoomCall::DeleteDispatch { id }).await?.message::<lk::AgentDispatch>();
            Ok(call.answer(&deleted.ok_or_else(|| TwirpError::new(Code::NotFound, "agent dispatch does not exist"))?))
        }
        "ListDispatch" => {
            let lk::ListAgentDispatchRequest { dispatch_id: id, room } = call.read()?;
            may_administer(&claims.video, &room)?;
            let found = call_room(rooms, &room, RoomCall::Dispatches { id }).await?;
            Ok(call.answer(&found.message::<lk::ListAgentDispatchResponse>().unwrap_or_default()))
        }
        _ => Err(TwirpError::new(Code::Unimplemented, format!("{method} is not supported"))),
    }
}

/// Checks the fields of a dispatch.
pub(super) fn check_agent(
    metadata: &str,
    attributes: &HashMap<String, String>,
    deployment: &str,
    limits: &Limits,
) -> Result<(), TwirpError> {
    check_length("agent's metadata size", metadata.len(), limits.max_metadata_size)?;
    check_length("agent's attribute size", starling_rooms::attributes_bytes(attributes), limits.max_attributes_size)?;
    check_deployment(deployment).map_err(|error| TwirpError::new(Code::InvalidArgument, error.to_string()))
}

/// Dispatches agents to a room. With `auto_create`, a missing room is created.
async fn create(
    rooms: &dyn RoomBackend,
    request: lk::CreateAgentDispatchRequest,
    auto_create: bool,
) -> Result<lk::AgentDispatch, TwirpError> {
    let name = request.room.clone();
    let call = RoomCall::CreateDispatch { request: Blob::of(&request) };
    if let Some(dispatch) = call_room(rooms, &name, call.clone()).await?.message() {
        return Ok(dispatch);
    }
    if !auto_create {
        return Err(TwirpError::new(Code::NotFound, "requested room does not exist"));
    }
    rooms.create_room(lk::CreateRoomRequest { name: name.clone(), ..Default::default() }).await?;
    let ended = || TwirpError::new(Code::Unavailable, "the room has just ended, try again");
    call_room(rooms, &name, call).await?.message().ok_or_else(ended)
}
