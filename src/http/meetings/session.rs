//! `GET /meet/session`: access mode, logins and brand, for the start page.

use super::join::{entitlement, joins_as_viewer};
use super::login::user;
use super::refusal::RefusalCode;
use super::retention::Kept;
use crate::config::MeetingAccess;
use crate::http::exposed::Exposed;
use crate::http::response::json;
use crate::http::state::HttpState;
use crate::http::{access, clock};
use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::Response;
use serde::Serialize;
use serde_json::json;
use starling_protocol::RoomName;
use std::sync::Arc;

/// The access mode of the node, the login of the user, and the meeting in the query.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Entrance {
    access: MeetingAccess,
    /// Whether users log in with a password.
    passwords: bool,
    /// Whether users log in at an OpenID Connect provider.
    openid: bool,
    /// Name of the user who has logged in.
    user: Option<String>,
    /// Why the user cannot join now.
    problem: Option<RefusalCode>,
    /// The stored title of the meeting.
    title: Option<String>,
    /// Whether the user would be a viewer of a webinar.
    viewer: bool,
    brand: Brand,
    /// Whether a tab can be the host without a password.
    demo: bool,
    kept: Option<Kept>,
    /// Seconds since the epoch.
    next_start: Option<i64>,
    /// Whether the user may have the meeting's calendar file.
    calendar: bool,
    /// `null` unless the meeting is end-to-end encrypted.
    key_check: Option<String>,
}

/// The operator's name, logo, colour and links.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct Brand {
    name: String,
    /// Path below the node's prefix.
    logo: Option<&'static str>,
    color: Option<String>,
    privacy_url: Option<String>,
    imprint_url: Option<String>,
    help_url: Option<String>,
}

/// Access mode, ways to log in, name of the user who has logged in, and the reason why the user cannot join with the link
/// `?room=R&link=L`, or without one; otherwise the title of the meeting, and whether the user would be a viewer of a webinar.
pub(super) async fn session(
    State(state): State<Arc<HttpState>>,
    exposed: Option<Extension<Exposed>>,
    uri: Uri,
    headers: HeaderMap,
) -> Response {
    let config = &state.meetings.config;
    let now = clock::now_s();
    let query = access::query(&uri);
    let room = query.get("room").map(RoomName::from).unwrap_or_default();
    let link = query.get("link").map(String::as_str);
    let is_on = config.access != MeetingAccess::Off;
    let entitlement = entitlement(&state, &headers, &room, link, now).await;
    let problem = entitlement.as_ref().err().and_then(|refusal| refusal.code());

    // The page shows the room's name while the title is unknown, and the join reports why.
    let stored = if entitlement.is_ok() && !room.is_empty() { state.stored_meetings().await.ok() } else { None };
    let meeting = stored.and_then(|stored| stored.get(&room));
    let title = meeting.as_ref().and_then(|meeting| meeting.settings().title);
    let is_viewer = match &entitlement {
        Ok(entitlement) if !room.is_empty() => joins_as_viewer(&state, &room, entitlement, meeting.as_ref()).await,
        _ => false,
    };
    let schedule = meeting.as_ref().and_then(|meeting| meeting.schedule());
    let kept = state.meetings.retention.body(&meeting.as_ref().map(|meeting| meeting.settings()).unwrap_or_default());

    let given = |url: &String| (!url.is_empty()).then(|| url.clone());
    let brand = Brand {
        name: config.name.clone(),
        logo: state.meetings.logo.as_ref().map(|_| "/meet/logo"),
        color: (!config.color.is_empty()).then(|| config.color.to_ascii_lowercase()),
        privacy_url: given(&config.privacy_url),
        imprint_url: given(&config.imprint_url),
        help_url: given(&config.help_url),
    };

    let answer = Entrance {
        access: config.access,
        // The page's form would send the password unencrypted.
        passwords: is_on && !state.meetings.users.get().is_empty() && (exposed.is_none() || access::is_https(&headers)),
        openid: is_on && state.meetings.provider.is_some(),
        user: user(&state, &headers, now).map(|user| user.name),
        problem,
        title,
        viewer: is_viewer,
        brand,
        demo: state.meetings.has_demo_user(),
        kept,
        next_start: schedule.as_ref().and_then(|schedule| schedule.next_start(now)),
        calendar: schedule.is_some() && entitlement.is_ok_and(|it| it.covers_series),
        key_check: meeting.and_then(|meeting| meeting.settings().key_check),
    };
    json(StatusCode::OK, &json!(answer))
}
