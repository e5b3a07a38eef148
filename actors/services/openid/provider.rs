//! HTTP client of the OpenID Connect provider: its metadata, its keys, the exchange of a code for tokens, and UserInfo.

use crate::settings::Settings;
use crate::token_request::{AuthMethod, TokenRequest, basic_credentials, encode};
use jsonwebtoken::jwk::Jwk;
use reqwest::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, USER_AGENT, WWW_AUTHENTICATE};
use reqwest::{Client, RequestBuilder, redirect};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;

/// Time limit of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest accepted response, bytes.
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// Logins that use the provider at a time; further ones wait.
const LOGINS_MAX: usize = 8;
/// Letters of a provider's error message that reach the log.
pub(crate) const MESSAGE_LETTERS_MAX: usize = 400;

/// Reason why a request to the provider failed.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum ProviderError {
    #[error("{url} cannot be reached")]
    Request { url: String, source: reqwest::Error },
    #[error("{url} answered {status}: {text:?}")]
    Status { url: String, status: u16, text: String },
    #[error("{url} answered with more than {RESPONSE_BYTES_MAX} bytes")]
    TooLong { url: String },
    #[error("the answer of {url} is not the expected JSON")]
    Json { url: String, source: serde_json::Error },
    #[error("meetings.openid.issuer is {configured:?}, but the provider is {found:?}")]
    Issuer { configured: String, found: String },
    #[error(
        "meetings.openid.issuer admits the accounts of every Microsoft tenant; use {0:?} with the id of your tenant"
    )]
    MultiTenant(String),
    #[error("the provider issued no access token")]
    NoAccessToken,
}

impl ProviderError {
    /// Whether the token endpoint may have refused the client's credentials (RFC 6749 §5.2), which leaves the code unused.
    fn may_be_credentials(&self) -> bool {
        matches!(self, Self::Status { status: 400 | 401, text, .. } if !text.contains("invalid_grant"))
    }
}

/// The provider's metadata (OpenID Connect Discovery 1.0 §3).
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Metadata {
    pub(crate) issuer: String,
    pub(crate) authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
    pub(crate) userinfo_endpoint: Option<String>,
    #[serde(default)]
    token_endpoint_auth_methods_supported: Vec<String>,
}

/// Response of the token endpoint.
#[derive(Deserialize)]
pub(crate) struct Tokens {
    pub(crate) id_token: String,
    access_token: Option<String>,
}

/// A JWK set. That of authentik is `{}` if the client's secret signs the tokens.
#[derive(Deserialize)]
struct KeySet {
    #[serde(default)]
    keys: Vec<Value>,
}

/// The configured provider.
#[derive(Debug)]
pub struct Provider {
    pub(crate) settings: Settings,
    client: OnceLock<Client>,
    pub(crate) logins: Semaphore,
    /// Whether the latest token request succeeded with the secret in its body.
    prefers_post: AtomicBool,
}

impl Provider {
    /// The provider of the configuration, if it has one.
    #[must_use]
    pub fn new(settings: Settings) -> Option<Self> {
        (!settings.issuer.is_empty()).then(|| Self {
            settings,
            client: OnceLock::new(),
            logins: Semaphore::new(LOGINS_MAX),
            prefers_post: AtomicBool::new(false),
        })
    }

    /// Reads the provider's metadata.
    pub(crate) async fn metadata(&self) -> Result<Metadata, ProviderError> {
        let issuer = self.settings.issuer.trim_end_matches('/');
        let url = format!("{issuer}/.well-known/openid-configuration");
        let metadata: Metadata = read_json(self.client()?.get(&url), &url, &[]).await?;

        // Entra ID's endpoints `common` and `organizations`, where anybody can create a tenant and give its users any address.
        if metadata.issuer.contains("{tenantid}") {
            return Err(ProviderError::MultiTenant(metadata.issuer));
        }
        if metadata.issuer.trim_end_matches('/') != issuer {
            return Err(ProviderError::Issuer { configured: self.settings.issuer.clone(), found: metadata.issuer });
        }

        Ok(metadata)
    }

    /// Reads the keys that sign ID tokens, and skips those that are not understood (RFC 7517 §5).
    pub(crate) async fn keys(&self, metadata: &Metadata) -> Result<Vec<Jwk>, ProviderError> {
        let set: KeySet = read_json(self.client()?.get(&metadata.jwks_uri), &metadata.jwks_uri, &[]).await?;
        Ok(set.keys.into_iter().filter_map(|key| serde_json::from_value(key).ok()).collect())
    }

