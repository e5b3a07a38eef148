//! `livekit.AgentDispatchService`: agents that join a room on request.

use super::call::Call;
use super::error::{Code, TwirpError};
use super::room_service::{ask_room, check_length, list};
use crate::http::state::HttpState;
use axum::response::Response;
use starling_access::{Action, Caller, Object};
use starling_node::RoomCall;
use starling_node::Rooms;
use starling_protocol::RoomName;
use starling_protocol::limits::Limits;
use starling_protocol::livekit as lk;
use starling_room_logic::{CallRefusal, check_deployment};
use starling_runtime::blob::Blob;
use std::collections::HashMap;

/// Carries out a call.
pub(super) async fn serve(
    state: &HttpState,
    rooms: &Rooms,
    caller: &Caller,
    method: &str,
    call: &Call,
) -> Result<Response, TwirpError> {
    match method {
        "CreateDispatch" => {
            let request: lk::CreateAgentDispatchRequest = call.read()?;
            caller.may(Action::Administer, Object::Room(RoomName::from_ref(&request.room)))?;
            check_agent(&request.metadata, &request.attributes, &request.deployment, &state.limits.get())?;
            Ok(call.answer(&create(rooms, request, state.auto_create).await?))
        }
        "DeleteDispatch" => {
            let lk::DeleteAgentDispatchRequest { dispatch_id: id, room } = call.read()?;
            caller.may(Action::Administer, Object::Room(RoomName::from_ref(&room)))?;
            Ok(call.answer(
                &ask_room::<lk::AgentDispatch>(rooms, RoomName::from_ref(&room), RoomCall::DeleteDispatch { id })
                    .await?,
            ))
        }
        "ListDispatch" => {
            let lk::ListAgentDispatchRequest { dispatch_id: id, room } = call.read()?;
            caller.may(Action::Administer, Object::Room(RoomName::from_ref(&room)))?;
            Ok(call.answer(
                &list::<lk::ListAgentDispatchResponse>(rooms, RoomName::from_ref(&room), RoomCall::Dispatches { id })
                    .await?,
            ))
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
    check_length(
        "agent's attribute size",
        starling_room_logic::attributes_bytes(attributes),
        limits.max_attributes_size,
    )?;
    check_deployment(deployment).map_err(|error| TwirpError::new(Code::InvalidArgument, error.to_string()))
}

/// Dispatches agents to a room. With `auto_create`, a missing room is created.
async fn create(
    rooms: &Rooms,
    request: lk::CreateAgentDispatchRequest,
    auto_create: bool,
) -> Result<lk::AgentDispatch, TwirpError> {
    let name = request.room.clone();
    let call = RoomCall::CreateDispatch { request: Blob::of(&request) };
    let no_room = TwirpError::from(CallRefusal::NoRoom);
    match ask_room(rooms, RoomName::from_ref(&name), call.clone()).await {
        Err(error) if auto_create && error == no_room => {}
        answer => return answer,
    }

    rooms.create_room(lk::CreateRoomRequest { name: name.clone(), ..Default::default() }).await?;
    let ended = || TwirpError::new(Code::Unavailable, "the room has just ended, try again");
    ask_room(rooms, RoomName::from_ref(&name), call)
        .await
        .map_err(|error| if error == no_room { ended() } else { error })
}
