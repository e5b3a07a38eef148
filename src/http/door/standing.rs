//! The request to a meeting for its facts about the holder of a token.

use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use starling_actor_types::standing::{Standing, TokenHolder};
use starling_meeting::breakouts::main_room;
use starling_meeting::method::InternalMethod;
use starling_node::Rooms;
use starling_node::{RoomAnswer, RoomCall, Unavailable};
use starling_protocol::token::{Claims, VideoGrants};
use starling_protocol::{ParticipantIdentity, RoomName};

/// The holder's place in the token's meeting; `None` if that is not running.
///
/// # Errors
/// [`Refusal`] if the room does not answer.
pub(crate) async fn standing_of(state: &HttpState, claims: &Claims) -> Result<Option<Standing>, Refusal> {
    let rooms = state.rooms()?;
    let room = &claims.video.room;
    let Some((main, _)) = main_room(room) else { return ask(rooms, room, claims).await };

    match ask(rooms, &main, claims).await? {
        Some(standing) => Ok(Some(standing)),
        // A breakout room can outlive a main room that was lost with its node.
        None => ask(rooms, room, claims).await,
    }
}

/// The facts of the running meeting with this name, apart from any person; `None` if it is not running.
///
/// # Errors
/// [`Refusal`] if the room does not answer.
pub(crate) async fn running_meeting(state: &HttpState, room: &RoomName) -> Result<Option<Standing>, Refusal> {
    let video = VideoGrants { room: room.clone(), ..VideoGrants::default() };
    standing_of(state, &Claims { video, ..Claims::default() }).await
}

/// The meeting's facts about the participant whom a request names. Without a meeting, the identity is the person.
///
/// # Errors
/// [`Refusal`] if the room does not answer.
pub(crate) async fn standing_of_target(
    state: &HttpState,
    room: &RoomName,
    identity: &ParticipantIdentity,
) -> Result<Standing, Refusal> {
    let video = VideoGrants { room: room.clone(), ..VideoGrants::default() };
    let claims = Claims { sub: identity.clone(), video, ..Claims::default() };
    let standing = standing_of(state, &claims).await?;
    Ok(standing.unwrap_or_else(|| Standing { person: identity.to_string(), ..Standing::default() }))
}

/// The identities of an account's devices in one room, also those in its waiting room.
///
/// # Errors
/// [`Refusal`] if the room does not answer.
pub(crate) async fn devices_in(
    state: &HttpState,
    room: &RoomName,
    account: &str,
) -> Result<Vec<ParticipantIdentity>, Refusal> {
    let video = VideoGrants { room: room.clone(), meeting_page: true, ..VideoGrants::default() };
    let claims = Claims { account: account.into(), video, ..Claims::default() };
    let standing = ask(state.rooms()?, room, &claims).await?;

    // An application may have chosen the account's name as an identity.
    Ok(standing.into_iter().flat_map(|standing| standing.devices).filter(|identity| identity != account).collect())
}

async fn ask(rooms: &Rooms, room: &RoomName, claims: &Claims) -> Result<Option<Standing>, Refusal> {
    let from = starling_meeting::Caller { is_host: true, ..Default::default() };
    let body = serde_json::json!(TokenHolder::of(claims)).to_string().into_bytes().into();
    let call = RoomCall::Meeting { from, method: InternalMethod::Standing.into(), body };
    let RoomAnswer::Meeting(reply) = rooms.call(room, call).await? else { return Ok(None) };

    match serde_json::from_slice(reply.body.as_ref()) {
        Ok(standing) if reply.status == 200 => Ok(Some(standing)),
        _ => Err(Unavailable::new("the room does not report on the participant").into()),
    }
}
