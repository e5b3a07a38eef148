//! JSON bodies of requests to the admin API and the pages' routes.

use super::refusal::Refusal;
use axum::body::Bytes;
use axum::http::{HeaderMap, header};
use serde::de::DeserializeOwned;

/// Parses the body of a request that changes something. It must have the type JSON, which pages of other sites cannot
/// send without a preflight. An empty body has all default values.
pub(super) fn read_json<T: DeserializeOwned + Default>(headers: &HeaderMap, body: &Bytes) -> Result<T, Refusal> {
    let content_type = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let is_json =
        content_type.split(';').next().is_some_and(|kind| kind.trim().eq_ignore_ascii_case("application/json"));
    if !is_json {
        return Err(Refusal::ContentType);
    }
    if body.is_empty() {
        return Ok(T::default());
    }

    starling_protocol::complexity::check_json(body).map_err(|error| Refusal::Body(error.to_string()))?;
    serde_json::from_slice(body).map_err(|error| Refusal::Body(error.to_string()))
}
