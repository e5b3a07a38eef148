//! The links to an application's recordings. That of a protected recording works only with a cookie, which a browser gets for a
//! ticket. The application lists a new ticket in each `getRecordings`, and each ticket works once.

use crate::http::access::query;
use crate::http::clock;
use crate::http::cookies::Cookie;
use crate::http::link_signer::{TICKET_ID_LETTERS, TICKET_S, subject};
use crate::http::recording_access::{is_link, short_link};
use crate::http::recording_link::SAME_LINK_S;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use starling_integrations::bigbluebutton::{Playback, Purpose};
use starling_protocol::RoomName;
use starling_revocation::Revocation;
use std::sync::Arc;

/// Its path is that of one file.
const COOKIE: Cookie = Cookie { name: "starling_viewer", path: "", same_site: "Lax" };
/// Stands for a used ticket in the table of withdrawn links.
const USED: &str = "ticket";
/// A player that says, in the reader's language, that the link does not work.
const NO_RECORDING: &str = "/r/EG_0/0000000000000000000000";

/// The published recording of an application to which a file belongs.
pub(crate) async fn published(state: &HttpState, id: &str) -> Result<Option<Playback>, Refusal> {
    state.services()?;
    let Some(service) = state.bigbluebutton.get() else { return Ok(None) };
    Ok(service.playback(id).await?)
}

/// The recording of an application to which the parameter `link` leads.
///
/// # Errors
/// [`Refusal::Protected`] for a browser that has not come with a ticket.
pub(crate) async fn playback(
    state: &HttpState,
    uri: &Uri,
    headers: &HeaderMap,
    id: &str,
) -> Result<Option<Playback>, Refusal> {
    let Some(link) = query(uri).remove("link").filter(|link| !is_link(state, link, id)) else { return Ok(None) };
    let Some(playback) = published(state, id).await?.filter(|it| it.has_key(&link)) else { return Ok(None) };
    if playback.is_protected && !COOKIE.read(headers).is_some_and(|cookie| is_link(state, cookie, &for_viewer(id))) {
        return Err(Refusal::Protected);
    }
    Ok(Some(playback))
}

fn for_viewer(id: &str) -> String {
    format!("{id} viewer")
}

/// Leads to the player of a protected recording, and admits the first browser that opens this link.
pub(super) async fn ticket(
    State(state): State<Arc<HttpState>>,
    Path((id, ticket)): Path<(String, String)>,
    method: Method,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let (ticket_id, link) = ticket.split_at_checked(TICKET_ID_LETTERS).unwrap_or_default();
    let is_valid = is_link(&state, link, &subject(&id, Purpose::Ticket, ticket_id));
    let playback = if is_valid { published(&state, &id).await? } else { None };
    let Some(playback) = playback else { return Ok(redirect(&state, NO_RECORDING)) };

    let mut response = redirect(&state, &playback.path(&id));
    // Applications check links with HEAD.
    if method == Method::GET && use_up(&state, ticket_id).await? {
        for part in &playback.parts {
            let cookie = short_link(&state, &for_viewer(part))?;
            COOKIE.set(
                &format!("{}/recordings/{part}", state.path_prefix),
                &headers,
                &cookie,
                SAME_LINK_S,
                &mut response,
            );
        }
    }

    Ok(response)
}

/// Leads from a link of a former BigBlueButton server to the player of the imported recording.
pub(super) async fn old_link(State(state): State<Arc<HttpState>>, uri: Uri) -> Result<Response, Refusal> {
    state.services()?;
    let service = state.bigbluebutton.get().ok_or(Refusal::Starting)?;
    // The id is in the query up to version 2.2, and in the path after that.
    let in_query = query(&uri).remove("meetingId");
    let last = uri.path().trim_end_matches("index.html").trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    let path = service.imported_player(in_query.as_deref().unwrap_or(last)).await?;
    Ok(redirect(&state, path.as_deref().unwrap_or(NO_RECORDING)))
}

fn redirect(state: &HttpState, path: &str) -> Response {
    let location = format!("{}{path}", state.path_prefix);
    (StatusCode::SEE_OTHER, [(header::LOCATION, &*location), (header::CACHE_CONTROL, "no-store")]).into_response()
}

/// Records on all nodes that a ticket is used. Returns false if it was used before.
async fn use_up(state: &HttpState, ticket_id: &str) -> Result<bool, Refusal> {
    let rooms = state.rooms()?;
    let name = RoomName::from(format!("{USED} {ticket_id}"));
    rooms.revocations().complete().await?;
    if rooms.revocations().withdraws(&name, USED, i64::MAX) {
        return Ok(false);
    }

    // The margin is for nodes whose clock is slow.
    rooms.revocations().withdraw(Revocation::of_link(&name, USED, clock::now_s() + 2 * TICKET_S)).await?;
    Ok(true)
}
