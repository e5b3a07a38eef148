//! Signature of a webhook: a token with the hash of the body, which LiveKit's `WebhookReceiver` verifies.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use sha2::{Digest, Sha256};
use starling_protocol::keys::Secret;
use starling_protocol::token::sign_claims;

/// Validity of the token in seconds.
const VALID_S: i64 = 300;

#[derive(Serialize)]
struct BodyClaims<'a> {
    iss: &'a str,
    iat: i64,
    nbf: i64,
    exp: i64,
    sha256: String,
}

/// Value of the Authorization header, without a scheme.
pub(super) fn authorization(body: &[u8], key: &str, secret: &Secret, now_s: i64) -> Option<String> {
    let sha256 = STANDARD.encode(Sha256::digest(body));
    sign_claims(&BodyClaims { iss: key, iat: now_s, nbf: now_s, exp: now_s + VALID_S, sha256 }, key, secret).ok()
}
