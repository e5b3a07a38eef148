//! Requests of pages in breakout rooms. The main room of the meeting performs them.

use super::settings::ask_room;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use serde_json::json;
use starling_meeting::method::{BreakoutsMethod, Method};
use starling_meeting::{Caller, Reply};
use starling_node::{RoomAnswer, RoomCall, Transfer, TransferError};
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_runtime::blob::Blob;

/// Whether participants of a main room may be in breakout rooms.
pub(crate) async fn are_open(state: &HttpState, main: &RoomName) -> Result<bool, Refusal> {
    let Some(reply) = ask_room(state, main, BreakoutsMethod::State.into(), &json!({})).await? else { return Ok(false) };
    let plan: serde_json::Value = serde_json::from_slice(&reply.body.bytes()).unwrap_or_default();
    Ok(plan["open"] == true)
}

/// Passes a request to the main room. If that does not know the participant, the breakout rooms were closed while it was away, and it
/// moves to the main room.
pub(super) async fn forward(
    state: &HttpState,
    main: &RoomName,
    room: &RoomName,
    identity: &ParticipantIdentity,
    method: Method,
    body: Blob,
) -> Result<Reply, Refusal> {
    let rooms = state.rooms()?;
    // The main room knows whether the participant is a host there.
    let from = Caller { identity: identity.clone(), ..Caller::default() };
    if let RoomAnswer::Meeting(reply) = rooms.call(main, RoomCall::Meeting { from, method, body }).await? {
        return Ok(reply);
    }

    match rooms.transfer(room, identity, main, Transfer::MoveInMeeting).await {
        Ok(()) => Ok(Reply { status: 200, body: br#"{"open":false,"rooms":[],"room":0}"#.to_vec().into() }),
        Err(TransferError::NoParticipant) => Err(Refusal::Unknown("participant in the room")),
        Err(TransferError::Refused(refusal)) => {
            Ok(Reply { status: 409, body: refusal.to_string().into_bytes().into() })
        }
        Err(TransferError::Destination(error)) => Err(error.into()),
        Err(TransferError::Unavailable(error)) => Err(error.into()),
    }
}
