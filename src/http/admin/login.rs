//! Login to and logout from the admin page.

use super::answer::COMMON;
use super::authentication::{Administrator, COOKIE, Viewer, from_claims};
use super::body::{Identity, Login, read};
use crate::http::clock;
use crate::http::cookies::Cookie;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use axum::body::Bytes;
use axum::extract::{ConnectInfo, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use starling_protocol::token;
use starling_runtime::journal::{EventFacts, EventKind};
use std::net::SocketAddr;
use std::sync::Arc;

/// Logs in with a user's password, or with a token that has the claim `admin`.
#[utoipa::path(post, path = "/session", tag = "session", request_body = Login, security(()),
    responses((status = 200, body = Identity, description = "Logged in; sets the cookie"), (status = "default", description = COMMON)))]
pub(super) async fn log_in(
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Refusal> {
    let administrator = identify(&state, remote, read(&headers, &body)?).await?;
    tracing::info!(user = administrator.name, rank = ?administrator.role, %remote, "login to the admin page");
    note(&state, Some(&administrator.name), format!("as {}", administrator.role.claim()));
    Ok(match administrator.token(&state, administrator.until) {
        Some(token) => {
            let age = administrator.until - clock::now_s();
            let mut response = json(StatusCode::OK, &identity_body(&administrator));
            set_cookie(&state, &headers, &token, age, &mut response);
            response
        }
        None => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    })
}

/// Logs out: deletes the cookie of this browser.
#[utoipa::path(delete, path = "/session", tag = "session", security(()),
    responses((status = 204, description = "Logged out; deletes the cookie"), (status = "default", description = COMMON)))]
pub(super) async fn log_out(State(state): State<Arc<HttpState>>, headers: HeaderMap) -> Response {
    let mut response = StatusCode::NO_CONTENT.into_response();
    set_cookie(&state, &headers, "", 0, &mut response);
    response
}

/// Name and role of the current user.
#[utoipa::path(get, path = "/session", tag = "session",
    responses((status = 200, body = Identity), (status = "default", description = COMMON)))]
pub(super) async fn who_am_i(Viewer(administrator): Viewer) -> Response {
    json(StatusCode::OK, &identity_body(&administrator))
}

fn identity_body(administrator: &Administrator) -> serde_json::Value {
    serde_json::json!(Identity {
        name: administrator.name.clone(),
        role: administrator.role,
        until_s: administrator.until
    })
}

async fn identify(state: &Arc<HttpState>, remote: SocketAddr, login: Login) -> Result<Administrator, Refusal> {
    let from = remote.ip().to_canonical();
    if !state.passwords.allow(from) {
        metrics::counter!("starling_admin_logins_total", "result" => "limited").increment(1);
        return Err(Refusal::TooManyAttempts);
    }
    let now = clock::now_s();
    let result = match &login.token {
        Some(token) => token::verify(token, &state.keys.get(), now)
            .map_err(Refusal::from)
            .and_then(|claims| from_claims(state, claims)),
        None => verify_password(state, &login, now).await,
    };
    match &result {
        Ok(_) => {
            metrics::counter!("starling_admin_logins_total", "result" => "ok").increment(1);
            state.passwords.succeeded(from);
        }
        Err(_) => {
            metrics::counter!("starling_admin_logins_total", "result" => "refused").increment(1);
            tracing::warn!(%remote, "login to the admin page refused");
            note(state, None, format!("refused, from {from}"));
        }
    }
    result
}

async fn verify_password(state: &Arc<HttpState>, login: &Login, now: i64) -> Result<Administrator, Refusal> {
    let name = login.user.clone().unwrap_or_default();
    let user = state.admin.config.get().users.iter().find(|user| user.name == name).cloned();
    let password = login.password.clone().unwrap_or_default();
    let matches = state.passwords.matches(password, user.as_ref().map(|user| &user.password_hash)).await;
    let user = user.filter(|_| matches).ok_or(Refusal::Login)?;
    let until = now + i64::from(state.admin.config.get().session);
    Ok(Administrator { name, role: user.role, until, by_password: true })
}

fn note(state: &HttpState, user: Option<&str>, why: String) {
    if let Ok(services) = state.services() {
        let facts = EventFacts { who: user.map(str::to_owned), why: Some(why), ..EventFacts::default() };
        services.rooms.record_event(EventKind::Login, facts);
    }
}

fn set_cookie(state: &HttpState, headers: &HeaderMap, token: &str, age: i64, response: &mut Response) {
    COOKIE.set(&state.path_prefix, headers, token, age, response);
    // The admin page links to files of recordings.
    Cookie { path: "/recordings", ..COOKIE }.set(&state.path_prefix, headers, token, age, response);
}
