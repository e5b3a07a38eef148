//! `livekit.AgentDispatchService`: agents that join a room on request.

use super::call::Call;
use super::error::{Code, TwirpError};
use super::grants::may_administer;
use super::room_service::{call_room, check_length};
use crate::http::state::HttpState;
use crate::rooms::RoomBackend;
use axum::response::Response;
use starling_node::RoomCall;
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use starling_runtime::blob::Blob;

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
            check_length("metadata size", request.metadata.len(), state.limits.get().max_metadata_size)?;
            Ok(call.answer(&create(rooms, request).await?))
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

/// Dispatches agents to a room, which is created if it does not exist.
async fn create(
    rooms: &dyn RoomBackend,
    request: lk::CreateAgentDispatchRequest,
) -> Result<lk::AgentDispatch, TwirpError> {
    let name = request.room.clone();
    let call = RoomCall::CreateDispatch { request: Blob::of(&request) };
    if let Some(dispatch) = call_room(rooms, &name, call.clone()).await?.message() {
        return Ok(dispatch);
    }
    rooms.create_room(lk::CreateRoomRequest { name: name.clone(), ..Default::default() }).await?;
    let ended = || TwirpError::new(Code::Unavailable, "the room has just ended, try again");
    call_room(rooms, &name, call).await?.message().ok_or_else(ended)
}
