//! Secrets that strangers know or can guess, and the key of development mode.

use super::Config;
use super::error::ConfigError;
use starling_protocol::keys::{KeyRing, Secret};

/// API key of development mode, the same as LiveKit's.
pub const DEV_KEY: &str = "devkey";
/// Secret of [`DEV_KEY`].
pub const DEV_SECRET: &str = "secret";

/// Shortest secret outside development mode, bytes. One token is enough to search for its secret offline.
const SECRET_BYTES_MIN: usize = 16;
/// Beginnings of the longer secrets that a release has printed in its manual, or uses in development mode.
const PUBLISHED: [&str; 2] = ["a-secret-of-32-characters-or-more", "development-secret-for-"];

/// Whether anybody can sign tokens that these keys accept.
pub(crate) fn has_development_key(keys: &KeyRing) -> bool {
    keys.secret(DEV_KEY).is_some_and(|secret| secret.reveal() == DEV_SECRET)
}

impl Config {
    /// Gives a node in development mode that has no API keys the well-known key and secrets.
    pub fn add_development_keys(&mut self) {
        if self.development && self.keys.is_empty() {
            self.keys = KeyRing::single(DEV_KEY, DEV_SECRET);
        }

        // With keys of its own, a node must not accept secrets that everybody knows.
        if self.is_open_to_all() {
            self.integrations.add_development_secrets();
        }
    }

    /// Whether the node is in development mode and accepts the well-known key. Only such a node has shortcuts around its access rules.
    #[must_use]
    pub fn is_open_to_all(&self) -> bool {
        self.development && has_development_key(&self.keys)
    }

    /// An error for each secret of an API key or an application that is published or short. Development mode allows both.
    #[must_use]
    pub fn weak_secrets(&self) -> Vec<ConfigError> {
        if self.development {
            return Vec::new();
        }

        let mut errors = Vec::new();
        for (setting, keys) in [("keys", &self.keys)].into_iter().chain(self.integrations.settings()) {
            for (key, secret) in keys.iter() {
                let error = |weakness| ConfigError::WeakSecret { setting, key: key.to_owned(), weakness };
                errors.extend(weakness(secret).map(error));
            }
        }
        errors
    }
}

/// The reason to refuse a secret. An empty one has an error of its own.
fn weakness(secret: &Secret) -> Option<&'static str> {
    if PUBLISHED.iter().any(|published| secret.reveal().starts_with(published)) {
        return Some("is a published example");
    }
    (1..SECRET_BYTES_MIN).contains(&secret.len()).then_some("has fewer than 16 bytes")
}
