//! Login at an OpenID Connect provider: authorization code with PKCE (OpenID Connect Core 1.0 §3.1, RFC 7636). The
//! state of a login is in a signed cookie, so that any node can complete it.
//!
//! The crate `openidconnect` (4.1) is not used. It would replace only discovery, the token request and the checks in `id_token`; the
//! cookie, the limits and all of `admission` would stay. For that it adds 43 crates, among them a second implementation of RSA and
//! elliptic curves beside aws-lc, and `rsa` 0.9 with the unfixed advisory RUSTSEC-2023-0071. It also refuses tokens with further
//! audiences by default, an issuer that differs by a final slash, and Google's second spelling of its issuer.

mod admission;
mod claims;
mod id_token;
pub(super) mod provider;
mod token_request;

use super::login::{MeetingUser, audit, count_login, set_cookie};
use super::refusal::MeetingRefusal;
use super::state::OPENID_LOGINS;
use crate::audit::AuditAction;
use crate::config::OpenId;
use crate::http::access::{self, page_url};
use crate::http::clock;
use crate::http::cookies::Cookie;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use admission::Denial;
use axum::extract::{ConnectInfo, State};
use axum::http::{HeaderMap, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use claims::UserClaims;
use id_token::{TokenError, Verifier};
use provider::{MESSAGE_LETTERS_MAX, Provider, ProviderError};
use reqwest::Url;
use sha2::{Digest, Sha256};
use starling_access::derived_keys::derive_all;
use starling_protocol::token::{self, Claims};
use std::collections::BTreeMap;
use std::error::Error;
use std::net::SocketAddr;
use std::sync::Arc;
use token_request::TokenRequest;

/// `Lax`: the provider leads the browser back to the node.
const COOKIE: Cookie = Cookie { name: "starling_meetings_login", path: "/meet/login", same_site: "Lax" };
/// Value of the cookie after a refusal. The next login lets the user choose another account, which the provider would not ask for.
const REFUSED: &str = "refused";
/// Time for the user to log in at the provider, seconds.
const LOGIN_SECONDS: i64 = 600;
/// Longest path to which a login returns, bytes.
const PATH_BYTES_MAX: usize = 1_024;

/// Reason why a login failed.
#[derive(Debug, thiserror::Error)]
enum LoginError {
    #[error(transparent)]
    Provider(#[from] ProviderError),
    #[error("the provider's authorization endpoint {0:?} is no URL")]
    Endpoint(String),
    #[error("the provider answered {error:?}: {description:?}")]
    NoCode { error: String, description: String },
    #[error("the ID token is invalid")]
    IdToken(#[source] TokenError),
    #[error("the UserInfo response is invalid")]
    UserInfo(#[source] TokenError),
    #[error("the user {user:?} is refused")]
    Denied { user: String, source: Denial },
    #[error(
        "the browser has no cookie of it: it began in another browser, at another host name, or over {LOGIN_SECONDS} s ago"
    )]
    NoCookie,
    #[error("its state differs from the cookie's: the browser has begun another login since")]
    OtherLogin,
}

/// A login that has begun.
struct PendingLogin {
    /// Random value that leads the provider's response to this login.
    state: String,
    nonce: String,
    /// PKCE's code verifier.
    verifier: String,
    /// Path of the page to which the user returns.
    to: String,
}

impl PendingLogin {
    fn new(to: String) -> Self {
        let random = || URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>());
        Self { state: random(), nonce: random(), verifier: random(), to }
    }

    fn cookie(&self, state: &HttpState, now: i64) -> Option<String> {
        let attributes = [("nonce", &self.nonce), ("verifier", &self.verifier), ("to", &self.to)];
        let attributes = attributes.map(|(name, value)| (name.to_owned(), value.clone())).into();
        let claims =
            Claims { sub: self.state.as_str().into(), exp: now + LOGIN_SECONDS, attributes, ..Claims::default() };
        let keys = derive_all(&state.keys.get(), OPENID_LOGINS);
        let (key, secret) = keys.first()?;
        token::sign(&claims, key, secret).ok()
    }

    fn read(state: &HttpState, headers: &HeaderMap, now: i64) -> Option<Self> {
        let claims = token::verify(COOKIE.read(headers)?, &derive_all(&state.keys.get(), OPENID_LOGINS), now).ok()?;
        let mut attributes = claims.attributes;
        let mut take = |name: &str| attributes.remove(name).unwrap_or_default();
        Some(Self { state: claims.sub.into(), nonce: take("nonce"), verifier: take("verifier"), to: take("to") })
    }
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
    match authorization_url(provider, &login, &redirect_uri(&state, &headers), was_refused).await {
        Ok(url) => {
            let mut response = Redirect::to(&url).into_response();
            let cookie = login.cookie(&state, clock::now_s()).ok_or(Refusal::Starting)?;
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
    let login = match PendingLogin::read(&state, &headers, now) {
        Some(login) if query.get("state") == Some(&login.state) => login,
        // The cookie stays for the login that it belongs to.
        other => {
            let error = if other.is_some() { LoginError::OtherLogin } else { LoginError::NoCookie };
            return Ok(failed(&format!("{}/meet", state.path_prefix), &error));
        }
    };

    let result = identify(provider, &login, &query, &redirect_uri(&state, &headers), now).await;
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

async fn authorization_url(
    provider: &Provider,
    login: &PendingLogin,
    redirect_uri: &str,
    was_refused: bool,
) -> Result<String, LoginError> {
    let _place = provider.logins.acquire().await;
    let endpoint = provider.metadata().await?.authorization_endpoint;
    let mut url = Url::parse(&endpoint).map_err(|_| LoginError::Endpoint(endpoint))?;
    url.query_pairs_mut()
        .append_pair("response_type", "code")
        .append_pair("client_id", &provider.config.client_id)
        .append_pair("redirect_uri", redirect_uri)
        .append_pair("scope", &provider.config.scopes.join(" "))
        .append_pair("state", &login.state)
        .append_pair("nonce", &login.nonce)
        .append_pair("code_challenge", &URL_SAFE_NO_PAD.encode(Sha256::digest(login.verifier.as_bytes())))
        .append_pair("code_challenge_method", "S256");

    if was_refused {
        // Google does not document `login`, and many other providers refuse `select_account`.
        url.query_pairs_mut()
            .append_pair("prompt", if provider.config.is_google() { "select_account" } else { "login" });
    }

    Ok(url.into())
}

/// The user for whom the provider has issued the code.
async fn identify(
    provider: &Provider,
    login: &PendingLogin,
    query: &BTreeMap<String, String>,
    redirect_uri: &str,
    now: i64,
) -> Result<MeetingUser, LoginError> {
    let Some(code) = query.get("code") else {
        let text = |name: &str| query.get(name).map_or("", String::as_str).chars().take(MESSAGE_LETTERS_MAX).collect();
        return Err(LoginError::NoCode { error: text("error"), description: text("error_description") });
    };

    let _place = provider.logins.acquire().await;
    let config = &provider.config;
    let metadata = provider.metadata().await?;
    let tokens = provider.tokens(&metadata, &TokenRequest { code, verifier: &login.verifier, redirect_uri }).await?;
    let keys = provider.keys(&metadata).await?;
    let verifier = Verifier { config, issuer: &metadata.issuer, keys: &keys };

    let mut claims = verifier.id_token(&tokens.id_token, &login.nonce, now).map_err(LoginError::IdToken)?;
    let mut user_info_error = None;
    if let Some(url) = metadata.userinfo_endpoint.as_ref()
        && admission::needs_user_info(&claims, config)
    {
        let body = provider.user_info(url, &tokens).await.map_err(LoginError::from);
        match body.and_then(|body| verifier.user_info(&body, &claims.sub).map_err(LoginError::UserInfo)) {
            Ok(user_info) => claims.complete(user_info),
            Err(error) => user_info_error = Some(error),
        }
    }

    admit(&claims, config, user_info_error)
}

/// The user, if the claims suffice. They may without UserInfo, which AD FS refuses for the access tokens of most clients.
fn admit(claims: &UserClaims, config: &OpenId, user_info_error: Option<LoginError>) -> Result<MeetingUser, LoginError> {
    match (admission::check(claims, config), user_info_error) {
        (Err(Denial::NoEmail | Denial::NoGroups), Some(error)) => Err(error),
        (Err(source), _) => Err(LoginError::Denied { user: claims.sub.clone(), source }),
        (Ok(()), error) => {
            if let Some(error) = error {
                tracing::warn!(error = %causes(&error), "login continues without UserInfo");
            }
            Ok(MeetingUser { aliases: admission::aliases(claims, config), ..claims.user() })
        }
    }
}

/// Leads back to the page, which shows that the login failed. The log has the reason.
fn failed(to: &str, error: &LoginError) -> Response {
    let result = if matches!(error, LoginError::Denied { .. }) { "refused" } else { "failed" };
    tracing::warn!(error = %causes(error), "login at the OpenID Connect provider failed");
    count_login(result);
    let separator = if to.contains('?') { '&' } else { '?' };
    Redirect::to(&format!("{to}{separator}login={result}")).into_response()
}

/// The error with all its causes. Only the last one tells a wrong certificate from a closed port.
fn causes(error: &LoginError) -> String {
    let chain = std::iter::successors(Some(error as &dyn Error), |&error| error.source());
    chain.map(ToString::to_string).collect::<Vec<_>>().join(": ")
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
