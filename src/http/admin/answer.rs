//! Responses of the admin API: JSON, or a refusal.

use crate::http::refusal::Refusal;
use crate::http::response::json;
use axum::http::StatusCode;
use axum::response::Response;
use serde::Serialize;

/// Description of all refusals in the OpenAPI document.
pub(super) const COMMON: &str = "Refused, with a reason as text: 400 invalid request, 401 no valid login, \
    403 not allowed, 404 not found, 409 not possible now, 415 not JSON, 429 too many attempts, \
    503 starting, stopping or no capacity, 504 another node did not answer";

/// JSON response, or the refusal.
pub(super) type Answer = Result<Response, Refusal>;

/// Answers with status 200 and this body.
pub(super) fn answer(body: impl Serialize) -> Answer {
    Ok(json(StatusCode::OK, &serde_json::to_value(body).unwrap_or_default()))
}
