//! Secrets that all nodes derive from the API keys, one for each purpose: nothing that is signed for one purpose is valid
//! for another, or as an access token.

use aws_lc_rs::hmac;
use starling_protocol::keys::{KeyRing, Secret};

/// Derives the secret for a purpose.
pub fn derive(secret: &str, purpose: &str) -> Secret {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), purpose.as_bytes());
    Secret::new(hex::encode(tag))
}

/// The same keys with the secrets for a purpose.
pub fn derive_all(keys: &KeyRing, purpose: &str) -> KeyRing {
    let mut derived = KeyRing::default();
    for (key, secret) in keys.iter() {
        derived.extend(KeyRing::single(key, derive(secret.reveal(), purpose).reveal()));
    }
    derived
}
