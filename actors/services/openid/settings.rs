//! The provider, this cluster as its client, and the users who may log in.

use starling_protocol::keys::Secret;

/// Scopes that a login requests unless the operator names others.
pub const DEFAULT_SCOPES: [&str; 3] = ["openid", "profile", "email"];

/// The only entry of `domains` if every account at the provider may log in.
pub const EVERY_DOMAIN: &str = "*";

/// The settings of `meetings.openid`.
#[derive(Clone, Debug)]
pub struct Settings {
    /// URL of the provider; empty = no such login.
    pub issuer: String,
    /// Id of this cluster at the provider.
    pub client_id: String,
    /// Secret of this cluster at the provider; empty for public clients.
    pub client_secret: Secret,
    /// Scopes that the login requests.
    pub scopes: Vec<String>,
    /// Domains of the users' email addresses; empty or [`EVERY_DOMAIN`] = all.
    pub domains: Vec<String>,
    /// Whether `domains` also accepts unverified addresses and personal accounts.
    pub trust_email: bool,
    /// Groups, one of which users need; empty = none is needed.
    pub groups: Vec<String>,
}

impl Settings {
    /// Whether the provider is Google, whose accounts anybody can create with an address at any domain.
    pub(crate) fn is_google(&self) -> bool {
        self.issuer.trim_end_matches('/') == "https://accounts.google.com"
    }

    pub(crate) fn restricts_domains(&self) -> bool {
        self.domains.iter().any(|domain| domain != EVERY_DOMAIN)
    }
}

#[cfg(test)]
impl Default for Settings {
    fn default() -> Self {
        Self {
            issuer: String::new(),
            client_id: String::new(),
            client_secret: Secret::default(),
            scopes: DEFAULT_SCOPES.map(str::to_owned).into(),
            domains: Vec::new(),
            trust_email: false,
            groups: Vec::new(),
        }
    }
}
