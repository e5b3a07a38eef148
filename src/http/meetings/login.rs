//! Logins to the meeting page. The cookie is a signed token, which every node accepts until the login ends.

use super::aliases;
use super::refusal::MeetingRefusal;
use super::state::LOGINS;
use crate::config::{MeetingAccess, OpenId};
use crate::http::clock;
use crate::http::cookies::Cookie;
use crate::http::json_body::read_json;
use crate::http::passwords::PasswordFingerprint;
use crate::http::public_name::is_same_origin;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::body::Bytes;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use starling_access::derived_keys::{derive, derive_all};
use starling_access::{Alias, User};
use starling_audit::{AuditAction, AuditEvent};
use starling_logins::LoginStamp;
use starling_protocol::keys::Secret;
use starling_protocol::token::{self, Claims};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

/// `Lax`: the user is logged in after following a link to a meeting.
const COOKIE: Cookie = Cookie { name: "starling_meetings", path: "/meet", same_site: "Lax" };
/// Value of the token's `metadata` after a login with a password. It is valid only while the user has that password.
const PASSWORD: &str = "password";
/// Value of the token's `metadata` after a login at the provider. It is valid only under the rules that admitted the user.
const OPENID: &str = "openid";
/// Token attribute with the fingerprint of those rules.
const RULES_ATTRIBUTE: &str = "rules";
/// Hexadecimal digits of that fingerprint.
const RULES_DIGITS: usize = 16;

/// Makes a request that of the user `demo`. Unlike a cookie, it lets one tab be the host and another one a guest.
const DEMO_HEADER: &str = "x-starling-demo";

/// A user of the meeting page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MeetingUser {
    /// Name in the configuration, or id at the OpenID Connect provider.
    pub(super) id: String,
    /// Display name.
    pub(super) name: String,
    pub(super) by_password: bool,
    /// The address and the groups by which the user can be a co-owner.
    pub(super) aliases: Vec<Alias>,
}

impl MeetingUser {
    /// The user as the owner of meetings. A name in the configuration may equal an id at the provider.
    pub(super) fn as_owner(&self) -> String {
        format!("{}:{}", if self.by_password { PASSWORD } else { OPENID }, self.id)
    }

    /// The user as the policy sees it.
    pub(super) fn into_user(self) -> User {
        User { account: self.as_owner(), aliases: self.aliases }
    }
}

/// A login with a password.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct Login {
    user: String,
    password: String,
}

/// The login in a valid cookie.
struct CookieLogin {
    user: MeetingUser,
    stamp: LoginStamp,
    until_s: i64,
}

/// Middleware that holds back requests with a cookie until this node has all ended logins. [`user`] cannot wait, and would report
/// that nobody has logged in.
pub(crate) async fn await_ended_logins(
    State(state): State<Arc<HttpState>>,
    request: Request,
) -> Result<Request, Refusal> {
    // The page itself retries its requests, so it has to load.
    let is_api = request.uri().path().strip_prefix("/meet/").is_some_and(|rest| !rest.is_empty());
    if is_api && COOKIE.read(request.headers()).is_some() {
        state.logins().await?;
    }
    Ok(request)
}

/// The user who has logged in, if the cookie is valid and its login has not ended.
pub(super) fn user(state: &HttpState, headers: &HeaderMap, now: i64) -> Option<MeetingUser> {
    if state.meetings.has_demo_user() && headers.contains_key(DEMO_HEADER) {
        return Some(MeetingUser { id: "demo".into(), name: "demo".into(), by_password: true, aliases: Vec::new() });
    }
    let login = read_cookie(state, headers, now)?;
    let has_ended = state.logins_now().ok()?.has_ended(&login.user.as_owner(), login.stamp);
    (!has_ended).then_some(login.user)
}

fn read_cookie(state: &HttpState, headers: &HeaderMap, now: i64) -> Option<CookieLogin> {
    let claims = token::verify(COOKIE.read(headers)?, &derive_all(&state.keys.get(), LOGINS), now).ok()?;
    let by_password = claims.metadata == PASSWORD;
    let is_valid = match claims.metadata.as_str() {
        PASSWORD => {
            password_hash(state, &claims.sub).as_ref().map(PasswordFingerprint::of)
                == Some(PasswordFingerprint::read(&claims))
        }
        OPENID => claims.attributes.get(RULES_ATTRIBUTE) == Some(&admission_rules(state)),
        _ => false,
    };
    if !is_valid {
        return None;
    }

    let until_s = claims.exp;
    let stamp = LoginStamp::of(&claims, until_s);
    let aliases = aliases::read(&claims);
    let user = MeetingUser { id: claims.sub.into(), name: claims.name, by_password, aliases };
    Some(CookieLogin { user, stamp, until_s })
}

/// A value that changes with the provider, and with the rules that select its users.
fn admission_rules(state: &HttpState) -> String {
    let OpenId { issuer, domains, trust_email, groups, .. } = &state.meetings.config.openid;
    let rules = serde_json::json!([issuer, BTreeSet::from_iter(domains), trust_email, BTreeSet::from_iter(groups)]);
    derive(&rules.to_string(), "starling admission rules").reveal().chars().take(RULES_DIGITS).collect()
}

fn password_hash(state: &HttpState, name: &str) -> Option<Secret> {
    let users = state.meetings.users.get();
    users.iter().find(|user| user.name == name).map(|user| user.password_hash.clone())
}