    /// Exchanges the code of a login for its tokens.
    pub(crate) async fn tokens(
        &self,
        metadata: &Metadata,
        request: &TokenRequest<'_>,
    ) -> Result<Tokens, ProviderError> {
        let offered = &metadata.token_endpoint_auth_methods_supported;
        let (first, second) = AuthMethod::choose(&self.settings, offered, self.prefers_post.load(Ordering::Relaxed));
        match (self.tokens_by(first, metadata, request).await, second) {
            (Err(error), Some(second)) if error.may_be_credentials() => {
                self.tokens_by(second, metadata, request).await.map_err(|second_error| {
                    tracing::warn!(method = ?second, error = %second_error, "token request failed with the other method too");
                    error
                })
            }
            (result, _) => result,
        }
    }

    async fn tokens_by(
        &self,
        method: AuthMethod,
        metadata: &Metadata,
        request: &TokenRequest<'_>,
    ) -> Result<Tokens, ProviderError> {
        let url = &metadata.token_endpoint;
        let credentials = basic_credentials(&self.settings);
        let mut post = self.client()?.post(url).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        if method == AuthMethod::Basic {
            post = post.header(AUTHORIZATION, format!("Basic {credentials}"));
        }

        let secrets = [credentials.as_str(), self.settings.client_secret.reveal(), request.code, request.verifier];
        let tokens = read_json(post.body(request.body(&self.settings, method)), url, &secrets).await?;
        self.prefers_post.store(method == AuthMethod::Post, Ordering::Relaxed);
        Ok(tokens)
    }

    /// Reads the response of the UserInfo endpoint `url`, which is JSON or a JWT (OpenID Connect Core 1.0 §5.3).
    pub(crate) async fn user_info(&self, url: &str, tokens: &Tokens) -> Result<String, ProviderError> {
        let token = tokens.access_token.as_deref().ok_or(ProviderError::NoAccessToken)?;
        let request = self.client()?.get(url).bearer_auth(token).header(ACCEPT, "application/json, application/jwt");
        Ok(String::from_utf8_lossy(&read(request, url, &[token]).await?).into_owned())
    }

    /// The client, which is created at its first use.
    fn client(&self) -> Result<&Client, ProviderError> {
        if let Some(client) = self.client.get() {
            return Ok(client);
        }
        let built = starling_http_client::http_client().timeout(REQUEST_TIMEOUT).redirect(redirect::Policy::none());
        let client =
            built.build().map_err(|source| ProviderError::Request { url: self.settings.issuer.clone(), source })?;
        Ok(self.client.get_or_init(|| client))
    }
}

async fn read_json<T: DeserializeOwned>(
    request: RequestBuilder,
    url: &str,
    secrets: &[&str],
) -> Result<T, ProviderError> {
    let body = read(request.header(ACCEPT, "application/json"), url, secrets).await?;
    serde_json::from_slice(&body).map_err(|source| ProviderError::Json { url: url.to_owned(), source })
}

/// Sends a request and reads its response. Errors leave out the request's `secrets`, which some providers quote in their messages.
async fn read(request: RequestBuilder, url: &str, secrets: &[&str]) -> Result<Vec<u8>, ProviderError> {
    let failed = |source: reqwest::Error| ProviderError::Request { url: url.to_owned(), source: source.without_url() };
    // Web application firewalls block requests without a user agent.
    let request = request.header(USER_AGENT, concat!("starling/", env!("CARGO_PKG_VERSION")));
    let mut response = request.send().await.map_err(failed)?;
    let mut body = Vec::new();
    while let Some(part) = response.chunk().await.map_err(failed)? {
        body.extend_from_slice(&part);
        if body.len() > RESPONSE_BYTES_MAX {
            return Err(ProviderError::TooLong { url: url.to_owned() });
        }
    }

    if response.status().is_success() {
        return Ok(body);
    }

    // UserInfo endpoints give the reason in this header (RFC 6750 §3).
    let challenge = if body.is_empty() { response.headers().get(WWW_AUTHENTICATE) } else { None };
    let mut text = String::from_utf8_lossy(challenge.map_or(body.as_slice(), |value| value.as_bytes())).into_owned();
    for secret in secrets.iter().filter(|secret| !secret.is_empty()) {
        text = text.replace(secret, "…").replace(&encode(secret), "…");
    }
    let text = text.chars().take(MESSAGE_LETTERS_MAX).collect();

    Err(ProviderError::Status { url: url.to_owned(), status: response.status().as_u16(), text })
}
