//! Requests of meeting pages for what people share in a room: `POST /meet/room/FEATURE/METHOD` with the participant's access token.
//! The room's host performs them (`actors/logic/meeting`).

use super::refusal::MeetingRefusal;
use super::settings::is_success;
use super::{breakouts, live_preview, running, webinar};
use crate::http::door::standing::standing_of_target;
use crate::http::door::{Permitted, UseRoom};
use crate::http::refusal::Refusal;
use crate::http::response::{open_to_pages, preflight, text};
use crate::http::state::HttpState;
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{DefaultBodyLimit, Path, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::from_fn;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use serde::Deserialize;
use starling_access::Denial;
use starling_audit::{AuditAction, AuditEvent};
use starling_meeting::breakouts::{main_room, main_room_or_self};
use starling_meeting::method::{EntryMethod, LiveMethod, Method, WebinarMethod};
use starling_meeting::{Caller, Reply, WebinarPreview};
use starling_node::{RoomAnswer, RoomCall};
use starling_protocol::complexity::check_json;
use starling_protocol::{ParticipantIdentity, RoomName};
use std::sync::Arc;

/// Largest body of a request, bytes: a long whiteboard drawing.
const BODY_BYTES_MAX: usize = 1024 * 1024;

/// The participant whom a request concerns.
#[derive(Debug, Deserialize)]
struct Target {
    identity: ParticipantIdentity,
}

/// The route, also for pages that continue here and have another origin.
pub(super) fn router() -> Router<Arc<HttpState>> {
    Router::new()
        .route("/meet/room/{feature}/{method}", post(perform).options(preflight))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .layer(from_fn(open_to_pages))
}

/// Passes a request for polls, chat or another feature to the token's room.
async fn perform(
    State(state): State<Arc<HttpState>>,
    Path((feature, method)): Path<(String, String)>,
    Permitted { caller, .. }: Permitted<UseRoom>,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let performed = async {
        let method = Method::from(format!("{feature}/{method}"));
        check_json(&body).map_err(|error| Refusal::Body(error.to_string()))?;
        let event = audit_event(&state, &caller, &method, &body).await?;
        if let Some(ban) = event.as_ref().filter(|event| event.action == AuditAction::Banned) {
            check_ban(&state, &ban.room, &ban.object).await?;
        }

        let reply = forward(&state, &method, &caller, body.clone()).await?;
        // The room decides who is a host, so it comes first.
        if is_success(&reply) {
            if let Some(event) = event {
                state.audit(event);
            }
            running::store_change(&state, &headers, &caller.claims, &method, &body).await?;
        }

        Ok::<_, MeetingRefusal>(response(reply))
    };

    performed.await.unwrap_or_else(|refusal| match refusal {
        // Errors of this route are plain text.
        MeetingRefusal::TooMany(limit) => text(StatusCode::CONFLICT, format!("the change is not stored: {limit}")),
        refusal => refusal.into_response(),
    })
}

async fn forward(
    state: &HttpState,
    method: &Method,
    caller: &starling_access::Caller,
    body: Bytes,
) -> Result<Reply, Refusal> {
    let room = &caller.claims.video.room;
    let identity = caller.claims.identity();

    // People in a breakout room are about to return to the main room.
    if *method == LiveMethod::Preview {
        return Ok(Reply::json(&live_preview::of_room(state, &main_room_or_self(room)).await?));
    }
    if matches!(method, Method::Breakouts(_))
        && let Some((main, _)) = main_room(room)
    {
        return breakouts::forward(state, &main, room, identity, method.clone(), body.into()).await;
    }

    // The main room has the locks, roles and bans of all rooms of its meeting.
    if method.is_for_main_room()
        && let Some((main, _)) = main_room(room)
    {
        let from = Caller { identity: identity.to_owned(), ..Caller::default() };
        let call = RoomCall::Meeting { from, method: method.clone(), body: body.clone().into() };
        if let RoomAnswer::Meeting(reply) = state.rooms()?.call(&main, call).await? {
            return Ok(reply);
        }
    }

    let is_host = if method.is_about_settings() { caller.may_prepare() } else { caller.is_host() };
    let from = Caller { identity: identity.to_owned(), is_host, ..Caller::default() };
    if *method == WebinarMethod::Preview {
        // The answer is about the role after the join.
        let from = Caller { is_host: caller.grants().room_admin, ..from };
        let viewer = webinar::will_be_viewer(state, room, from).await.unwrap_or(false);
        return Ok(Reply::json(&WebinarPreview { viewer }));
    }

    let call = RoomCall::Meeting { from, method: method.clone(), body: body.into() };
    match state.rooms()?.call(room, call).await? {
        RoomAnswer::Meeting(reply) => Ok(reply),
        _ if caller.standing.is_some() && caller.grants().room_admin => Err(Denial::NotInMeeting.into()),
        _ => Err(Refusal::Unknown("participant in the room")),
    }
}

/// The audit trail's entry for a change of roles, or a ban. The room knows the person only before it has performed the request.
async fn audit_event(
    state: &HttpState,
    caller: &starling_access::Caller,
    method: &Method,
    body: &[u8],
) -> Result<Option<AuditEvent>, Refusal> {
    let action = match method {
        Method::Entry(EntryMethod::Cohost) => AuditAction::HostMade,
        Method::Entry(EntryMethod::Demote) => AuditAction::HostTakenBack,
        Method::Entry(EntryMethod::Ban) => AuditAction::Banned,
        _ => return Ok(None),
    };

    let Ok(Target { identity }) = serde_json::from_slice(body) else { return Ok(None) };

    let room = &caller.claims.video.room;
    let person = standing_of_target(state, room, &identity).await?.person;
    Ok(Some(AuditEvent::by(caller, action).room(room).object(person)))
}

/// A ban would keep the owner from ending the meeting, and from removing the host who has banned them.
async fn check_ban(state: &HttpState, room: &RoomName, person: &str) -> Result<(), Refusal> {
    let main = main_room_or_self(room);
    let meeting = state.stored_meetings().await?.get(&main);
    if meeting.is_some_and(|meeting| meeting.owner() == Some(person)) {
        return Err(Denial::Role("the owner of a meeting cannot be removed for the rest of it").into());
    }
    Ok(())
}

fn response(reply: Reply) -> Response {
    let status = StatusCode::from_u16(reply.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let content_type = if status.is_success() { "application/json" } else { "text/plain; charset=utf-8" };
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static(content_type)),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
    ];
    (status, headers, Body::from(reply.body.bytes())).into_response()
}
