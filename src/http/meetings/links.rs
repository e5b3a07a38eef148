//! Links to meetings, which hosts, applications and operators create and withdraw.

use super::authors::author_behind;
use super::link_check::check_link;
use super::login::login_behind;
use super::refusal::MeetingRefusal;
use super::removal::withdraw_all;
use super::settings::{self, Entry, SettingsRequest, origin};
use super::state::LINKS;
use crate::http::access::public_url;
use crate::http::door::invitations::Inviter;
use crate::http::door::request_key;
use crate::http::json_body::read_json;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use crate::http::{clock, pasted_links};
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde::{Deserialize, Serialize};
use serde_json::json;
use starling_access::Action;
use starling_access::Role;
use starling_access::link::{Issuer, MeetingLink, VALIDITY_MAX_S};
use starling_audit::AuditAction;
use starling_integrations::bigbluebutton::is_meeting_room;
use starling_meeting::Lock;
use starling_meeting::breakouts::main_room;
use starling_protocol::RoomName;
use starling_revocation::Revocation;
use starling_stored_meetings::Change;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, LazyLock};

/// Keeps up to 32 links of one second apart, so that each can be withdrawn alone. Nodes start at random numbers.
static NEXT_NUMBER: LazyLock<AtomicU8> = LazyLock::new(|| AtomicU8::new(rand::random()));

/// Validity of a link whose request has none, seconds: 7 days.
const VALIDITY_S: i64 = 7 * 24 * 3_600;

/// Request for a link.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS), ts(optional_fields))]
pub(super) struct LinkRequest {
    #[cfg_attr(test, ts(as = "String"))]
    room: RoomName,
    #[cfg_attr(test, ts(type = "Role"))]
    role: Role,
    /// Validity, seconds.
    expires_s: Option<i64>,
    /// This field and the following ones are settings of the meeting, as in [`SettingsRequest`].
    title: Option<String>,
    entry: Option<Entry>,
    wait_for_host: Option<bool>,
    #[cfg_attr(test, ts(type = "Array<Lock>", optional))]
    locks: Option<Vec<Lock>>,
}

/// Request to withdraw a link, or all links of a room.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct WithdrawRequest {
    room: RoomName,
    /// The link, as URL or only its last part.
    link: Option<String>,
}

/// A link to a meeting.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[expect(missing_docs, reason = "the names say it")]
pub struct CreatedLink {
    pub url: String,
    /// Below the node's prefix.
    pub path: String,
    #[cfg_attr(test, ts(type = "Role"))]
    pub role: Role,
    /// Seconds since the epoch.
    pub expires_at: i64,
}

