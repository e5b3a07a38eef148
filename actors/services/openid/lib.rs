//! Login at an OpenID Connect provider: authorization code with PKCE (OpenID Connect Core 1.0 §3.1, RFC 7636).
//!
//! The crate `openidconnect` (4.1) is not used. It would replace only discovery, the token request and the checks in `id_token`; the
//! cookie, the limits and all of `admission` would stay. For that it adds 43 crates, among them a second implementation of RSA and
//! elliptic curves beside aws-lc, and `rsa` 0.9 with the unfixed advisory RUSTSEC-2023-0071. It also refuses tokens with further
//! audiences by default, an issuer that differs by a final slash, and Google's second spelling of its issuer.

mod admission;
mod claims;
mod id_token;
mod login;
mod provider;
mod settings;
mod token_request;

pub use admission::Denial;
pub use id_token::TokenError;
pub use login::{LOGIN_SECONDS, LoginError, PendingLogin, User};
pub use provider::{Provider, ProviderError};
pub use settings::{DEFAULT_SCOPES, EVERY_DOMAIN, Settings};
