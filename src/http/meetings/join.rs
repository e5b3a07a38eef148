//! `POST /meet/join`: a token for a link, for a login, or for everybody, as `meetings.access` says.

use super::breakouts;
use super::identity::{Browser, random_identity};
use super::link::{LinkError, MeetingLink};
use super::login::user;
use super::refusal::MeetingRefusal;
use super::role::Role;
use super::settings::{ask_room, checked_title, is_success, origin, room_config};
use super::state::LINKS;
use super::webinar;
use crate::audit::{AuditAction, AuditEvent, actor_of};
use crate::config::MeetingAccess;
use crate::derived_keys::derive_all;
use crate::http::admin::read_json;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use crate::http::{access, clock};
use crate::stored_meetings::{Change, StoredMeeting, StoredMeetings};
use axum::body::Bytes;
use axum::extract::{ConnectInfo, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde::Deserialize;
use serde_json::json;
use starling_integrations::bigbluebutton::is_meeting_room;
use starling_integrations::jitsi::{self, Visitor};
use starling_meeting::Caller;
use starling_meeting::breakouts::main_room;
use starling_node::RoomCall;
use starling_protocol::{livekit as lk, token};
use std::net::SocketAddr;
use std::sync::Arc;

/// Request for a token.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct JoinRequest {
    room: String,
    /// Display name.
    name: String,
    /// Last part of the link, if the participant has one.
    link: Option<String>,
    /// Jitsi's token, in place of a link or a login.
    jwt: Option<String>,
    /// Random secret with which a browser keeps its identity.
    browser: Option<String>,
    /// The room's name as it was typed, for a meeting that has no title yet.
    title: Option<String>,
}

