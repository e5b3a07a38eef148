//! Routes of the login at an OpenID Connect provider. The state of a login is in a signed cookie, so that any node can complete it.

use super::login::{MeetingUser, audit, count_login, set_cookie};
use super::refusal::MeetingRefusal;
use super::state::OPENID_LOGINS;
use crate::http::access::{self, page_url};
use crate::http::clock;
use crate::http::cookies::Cookie;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::extract::{ConnectInfo, State};
use axum::http::{HeaderMap, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use starling_access::derived_keys::derive_all;
use starling_audit::AuditAction;
use starling_openid::{LOGIN_SECONDS, LoginError, PendingLogin, User};
use starling_protocol::token::{self, Claims};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

/// `Lax`: the provider leads the browser back to the node.
const COOKIE: Cookie = Cookie { name: "starling_meetings_login", path: "/meet/login", same_site: "Lax" };
/// Value of the cookie after a refusal. The next login lets the user choose another account, which the provider would not ask for.
const REFUSED: &str = "refused";
/// Longest path to which a login returns, bytes.
const PATH_BYTES_MAX: usize = 1_024;

/// The signed cookie in which the browser keeps a login.
fn login_cookie(login: &PendingLogin, state: &HttpState, now: i64) -> Option<String> {
    let attributes = [("nonce", &login.nonce), ("verifier", &login.verifier), ("to", &login.to)];
    let attributes = attributes.map(|(name, value)| (name.to_owned(), value.clone())).into();
    let claims = Claims { sub: login.state.as_str().into(), exp: now + LOGIN_SECONDS, attributes, ..Claims::default() };
    let keys = derive_all(&state.keys.get(), OPENID_LOGINS);
    let (key, secret) = keys.first()?;
    token::sign(&claims, key, secret).ok()
}

fn read_login(state: &HttpState, headers: &HeaderMap, now: i64) -> Option<PendingLogin> {
    let claims = token::verify(COOKIE.read(headers)?, &derive_all(&state.keys.get(), OPENID_LOGINS), now).ok()?;
    let mut attributes = claims.attributes;
    let mut take = |name: &str| attributes.remove(name).unwrap_or_default();
    Some(PendingLogin { state: claims.sub.into(), nonce: take("nonce"), verifier: take("verifier"), to: take("to") })
}

/// `GET /meet/login?to=PATH`: leads to the provider.
pub(super) async fn begin(
    State(state): State<Arc<HttpState>>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, MeetingRefusal> {
    let provider = state.meetings.provider.as_ref().ok_or(Refusal::Unknown("login: meetings.openid is not set"))?;
    let login = PendingLogin::new(return_path(&access::query(&uri), &state.path_prefix));
    let was_refused = COOKIE.read(&headers) == Some(REFUSED);
    match provider.authorization_url(&login, &redirect_uri(&state, &headers), was_refused).await {
        Ok(url) => {
            let mut response = Redirect::to(&url).into_response();
            let cookie = login_cookie(&login, &state, clock::now_s()).ok_or(Refusal::Starting)?;
            COOKIE.set(&state.path_prefix, &headers, &cookie, LOGIN_SECONDS, &mut response);
            Ok(response)
        }
        Err(error) => Ok(failed(&login.to, &error)),
    }
}

/// `GET /meet/login/callback`: the provider leads the browser here.
pub(super) async fn complete(
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, MeetingRefusal> {
    let provider = state.meetings.provider.as_ref().ok_or(Refusal::Unknown("login: meetings.openid is not set"))?;
    let query = access::query(&uri);
    let now = clock::now_s();
    let login = match read_login(&state, &headers, now) {
        Some(login) if query.get("state") == Some(&login.state) => login,
        // The cookie stays for the login that it belongs to.
        other => {
            let error = if other.is_some() { LoginError::OtherLogin } else { LoginError::NoCookie };
            return Ok(failed(&format!("{}/meet", state.path_prefix), &error));
        }
    };

    let identified = provider.identify(&login, &query, &redirect_uri(&state, &headers), now).await;
    let result = identified.map(|User { id, name, aliases }| MeetingUser { id, name, by_password: false, aliases });
    state.logins().await?;
    if let Ok(user) = &result
        && state.is_offboarded(starling_access::Alias::of(&user.as_owner()))
    {
        audit(&state, user.as_owner(), AuditAction::LoginRefused, remote);
        let mut response = back_to_page(&login.to, "refused");
        COOKIE.set(&state.path_prefix, &headers, REFUSED, LOGIN_SECONDS, &mut response);
        return Ok(response);
    }

    let mut response = match &result {
        Ok(user) => {
            let mut response = Redirect::to(&login.to).into_response();
            set_cookie(&state, &headers, user, &mut response).await?;
            response
        }
        Err(error) => failed(&login.to, error),
    };

    match &result {
        Ok(user) => audit(&state, user.as_owner(), AuditAction::Login, remote),
        Err(LoginError::Denied { user, .. }) => {
            audit(&state, format!("openid:{user}"), AuditAction::LoginRefused, remote)
        }
        Err(_) => audit(&state, String::new(), AuditAction::LoginRefused, remote),
    }

    let (value, age) =
        if matches!(result, Err(LoginError::Denied { .. })) { (REFUSED, LOGIN_SECONDS) } else { ("", 0) };
    COOKIE.set(&state.path_prefix, &headers, value, age, &mut response);
    Ok(response)
}

/// Leads back to the page, which shows that the login failed. The log has the reason.
fn failed(to: &str, error: &LoginError) -> Response {
    let result = if matches!(error, LoginError::Denied { .. }) { "refused" } else { "failed" };
    tracing::warn!(error = %error.with_causes(), "login at the OpenID Connect provider failed");
    back_to_page(to, result)
}

fn back_to_page(to: &str, result: &'static str) -> Response {
    count_login(result);
    let separator = if to.contains('?') { '&' } else { '?' };
    Redirect::to(&format!("{to}{separator}login={result}")).into_response()
}

/// The path to which a login returns: only pages for meetings, so that no link leads to another site.
fn return_path(query: &BTreeMap<String, String>, prefix: &str) -> String {
    let is_page = |path: &&String| {
        let Some(path) = path.strip_prefix(prefix) else { return false };
        let is_meeting = path.starts_with("/m/") || path == "/meet" || path.starts_with("/meet?");
        is_meeting && path.len() <= PATH_BYTES_MAX && path.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\')
    };
    query.get("to").filter(is_page).cloned().unwrap_or_else(|| format!("{prefix}/meet"))
}

/// The URL to which the provider leads the browser, by the name that the browser uses: the cookie belongs to it.
fn redirect_uri(state: &HttpState, headers: &HeaderMap) -> String {
    format!("{}/meet/login/callback", page_url(state, headers))
}

#[cfg(test)]
mod tests {
    use super::return_path;

    #[test]
    fn login_returns_only_to_pages_for_meetings() {
        let to = |path: &str| return_path(&[("to".to_owned(), path.to_owned())].into(), "");
        for path in ["/m/weekly-board/abc", "/meet", "/meet?room=a%20b"] {
            assert_eq!(to(path), path);
        }
        for path in ["//evil.example", "https://evil.example", "/admin", "/m/a\r\nb", "/m/\\evil", "/m/ü", "/meetx"] {
            assert_eq!(to(path), "/meet", "{path:?}");
        }
        let below = |path: &str| return_path(&[("to".to_owned(), path.to_owned())].into(), "/video");
        assert_eq!([below("/video/m/a"), below("/m/a")], ["/video/m/a", "/video/meet"]);
    }
}
