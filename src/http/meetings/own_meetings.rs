//! `/meet/meetings`: the meetings of the user who has logged in.

use super::co_owners::{changed_co_owners, end_roles_of_former};
use super::dial_in::DialInBody;
use super::invitation::guest_path;
use super::ownership::{LoggedIn, own_meeting, permit};
use super::past::deletion::{erase, purge};
use super::past::sessions::Archive;
use super::refusal::MeetingRefusal;
use super::removal::{delete_stored, is_private_and_running};
use super::settings::{self, Entry, SettingsRequest, check_encryptable, origin};
use super::user_audit::UserAudit;
use super::watch_link::watch_path;
use crate::http::access::{public_url, query};
use crate::http::clock;
use crate::http::json_body::read_json;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use axum::body::Bytes;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::Response;
use rand::RngExt;
use serde::{Deserialize, Serialize};
use serde_json::json;
use starling_access::{OwnerAction, Relation, User};
use starling_audit::AuditAction;
use starling_meeting::Lock;
use starling_protocol::RoomName;
use starling_stored_meetings::{Change, Origin, ScheduleFields, StoredMeeting};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct DeleteQuery {
    /// Also deletes the past meetings.
    erase: bool,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct MeetingList {
    meetings: Vec<OwnMeeting>,
}

/// A stored meeting, for its owner or a co-owner. Times are seconds since the epoch.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct OwnMeeting {
    #[cfg_attr(test, ts(as = "String"))]
    room: RoomName,
    title: String,
    /// The guest link.
    url: String,
    /// The same below the node's prefix.
    path: String,
    dial_in: Option<DialInBody>,
    entry: Entry,
    wait_for_host: bool,
    #[cfg_attr(test, ts(type = "Array<Lock>"))]
    locks: BTreeSet<Lock>,
    webinar: bool,
    watch_path: Option<String>,
    keep_content: bool,
    /// `null` unless the meeting is end-to-end encrypted.
    key_check: Option<String>,
    next_start: Option<i64>,
    #[cfg_attr(test, ts(type = "Schedule | null"))]
    schedule: Option<ScheduleFields>,
    owner: Option<String>,
    /// `false` for a co-owner.
    is_owner: bool,
    /// Such as `password:bob`, `email:cem@example.org` or `group:staff`.
    co_owners: BTreeSet<String>,
    created_at: i64,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Existence {
    /// Whether the room is running or has a stored meeting.
    exists: bool,
}

/// Lists the meetings of the logged-in user.
/// `GET /meet/meetings`.
pub(super) async fn list(
    State(state): State<Arc<HttpState>>,
    LoggedIn(user): LoggedIn,
    headers: HeaderMap,
) -> Result<Response, MeetingRefusal> {
    let meetings = state.stored_meetings().await?.of_user(&user);
    let meetings: Result<Vec<_>, _> = meetings.iter().map(|it| body(&state, &headers, &user, it)).collect();
    Ok(json(StatusCode::OK, &json!(MeetingList { meetings: meetings? })))
}

/// `POST /meet/meetings`: a meeting in a room with a random name.
pub(super) async fn create(
    State(state): State<Arc<HttpState>>,
    audit: UserAudit,
    LoggedIn(user): LoggedIn,
    headers: HeaderMap,
    request: Bytes,
) -> Result<Response, MeetingRefusal> {
    let owner = &user.account;
    let mut request: SettingsRequest = read_json(&headers, &request)?;
    let co_owners = changed_co_owners(&state, request.co_owners.take(), &BTreeSet::new())?;
    let change = Change { co_owners, ..request.change()? };
    if change.key_check.is_some() {
        check_encryptable(&change)?;
    }

    if change.title.is_none() {
        return Err(Refusal::Body("title is missing".into()).into());
    }

    let stored = state.stored_meetings().await?;
    let room = random_room();
    state.limits.get().check_room_name(&room).map_err(Refusal::from)?;

    let meeting = stored.change(&room, Origin { is_reserved: true, ..origin(Some(owner.clone())) }, &change).await?;
    if let Err(error) = stored.store().await {
        // Otherwise each repetition of the request would leave a meeting behind.
        stored.delete(&room).await;
        return Err(Refusal::from(error).into());
    }

    tracing::info!(owner, room = room.as_str(), "meeting created");
    audit.record(AuditAction::LinkCreated, &room, "");
    record_co_owners(&audit, &room, &BTreeSet::new(), meeting.co_owners());
    Ok(json(StatusCode::OK, &json!(body(&state, &headers, &user, &meeting)?)))
}

/// Changes a meeting's title, schedule, rules or co-owners.
/// `PATCH /meet/meetings/{room}`.
pub(super) async fn change(
    State(state): State<Arc<HttpState>>,
    Path(room): Path<RoomName>,
    audit: UserAudit,
    LoggedIn(user): LoggedIn,
    headers: HeaderMap,
    request: Bytes,
) -> Result<Response, MeetingRefusal> {
    let before = own_meeting(&state, &user, &room, OwnerAction::Manage).await?;
    let mut request: SettingsRequest = read_json(&headers, &request)?;
    let co_owners = changed_co_owners(&state, request.co_owners.take(), before.co_owners())?;
    if co_owners.is_some() {
        permit(&user, &before, OwnerAction::NameCoOwners)?;
    }

    let change = Change { co_owners, ..request.change()? };
    let meeting = settings::change(&state, &room, None, &change).await?;
    record_co_owners(&audit, &room, before.co_owners(), meeting.co_owners());
    if !before.co_owners().is_subset(meeting.co_owners()) {
        end_roles_of_former(&state, &meeting, &audit).await?;
    }

    Ok(json(StatusCode::OK, &json!(body(&state, &headers, &user, &meeting)?)))
}

/// `DELETE /meet/meetings/{room}`: withdraws all links of a meeting and deletes it; with `?erase=true`, also its past meetings.
pub(super) async fn delete(
    State(state): State<Arc<HttpState>>,
    Path(room): Path<RoomName>,
    audit: UserAudit,
    uri: Uri,
    LoggedIn(user): LoggedIn,
) -> Result<Response, MeetingRefusal> {
    let owner = &user.account;
    let Query(query) = Query::<DeleteQuery>::try_from_uri(&uri).map_err(|error| Refusal::Query(error.body_text()))?;
    let meeting = state.stored_meetings().await?.get(&room);
    if let Some(meeting) = &meeting {
        permit(&user, meeting, OwnerAction::Delete)?;
    }

    let mut erased = None;
    if query.erase
        && let Some(meeting) = meeting
    {
        erased = Some(erase(&state, &meeting, Archive::open(&state).await?.sessions(&meeting), &audit).await?);
    }

    if let Some(meeting) = state.stored_meetings().await?.get(&room)
        && is_private_and_running(&state, &meeting).await?
    {
        return Err(MeetingRefusal::Running);
    }

    delete_stored(&state, &room, |meeting| permit(&user, meeting, OwnerAction::Delete).is_ok()).await?;
    if let Some(subject) = erased {
        purge(&state, &subject).await?;
    }

    tracing::info!(owner, room = room.as_str(), "meeting deleted");
    audit.record(AuditAction::MeetingDeleted, &room, "");
    Ok(json(StatusCode::OK, &json!({ "done": "deleted" })))
}

/// Whether a room is running or has a stored meeting, for a logged-in user who has typed its name.
pub(super) async fn exists(
    State(state): State<Arc<HttpState>>,
    uri: Uri,
    _: LoggedIn,
) -> Result<Response, MeetingRefusal> {
    let room = query(&uri).remove("room").ok_or(Refusal::NoRoom)?;
    let exists = state.stored_meetings().await?.get(RoomName::from_ref(&room)).is_some()
        || !state.rooms()?.list_rooms(vec![room.into()]).await.map_err(Refusal::from)?.is_empty();
    Ok(json(StatusCode::OK, &json!(Existence { exists })))
}

fn record_co_owners(audit: &UserAudit, room: &RoomName, before: &BTreeSet<String>, after: &BTreeSet<String>) {
    for name in after.symmetric_difference(before) {
        let detail = if after.contains(name) { "co-owner added" } else { "co-owner removed" };
        audit.record_with(AuditAction::OwnersChanged, room, name, detail);
    }
}

/// A name such as `kqzt-mwpa-xrbd`. Its 52 random bits make it unique, and hard to guess where guests need no link.
fn random_room() -> RoomName {
    // Without vowels, the letters form no words.
    const LETTERS: &[u8; 20] = b"bcdfghjkmnpqrstvwxyz";
    let letter = |_| char::from(LETTERS[rand::rng().random_range(0..LETTERS.len())]);
    [(); 3].map(|()| (0..4).map(letter).collect::<String>()).join("-").into()
}

fn body(state: &HttpState, headers: &HeaderMap, user: &User, meeting: &StoredMeeting) -> Result<OwnMeeting, Refusal> {
    let settings = meeting.settings();
    let path = guest_path(state, meeting)?;
    let schedule = meeting.schedule();
    Ok(OwnMeeting {
        room: meeting.room.clone(),
        title: settings.title.unwrap_or_else(|| meeting.room.to_string()),
        url: format!("{}{path}", public_url(state, headers)),
        path,
        dial_in: DialInBody::of(state, meeting)?,
        entry: Entry::of(settings.has_waiting_room),
        wait_for_host: settings.waits_for_host,
        locks: settings.locks,
        webinar: settings.is_webinar,
        watch_path: watch_path(state, meeting)?,
        keep_content: settings.keeps_content,
        key_check: settings.key_check,
        next_start: schedule.as_ref().and_then(|schedule| schedule.next_start(clock::now_s())),
        schedule: schedule.map(|schedule| schedule.fields),
        owner: meeting.owner().map(str::to_owned),
        is_owner: meeting.relation(user) == Relation::Owner,
        co_owners: meeting.co_owners().clone(),
        created_at: meeting.created_ms() / 1_000,
    })
}
