//! Client of the admin API of one node, for the commands.

use crate::commands::key_flags::NoKey;
use crate::commands::operator_cli::Access;
use axum::body::{Body, to_bytes};
use axum::http::{Response, header};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::{Url, redirect};
use serde::de::DeserializeOwned;
use serde_json::Value;
use starling::config::AdminRole;
use starling_http_client::{RootsError, http_client, root_certificates};
use starling_protocol::keys::Secret;
use starling_protocol::token::{Claims, sign};
use std::time::Duration;
use tokio::time::timeout;

/// Time limit of a request; longer than the 5 s that a node waits for the answers of other nodes.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest accepted answer, bytes; that of a hundred nodes with ten thousand rooms is shorter.
const ANSWER_BYTES_MAX: usize = 64 * 1024 * 1024;
const JSON: &str = "application/json";
/// Validity of the token of one request, seconds.
const TOKEN_SECONDS: i64 = 60;

/// Error of a request to the admin API.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AdminError {
    #[error(transparent)]
    NoKey(#[from] NoKey),
    #[error("--url {0:?} is neither http://HOST:PORT nor https://HOST[:PORT]")]
    Url(String),
    #[error("cannot connect to {url}")]
    Connect { url: String, source: reqwest::Error },
    #[error("{url} does not answer within {REQUEST_TIMEOUT:?}")]
    Timeout { url: String },
    #[error("no trusted TLS connection to {url}")]
    Tls { url: String, source: RootsError },
    #[error("HTTP request to {url} failed")]
    Http { url: String, source: reqwest::Error },
    #[error("{url} answered {status}: {text}{}", hint(*status, text))]
    Status { url: String, status: u16, text: String },
    #[error("the answer of {url} is not that of Starling's admin API")]
    Json { url: String, source: serde_json::Error },
    #[error("cannot read the answer of {url}")]
    Body { url: String },
    #[error(transparent)]
    Sign(#[from] starling_protocol::token::SignError),
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

/// Advice for the user after a refusal. A 404 without text comes from a path outside the admin API.
fn hint(status: u16, text: &str) -> &'static str {
    match status {
        401 => " (check the API key and its secret, or the admin token)",
        404 if text.is_empty() => "no admin API is there (--url is the address of a node, without /admin)",
        _ => "",
    }
}

/// Client of the admin API of one node.
#[derive(Debug)]
pub(crate) struct AdminClient {
    url: String,
    signer: Option<RequestSigner>,
    /// Token of a user who has no API key.
    token: Option<Secret>,
}

/// Key and claims for the tokens that sign the requests.
#[derive(Debug)]
struct RequestSigner {
    key: String,
    secret: Secret,
    role: AdminRole,
    now_s: fn() -> i64,
}

impl AdminClient {
    /// Creates a client whose requests have the given role, or that of the user's token.
    pub(crate) fn new(access: &Access, role: AdminRole, now_s: fn() -> i64) -> Result<Self, AdminError> {
        if let Some(token) = &access.admin_token {
            return Ok(Self { url: access.url.clone(), signer: None, token: Some(Secret::new(token.as_str())) });
        }
        // A node in development mode accepts requests from its own machine without a token.
        let signer = access.key.pair()?.map(|(key, secret)| RequestSigner { key, secret, role, now_s });
        Ok(Self { url: access.url.clone(), signer, token: None })
    }

    /// Sends a `GET` request.
    pub(crate) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, AdminError> {
        self.request(path, None).await
    }

    /// Sends a `POST` request with a JSON body.
    pub(crate) async fn post<T: DeserializeOwned>(&self, path: &str, body: &Value) -> Result<T, AdminError> {
        self.request(path, Some(body.to_string())).await
    }

    /// Like [`Self::post`], without a time limit.
    pub(crate) async fn post_patiently<T: DeserializeOwned>(&self, path: &str, body: &Value) -> Result<T, AdminError> {
        self.read_json(self.open(path, Some((JSON, body.to_string().into()))).await?).await
    }

    async fn request<T: DeserializeOwned>(&self, path: &str, body: Option<String>) -> Result<T, AdminError> {
        let answer = async { self.read_json(self.open(path, body.map(|body| (JSON, body.into()))).await?).await };
        timeout(REQUEST_TIMEOUT, answer).await.map_err(|_| AdminError::Timeout { url: self.url.clone() })?
    }

    /// Sends a request, a `POST` if it has a content type and a body. Returns the body of a successful response.
    pub(crate) async fn open(&self, path: &str, body: Option<(&str, reqwest::Body)>) -> Result<Body, AdminError> {
        let failed = |error: reqwest::Error| match (self.url.clone(), error.without_url()) {
            (url, source) if source.is_connect() => AdminError::Connect { url, source },
            (url, source) => AdminError::Http { url, source },
        };

        let target = self.target(path).ok_or_else(|| AdminError::Url(self.url.clone()))?;
        if target.starts_with("https") {
            root_certificates().map_err(|source| AdminError::Tls { url: self.url.clone(), source })?;
        }

        let client = http_client().no_proxy().redirect(redirect::Policy::none()).build().map_err(failed)?;
        let mut request = match body {
            Some((content_type, body)) => client.post(target).header(header::CONTENT_TYPE, content_type).body(body),
            None => client.get(target),
        };
        if let Some(signer) = &self.signer {
            request = request.bearer_auth(signer.token()?);
        } else if let Some(token) = &self.token {
            request = request.bearer_auth(token.reveal());
        }

        let response = Response::from(request.send().await.map_err(failed)?);
        let status = response.status();
        let body = Body::new(response.into_body());
        if status.is_success() {
            return Ok(body);
        }

        let text = String::from_utf8_lossy(&to_bytes(body, ANSWER_BYTES_MAX).await.unwrap_or_default()).into_owned();
        Err(AdminError::Status { url: self.url.clone(), status: status.as_u16(), text })
    }

    fn target(&self, path: &str) -> Option<String> {
        let mut base = Url::parse(&self.url).ok().filter(|it| ["http", "https", "ws", "wss"].contains(&it.scheme()))?;
        base.set_scheme(&base.scheme().replace("ws", "http")).ok()?;
        let path: Vec<_> = path.split('/').map(protect_dots).collect();
        Some(format!("{}{}{}", base.origin().ascii_serialization(), base.path().trim_end_matches('/'), path.join("/")))
    }

    pub(crate) async fn read_json<T: DeserializeOwned>(&self, body: Body) -> Result<T, AdminError> {
        let body = to_bytes(body, ANSWER_BYTES_MAX).await.map_err(|_| AdminError::Body { url: self.url.clone() })?;
        serde_json::from_slice(&body).map_err(|source| AdminError::Json { url: self.url.clone(), source })
    }
}

/// Percent-encodes a name for one segment of a path, or for a query.
pub(crate) fn encode_segment(name: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(name, RESERVED).to_string()
}

/// URLs cannot have the segments `.` and `..`, so the admin API takes these names with a `$` in front.
fn protect_dots(segment: &str) -> String {
    if matches!(segment.split('?').next(), Some("." | "..")) { format!("${segment}") } else { segment.into() }
}

impl RequestSigner {
    /// Creates the token of one request.
    fn token(&self) -> Result<String, AdminError> {
        // cron sets only LOGNAME.
        let user = std::env::var("USER").or_else(|_| std::env::var("LOGNAME"));
        let user = user.unwrap_or_else(|_| "command line".to_owned());
        let exp = (self.now_s)().saturating_add(TOKEN_SECONDS);
        let claims = Claims { exp, sub: user.into(), admin: self.role.claim().to_owned(), ..Claims::default() };
        Ok(sign(&claims, &self.key, &self.secret)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn invalid_url_is_named_in_the_error() {
        for url in ["ftp://x", "x", "http://"] {
            let client = AdminClient { url: url.to_owned(), signer: None, token: None };
            let error = client.get::<Value>("/").await.expect_err(url).to_string();
            assert!(error.starts_with(&format!("--url {url:?} is neither")), "{error}");
        }
    }

    #[test]
    fn special_characters_are_percent_encoded() {
        assert_eq!(encode_segment("a b/ä?"), "a%20b%2F%C3%A4%3F");
    }
}
