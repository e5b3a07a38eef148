//! The telephone in a host's invitation dialog: the meeting's PIN, and calls to guests.

use super::dial_in::{DialInBody, is_offered};
use super::login::owner;
use super::refusal::MeetingRefusal;
use super::settings::origin;
use crate::config::MeetingAccess;
use crate::http::door::invitations::Inviter;
use crate::http::json_body::read_json;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use crate::http::twirp::error::TwirpError;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use serde_json::json;
use starling_access::Action;
use starling_integrations::bigbluebutton::is_meeting_room;
use starling_meeting::breakouts::main_room;
use starling_protocol::RoomName;
use starling_stored_meetings::Change;
use std::sync::Arc;

/// Request for the PIN of a meeting.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TelephoneRequest {
    room: RoomName,
}

/// Request to call a guest.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct CallRequest {
    room: RoomName,
    /// Must begin with one of a provider's `dial_prefixes`.
    number: String,
}

/// The telephone in a meeting's invitation.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Telephone {
    dial_in: Option<DialInBody>,
    /// The beginnings of the numbers that the host may call.
    dial_prefixes: Vec<String>,
}

/// Where every visitor can become a host, calls at the operator's expense need a login.
fn may_call(state: &HttpState, inviter: &Inviter, headers: &HeaderMap) -> bool {
    !inviter.is_host() || state.meetings.config.access != MeetingAccess::Open || owner(state, headers).is_ok()
}

/// The numbers and the PIN of a meeting, which is stored if it is new, and the prefixes that its host may call.
/// `{"dial_in": {"numbers": ["+49 30 1234567"], "pin": "12345678901"}, "dial_prefixes": ["+49"]}`.
pub(super) async fn describe(
    State(state): State<Arc<HttpState>>,
    inviter: Inviter,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, MeetingRefusal> {
    let TelephoneRequest { room } = read_json(&headers, &body)?;
    inviter.may(Action::Invite, &room)?;
    state.limits.get().check_room_name(&room).map_err(Refusal::from)?;

    let mut dial_in = None;
    if is_offered(&state) && !is_meeting_room(&room) && main_room(&room).is_none() {
        let stored = state.stored_meetings().await?;
        let change = Change { pin_realm: Some(inviter.realm()), ..Change::default() };
        let meeting = stored.change(&room, origin(None), &change).await?;
        stored.store().await.map_err(Refusal::from)?;
        dial_in = DialInBody::of(&state, &meeting)?;
    }

    let providers = if may_call(&state, &inviter, &headers) { &state.telephone_settings.providers[..] } else { &[] };
    let dial_prefixes = providers.iter().flat_map(|provider| &provider.dial_prefixes).cloned().collect();
    Ok(json(StatusCode::OK, &json!(Telephone { dial_in, dial_prefixes })))
}

/// Calls a guest into a meeting, and responds when the guest answers. Errors are those of `CreateSIPParticipant`.
/// `{"identity": "sip_SCL_…"}`.
pub(super) async fn call(
    State(state): State<Arc<HttpState>>,
    inviter: Inviter,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, MeetingRefusal> {
    let CallRequest { room, number } = read_json(&headers, &body)?;
    inviter.may(Action::Invite, &room)?;
    let who = inviter.name();
    if !may_call(&state, &inviter, &headers) {
        return Err(Refusal::Permission.into());
    }

    if state.stored_meetings().await?.get(&room).is_some_and(|meeting| meeting.is_encrypted()) {
        return Err(Refusal::InUse("a telephone cannot join an end-to-end encrypted meeting".into()).into());
    }

    tracing::info!(who, room = room.as_str(), "call to a guest requested");
    Ok(match state.telephone().map_err(Refusal::from)?.dial_guest(&room, &number).await {
        Ok(guest) => json(StatusCode::OK, &json!({ "identity": guest.participant_identity })),
        Err(error) => TwirpError::from(error).into_response(),
    })
}