/// Creates a link to a meeting.
/// `POST /meet/links`: `{"url": "https://…/m/ROOM/LINK", "path": "/m/ROOM/LINK", "role": "guest", "expires_at": 1800000000}`.
pub(super) async fn create(
    State(state): State<Arc<HttpState>>,
    inviter: Inviter,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, MeetingRefusal> {
    let LinkRequest { room, role, expires_s, title, entry, wait_for_host, locks } = read_json(&headers, &body)?;
    inviter.may(if role == Role::Host { Action::InviteHost } else { Action::Invite }, &room)?;

    let who = inviter.name();
    state.limits.get().check_room_name(&room).map_err(Refusal::from)?;

    let validity_s = expires_s.unwrap_or(VALIDITY_S);
    if !(1..=VALIDITY_MAX_S).contains(&validity_s) {
        let error = format!("expires_s is {validity_s}, but must be from 1 to {VALIDITY_MAX_S} (366 days)");
        return Err(Refusal::Body(error).into());
    }

    let change = SettingsRequest { title, entry, wait_for_host, locks, ..SettingsRequest::default() }.change()?;
    if change != Change::default() {
        settings::change(&state, &room, inviter.claims().and_then(login_behind), &change).await?;
    } else {
        keep_name(&state, &room).await;
    }

    let meeting = state.meetings.stored.get().and_then(|stored| stored.get(&room));
    let has_owner = meeting.is_some_and(|meeting| meeting.owner().is_some());
    let author = inviter.claims().and_then(|claims| author_behind(&state, claims));
    let issuer = Issuer::of(role, author, inviter.realm(), has_owner);

    // A link that is created right after all links of the room were withdrawn is valid.
    let created_at = clock::now_s().max(state.rooms()?.revocations().links_until(&room) + 1);
    let number = NEXT_NUMBER.fetch_add(1, Ordering::Relaxed) % 32;
    let link = MeetingLink { created_at, validity_s, role, number, issuer };
    let path = link_path(&state, &room, &link, request_key(&state, &headers).as_deref())?;
    state.rooms()?.revocations().revoke(vec![Revocation::noting_link(&room, created_at)]).await;

    let detail = format!("{} link for {validity_s} s", role.name());
    state.audit(inviter.event(AuditAction::LinkCreated).room(&room).detail(detail));
    tracing::info!(who, room = room.as_str(), ?role, validity_s, "meeting link created");

    let url = format!("{}{path}", public_url(&state, &headers));
    let answer = json!(CreatedLink { url, path, role, expires_at: link.expires_at() });
    Ok(json(StatusCode::OK, &answer))
}

/// Keeps the room's name stored while it has links. Otherwise a user could claim the name, and host the link's guests.
async fn keep_name(state: &HttpState, room: &RoomName) {
    let Some(stored) = state.meetings.stored.get() else { return };
    let can_be_claimed = state.meetings.config.private && main_room(room).is_none() && !is_meeting_room(room);
    if stored.get(room).is_some() || !can_be_claimed {
        return stored.record_use(room).await;
    }

    if let Err(error) = stored.change(room, origin(None), &Change::default()).await {
        tracing::warn!(room = room.as_str(), %error, "a user can claim the name of this link's room");
    }
}

/// `/m/ROOM`.
pub(super) fn room_path(room: &RoomName) -> String {
    format!("/m/{}", pasted_links::encode(room))
}

/// `/m/ROOM/LINK`.
pub(super) fn link_path(
    state: &HttpState,
    room: &RoomName,
    link: &MeetingLink,
    request_key: Option<&str>,
) -> Result<String, Refusal> {
    Ok(format!("{}/{}", room_path(room), link.encode(room, &state.link_secret(request_key, LINKS)?)))
}

/// `POST /meet/links/withdraw`: every node refuses the links from now on. Participants who are in the meeting stay.
pub(super) async fn withdraw(
    State(state): State<Arc<HttpState>>,
    inviter: Inviter,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, MeetingRefusal> {
    let WithdrawRequest { room, link } = read_json(&headers, &body)?;
    inviter.may(Action::Invite, &room)?;
    let who = inviter.name();

    match &link {
        Some(link) => withdraw_one(&state, &room, &pasted_links::link_in(link)).await?,
        None => withdraw_all(&state, &room).await?,
    }

    let detail = if link.is_some() { "one link" } else { "all links" };
    state.audit(inviter.event(AuditAction::LinkWithdrawn).room(&room).detail(detail));
    tracing::info!(who, room = room.as_str(), all = link.is_none(), "meeting links withdrawn");
    Ok(json(StatusCode::OK, &json!({ "done": "withdrawn" })))
}

async fn withdraw_one(state: &HttpState, room: &RoomName, link: &str) -> Result<(), MeetingRefusal> {
    // The meeting has the possible authors of the link.
    state.stored_meetings().await?;
    let rooms = state.rooms()?;
    match check_link(state, room, link, clock::now_s()) {
        Ok(link) => {
            rooms
                .revocations()
                .withdraw(Revocation::of_link(room, &link.id(), link.expires_at()))
                .await
                .map_err(Refusal::from)?;
        }
        // Every node refuses the link already, but this may repeat a request that the storage failed.
        Err(MeetingRefusal::LinkExpired | MeetingRefusal::LinkWithdrawn) => {}
        Err(refusal) => return Err(refusal),
    }

    Ok(rooms.store_withdrawn_links().await.map_err(Refusal::from)?)
}
