//! `/meet/meetings`: the meetings of the user who has logged in.

use super::link::{MeetingLink, VALIDITY_MAX_S};
use super::links::{link_path, room_path};
use super::login::owner;
use super::refusal::MeetingRefusal;
use super::removal::delete_stored;
use super::role::Role;
use super::settings::{self, Entry, SettingsRequest, enforceable, origin};
use crate::config::MeetingAccess;
use crate::http::access::public_url;
use crate::http::admin::read_json;
use crate::http::clock;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use crate::stored_meetings::{Origin, StoredMeeting};
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use rand::Rng;
use serde_json::{Value, json};
use std::sync::Arc;

/// Time for which a meeting is listed with the same link, seconds. The link is then valid for at least as long again.
const SAME_LINK_S: i64 = VALIDITY_MAX_S / 2;

/// Lists the meetings of the logged-in user.
/// `GET /meet/meetings`.
pub(super) async fn list(State(state): State<Arc<HttpState>>, headers: HeaderMap) -> Result<Response, MeetingRefusal> {
    let owner = owner(&state, &headers)?;
    let meetings = state.stored_meetings().await?.of_owner(&owner);
    let meetings: Result<Vec<Value>, _> = meetings.iter().map(|meeting| body(&state, &headers, meeting)).collect();
    Ok(json(StatusCode::OK, &json!({ "meetings": meetings? })))
}

/// `POST /meet/meetings`: a meeting in a room with a random name.
pub(super) async fn create(
    State(state): State<Arc<HttpState>>,
    headers: HeaderMap,
    request: Bytes,
) -> Result<Response, MeetingRefusal> {
    let owner = owner(&state, &headers)?;
    let change = read_json::<SettingsRequest>(&headers, &request)?.change()?;
    enforceable(&state, &change.locks)?;
    if change.title.is_none() {
        return Err(Refusal::Body("title is missing".into()).into());
    }
    let (stored, room) = (state.stored_meetings().await?, random_room());
    state.limits.get().check_room_name(&room).map_err(Refusal::from)?;
    let meeting = stored.change(&room, Origin { is_reserved: true, ..origin(Some(owner.clone())) }, &change).await?;
    if let Err(error) = stored.store().await {
        // Otherwise each repetition of the request would leave a meeting behind.
        stored.delete(&room).await;
        return Err(Refusal::from(error).into());
    }
    tracing::info!(owner, room, "meeting created");
    Ok(json(StatusCode::OK, &body(&state, &headers, &meeting)?))
}

/// Changes a meeting's title, entry rules or locks.
/// `PATCH /meet/meetings/{room}`.
pub(super) async fn change(
    State(state): State<Arc<HttpState>>,
    Path(room): Path<String>,
    headers: HeaderMap,
    request: Bytes,
) -> Result<Response, MeetingRefusal> {
    own_meeting(&state, &headers, &room).await?;
    let change = read_json::<SettingsRequest>(&headers, &request)?.change()?;
    let meeting = settings::change(&state, &room, &change).await?;
    Ok(json(StatusCode::OK, &body(&state, &headers, &meeting)?))
}

/// `DELETE /meet/meetings/{room}`: withdraws the links of a meeting and forgets it. Participants who are in the meeting stay.
pub(super) async fn delete(
    State(state): State<Arc<HttpState>>,
    Path(room): Path<String>,
    headers: HeaderMap,
) -> Result<Response, MeetingRefusal> {
    let owner = owner(&state, &headers)?;
    delete_stored(&state, &room, |meeting| meeting.owner() == Some(&owner)).await?;
    tracing::info!(owner, room, "meeting deleted");
    Ok(json(StatusCode::OK, &json!({ "done": "deleted" })))
}

/// The meeting of a room, if it belongs to the user who has logged in.
pub(super) async fn own_meeting(
    state: &HttpState,
    headers: &HeaderMap,
    room: &str,
) -> Result<StoredMeeting, MeetingRefusal> {
    let owner = owner(state, headers)?;
    let meeting = state.stored_meetings().await?.get(room);
    Ok(meeting.filter(|meeting| meeting.owner() == Some(&owner)).ok_or(Refusal::Unknown("meeting"))?)
}

/// A name such as `kqzt-mwpa-xrbd`. Its 52 random bits make it unique, and hard to guess where guests need no link.
fn random_room() -> String {
    // Without vowels, the letters form no words.
    const LETTERS: &[u8; 20] = b"bcdfghjkmnpqrstvwxyz";
    let letter = |_| char::from(LETTERS[rand::rng().random_range(0..LETTERS.len())]);
    [(); 3].map(|()| (0..4).map(letter).collect::<String>()).join("-")
}

fn body(state: &HttpState, headers: &HeaderMap, meeting: &StoredMeeting) -> Result<Value, Refusal> {
    let (settings, path) = (meeting.settings(), guest_path(state, meeting)?);
    Ok(json!({
        "room": meeting.room,
        "title": settings.title.as_ref().unwrap_or(&meeting.room),
        "url": format!("{}{path}", public_url(state, headers)),
        "path": path,
        "entry": Entry::of(settings.has_waiting_room),
        "wait_for_host": settings.waits_for_host,
        "locks": settings.locks,
        "created_at": meeting.created_ms() / 1_000,
    }))
}

/// The path with which guests join. Every node derives the same link, and the next one once that is withdrawn.
fn guest_path(state: &HttpState, meeting: &StoredMeeting) -> Result<String, Refusal> {
    let room = &meeting.room;
    // Without a link, the page would join the room in lower case.
    if state.meetings.config.access != MeetingAccess::Link && *room == room.trim().to_lowercase() {
        return Ok(room_path(room));
    }
    let rooms = &state.services()?.rooms;
    let first_s = (meeting.created_ms() / 1_000).max(rooms.links_withdrawn_until(room) + 1);
    let since_s = first_s + (clock::now_s() - first_s).max(0) / SAME_LINK_S * SAME_LINK_S;
    let link = |index: u8| MeetingLink {
        created_at: since_s + i64::from(index / 32),
        validity_s: VALIDITY_MAX_S,
        role: Role::Guest,
        number: index % 32,
    };
    // Fewer links than these can be withdrawn one by one.
    let valid = (0..=u8::MAX).map(link).find(|link| !rooms.is_link_withdrawn(room, &link.id(), link.created_at));
    link_path(state, room, &valid.ok_or(Refusal::Unknown("link that is not withdrawn"))?, None)
}
