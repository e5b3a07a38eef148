//! `POST /meet/join`: a token for a link, for a login, or for everybody, as `meetings.access` says.

use super::breakouts;
use super::link::{LinkError, MeetingLink};
use super::login::user;
use super::refusal::MeetingRefusal;
use super::role::Role;
use super::state::LINKS;
use crate::config::MeetingAccess;
use crate::derived_keys::derive_all;
use crate::http::admin::read_json;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use crate::http::{access, clock};
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use rand::Rng;
use serde::Deserialize;
use serde_json::json;
use starling_protocol::token;
use std::sync::Arc;

/// Letters of a name that its identity has.
const IDENTITY_LETTERS_MAX: usize = 40;
/// Random letters of an identity. Without them, a guest could replace another participant by using the same name.
const RANDOM_LETTERS: usize = 10;

/// Request for a token.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct JoinRequest {
    room: String,
    /// Display name.
    name: String,
    /// Last part of the link, if the participant has one.
    link: Option<String>,
}

/// `{"token": "…", "url": "wss://…", "role": "guest"}`.
pub(super) async fn join(
    State(state): State<Arc<HttpState>>,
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
    let entitlement = entitlement(&state, &headers, &request.room, request.link.as_deref(), now)?;
    let role = role(&state, &request.room, entitlement).await?;
    let claims = role.claims(&request.room, identity(name), name.to_owned(), now);
    let signed = state.keys.get().first().and_then(|(key, secret)| token::sign(&claims, key, secret).ok());
    let token = signed.ok_or(Refusal::Starting)?;
    metrics::counter!("starling_meetings_tokens_total", "role" => if role == Role::Host { "host" } else { "guest" })
        .increment(1);
    Ok(json(StatusCode::OK, &json!({ "token": token, "url": access::websocket_url(&state, &headers), "role": role })))
}

/// Valid link and login of a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Entitlement {
    /// Role of a valid link.
    by_link: Option<Role>,
    is_user: bool,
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
    let is_user = user(state, headers, now).is_some();
    match state.meetings.config.access {
        MeetingAccess::Off => return Err(MeetingRefusal::Off),
        MeetingAccess::Login if !is_user => return Err(MeetingRefusal::LoginRequired),
        MeetingAccess::Link if !is_user && link.is_none() => return Err(MeetingRefusal::LinkRequired),
        _ => {}
    }
    let by_link = match link.map(|link| check_link(state, room, link, now)) {
        // Users need no link, so that an old one does not keep them out.
        Some(Err(refusal)) if !is_user => return Err(refusal),
        checked => checked.and_then(Result::ok).map(|link| link.role),
    };
    Ok(Entitlement { by_link, is_user })
}

/// The higher one of the roles that the link and `meetings.access` give.
async fn role(state: &HttpState, room: &str, entitlement: Entitlement) -> Result<Role, Refusal> {
    let Entitlement { by_link, is_user } = entitlement;
    let by_access = match state.meetings.config.access {
        MeetingAccess::Open | MeetingAccess::Link if is_user => Role::Host,
        MeetingAccess::Open | MeetingAccess::Login => role_in(state, room).await?,
        MeetingAccess::Link | MeetingAccess::Off => Role::Guest,
    };
    Ok(by_link.map_or(by_access, |by_link| by_link.max(by_access)))
}

/// The first participant of a meeting is its host. A meeting whose participants are in breakout rooms has begun before.
async fn role_in(state: &HttpState, room: &str) -> Result<Role, Refusal> {
    let rooms = state.services()?.rooms.list_rooms(vec![room.to_owned()]).await?;
    let has_begun = rooms.iter().any(|room| room.num_participants > 0)
        || (!rooms.is_empty() && breakouts::are_open(state, room).await?);
    Ok(if has_begun { Role::Guest } else { Role::Host })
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

/// An identity from the name and random letters: `ana-lopez-x7k2m9q4ab`.
fn identity(name: &str) -> String {
    let mut identity = String::new();
    for letter in name.to_lowercase().chars().take(IDENTITY_LETTERS_MAX) {
        if letter.is_alphanumeric() {
            identity.push(letter);
        } else if !identity.is_empty() && !identity.ends_with('-') {
            identity.push('-');
        }
    }
    if identity.is_empty() {
        identity.push_str("guest");
    }
    if !identity.ends_with('-') {
        identity.push('-');
    }
    let mut random = rand::rng();
    let letters = (0..RANDOM_LETTERS).map(|_| char::from(random.sample(rand::distr::Alphanumeric)));
    identity.extend(letters.map(|letter| letter.to_ascii_lowercase()));
    identity
}

#[cfg(test)]
mod tests {
    use super::identity;

    #[test]
    fn identity_has_the_name_and_random_letters() {
        for (name, start) in [("Ana López!", "ana-lópez-"), ("  ", "guest-"), ("🙂 B", "b-"), ("田中", "田中-")]
        {
            let made = identity(name);
            assert!(made.starts_with(start) && made.chars().count() == start.chars().count() + 10, "{made}");
        }
        assert_ne!(identity("a"), identity("a"));
        assert!(identity(&"x".repeat(999)).len() < 60);
    }
}
