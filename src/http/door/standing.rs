//! The request to a meeting for its facts about the holder of a token.

use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use crate::room_backend::RoomBackend;
use starling_actor_types::standing::{Participation, Standing, TokenHolder};
use starling_meeting::breakouts::main_room;
use starling_meeting::method::InternalMethod;
use starling_node::{RoomAnswer, RoomCall, Unavailable};
use starling_protocol::livekit as lk;
use starling_protocol::token::{Claims, VideoGrants};
use starling_protocol::{ParticipantIdentity, RoomName};

/// The holder's place in the token's meeting; `None` if that is not running.
///
/// # Errors
/// [`Refusal`] if the room does not answer.
pub(crate) async fn standing_of(state: &HttpState, claims: &Claims) -> Result<Option<Standing>, Refusal> {
    let rooms = &*state.services()?.rooms;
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
    let standing = ask(&*state.services()?.rooms, room, &claims).await?;

    // An application may have chosen the account's name as an identity.
    Ok(standing.into_iter().flat_map(|standing| standing.devices).filter(|identity| identity != account).collect())
}

async fn ask(rooms: &dyn RoomBackend, room: &RoomName, claims: &Claims) -> Result<Option<Standing>, Refusal> {
    let from = starling_meeting::Caller { is_host: true, ..Default::default() };
    let body = serde_json::json!(TokenHolder::of(claims)).to_string().into_bytes().into();
    let call = RoomCall::Meeting { from, method: InternalMethod::Standing.into(), body };
    let RoomAnswer::Meeting(reply) = rooms.call_room(room, call).await? else { return Ok(None) };

    if reply.status == 404 {
        return ask_released_host(rooms, room, claims).await;
    }
    let unreadable = |_| Unavailable::new("the room does not report on the participant");
    Ok(Some(serde_json::from_slice(reply.body.as_ref()).map_err(unreadable)?))
}

/// A host of a released version knows only who is connected.
async fn ask_released_host(
    rooms: &dyn RoomBackend,
    room: &RoomName,
    claims: &Claims,
) -> Result<Option<Standing>, Refusal> {
    let info = match rooms.call_room(room, RoomCall::Room).await {
        Ok(answer) => answer.message::<lk::Room>(),
        Err(error) => return Ok(Some(find_in_list(rooms, room, claims).await.ok_or(error)?)),
    };
    let Some(info) = info else { return Ok(None) };

    let find = RoomCall::Participant { identity: claims.identity().clone() };
    let is_present = rooms.call_room(&claims.video.room, find).await?.is_done();
    Ok(Some(Standing { started_ms: info.creation_time_ms, ..by_presence(claims, info.sid, is_present) }))
}

/// The oldest released hosts answer no call that reads a room, but list their rooms.
async fn find_in_list(rooms: &dyn RoomBackend, room: &RoomName, claims: &Claims) -> Option<Standing> {
    let found = rooms.cluster_rooms().await.rooms.into_iter().find(|it| it.name == *room)?;
    let is_present = found.participants.iter().any(|it| it.identity == *claims.identity());
    Some(by_presence(claims, found.sid, is_present))
}

fn by_presence(claims: &Claims, room_sid: String, is_present: bool) -> Standing {
    Standing {
        participation: if is_present { Participation::Present } else { Participation::Absent },
        is_cohost: is_present && claims.video.cohost,
        person: claims.person().into(),
        breakout_room: main_room(&claims.video.room).map_or(0, |(_, number)| number),
        room_sid,
        ..Standing::default()
    }
}
