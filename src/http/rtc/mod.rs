//! `/rtc`, `/rtc/v1` and their `validate` routes. The session starts before the WebSocket opens, so that refusals have
//! an HTTP status.

mod client;
pub(super) mod connected_participants;
mod inherited_websockets;
mod join;
mod message_rate;
mod resume_prompt;
mod session;
mod socket;
mod unacked_requests;
pub(crate) mod websocket_handoff;

use super::door::{self, Permitted};
use super::meetings::running;
use super::refusal::Refusal;
use super::response::text;
use super::state::HttpState;
use axum::Extension;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use client::Client;
pub(super) use join::{PeerMode, join as checked_join};
use resume_prompt::ResumeBy;
use session::SignalSession;
use socket::Upgrade;
use starling_node::ParticipantKey;
use starling_protocol::frame::Encoding;
use starling_room_logic::Join;
use starling_rooms::Session;
use starling_runtime::span;
use std::net::SocketAddr;
use std::sync::Arc;
use tracing::Instrument;

/// `/rtc` and `/rtc/v1`: starts a session and then opens its WebSocket, or refuses the request.
pub(super) async fn open(
    Extension(mode): Extension<PeerMode>,
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    permitted: Result<Permitted<door::Join>, Refusal>,
    mut parts: Request,
) -> Response {
    let Some(upgrade) = Upgrade::of(&mut parts) else { return StatusCode::NOT_FOUND.into_response() };
    let (parts, _) = parts.into_parts();
    let mut participant = ParticipantKey::default();
    let mut resume_by = ResumeBy::Leave;
    let admitted = match request(mode, &state, permitted, remote, &parts.uri, &parts.headers) {
        Ok(mut join) => {
            participant = (join.claims.video.room.clone(), join.claims.sub.clone());
            resume_by = ResumeBy::of(&join.parameters.client);
            join.rejoins = !join.parameters.reconnect && state.take_pending_rejoin(&participant);
            start_session(&state, join).await
        }
        Err(refusal) => Err(refusal),
    };

    let rooms = state.services().ok().map(|services| services.rooms.clone());
    let registration = admitted.is_ok().then(|| state.register_websocket(&participant)).flatten();
    let (admitted, registration) = match (admitted, registration) {
        (Ok(admitted), Some(registration)) => (admitted, registration),
        (Ok(_), None) => return Refusal::ShuttingDown.response(),
        (Err(refusal), _) => {
            metrics::counter!("starling_http_joins_refused_total").increment(1);
            let is_valid = participant != ParticipantKey::default();
            let failure = if is_valid { "signal_failed" } else { "signal_validation_failed" };
            metrics::counter!("livekit_participant_join_total", "state" => failure).increment(1);
            tracing::debug!(%remote, status = refusal.status().as_u16(), reason = %refusal, "join refused");
            return join::refusal_response(&refusal, &parts.uri, &parts.headers);
        }
    };

    let span = span::participant(&participant.0, &participant.1);
    let message_bytes = state.limits.get().signal_message_bytes();
    upgrade.accept(message_bytes, move |socket| {
        let served = async move {
            let client = Client { participant, resume_by, encoding: Encoding::default() };
            if let Some(rooms) = rooms {
                SignalSession::new(&state, &rooms, socket, client, admitted).start().await;
            }
            drop(registration);
        };
        served.instrument(span)
    })
}

async fn start_session(state: &Arc<HttpState>, mut join: Join) -> Result<Session, Refusal> {
    let rooms = &state.services_after_start().await?.rooms;
    door::joins::admit(state, &mut join).await?;
    let claims = join.claims.clone();
    let is_resume = join.parameters.reconnect;
    let session = rooms.join(join).await?;
    if !is_resume {
        running::record_join(state, &claims);
    }
    Ok(session)
}

/// Checks a join without starting a session. Clients request this after a refused WebSocket, because browsers do not
/// show them its HTTP status.
pub(super) async fn validate(
    Extension(mode): Extension<PeerMode>,
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    permitted: Result<Permitted<door::Join>, Refusal>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
) -> Response {
    let mut response = if method == Method::OPTIONS {
        StatusCode::NO_CONTENT.into_response()
    } else {
        let checked = async {
            let mut join = request(mode, &state, permitted, remote, &uri, &headers)?;
            let rooms = &state.services_after_start().await?.rooms;
            door::joins::check_breakout_room(&state, &mut join).await?;
            if let Some(application) = state.application_of(&join.claims.video.room)? {
                application.welcome(&join.claims.video).await?.ok_or(starling_room_logic::JoinError::RoomNotFound)?;
            }
            Ok::<_, Refusal>(rooms.validate(&join).await?)
        };

        match checked.await {
            Ok(()) => text(StatusCode::OK, "success"),
            Err(refusal) => join::refusal_response(&refusal, &uri, &headers),
        }
    };

    // Pages of other sites request this route; without these headers they could not read the status.
    let cors = response.headers_mut();
    cors.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    cors.insert(header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("GET, HEAD, OPTIONS"));
    cors.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, HeaderValue::from_static("Authorization, Content-Type"));
    cors.insert(header::ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static("86400"));
    response
}

fn request(
    mode: PeerMode,
    state: &HttpState,
    permitted: Result<Permitted<door::Join>, Refusal>,
    remote: SocketAddr,
    uri: &Uri,
    headers: &HeaderMap,
) -> Result<Join, Refusal> {
    join::join(mode, permitted?.caller.claims, uri, headers, remote, &state.limits.get())
}
