//! HTTP client of the OpenID Connect provider: its metadata, its keys, and the exchange of a code for an ID token.

use crate::config::OpenId;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jsonwebtoken::jwk::JwkSet;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use reqwest::{Client, RequestBuilder, redirect};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::sync::OnceLock;
use std::time::Duration;
use tokio::sync::Semaphore;

/// Time limit of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest accepted response, bytes.
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// Logins that use the provider at a time; further ones wait.
const LOGINS_MAX: usize = 8;

/// Reason why a request to the provider failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProviderError {
    #[error("{url} cannot be reached")]
    Request { url: String, source: reqwest::Error },
    #[error("{url} answered {status}: {text}")]
    Status { url: String, status: u16, text: String },
    #[error("{url} answered with more than {RESPONSE_BYTES_MAX} bytes")]
    TooLong { url: String },
    #[error("the answer of {url} is not the expected JSON")]
    Json { url: String, source: serde_json::Error },
    #[error("meetings.openid.issuer is {configured:?}, but the provider is {found:?}")]
    Issuer { configured: String, found: String },
}

/// The provider's metadata (OpenID Connect Discovery 1.0 §3).
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Metadata {
    pub(super) issuer: String,
    pub(super) authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
    #[serde(default)]
    token_endpoint_auth_methods_supported: Vec<String>,
}

/// Response of the token endpoint.
#[derive(Deserialize)]
struct Tokens {
    id_token: String,
}

/// The configured provider.
#[derive(Debug)]
pub(crate) struct Provider {
    pub(super) config: OpenId,
    client: OnceLock<Client>,
    pub(super) logins: Semaphore,
}

impl Provider {
    /// The provider of the configuration, if it has one.
    pub(crate) fn new(config: &OpenId) -> Option<Self> {
        let logins = Semaphore::new(LOGINS_MAX);
        (!config.issuer.is_empty()).then(|| Self { config: config.clone(), client: OnceLock::new(), logins })
    }

    /// Reads the provider's metadata.
    pub(super) async fn metadata(&self) -> Result<Metadata, ProviderError> {
        let issuer = self.config.issuer.trim_end_matches('/');
        let url = format!("{issuer}/.well-known/openid-configuration");
        let metadata: Metadata = answer(self.client()?.get(&url), &url).await?;
        if metadata.issuer.trim_end_matches('/') != issuer {
            return Err(ProviderError::Issuer { configured: self.config.issuer.clone(), found: metadata.issuer });
        }
        Ok(metadata)
    }

    /// Reads the keys that sign ID tokens.
    pub(super) async fn keys(&self, metadata: &Metadata) -> Result<JwkSet, ProviderError> {
        answer(self.client()?.get(&metadata.jwks_uri), &metadata.jwks_uri).await
    }

    /// Exchanges the code of a login for its ID token (RFC 6749 §4.1.3, RFC 7636 §4.5).
    pub(super) async fn id_token(
        &self,
        metadata: &Metadata,
        code: &str,
        verifier: &str,
        redirect_uri: &str,
    ) -> Result<String, ProviderError> {
        let OpenId { client_id, client_secret, .. } = &self.config;
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("code_verifier", verifier),
            ("redirect_uri", redirect_uri),
            ("client_id", client_id),
        ];
        let url = &metadata.token_endpoint;
        let mut request = self.client()?.post(url).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let methods = &metadata.token_endpoint_auth_methods_supported;
        // Providers without a list accept HTTP Basic.
        let is_basic = methods.is_empty() || methods.iter().any(|method| method == "client_secret_basic");
        if !client_secret.is_empty() && is_basic {
            let pair = format!("{}:{}", encode(client_id), encode(client_secret.reveal()));
            request = request.header(AUTHORIZATION, format!("Basic {}", STANDARD.encode(pair)));
        } else if !client_secret.is_empty() {
            fields.push(("client_secret", client_secret.reveal()));
        }
        let body: Vec<String> = fields.iter().map(|(name, value)| format!("{name}={}", encode(value))).collect();
        let tokens: Tokens = answer(request.body(body.join("&")), url).await?;
        Ok(tokens.id_token)
    }

    /// The client, which is created at its first use.
    fn client(&self) -> Result<&Client, ProviderError> {
        if let Some(client) = self.client.get() {
            return Ok(client);
        }
        let built = starling_certificates::http_client().timeout(REQUEST_TIMEOUT).redirect(redirect::Policy::none());
        let client =
            built.build().map_err(|source| ProviderError::Request { url: self.config.issuer.clone(), source })?;
        Ok(self.client.get_or_init(|| client))
    }
}

fn encode(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

/// Sends a request and reads its JSON response.
async fn answer<T: DeserializeOwned>(request: RequestBuilder, url: &str) -> Result<T, ProviderError> {
    let failed = |source| ProviderError::Request { url: url.to_owned(), source };
    let mut response = request.header(ACCEPT, "application/json").send().await.map_err(failed)?;
    let mut body = Vec::new();
    while let Some(part) = response.chunk().await.map_err(failed)? {
        body.extend_from_slice(&part);
        if body.len() > RESPONSE_BYTES_MAX {
            return Err(ProviderError::TooLong { url: url.to_owned() });
        }
    }
    let status = response.status();
    if !status.is_success() {
        let text = String::from_utf8_lossy(&body).chars().take(200).collect();
        return Err(ProviderError::Status { url: url.to_owned(), status: status.as_u16(), text });
    }
    serde_json::from_slice(&body).map_err(|source| ProviderError::Json { url: url.to_owned(), source })
}
