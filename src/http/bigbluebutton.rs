//! Routes of BigBlueButton's API. `actors/gateways/integrations` performs the calls.

use super::access;
use super::door::{Permitted, ReadLobby};
use super::refusal::Refusal;
use super::response::{json, text};
use super::state::HttpState;
use axum::Router;
use axum::body::{Body, Bytes, HttpBody};
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use futures_util::StreamExt;
use serde::Serialize;
use starling_integrations::bigbluebutton::{self, Answer, Failure, PARAMETERS_BYTES_MAX, Request};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

/// Largest XML body, bytes: a file of 50 MB in base64.
const BODY_BYTES_MAX: usize = 70_000_000;
/// Time for which a large body waits for its turn.
const TURN_TIMEOUT: Duration = Duration::from_secs(120);
/// Large bodies that are in memory at the same time. Each needs twice its size.
static LARGE_BODIES: Semaphore = Semaphore::const_new(1);

/// The state of an application's meeting.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Welcome {
    open: bool,
    messages: Vec<String>,
    /// The public chat becomes a part of the recording.
    records_chat: bool,
}

pub(super) fn router() -> Router<Arc<HttpState>> {
    Router::new()
        .route("/bigbluebutton/api", get(version).post(version))
        .route("/bigbluebutton/api/", get(version).post(version))
        .route("/bigbluebutton/api/{*call}", get(call).post(call))
        .route("/meet/welcome", get(welcome))
}

/// Version of BigBlueButton's API.
async fn version(State(state): State<Arc<HttpState>>) -> Response {
    off(&state).unwrap_or_else(|| response(Ok(bigbluebutton::version())))
}

/// A call of BigBlueButton's API.
async fn call(
    State(state): State<Arc<HttpState>>,
    Path(call): Path<String>,
    uri: Uri,
    headers: HeaderMap,
    body: Body,
) -> Response {
    if let Some(response) = off(&state) {
        return response;
    }
    let result = perform(&state, call.trim_matches('/'), uri.query().unwrap_or_default(), &headers, body).await;
    let outcome =
        result.as_ref().map_or_else(|it| if it.is_temporary() { "unavailable" } else { "refused" }, |_| "success");
    metrics::counter!("starling_bigbluebutton_calls_total", "result" => outcome).increment(1);
    response(result)
}

fn off(state: &HttpState) -> Option<Response> {
    let reason = "BigBlueButton's API is off: integrations.bigbluebutton has no secret";
    state.integrations.bigbluebutton.is_empty().then(|| text(StatusCode::NOT_FOUND, reason))
}

async fn perform(
    state: &HttpState,
    call: &str,
    query: &str,
    headers: &HeaderMap,
    body: Body,
) -> Result<Answer, Failure> {
    let verify =
        |query: &str| Request::verify(call, query, &state.integrations.bigbluebutton, access::page_url(state, headers));

    // A form has the parameters in place of the query, which may still have the checksum.
    let is_form = query.split('&').all(|pair| pair.is_empty() || pair.starts_with("checksum="));
    let (request, body, _permit) = if is_form {
        let form = read(body, PARAMETERS_BYTES_MAX).await?;
        (verify(format!("{}&{query}", String::from_utf8_lossy(&form)).trim_matches('&'))?, Bytes::new(), None)
    } else if matches!(call, "create" | "insertDocument") {
        let request = verify(query)?;
        let length = headers.get(header::CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse::<usize>().ok());
        if length.is_some_and(|length| length > BODY_BYTES_MAX) {
            return Err(too_large(BODY_BYTES_MAX));
        }
        let is_small = body.is_end_stream() || length.is_some_and(|length| length <= PARAMETERS_BYTES_MAX);
        let permit = if is_small { None } else { Some(await_turn().await?) };
        (request, read(body, BODY_BYTES_MAX).await?, permit)
    } else if read(body, PARAMETERS_BYTES_MAX).await?.contains(&b'=') {
        return Err(Failure::invalid("the parameters must be in the query or in the body, but not in both"));
    } else {
        (verify(query)?, Bytes::new(), None)
    };

    state.services_after_start().await.map_err(Failure::unavailable)?;
    let result = state.bigbluebutton.get().ok_or(Failure::unavailable(Refusal::Starting))?.call(&request, body).await;
    if let (Err(error), "create" | "insertDocument" | "hooks/create") = (&result, call) {
        // Most applications do not show the reason.
        tracing::warn!(call, error = error.to_string(), "a call of BigBlueButton's API was refused");
    }

    result
}

async fn await_turn() -> Result<SemaphorePermit<'static>, Failure> {
    let permit = timeout(TURN_TIMEOUT, LARGE_BODIES.acquire()).await.ok().and_then(Result::ok);
    permit.ok_or_else(|| Failure::unavailable("the node is receiving the documents of another call"))
}

/// Reads a body without the second copy that `to_bytes` makes.
async fn read(body: Body, bytes_max: usize) -> Result<Bytes, Failure> {
    let mut pieces = body.into_data_stream();
    let mut bytes = Vec::new();
    while let Some(piece) = pieces.next().await {
        let piece = piece.map_err(|_| Failure::invalid("the body is incomplete"))?;
        let length = bytes.len() + piece.len();
        if length > bytes_max {
            return Err(too_large(bytes_max));
        }

        if length > PARAMETERS_BYTES_MAX {
            // Growing in steps would copy the body. Pages that stay unwritten cost no memory.
            bytes.reserve_exact(bytes_max - bytes.len());
        }
        bytes.extend_from_slice(&piece);
    }

    Ok(bytes.into())
}

fn too_large(bytes_max: usize) -> Failure {
    Failure::invalid(format!("the body exceeds the limit of {bytes_max} bytes"))
}

fn response(result: Result<Answer, Failure>) -> Response {
    let no_store = (header::CACHE_CONTROL, "no-store");
    let (status, xml) = match result {
        Ok(Answer::Redirect(url)) => return (StatusCode::FOUND, [(header::LOCATION, &*url), no_store]).into_response(),
        Ok(Answer::Json(json)) => {
            return ([(header::CONTENT_TYPE, "application/json"), no_store], json).into_response();
        }
        Ok(Answer::Xml(xml)) => (StatusCode::OK, xml),
        // Some clients take every failure with status 200 for "not found".
        Err(failure) if failure.is_temporary() => (StatusCode::SERVICE_UNAVAILABLE, failure.to_xml()),
        Err(failure) => (StatusCode::OK, failure.to_xml()),
    };
    (status, [(header::CONTENT_TYPE, "text/xml; charset=utf-8"), no_store], xml).into_response()
}

/// Welcome messages of an application's meeting, for the holder of a token.
async fn welcome(
    State(state): State<Arc<HttpState>>,
    Permitted { caller, .. }: Permitted<ReadLobby>,
) -> Result<Response, Refusal> {
    let grants = caller.grants();
    let service = state.application_of(&grants.room)?.ok_or(Refusal::Unknown("meeting"))?;
    let messages = service.welcome(&grants).await?;
    let welcome = Welcome {
        open: messages.is_some(),
        messages: messages.unwrap_or_default(),
        records_chat: service.records_chat(&grants.room),
    };
    Ok(json(StatusCode::OK, &serde_json::json!(welcome)))
}
