//! The way into a room, for WebSockets, WHIP, WHEP and the telephone.

use super::standing::standing_of;
use super::{identify, refusal};
use crate::http::meetings::{breakouts, running};
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use starling_access::{Action, Caller, Object};
use starling_meeting::breakouts::main_room;
use starling_node::RoomCall;
use starling_room_logic::Join;
use std::time::Duration;
use tokio::time::timeout;

/// Longest delay of a resume in a breakout room by its main room, whose host may have died too.
const RESUME_WAIT_MAX: Duration = Duration::from_millis(500);

/// Gives the join of a permitted caller the settings of its meeting, so that these apply whoever opens the room.
///
/// # Errors
/// [`Refusal`] for another group's breakout room, or if the meeting has ended.
pub(crate) async fn admit(state: &HttpState, join: &mut Join) -> Result<(), Refusal> {
    check_breakout_room(state, join).await?;
    running::update_token(state, join).await
}

/// Like [`admit`], for a caller whose claims this node has made: a telephone.
///
/// # Errors
/// [`Refusal`] with the policy's reason.
pub(crate) async fn admit_claims(state: &HttpState, join: &mut Join) -> Result<(), Refusal> {
    let caller = identify(state, join.claims.clone(), Action::Join).await?;
    caller.may(Action::Join, Object::Any).map_err(|denial| refusal(&caller, Action::Join, denial))?;
    admit(state, join).await
}

/// Judges a join into a breakout room by the facts of its main room. A main room checks removals and roles itself.
///
/// # Errors
/// [`Refusal`] with the policy's reason.
pub(crate) async fn check_breakout_room(state: &HttpState, join: &mut Join) -> Result<(), Refusal> {
    if !join.claims.video.meeting_page || main_room(&join.claims.video.room).is_none() {
        return Ok(());
    }
    if !join.parameters.reconnect {
        return check_group(state, join).await;
    }

    match timeout(RESUME_WAIT_MAX, check_group(state, join)).await {
        Err(_) | Ok(Err(Refusal::Unavailable(_))) => Ok(()),
        Ok(result) => result,
    }
}

async fn check_group(state: &HttpState, join: &mut Join) -> Result<(), Refusal> {
    let room = &join.claims.video.room;
    let Some((main, number)) = main_room(room) else { return Ok(()) };

    // A session that is still there moves once it has resumed.
    if join.parameters.reconnect {
        let find = RoomCall::Participant { identity: join.claims.sub.clone() };
        if state.rooms()?.call(room, find).await?.is_done() {
            return Ok(());
        }
    }

    let standing = standing_of(state, &join.claims).await?;
    let is_own = standing.as_ref().is_some_and(|standing| standing.breakout_room == number);
    let is_open = is_own || breakouts::are_open(state, &main).await?;
    let caller = Caller { claims: join.claims.clone(), standing, ..Caller::default() };
    let decision = caller.may(Action::Join, Object::BreakoutRoom { number, is_open });
    decision.map_err(|denial| refusal(&caller, Action::Join, denial))?;

    join.claims.video = caller.grants();
    Ok(())
}