/// Issues an access token for a meeting.
/// `{"token": "…", "url": "wss://…", "role": "guest", "title": "Maths 7B"}`.
pub(super) async fn join(
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, MeetingRefusal> {
    let request: JoinRequest = read_json(&headers, &body)?;
    let name = request.name.trim();
    if request.room.is_empty() {
        return Err(Refusal::NoRoom.into());
    }
    let limits = state.limits.get();
    limits.check_room_name(&request.room).map_err(Refusal::from)?;
    limits.check_name(name).map_err(Refusal::from)?;
    let now = clock::now_s();
    let entitle = || match &request.jwt {
        Some(jwt) => entitlement_by_jwt(&state, &request.room, jwt, now),
        None => entitlement(&state, &headers, &request.room, request.link.as_deref(), now),
    };
    let entitlement = entitle()?;
    let title = request.title.as_deref().map(checked_title).transpose()?;
    let browser = request.browser.as_deref().map(|secret| Browser {
        secret,
        room: &request.room,
        user: entitlement.user.as_deref().or(entitlement.visitor.as_ref().map(|visitor| &*visitor.user)),
        has_host_link: entitlement.by_link == Some(Role::Host),
    });
    browser.as_ref().map(Browser::check).transpose()?;
    let keys = state.keys.get();
    let (key, secret) = keys.first().ok_or(Refusal::Starting)?;
    let stored = state.stored_meetings().await?;
    // A node that has just started may have learnt of a withdrawal only now.
    let entitlement = entitle()?;
    let meeting = stored.get(&request.room);
    let as_host = browser.map(|browser| browser.identity(Role::Host, secret));
    let role = role(&state, &request.room, &entitlement, meeting.as_ref(), as_host).await?;
    let mut settings = meeting.map(|meeting| meeting.settings()).unwrap_or_default();
    if let Some(title) = title.filter(|_| role == Role::Host && settings.title.is_none()) {
        settings.title = store_title(stored, &request.room, entitlement.user.clone(), title).await;
    }
    let identity = browser.map_or_else(|| random_identity(name), |browser| browser.identity(role, secret));
    let mut claims = role.claims(&request.room, identity, name.to_owned(), now);
    claims.account = entitlement.user.clone().unwrap_or_default();
    // The clock of the node that ended the previous meeting may be ahead.
    let ended_ms = state.services()?.rooms.meeting_ended_ms(&request.room);
    claims.issued_ms = state.date_meeting_token(&claims.account).await.max(ended_ms + 1);
    claims.room_config = room_config(&settings);
    if let Some(visitor) = entitlement.visitor {
        visitor.complete(&mut claims);
    }
    let token = token::sign(&claims, key, secret).map_err(|_| Refusal::Starting)?;
    if role == Role::Host {
        state.audit(
            AuditEvent::new(actor_of(&claims), AuditAction::HostJoined).room(&request.room).address(remote.ip()),
        );
    }
    metrics::counter!("starling_meetings_tokens_total", "role" => role.name()).increment(1);
    let url = access::websocket_url(&state, &headers);
    let kept = state.meetings.retention.body(&settings);
    Ok(json(
        StatusCode::OK,
        &json!({ "token": token, "url": url, "role": role, "title": settings.title, "kept": kept }),
    ))
}

/// Gives a meeting its title, and returns it if the meeting keeps it. Neither a limit nor a slow storage keeps the host out.
async fn store_title(stored: &StoredMeetings, room: &str, owner: Option<String>, title: String) -> Option<String> {
    if owner.is_none() && title == room {
        return Some(title);
    }
    let change = Change { title: Some(title), ..Change::default() };
    let changed = stored.change(room, origin(owner), &change).await;
    changed.inspect_err(|error| tracing::warn!(room, %error, "title of a meeting not stored")).ok()?.settings().title
}

/// Valid link and login of a request.
#[derive(Clone, Debug)]
pub(super) struct Entitlement {
    /// Role of a valid link.
    by_link: Option<Role>,
    /// The user who has logged in, as the owner of meetings.
    user: Option<String>,
    /// The holder of a valid token of Jitsi.
    visitor: Option<Visitor>,
    /// Whether the holder may have the link of the whole series, which outlasts other links.
    pub(super) covers_series: bool,
}

/// Checks a token of Jitsi. A login counts for nothing then, because any site may control the page.
fn entitlement_by_jwt(state: &HttpState, room: &str, jwt: &str, now: i64) -> Result<Entitlement, MeetingRefusal> {
    let visitor = jitsi::verify(jwt, room, &state.integrations.jitsi, now).map_err(MeetingRefusal::Jwt)?;
    if is_meeting_room(room) {
        return Err(MeetingRefusal::ApplicationRoom);
    }
    if main_room(room).is_some() {
        return Err(MeetingRefusal::BreakoutRoom);
    }
    Ok(Entitlement { by_link: None, user: None, visitor: Some(visitor), covers_series: false })
}

/// Checks link and login.
///
/// # Errors
/// [`MeetingRefusal`] if they do not suffice for `meetings.access`.
pub(super) fn entitlement(
    state: &HttpState,
    headers: &HeaderMap,
    room: &str,
    link: Option<&str>,
    now: i64,
) -> Result<Entitlement, MeetingRefusal> {
    let user = user(state, headers, now).map(|user| user.as_owner());
    let is_user = user.is_some();
    match state.meetings.config.access {
        MeetingAccess::Off => return Err(MeetingRefusal::Off),
        _ if is_meeting_room(room) => return Err(MeetingRefusal::ApplicationRoom),
        MeetingAccess::Login if !is_user => return Err(MeetingRefusal::LoginRequired),
        MeetingAccess::Link if !is_user && link.is_none() => return Err(MeetingRefusal::LinkRequired),
        _ => {}
    }
    let link = match link.map(|link| check_series(state, room, check_link(state, room, link, now)?, now)) {
        // Users need no link, so that an old one does not keep them out.
        Some(Err(refusal)) if !is_user => return Err(refusal),
        checked => checked.and_then(Result::ok),
    };
    let covers_series =
        is_user || state.meetings.config.access == MeetingAccess::Open || link.is_some_and(|link| link.is_of_series());
    Ok(Entitlement { by_link: link.map(|link| link.role), user, visitor: None, covers_series })
}

/// The highest one of the roles that the link, the ownership and `meetings.access` give. `as_host` is the identity that the browser
/// has as a host.
async fn role(
    state: &HttpState,
    room: &str,
    Entitlement { by_link, user, visitor, .. }: &Entitlement,
    meeting: Option<&StoredMeeting>,
    as_host: Option<String>,
) -> Result<Role, MeetingRefusal> {
    let is_owner = user.is_some() && meeting.and_then(StoredMeeting::owner) == user.as_deref();
    // Otherwise a guest who comes early would be the host, and pass the waiting room.
    let has_own_host = meeting.is_some_and(|meeting| {
        meeting.is_reserved()
            || meeting.settings().restrict_guests() && (meeting.owner().is_some() || by_link.is_some())
    });
    let access = match visitor.as_ref().map(|visitor| visitor.is_host) {
        Some(Some(is_host)) => return Ok(if is_host { Role::Host } else { Role::Guest }),
        Some(None) => MeetingAccess::Open,
        None => state.meetings.config.access,
    };
    Ok(match access {
        _ if is_owner || *by_link == Some(Role::Host) => Role::Host,
        MeetingAccess::Open | MeetingAccess::Link if user.is_some() => Role::Host,
        // The main room has the waiting room, and its hosts decide who goes where.
        MeetingAccess::Open | MeetingAccess::Login if by_link.is_none() && main_room(room).is_some() => {
            return Err(MeetingRefusal::BreakoutRoom);
        }
        MeetingAccess::Open | MeetingAccess::Login => {
            let is_host = !has_own_host && !has_begun(state, room).await?
                || if visitor.is_some() {
                    has_attended(state, room, as_host).await?
                } else {
                    is_present(state, room, as_host).await?
                };
            if is_host { Role::Host } else { Role::Guest }
        }
        MeetingAccess::Link | MeetingAccess::Off => Role::Guest,
    })
}

/// Whether a join would make the user a viewer of a webinar.
pub(super) async fn joins_as_viewer(
    state: &HttpState,
    room: &str,
    entitlement: &Entitlement,
    meeting: Option<&StoredMeeting>,
) -> bool {
    let is_prepared = meeting.is_some_and(|meeting| meeting.settings().is_webinar);
    webinar::will_be_viewer(state, room, Caller::default()).await.unwrap_or(is_prepared)
        && matches!(role(state, room, entitlement, meeting, None).await, Ok(Role::Guest))
}

/// The first participant of a meeting is its host. A meeting whose participants are in breakout rooms has begun before.
async fn has_begun(state: &HttpState, room: &str) -> Result<bool, Refusal> {
    let rooms = state.services()?.rooms.list_rooms(vec![room.to_owned()]).await?;
    Ok(rooms.iter().any(|room| room.num_participants > 0) && !has_only_callers(state, room).await?
        || (!rooms.is_empty() && breakouts::are_open(state, room).await?))
}

/// A telephone cannot host, and callers often come early.
async fn has_only_callers(state: &HttpState, room: &str) -> Result<bool, Refusal> {
    if !state.telephone.get().is_some_and(|telephone| telephone.has_calls_in(room)) {
        return Ok(false);
    }
    let list = state
        .services()?
        .rooms
        .call_room(room, RoomCall::Participants)
        .await?
        .message::<lk::ListParticipantsResponse>();
    Ok(list.is_some_and(|list| list.participants.iter().all(|it| it.kind() != lk::participant_info::Kind::Standard)))
}

async fn is_present(state: &HttpState, room: &str, identity: Option<String>) -> Result<bool, Refusal> {
    let Some(identity) = identity else { return Ok(false) };
    Ok(state.services()?.rooms.call_room(room, RoomCall::Participant { identity }).await?.is_done())
}

/// An application loads its frame anew, so its user has left before joining again.
async fn has_attended(state: &HttpState, room: &str, identity: Option<String>) -> Result<bool, Refusal> {
    let Some(reply) = ask_room(state, room, "attendance/recorded", &json!({})).await? else { return Ok(false) };
    // A released node does not know the request.
    if !is_success(&reply) {
        return is_present(state, room, identity).await;
    }
    let attendance: serde_json::Value = serde_json::from_slice(reply.body.as_ref()).unwrap_or_default();
    let mut people = attendance["report"]["participants"].as_array().into_iter().flatten();
    Ok(identity.is_some_and(|identity| people.any(|person| person["identity"] == identity)))
}

/// Checks a link, also whether it was withdrawn.
pub(super) fn check_link(state: &HttpState, room: &str, link: &str, now: i64) -> Result<MeetingLink, MeetingRefusal> {
    let link =
        MeetingLink::decode(link, room, &derive_all(&state.keys.get(), LINKS), now).map_err(|error| match error {
            LinkError::Invalid => MeetingRefusal::LinkInvalid,
            LinkError::Expired => MeetingRefusal::LinkExpired,
        })?;
    if state.services()?.rooms.is_link_withdrawn(room, &link.id(), link.created_at) {
        return Err(MeetingRefusal::LinkWithdrawn);
    }
    Ok(link)
}

/// The link of a series has no expiry of its own, and outlasts the table of withdrawals: its meeting decides.
fn check_series(state: &HttpState, room: &str, link: MeetingLink, now: i64) -> Result<MeetingLink, MeetingRefusal> {
    // Callers check again once the table is complete.
    let Some(stored) = state.meetings.stored.get().filter(|it| link.is_of_series() && it.is_complete()) else {
        return Ok(link);
    };
    match stored.get(room).filter(|meeting| link.created_at >= meeting.first_link_s()) {
        None => Err(MeetingRefusal::LinkWithdrawn),
        Some(meeting) if meeting.is_series_over(now) => Err(MeetingRefusal::LinkExpired),
        Some(_) => Ok(link),
    }
}
