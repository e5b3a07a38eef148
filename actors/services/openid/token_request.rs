//! The request that exchanges a code for tokens (RFC 6749 §4.1.3, RFC 7636 §4.5), with the client's credentials (RFC 6749 §2.3.1). Pure.

use crate::settings::Settings;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// All but the unreserved characters of RFC 3986. Some providers do not decode Basic credentials, and their ids and secrets have `-._~`.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// A `token_endpoint_auth_method`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AuthMethod {
    Basic,
    Post,
    /// A public client, which has no secret.
    None,
}

impl AuthMethod {
    /// The method to try first, and the one to try if the provider refuses the client. Metadata list the methods of all clients, while
    /// providers such as Authelia accept only the one that is registered for each.
    pub(crate) fn choose(settings: &Settings, offered: &[String], prefers_post: bool) -> (Self, Option<Self>) {
        let is_offered = |name: &str| offered.is_empty() || offered.iter().any(|method| method == name);
        if settings.client_secret.is_empty() {
            return (Self::None, None);
        }

        match (is_offered("client_secret_basic"), is_offered("client_secret_post")) {
            (true, true) if prefers_post => (Self::Post, Some(Self::Basic)),
            (true, true) => (Self::Basic, Some(Self::Post)),
            (true, false) => (Self::Basic, None),
            (false, _) => (Self::Post, None),
        }
    }
}

/// The values of one login that the token endpoint checks.
pub(crate) struct TokenRequest<'a> {
    pub(crate) code: &'a str,
    /// PKCE's code verifier.
    pub(crate) verifier: &'a str,
    pub(crate) redirect_uri: &'a str,
}

impl TokenRequest<'_> {
    /// The form. With Basic credentials it has no `client_id`, which Okta takes for a second set of credentials.
    pub(crate) fn body(&self, settings: &Settings, method: AuthMethod) -> String {
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", self.code),
            ("code_verifier", self.verifier),
            ("redirect_uri", self.redirect_uri),
        ];

        if method != AuthMethod::Basic {
            fields.push(("client_id", &settings.client_id));
        }
        if method == AuthMethod::Post {
            fields.push(("client_secret", settings.client_secret.reveal()));
        }

        let fields: Vec<String> = fields.iter().map(|(name, value)| format!("{name}={}", encode(value))).collect();
        fields.join("&")
    }
}

/// The client's credentials for the header `Authorization: Basic`.
pub(crate) fn basic_credentials(settings: &Settings) -> String {
    STANDARD.encode(format!("{}:{}", encode(&settings.client_id), encode(settings.client_secret.reveal())))
}

pub(crate) fn encode(text: &str) -> String {
    utf8_percent_encode(text, ENCODED).to_string()
}
