//! Login to and logout from the admin page.

use super::answer::COMMON;
use super::authentication::{Administrator, COOKIE, Monitor, confirm, read_claims, read_request};
use super::body::{Identity, Login};
use crate::http::clock;
use crate::http::cookies::Cookie;
use crate::http::json_body::read_json;
use crate::http::logins::admin_account;
use crate::http::passwords::PasswordFingerprint;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use axum::body::Bytes;
use axum::extract::{ConnectInfo, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use starling_audit::{AuditAction, AuditEvent, admin_actor};
use starling_protocol::token;
use starling_runtime::journal::{EventFacts, EventKind};
use std::net::{IpAddr, SocketAddr};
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
    let login = read_json(&headers, &body)?;
    state.logins().await?;
    let mut administrator = identify(&state, remote, login).await?;
    administrator.begin_login(&state).await?;
    tracing::info!(user = administrator.name, rank = ?administrator.role, %remote, "login to the admin page");
    audit(&state, admin_actor(&administrator.name), AuditAction::Login, remote);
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

/// Logs out: ends the login of this cookie or ticket on all nodes, and deletes the cookie.
#[utoipa::path(delete, path = "/session", tag = "session", security(()),
    responses((status = 204, description = "Logged out; deletes the cookie"), (status = "default", description = COMMON)))]
pub(super) async fn log_out(
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
) -> Response {
    let mut response = match end_login(&state, remote, &headers).await {
        Ok(()) => StatusCode::NO_CONTENT.into_response(),
        Err(refusal) => refusal.response(),
    };
    // The next user of this browser must not get the login, even if copies of the cookie may stay valid.
    set_cookie(&state, &headers, "", 0, &mut response);
    response
}

async fn end_login(state: &HttpState, remote: SocketAddr, headers: &HeaderMap) -> Result<(), Refusal> {
    let Ok(administrator) = read_request(state, None, headers, clock::now_s()) else { return Ok(()) };
    let Some(stamp) = administrator.stamp else { return Ok(()) };
    let logins = state.logins().await?;
    let account = admin_account(&administrator.name);
    if !logins.has_ended(&account, stamp) {
        audit(state, admin_actor(&administrator.name), AuditAction::Logout, remote);
    }
    Ok(logins.log_out(&account, stamp, administrator.until).await?)
}

/// Name and role of the current user.
#[utoipa::path(get, path = "/session", tag = "session",
    responses((status = 200, body = Identity), (status = "default", description = COMMON)))]
pub(super) async fn who_am_i(Monitor(administrator): Monitor) -> Response {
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
    let now = clock::now_s();
    let actor = configured_user(state, &login).unwrap_or_default();

    let result = match &login.token {
        Some(token) => {
            verify_token(state, token, now).map_err(|refusal| state.admin_passwords.count_invalid_token(from, refusal))
        }
        None => verify_password(state, from, login, now).await,
    };

    if result.is_err() {
        audit(state, actor, AuditAction::LoginRefused, remote);
    }

    let outcome = match &result {
        Ok(_) => "ok",
        Err(Refusal::TooManyAttempts | Refusal::Unavailable(_)) => "limited",
        Err(_) => {
            tracing::warn!(%remote, "login to the admin page refused");
            note(state, None, format!("refused, from {from}"));
            "refused"
        }
    };
    metrics::counter!("starling_admin_logins_total", "result" => outcome).increment(1);

    result
}

/// The user of a login as an actor of the audit trail. An unknown name may be a password in the wrong field.
fn configured_user(state: &HttpState, login: &Login) -> Option<String> {
    let name = login.user.as_ref()?;
    state.admin.config.get().users.iter().find(|user| user.name == *name).map(|user| admin_actor(&user.name))
}

fn verify_token(state: &HttpState, token: &str, now: i64) -> Result<Administrator, Refusal> {
    let claims = token::verify(token, &state.keys.get(), now)?;
    confirm(state, read_claims(&claims)?)
}

async fn verify_password(state: &HttpState, from: IpAddr, login: Login, now: i64) -> Result<Administrator, Refusal> {
    let name = login.user.unwrap_or_default();
    let user = state.admin.config.get().users.iter().find(|user| user.name == name).cloned();
    let hash = user.as_ref().map(|user| &user.password_hash);
    state.admin_passwords.verify(from, &name, login.password.unwrap_or_default(), hash).await?;

    let user = user.ok_or(Refusal::Login)?;
    let until = now + i64::from(state.admin.config.get().session);
    let password = Some(PasswordFingerprint::of(&user.password_hash));
    Ok(Administrator { name, role: user.role, until, password, stamp: None })
}

fn audit(state: &HttpState, actor: String, action: AuditAction, remote: SocketAddr) {
    state.audit(AuditEvent::new(actor, action).detail("admin page").address(remote.ip()));
}

fn note(state: &HttpState, user: Option<&str>, why: String) {
    if let Ok(services) = state.services() {
        let facts = EventFacts { who: user.map(str::to_owned), why: Some(why), ..EventFacts::default() };
        services.rooms.journal().record(EventKind::Login, facts);
    }
}

fn set_cookie(state: &HttpState, headers: &HeaderMap, token: &str, age: i64, response: &mut Response) {
    COOKIE.set(&state.path_prefix, headers, token, age, response);
    // The admin page links to files of recordings.
    Cookie { path: "/recordings", ..COOKIE }.set(&state.path_prefix, headers, token, age, response);
}
