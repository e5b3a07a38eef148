//! Links to meetings, which hosts, applications and operators create and withdraw.

use super::join::check_link;
use super::link::{MeetingLink, VALIDITY_MAX_S};
use super::refusal::MeetingRefusal;
use super::role::Role;
use super::state::LINKS;
use crate::config::MeetingAccess;
use crate::derived_keys::derive_all;
use crate::http::access::public_url;
use crate::http::admin::{may_operate, read_json};
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use crate::http::{access, clock};
use axum::body::Bytes;
use axum::extract::{ConnectInfo, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use rand::Rng;
use serde::Deserialize;
use serde_json::json;
use starling_protocol::token::VideoGrants;
use starling_revocation::Revocation;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

/// Validity of a link whose request has none, seconds: 7 days.
const VALIDITY_S: i64 = 7 * 24 * 3_600;
/// Characters to encode in a segment of a path: all but the unreserved ones (RFC 3986 §2.3).
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Request for a link.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct LinkRequest {
    room: String,
    role: Role,
    /// Validity, seconds.
    expires_s: Option<i64>,
}

/// Request to withdraw a link, or all links of a room.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct WithdrawRequest {
    room: String,
    /// The link, as URL or only its last part.
    link: Option<String>,
}

/// `POST /meet/links`: `{"url": "https://…/m/ROOM/LINK", "path": "/m/ROOM/LINK", "role": "guest", "expires_at": 1800000000}`.
pub(super) async fn create(
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, MeetingRefusal> {
    let LinkRequest { room, role, expires_s } = read_json(&headers, &body)?;
    let who = authorize(&state, remote, &headers, &room)?;
    state.limits.get().check_room_name(&room).map_err(Refusal::from)?;
    let validity_s = expires_s.unwrap_or(VALIDITY_S);
    if !(1..=VALIDITY_MAX_S).contains(&validity_s) {
        let error = format!("expires_s is {validity_s}, but must be from 1 to {VALIDITY_MAX_S} (366 days)");
        return Err(Refusal::Body(error).into());
    }
    // A link that is created right after all links of the room were withdrawn is valid.
    let created_at = clock::now_s().max(state.services()?.rooms.links_withdrawn_until(&room) + 1);
    let link = MeetingLink { created_at, validity_s, role, number: rand::rng().random_range(0..32) };
    let keys = derive_all(&state.keys.get(), LINKS);
    let (_, secret) = keys.first().ok_or(Refusal::Starting)?;
    let path = format!("/m/{}/{}", utf8_percent_encode(&room, ENCODED), link.encode(&room, secret));
    tracing::info!(who, room, ?role, validity_s, "meeting link created");
    let url = format!("{}{path}", public_url(&state, &headers));
    let answer = json!({ "url": url, "path": path, "role": role, "expires_at": link.expires_at() });
    Ok(json(StatusCode::OK, &answer))
}

/// `POST /meet/links/withdraw`: every node refuses the links from now on. Participants who are in the meeting stay.
pub(super) async fn withdraw(
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, MeetingRefusal> {
    let WithdrawRequest { room, link } = read_json(&headers, &body)?;
    let who = authorize(&state, remote, &headers, &room)?;
    let now = clock::now_s();
    let links = match &link {
        Some(link) => {
            let link = link.rsplit('/').next().unwrap_or_default();
            match check_link(&state, &room, link, now) {
                Ok(link) => Some(Revocation::of_link(&room, &link.id(), link.expires_at())),
                // Every node refuses the link already.
                Err(MeetingRefusal::LinkExpired | MeetingRefusal::LinkWithdrawn) => None,
                Err(refusal) => return Err(refusal),
            }
        }
        None => Some(Revocation::of_all_links(&room, now, now + VALIDITY_MAX_S)),
    };
    if let Some(links) = links {
        state.services()?.rooms.withdraw_links(links).await.map_err(Refusal::from)?;
    }
    // Also for a link that is refused already: this may repeat a request that the storage failed.
    state.services()?.rooms.store_withdrawn_links().await.map_err(Refusal::from)?;
    tracing::info!(who, room, all = link.is_none(), "meeting links withdrawn");
    Ok(json(StatusCode::OK, &json!({ "done": "withdrawn" })))
}

/// Checks that a request may manage the links of a room; returns the name of its sender. Hosts and applications send an
/// access token, operators the token or login of the admin API.
fn authorize(state: &HttpState, remote: SocketAddr, headers: &HeaderMap, room: &str) -> Result<String, MeetingRefusal> {
    if state.meetings.config.access == MeetingAccess::Off {
        return Err(MeetingRefusal::Off);
    }
    if room.is_empty() {
        return Err(Refusal::NoRoom.into());
    }
    let claims = access::claims(headers, &BTreeMap::new(), &state.keys.get(), clock::now_s())?;
    match claims.filter(|claims| claims.admin.is_empty()) {
        Some(claims) if may_invite(&claims.video, room) => Ok(format!("{} of key {}", claims.identity(), claims.iss)),
        Some(_) => Err(Refusal::Grant { grant: "roomAdmin or roomCreate for this room" }.into()),
        None => Ok(may_operate(state, remote, headers)?),
    }
}

/// With LiveKit, roomCreate applies to all rooms. A participant's token must not open other meetings, though.
fn may_invite(grants: &VideoGrants, room: &str) -> bool {
    let is_of_room = grants.room == room;
    (grants.room_admin && is_of_room) || (grants.room_create && (is_of_room || grants.room.is_empty()))
}
