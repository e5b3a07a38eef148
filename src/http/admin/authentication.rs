//! Authentication for the admin API: by a token with the claim `admin`, by the cookie of a login, or, with the
//! development key, by a connection from this machine.

use crate::http::cookies::Cookie;
use crate::http::logins::admin_account;
use crate::http::passwords::PasswordFingerprint;
use crate::http::public_name::is_same_origin;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use crate::http::{clock, door};
use axum::extract::{ConnectInfo, FromRequestParts};
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use axum::response::Response;
use starling_access::{AdminAction, AdminRole};
use starling_logins::LoginStamp;
use starling_protocol::token::{self, Claims};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// Cookie of a login.
pub(super) const COOKIE: Cookie = Cookie { name: "starling_admin", path: "/admin", same_site: "Strict" };
/// Validity of a ticket, seconds; enough time to connect to another node.
const TICKET_SECONDS: i64 = 300;
/// Prefix of the WebSocket subprotocol that has the ticket. Browsers let pages set no other header.
const TICKET_PROTOCOL: &str = "ticket.";
/// Token attribute with the end of the login. Cookies and tickets have it.
const EXPIRY_ATTRIBUTE: &str = "admin_until";
/// Token attribute that marks a login with a password. It is valid only while the user has that password.
const PASSWORD_ATTRIBUTE: &str = "admin_by";

/// An authenticated administrator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Administrator {
    /// User name, or the name of the API key.
    pub(super) name: String,
    /// Role of the administrator.
    pub(super) role: AdminRole,
    /// End of the login, seconds since the epoch.
    pub(super) until: i64,
    /// The password of the login, if it used one.
    pub(super) password: Option<PasswordFingerprint>,
    /// The login behind a cookie or ticket. A token that the holder of an API key has signed has none.
    pub(super) stamp: Option<LoginStamp>,
}

impl Administrator {
    /// Begins a login that can be ended, unless the administrator has one.
    pub(super) async fn begin_login(&mut self, state: &HttpState) -> Result<(), Refusal> {
        if self.stamp.is_none() {
            self.stamp = Some(state.logins().await?.begin(&admin_account(&self.name)).ok_or(Refusal::Login)?);
        }
        Ok(())
    }

    /// The role that the administrator has now.
    ///
    /// # Errors
    /// [`Refusal`] if the login has ended, or its user was removed or has another password.
    pub(super) fn current_role(&self, state: &HttpState) -> Result<AdminRole, Refusal> {
        if let Some(stamp) = self.stamp
            && state.logins_now()?.has_ended(&admin_account(&self.name), stamp)
        {
            return Err(Refusal::Permission);
        }
        let Some(password) = &self.password else { return Ok(self.role) };

        let config = state.admin.config.get();
        match config.users.iter().find(|user| user.name == self.name) {
            Some(user) if PasswordFingerprint::of(&user.password_hash) == *password => Ok(self.role.min(user.role)),
            _ => Err(Refusal::Permission),
        }
    }

    /// Token for a cookie or a ticket.
    pub(super) fn token(&self, state: &HttpState, expires: i64) -> Option<String> {
        let mut claims = Claims {
            sub: self.name.as_str().into(),
            exp: expires.min(self.until),
            admin: self.role.claim().to_owned(),
            attributes: BTreeMap::from([(EXPIRY_ATTRIBUTE.to_owned(), self.until.to_string())]),
            ..Claims::default()
        };
        self.stamp?.write(&mut claims);

        if let Some(password) = &self.password {
            claims.attributes.insert(PASSWORD_ATTRIBUTE.to_owned(), "password".to_owned());
            password.write(&mut claims);
        }

        let keys = state.keys.get();
        let (key, secret) = keys.first()?;
        token::sign(&claims, key, secret).ok()
    }

    /// Short-lived token with which the page continues at another node if this one dies.
    pub(super) fn ticket(&self, state: &HttpState, now: i64) -> Option<String> {
        self.token(state, now + TICKET_SECONDS)
    }
}

/// Extractor for requests about load and health. Their answers have content only if [`Self::sees_content`].
#[derive(Clone, Debug)]
pub(super) struct Monitor(pub(super) Administrator);

impl Monitor {
    pub(super) fn sees_content(&self) -> bool {
        self.0.role.check(AdminAction::ViewContent).is_ok()
    }
}

/// Extractor for requests that read content.
#[derive(Clone, Debug)]
pub(super) struct Viewer(#[allow(dead_code, reason = "most handlers need only the decision")] pub(super) Administrator);

/// Extractor for requests that change something.
#[derive(Clone, Debug)]
pub(super) struct Operator(pub(super) Administrator);

impl FromRequestParts<Arc<HttpState>> for Monitor {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<HttpState>) -> Result<Self, Response> {
        admit(parts, state, AdminAction::ViewHealth).await.map(Self).map_err(|refusal| refusal.response())
    }
}

impl FromRequestParts<Arc<HttpState>> for Viewer {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<HttpState>) -> Result<Self, Response> {
        admit(parts, state, AdminAction::ViewContent).await.map(Self).map_err(|refusal| refusal.response())
    }
}

impl FromRequestParts<Arc<HttpState>> for Operator {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<HttpState>) -> Result<Self, Response> {
        admit(parts, state, AdminAction::Change).await.map(Self).map_err(|refusal| refusal.response())
    }
}

