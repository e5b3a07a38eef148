//! The two steps of a login: the way to the provider, and the exchange of its code for the user's claims.

use crate::admission::{self, Denial};
use crate::claims::UserClaims;
use crate::id_token::{TokenError, Verifier};
use crate::provider::{MESSAGE_LETTERS_MAX, Provider, ProviderError};
use crate::settings::Settings;
use crate::token_request::TokenRequest;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use reqwest::Url;
use sha2::{Digest, Sha256};
use starling_access::Alias;
use std::collections::BTreeMap;
use std::error::Error;

/// Time for the user to log in at the provider, seconds.
pub const LOGIN_SECONDS: i64 = 600;

/// Reason why a login failed.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum LoginError {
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

impl LoginError {
    /// The error with all its causes. Only the last one tells a wrong certificate from a closed port.
    #[must_use]
    pub fn with_causes(&self) -> String {
        let chain = std::iter::successors(Some(self as &dyn Error), |&error| error.source());
        chain.map(ToString::to_string).collect::<Vec<_>>().join(": ")
    }
}

/// A user whom the provider has identified and the settings admit.
#[derive(Debug)]
pub struct User {
    /// Id at the provider.
    pub id: String,
    /// Display name.
    pub name: String,
    /// The address and the groups by which the user can be a co-owner.
    pub aliases: Vec<Alias>,
}

/// A login that has begun.
#[expect(missing_debug_implementations, reason = "the verifier must not reach a log")]
pub struct PendingLogin {
    /// Random value that leads the provider's response to this login.
    pub state: String,
    /// Random value that ties the ID token to this login.
    pub nonce: String,
    /// PKCE's code verifier.
    pub verifier: String,
    /// Path of the page to which the user returns.
    pub to: String,
}

impl PendingLogin {
    /// Begins a login that returns to this path.
    #[must_use]
    pub fn new(to: String) -> Self {
        let random = || URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>());
        Self { state: random(), nonce: random(), verifier: random(), to }
    }
}

impl Provider {
    /// The provider's page at which the user logs in. After a refusal, it lets the user choose another account.
    ///
    /// # Errors
    /// [`LoginError`] if the provider's metadata cannot be read.
    pub async fn authorization_url(
        &self,
        login: &PendingLogin,
        redirect_uri: &str,
        was_refused: bool,
    ) -> Result<String, LoginError> {
        let _place = self.logins.acquire().await;
        let endpoint = self.metadata().await?.authorization_endpoint;
        let mut url = Url::parse(&endpoint).map_err(|_| LoginError::Endpoint(endpoint))?;
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &self.settings.client_id)
            .append_pair("redirect_uri", redirect_uri)
            .append_pair("scope", &self.settings.scopes.join(" "))
            .append_pair("state", &login.state)
            .append_pair("nonce", &login.nonce)
            .append_pair("code_challenge", &URL_SAFE_NO_PAD.encode(Sha256::digest(login.verifier.as_bytes())))
            .append_pair("code_challenge_method", "S256");

        if was_refused {
            // Google does not document `login`, and many other providers refuse `select_account`.
            url.query_pairs_mut()
                .append_pair("prompt", if self.settings.is_google() { "select_account" } else { "login" });
        }

        Ok(url.into())
    }

    /// The user for whom the provider has issued the code in `query`.
    ///
    /// # Errors
    /// [`LoginError`].
    pub async fn identify(
        &self,
        login: &PendingLogin,
        query: &BTreeMap<String, String>,
        redirect_uri: &str,
        now: i64,
    ) -> Result<User, LoginError> {
        let Some(code) = query.get("code") else {
            let text =
                |name: &str| query.get(name).map_or("", String::as_str).chars().take(MESSAGE_LETTERS_MAX).collect();
            return Err(LoginError::NoCode { error: text("error"), description: text("error_description") });
        };

        let _place = self.logins.acquire().await;
        let settings = &self.settings;
        let metadata = self.metadata().await?;
        let tokens = self.tokens(&metadata, &TokenRequest { code, verifier: &login.verifier, redirect_uri }).await?;
        let keys = self.keys(&metadata).await?;
        let verifier = Verifier { settings, issuer: &metadata.issuer, keys: &keys };

        let mut claims = verifier.id_token(&tokens.id_token, &login.nonce, now).map_err(LoginError::IdToken)?;
        let mut user_info_error = None;
        if let Some(url) = metadata.userinfo_endpoint.as_ref()
            && admission::needs_user_info(&claims, settings)
        {
            let body = self.user_info(url, &tokens).await.map_err(LoginError::from);
            match body.and_then(|body| verifier.user_info(&body, &claims.sub).map_err(LoginError::UserInfo)) {
                Ok(user_info) => claims.complete(user_info),
                Err(error) => user_info_error = Some(error),
            }
        }

        admit(&claims, settings, user_info_error)
    }
}

/// The user, if the claims suffice. They may without UserInfo, which AD FS refuses for the access tokens of most clients.
fn admit(claims: &UserClaims, settings: &Settings, user_info_error: Option<LoginError>) -> Result<User, LoginError> {
    match (admission::check(claims, settings), user_info_error) {
        (Err(Denial::NoEmail | Denial::NoGroups), Some(error)) => Err(error),
        (Err(source), _) => Err(LoginError::Denied { user: claims.sub.clone(), source }),
        (Ok(()), error) => {
            if let Some(error) = error {
                tracing::warn!(error = %error.with_causes(), "login continues without UserInfo");
            }
            Ok(User {
                id: claims.sub.clone(),
                name: claims.display_name(),
                aliases: admission::aliases(claims, settings),
            })
        }
    }
}
