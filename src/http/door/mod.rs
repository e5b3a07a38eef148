//! The shell of the access policy. It identifies the sender of a request, collects the facts about the token, and asks
//! [`Caller::may`]. No other part of the node reads an access token.
//!
//! A handler takes [`Permitted`] before its body. If the body names the object, the handler asks the caller again for that object.

pub(super) mod former_co_owners;
pub(super) mod invitations;
pub(super) mod joins;
pub(super) mod recordings;
pub(super) mod standing;
pub(super) mod watcher;

use super::access::query;
use super::meetings::authors::has_lost_author;
use super::refusal::Refusal;
use super::state::HttpState;
use axum::extract::{ConnectInfo, FromRequestParts};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Uri, header};
use former_co_owners::is_token_of_former;
use standing::{running_meeting, standing_of};
use starling_access::{Action, Caller, Denial, Object};
use starling_integrations::bigbluebutton::is_meeting_room;
use starling_meeting::breakouts::{main_room, main_room_or_self};
use starling_protocol::Realm;
use starling_protocol::token::{self, Claims};
use starling_room_logic::JoinError;
use starling_room_logic::permission::is_dependent;
use starling_runtime::clock;
use std::marker::PhantomData;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// The action of a route, as a type.
pub(super) trait Entrance {
    const ACTION: Action;
}

macro_rules! entrances {
    ($($action:ident),*) => {$(
        #[doc = concat!("The entrance of [`Action::", stringify!($action), "`].")]
        #[derive(Debug)]
        pub(super) struct $action;

        impl Entrance for $action {
            const ACTION: Action = Action::$action;
        }
    )*};
}

entrances!(Join, PublishByWhip, WatchByWhep, ReadLobby, UseRoom, UseFiles, RegisterAgent, ListRooms, ReadRecording);

/// Extractor for a caller whom the policy allows the entrance's action.
#[derive(Debug)]
pub(super) struct Permitted<E> {
    pub(super) caller: Caller,
    entrance: PhantomData<E>,
}

impl<E: Entrance> FromRequestParts<Arc<HttpState>> for Permitted<E> {
    type Rejection = Refusal;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<HttpState>) -> Result<Self, Refusal> {
        let caller = permit(state, parts, E::ACTION).await?;
        Ok(Self { caller, entrance: PhantomData })
    }
}

/// The sender of a request, if the policy allows this action on any object.
///
/// # Errors
/// [`Refusal`] for an invalid token, with the policy's reason, or if the facts are not available.
pub(super) async fn permit(state: &HttpState, request: &Parts, action: Action) -> Result<Caller, Refusal> {
    let claims = verified_claims(state, &request.headers, Some(&request.uri))?.unwrap_or_default();
    let caller = Caller { address: address_of(request), ..identify(state, claims, action).await? };
    caller.may(action, Object::Any).map_err(|denial| refusal(&caller, action, denial))?;
    Ok(caller)
}

fn address_of(request: &Parts) -> Option<IpAddr> {
    request.extensions.get::<ConnectInfo<SocketAddr>>().map(|ConnectInfo(remote)| remote.ip())
}

/// Clients rely on the statuses of LiveKit's entrances.
fn refusal(caller: &Caller, action: Action, denial: Denial) -> Refusal {
    match (action, denial) {
        // Only 401 stops the retries of the SDKs.
        (Action::Join | Action::PublishByWhip | Action::WatchByWhep, Denial::Revoked | Denial::Removed) => {
            JoinError::TokenRevoked.into()
        }
        (Action::ReadRecording, Denial::Grant(_)) if !caller.has_token() => Denial::Unauthorized.into(),
        (_, denial) => denial.into(),
    }
}