/// The administrator of a request, if the policy allows the action.
async fn admit(parts: &Parts, state: &HttpState, action: AdminAction) -> Result<Administrator, Refusal> {
    let remote = parts.extensions.get::<ConnectInfo<SocketAddr>>().map(|remote| remote.0.ip());
    let claimed = read_request(state, remote, &parts.headers, clock::now_s())?;
    if claimed.stamp.is_some() {
        state.logins().await?;
    }

    let administrator = confirm(state, claimed)?;
    administrator.role.check(action)?;
    Ok(administrator)
}

/// Authenticates a request.
///
/// # Errors
/// [`Refusal`] without a valid login, or for a token without the claim `admin`.
pub(super) fn authenticate(
    state: &HttpState,
    remote: Option<IpAddr>,
    headers: &HeaderMap,
    now: i64,
) -> Result<Administrator, Refusal> {
    confirm(state, read_request(state, remote, headers, now)?)
}

/// The administrator with the present role, unless the login has ended.
pub(super) fn confirm(state: &HttpState, claimed: Administrator) -> Result<Administrator, Refusal> {
    Ok(Administrator { role: claimed.current_role(state)?, ..claimed })
}

/// The administrator whom a request's token or cookie names. The login may have ended.
pub(super) fn read_request(
    state: &HttpState,
    remote: Option<IpAddr>,
    headers: &HeaderMap,
    now: i64,
) -> Result<Administrator, Refusal> {
    let bearer = headers.contains_key(header::AUTHORIZATION);
    if bearer {
        let claims = door::verified_claims(state, headers, None)?.ok_or(Refusal::Permission)?;
        return read_claims(&claims);
    }
    if let Some(ticket) = ticket(headers) {
        return read_claims(&token::verify(ticket, &state.keys.get(), now)?);
    }

    // Browsers also send cookies, and connect to this machine, for pages of other sites.
    if !is_same_origin(state, headers) {
        return Err(Refusal::Permission);
    }
    if let Some(cookie) = COOKIE.read(headers) {
        return read_claims(&token::verify(cookie, &state.keys.get(), now)?);
    }

    let at_this_machine =
        remote.is_some_and(|remote| remote.to_canonical().is_loopback()) && names_this_machine(headers);
    if state.is_open_to_all() && at_this_machine {
        let until = now + i64::from(state.admin.config.get().session);
        return Ok(Administrator {
            name: "development".into(),
            role: AdminRole::Operator,
            until,
            password: None,
            stamp: None,
        });
    }

    Err(Refusal::Permission)
}

/// The administrator whom a token names. The login may have ended.
///
/// # Errors
/// [`Refusal`] without the claim `admin`.
pub(super) fn read_claims(claims: &Claims) -> Result<Administrator, Refusal> {
    let role = AdminRole::from_claim(&claims.admin).ok_or(Refusal::Grant { grant: "admin" })?;
    let login_until = claims.attributes.get(EXPIRY_ATTRIBUTE).and_then(|until| until.parse::<i64>().ok());
    let stamp = login_until.map(|until| LoginStamp::of(claims, until));
    let password = claims.attributes.contains_key(PASSWORD_ATTRIBUTE).then(|| PasswordFingerprint::read(claims));
    let name = match claims.identity().as_str() {
        "" => format!("key {}", claims.iss),
        name => name.to_string(),
    };
    Ok(Administrator { name, role, until: login_until.unwrap_or(claims.exp), password, stamp })
}

fn ticket(headers: &HeaderMap) -> Option<&str> {
    let protocols = headers.get(header::SEC_WEBSOCKET_PROTOCOL)?.to_str().ok()?;
    protocols.split(',').find_map(|protocol| protocol.trim().strip_prefix(TICKET_PROTOCOL))
}

/// Whether the request was sent to an IP address or to `localhost`. A foreign DNS name could also resolve to this
/// machine.
fn names_this_machine(headers: &HeaderMap) -> bool {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let name = host
        .rsplit_once(':')
        .filter(|(_, port)| port.bytes().all(|byte| byte.is_ascii_digit()))
        .map_or(host, |(name, _)| name);
    name.is_empty() || name == "localhost" || name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::HeaderValue;

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        pairs
            .iter()
            .map(|(name, value)| (header::HeaderName::from_static(name), HeaderValue::from_static(value)))
            .collect()
    }

    #[test]
    fn foreign_host_name_is_not_this_machine() {
        for host in ["localhost:1", "127.0.0.1:7880", "[::1]:7880", "[::1]", "localhost"] {
            assert!(
                names_this_machine(&HeaderMap::from_iter([(header::HOST, HeaderValue::from_static(host))])),
                "{host}"
            );
        }
        assert!(!names_this_machine(&headers(&[("host", "evil.example:7880")])));
    }

    #[test]
    fn ticket_is_found_among_the_subprotocols() {
        let sent = headers(&[("sec-websocket-protocol", "starling.admin, ticket.a.b.c")]);
        assert_eq!(ticket(&sent), Some("a.b.c"));
        assert_eq!(ticket(&headers(&[("sec-websocket-protocol", "starling.admin")])), None);
    }
}
