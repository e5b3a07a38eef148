//! LiveKit's server API (`/twirp/<service>/<method>`): Twirp calls with protobuf or JSON bodies, on any node.

mod agent_dispatch;
pub(super) mod call;
pub(super) mod error;
pub(super) mod grants;
mod ingress;
mod newer_requests;
mod room_service;
mod sip;

use super::refusal::Refusal;
use super::response::{open_to_pages, preflight};
use super::state::HttpState;
use super::{access, clock, egress};
use crate::room_backend::RoomBackend;
use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, FromRequest, Path, Request, State};
use axum::http::{HeaderMap, Method};
use axum::middleware::from_fn;
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use call::Call;
use error::{Code, TwirpError};
use starling_protocol::token::Claims;
use std::sync::Arc;

/// Routes of the server API, with `start` before each path.
pub(super) fn router(start: &str) -> Router<Arc<HttpState>> {
    Router::new().route(&format!("{start}/twirp/{{*call}}"), any(call)).layer(from_fn(open_to_pages))
}

async fn call(State(state): State<Arc<HttpState>>, Path(call): Path<String>, request: Request) -> Response {
    let (service, method) = call.split_once('/').unwrap_or((&call, ""));
    match *request.method() {
        Method::OPTIONS => preflight().await,
        Method::POST => answer(&state, service, method, request).await.unwrap_or_else(|response| response),
        _ => TwirpError::new(Code::BadRoute, "unsupported method: only POST is allowed").into_response(),
    }
}

/// Answers a call. Reads the body only if the token is valid.
async fn answer(
    state: &Arc<HttpState>,
    service: &str,
    method: &str,
    mut request: Request,
) -> Result<Response, Response> {
    let refuse = |refusal: Refusal| refusal.response();
    let query = access::query(request.uri());
    let claims = access::claims(request.headers(), &query, &state.keys.get(), clock::now_s()).map_err(refuse)?;
    let headers = request.headers().clone();
    DefaultBodyLimit::max(state.limits.get().api_body_bytes()).apply(&mut request);
    let body = Bytes::from_request(request, state).await.map_err(IntoResponse::into_response)?;
    let rooms = &*state.services_after_start().await.map_err(refuse)?.rooms;
    // Without a token, the methods refuse for want of a grant.
    let result = dispatch(state, rooms, &claims.unwrap_or_default(), (service, method), (&headers, body)).await;
    result.map_err(IntoResponse::into_response)
}

async fn dispatch(
    state: &HttpState,
    rooms: &dyn RoomBackend,
    claims: &Claims,
    (service, method): (&str, &str),
    (headers, body): (&HeaderMap, Bytes),
) -> Result<Response, TwirpError> {
    match service {
        "livekit.RoomService" => {
            room_service::serve(state, rooms, claims, method, &Call::new(service, method, headers, body)?).await
        }
        "livekit.AgentDispatchService" => {
            agent_dispatch::serve(state, rooms, claims, method, &Call::new(service, method, headers, body)?).await
        }
        "livekit.Egress" => {
            egress::serve(state, rooms, claims, method, &Call::new(service, method, headers, body)?).await
        }
        "livekit.Ingress" => {
            ingress::serve(state, claims, method, headers, &Call::new(service, method, headers, body)?).await
        }
        "livekit.SIP" => sip::serve(state, claims, method, &Call::new(service, method, headers, body)?).await,
        // The extension has the messages of `StopEgress`.
        "starling.Egress" => {
            egress::pause(rooms, claims, method, &Call::new("livekit.Egress", "StopEgress", headers, body)?).await
        }
        _ => Err(TwirpError::no_handler(&format!("/twirp/{service}/{method}"))),
    }
}