/// Collects the facts that the decision about this action needs.
async fn identify(state: &HttpState, claims: Claims, action: Action) -> Result<Caller, Refusal> {
    let mut caller = Caller { claims, now_ms: clock::calendar().unix_ms, ..Caller::default() };
    // Revocations name participants. An application's tokens for the server API outlast the rooms that an operator closes.
    if !caller.claims.video.room_join {
        return Ok(caller);
    }

    let rooms = &state.services_after_start().await?.rooms;
    // An application's meeting reports its end itself: in the lobby, and with 404 to a join.
    let room = &caller.claims.video.room;
    let main = main_room_or_self(room);
    let dates = rooms.revocations().meeting_dates(&main);
    if matches!(action, Action::Join | Action::ReadLobby) && is_meeting_room(&main) && dates.ended_ms > 0 {
        return Ok(caller);
    }

    // People in a meeting do not wait until a node that has just started has read its tables.
    if action.needs_standing() && action != Action::UseRoom && action != Action::UseFiles {
        rooms.revocations().complete().await?;
    }

    caller.is_revoked =
        is_revoked(state, &caller.claims)? || is_token_of_former(state, &caller.claims, dates.unused_hosts_ms);
    caller.unused_hosts_ms = dates.unused_hosts_ms;

    let has_lost_author = has_lost_author(state, &caller.claims).await?;
    let needs_standing = action.needs_standing() || caller.must_have_entered() || has_lost_author;
    if caller.has_meeting_role() && needs_standing && !caller.is_revoked {
        caller.standing = standing_of(state, &caller.claims).await?;
        caller.check_realm()?;
    }

    if matches!(action, Action::Join | Action::PublishByWhip | Action::WatchByWhep) {
        check_breakout_room(state, &caller.claims).await?;
    }

    if has_lost_author {
        caller.end_host_role();
    }
    Ok(caller)
}

/// Keeps applications out of the breakout rooms of a meeting that excludes them. Only its main room has the realm.
async fn check_breakout_room(state: &HttpState, claims: &Claims) -> Result<(), Refusal> {
    let Some((main, _)) = main_room(&claims.video.room) else { return Ok(()) };
    let realm = claims.opens_as();
    let is_admitted = state.meetings.config.admit_applications || state.is_open_to_all();
    if realm != Some(Realm::Application) || is_admitted || is_dependent(claims) {
        return Ok(());
    }

    let running = running_meeting(state, &main).await?;
    if Realm::differ(running.and_then(|running| running.realm), realm) {
        return Err(JoinError::OtherRealm.into());
    }
    Ok(())
}

fn is_revoked(state: &HttpState, claims: &Claims) -> Result<bool, Refusal> {
    let rooms = state.rooms()?;
    let room = &claims.video.room;
    let in_main_room = main_room(room).is_some_and(|(main, _)| rooms.revocations().refuses_in(&main, claims));
    let has_left = state.meetings.is_removed_user(&claims.account)
        || state.is_login_ended(&claims.account, claims.issue_time_ms());
    let is_offboarded = claims.video.meeting_page && has_left;
    Ok(is_offboarded || in_main_room || rooms.revocations().refuses_in(room, claims))
}

/// The claims of the token in the header or, with `uri`, in the query; `None` without a token.
///
/// # Errors
/// [`Refusal`] for an invalid token.
pub(super) fn verified_claims(
    state: &HttpState,
    headers: &HeaderMap,
    uri: Option<&Uri>,
) -> Result<Option<Claims>, Refusal> {
    let token = match headers.get(header::AUTHORIZATION) {
        Some(value) => {
            let text = value.to_str().map_err(|_| Refusal::Header)?;
            text.strip_prefix("Bearer ").ok_or(Refusal::Header)?.to_owned()
        }
        None => uri.and_then(|uri| query(uri).remove("access_token")).unwrap_or_default(),
    };
    if token.is_empty() {
        return Ok(None);
    }

    Ok(Some(token::verify(&token, &state.keys.get(), super::clock::now_s())?))
}

/// The API key of a request's valid bearer token.
pub(super) fn request_key(state: &HttpState, headers: &HeaderMap) -> Option<String> {
    Some(verified_claims(state, headers, None).ok()??.iss)
}
