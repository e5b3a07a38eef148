//! LiveKit's server API (`/twirp/<service>/<method>`): Twirp calls with protobuf or JSON bodies, on any node.

mod actions;
mod agent_dispatch;
pub(super) mod call;
mod egress;
pub(super) mod error;
mod ingress;
mod newer_requests;
mod room_service;
mod sip;

use super::door;
use super::refusal::Refusal;
use super::response::{open_to_pages, preflight};
use super::state::HttpState;
use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, FromRequest, Path, Request, State};
use axum::http::{HeaderMap, Method};
use axum::middleware::from_fn;
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use call::Call;
use error::{Code, TwirpError};
use starling_access::Caller;
use starling_node::Rooms;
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

/// Answers a call. Reads the body only if the caller may use the method.
async fn answer(state: &Arc<HttpState>, service: &str, method: &str, request: Request) -> Result<Response, Response> {
    let refuse = |refusal: Refusal| refusal.response();
    let action = actions::of_method(service, method).map_err(IntoResponse::into_response)?;
    let (head, body) = request.into_parts();
    let caller = match door::permit(state, &head, action).await {
        Ok(caller) => caller,
        Err(Refusal::Denied(denial)) => return Err(TwirpError::from(denial).into_response()),
        Err(Refusal::Unavailable(error)) => return Err(TwirpError::from(error).into_response()),
        Err(refusal) => return Err(refuse(refusal)),
    };

    let headers = head.headers.clone();
    let mut request = Request::from_parts(head, body);
    DefaultBodyLimit::max(state.limits.get().api_body_bytes()).apply(&mut request);

    let body = Bytes::from_request(request, state).await.map_err(IntoResponse::into_response)?;
    let rooms = &state.services_after_start().await.map_err(refuse)?.rooms;
    let result = dispatch(state, rooms, &caller, service, method, &headers, body).await;
    result.map_err(IntoResponse::into_response)
}

async fn dispatch(
    state: &HttpState,
    rooms: &Rooms,
    caller: &Caller,
    service: &str,
    method: &str,
    headers: &HeaderMap,
    body: Bytes,
) -> Result<Response, TwirpError> {
    match service {
        "livekit.RoomService" => {
            room_service::serve(state, rooms, caller, method, &Call::new(service, method, headers, body)?).await
        }
        "livekit.AgentDispatchService" => {
            agent_dispatch::serve(state, rooms, caller, method, &Call::new(service, method, headers, body)?).await
        }
        "livekit.Egress" => {
            egress::serve(state, rooms, caller, method, &Call::new(service, method, headers, body)?).await
        }
        "livekit.Ingress" => {
            ingress::serve(state, caller, method, headers, &Call::new(service, method, headers, body)?).await
        }
        "livekit.SIP" => sip::serve(state, caller, method, &Call::new(service, method, headers, body)?).await,
        // The extension has the messages of `StopEgress`.
        "starling.Egress" => {
            egress::pause(rooms, caller, method, &Call::new("livekit.Egress", "StopEgress", headers, body)?).await
        }
        _ => Err(TwirpError::no_handler(&format!("/twirp/{service}/{method}"))),
    }
}
