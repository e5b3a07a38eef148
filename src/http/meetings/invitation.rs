//! The guest link of a stored meeting, and the calendar file that contains it.

use super::dial_in::DialInBody;
use super::join::entitlement;
use super::links::{link_path, room_path};
use super::refusal::MeetingRefusal;
use crate::config::MeetingAccess;
use crate::http::access::{public_url, query};
use crate::http::clock;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, Uri, header};
use axum::response::{IntoResponse, Response};
use starling_access::Role;
use starling_access::link::{Issuer, MeetingLink, VALIDITY_MAX_S, VALIDITY_OF_SERIES};
use starling_protocol::RoomName;
use starling_storage::disposition;
use starling_stored_meetings::{StoredMeeting, calendar_file};
use std::sync::Arc;

/// Time for which a meeting without a date is listed with the same link, seconds. The link is then valid for at least as long again.
const SAME_LINK_S: i64 = VALIDITY_MAX_S / 2;

/// The path with which guests join. Every node derives the same link, and the next one once that is withdrawn.
pub(super) fn guest_path(state: &HttpState, meeting: &StoredMeeting) -> Result<String, Refusal> {
    let room = &meeting.room;
    let now_s = clock::now_s();

    // Without a link, the page would join the room in lower case.
    if state.meetings.config.access != MeetingAccess::Link && *room == room.trim().to_lowercase() {
        return Ok(room_path(room));
    }

    let rooms = state.rooms()?;
    let first_s = meeting.first_link_s().max(rooms.revocations().links_until(room) + 1);
    let (since_s, validity_s) = match meeting.schedule().and_then(|schedule| schedule.next_start(now_s)) {
        Some(_) => (first_s, VALIDITY_OF_SERIES),
        None => (first_s + (now_s - first_s).max(0) / SAME_LINK_S * SAME_LINK_S, VALIDITY_MAX_S),
    };

    let link = |index: u8| MeetingLink {
        created_at: since_s + i64::from(index / 32),
        validity_s,
        role: Role::Guest,
        number: index % 32,
        issuer: Issuer::Cluster,
    };

    // Fewer links than these can be withdrawn one by one.
    let valid = (0..=u8::MAX).map(link).find(|link| !rooms.revocations().withdraws(room, &link.id(), link.created_at));
    link_path(state, room, &valid.ok_or(Refusal::Unknown("link that is not withdrawn"))?, None)
}

/// The calendar file of a scheduled meeting, for everybody who may join its whole series.
pub(super) async fn calendar(
    State(state): State<Arc<HttpState>>,
    Path(room): Path<RoomName>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, MeetingRefusal> {
    let meeting = state.stored_meetings().await?.get(&room);
    let link = query(&uri).remove("link");
    let entitlement = entitlement(&state, &headers, &room, link.as_deref(), clock::now_s()).await?;
    if !entitlement.covers_series {
        return Err(Refusal::Permission.into());
    }

    let meeting = meeting.ok_or(Refusal::Unknown("scheduled meeting"))?;
    let url = public_url(&state, &headers) + &guest_path(&state, &meeting)?;
    let dial_in = DialInBody::of(&state, &meeting)?.map(|it| it.lines()).unwrap_or_default();
    let file = calendar_file(&meeting, &url, &dial_in).ok_or(Refusal::Unknown("scheduled meeting"))?;
    let name = format!("{}.ics", meeting.title().unwrap_or(&room).replace(['/', '\n'], " "));

    let headers = [
        (header::CONTENT_TYPE, "text/calendar; charset=utf-8".to_owned()),
        (header::CONTENT_DISPOSITION, disposition("attachment", &name)),
        (header::CACHE_CONTROL, "no-store".to_owned()),
    ];
    Ok((headers, file).into_response())
}