/// The account of the login for which a host has got this token.
pub(super) fn login_behind(claims: &token::Claims) -> Option<String> {
    let is_login = claims.account.split_once(':').is_some_and(|(kind, _)| [PASSWORD, OPENID].contains(&kind));
    (is_login && claims.video.meeting_page && !claims.video.cohost).then(|| claims.account.clone())
}

/// The account of [`logged_in`].
pub(super) fn owner(state: &HttpState, headers: &HeaderMap) -> Result<String, MeetingRefusal> {
    logged_in(state, headers).map(|user| user.account)
}

/// The user who has logged in, as the owner or co-owner of meetings.
///
/// # Errors
/// [`MeetingRefusal`] without a login, and for pages of other sites, to whose requests browsers may add the cookie.
pub(super) fn logged_in(state: &HttpState, headers: &HeaderMap) -> Result<User, MeetingRefusal> {
    if state.meetings.config.access == MeetingAccess::Off {
        return Err(MeetingRefusal::Off);
    }
    let user = user(state, headers, clock::now_s()).ok_or(MeetingRefusal::LoginRequired)?;
    if is_same_origin(state, headers) { Ok(user.into_user()) } else { Err(Refusal::Permission.into()) }
}

/// `POST /meet/session` with user and password.
pub(super) async fn log_in(
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Refusal> {
    let user = verify(&state, remote, read_json(&headers, &body)?).await?;
    let mut response = StatusCode::NO_CONTENT.into_response();
    set_cookie(&state, &headers, &user, &mut response).await?;
    audit(&state, user.as_owner(), AuditAction::Login, remote);
    Ok(response)
}

/// Ends the login on all nodes, and clears its cookie.
/// `DELETE /meet/session`.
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
    COOKIE.set(&state.path_prefix, &headers, "", 0, &mut response);
    response
}

async fn end_login(state: &HttpState, remote: SocketAddr, headers: &HeaderMap) -> Result<(), Refusal> {
    let Some(login) = read_cookie(state, headers, clock::now_s()) else { return Ok(()) };
    let logins = state.logins().await?;
    let account = login.user.as_owner();
    if !logins.has_ended(&account, login.stamp) {
        audit(state, account.clone(), AuditAction::Logout, remote);
    }
    Ok(logins.log_out(&account, login.stamp, login.until_s).await?)
}

async fn verify(state: &HttpState, remote: SocketAddr, login: Login) -> Result<MeetingUser, Refusal> {
    state.logins().await?;
    state.require_confirmed().await?;
    let is_offboarded = state.is_offboarded(Alias::of(&format!("{PASSWORD}:{}", login.user)));
    let hash = password_hash(state, &login.user);
    let accepted = if is_offboarded { None } else { hash.as_ref() };
    if let Err(refusal) = state.meeting_passwords.verify(remote.ip(), &login.user, login.password, accepted).await {
        if matches!(refusal, Refusal::Login) {
            count_login("refused");
            tracing::warn!(%remote, "login to the meeting page refused");
        } else {
            count_login("limited");
        }

        // An unknown name may be a password in the wrong field.
        let account = if hash.is_some() { format!("{PASSWORD}:{}", login.user) } else { String::new() };
        audit(state, account, AuditAction::LoginRefused, remote);
        return Err(refusal);
    }

    Ok(MeetingUser { id: login.user.clone(), name: login.user, by_password: true, aliases: Vec::new() })
}

/// Logs the user in at all nodes for `meetings.session` seconds.
pub(super) async fn set_cookie(
    state: &HttpState,
    headers: &HeaderMap,
    user: &MeetingUser,
    response: &mut Response,
) -> Result<(), Refusal> {
    let stamp = state.logins().await?.begin(&user.as_owner()).ok_or(Refusal::Login)?;
    let age = i64::from(state.meetings.config.session);
    let mut claims = Claims {
        sub: user.id.as_str().into(),
        name: user.name.clone(),
        exp: clock::now_s() + age,
        metadata: if user.by_password { PASSWORD } else { OPENID }.to_owned(),
        ..Claims::default()
    };
    stamp.write(&mut claims);
    aliases::write(state, &user.aliases, &mut claims).await?;
    if !user.by_password {
        claims.attributes.insert(RULES_ATTRIBUTE.to_owned(), admission_rules(state));
    }

    if user.by_password
        && let Some(hash) = password_hash(state, &user.id)
    {
        PasswordFingerprint::of(&hash).write(&mut claims);
    }

    let keys = derive_all(&state.keys.get(), LOGINS);
    let (key, secret) = keys.first().ok_or(Refusal::Starting)?;
    let token = token::sign(&claims, key, secret).map_err(|_| Refusal::Starting)?;
    COOKIE.set(&state.path_prefix, headers, &token, age, response);
    count_login("ok");
    tracing::info!(user = user.id, "login to the meeting page");

    Ok(())
}

pub(super) fn audit(state: &HttpState, account: String, action: AuditAction, remote: SocketAddr) {
    state.audit(AuditEvent::new(account, action).detail("meeting page").address(remote.ip()));
}

pub(super) fn count_login(result: &'static str) {
    metrics::counter!("starling_meetings_logins_total", "result" => result).increment(1);
}
