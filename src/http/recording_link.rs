//! Links to recordings. A link has all that a node needs to accept it, so that no node stores any: 16 bytes in base64url.
//!
//! | bytes | |
//! |---|---|
//! | 4 | expiry, seconds since the epoch |
//! | 12 | HMAC-SHA256 of the expiry and the id of the recording, truncated |
//!
//! A link that ends with its author's rights has the same length. The first 4 bytes of its code sign the recording alone, so that a
//! node searches the cluster for the possible authors only for a link that it has issued. The other 8 bytes sign the author too.

use aws_lc_rs::{constant_time, hmac};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use starling_access::Alias;
use starling_protocol::keys::{KeyRing, Secret};

/// Purpose of the derived keys that sign links.
pub(super) const RECORDING_LINKS: &str = "starling recording link";
const CODE_BYTES: usize = 12;
/// Bytes of the code that do not depend on the author.
const MARK_BYTES: usize = 4;
/// Time for which [`short_expiry`] stays the same, seconds. A link is then valid for as long again.
pub(super) const SAME_LINK_S: i64 = 12 * 3_600;

/// The expiry of a link for up to a day, which is the same at all nodes.
pub(super) fn short_expiry(now_s: i64) -> u32 {
    u32::try_from((now_s / SAME_LINK_S + 2) * SAME_LINK_S).unwrap_or(u32::MAX)
}

/// Text of a link to a recording, valid until `expires_at` (Unix time, seconds).
pub(super) fn encode(id: &str, expires_at: u32, secret: &Secret) -> String {
    let expiry = expires_at.to_be_bytes();
    URL_SAFE_NO_PAD.encode([&expiry[..], &authentication_code(expiry, id, secret)].concat())
}

/// Like [`encode`], for a link with an author.
pub(super) fn encode_by(id: &str, author: Alias, expires_at: u32, secret: &Secret) -> String {
    let expiry = expires_at.to_be_bytes();
    URL_SAFE_NO_PAD.encode([&expiry[..], &code_with_author(expiry, id, author, secret)].concat())
}

/// Whether a link to this recording is valid. Any of the keys may have signed it, so that links stay valid when a key is added.
pub(super) fn is_valid(text: &str, id: &str, keys: &KeyRing, now_s: i64) -> bool {
    has_code(text, keys, now_s, CODE_BYTES, |expiry, secret| authentication_code(expiry, id, secret))
}

/// Whether the link is a valid one of this author.
pub(super) fn is_by(text: &str, id: &str, author: Alias, keys: &KeyRing, now_s: i64) -> bool {
    has_code(text, keys, now_s, CODE_BYTES, |expiry, secret| code_with_author(expiry, id, author, secret))
}

/// Whether the link seems to have an author. This is no permission.
pub(super) fn has_author(text: &str, id: &str, keys: &KeyRing, now_s: i64) -> bool {
    has_code(text, keys, now_s, MARK_BYTES, |expiry, secret| code_with_author(expiry, id, 0.into(), secret))
}

/// Whether the link has not expired, and the first `length` bytes of its code are the expected ones.
fn has_code(
    text: &str,
    keys: &KeyRing,
    now_s: i64,
    length: usize,
    expected: impl Fn([u8; 4], &Secret) -> [u8; CODE_BYTES],
) -> bool {
    let bytes = URL_SAFE_NO_PAD.decode(text).unwrap_or_default();
    let Some((expiry, code)) = bytes.split_first_chunk::<4>() else { return false };
    if code.len() != CODE_BYTES || i64::from(u32::from_be_bytes(*expiry)) <= now_s {
        return false;
    }

    let is_signed = |secret: &Secret| {
        constant_time::verify_slices_are_equal(&expected(*expiry, secret)[..length], &code[..length]).is_ok()
    };
    keys.iter().any(|(_, secret)| is_signed(secret))
}

fn code_with_author(expiry: [u8; 4], id: &str, author: Alias, secret: &Secret) -> [u8; CODE_BYTES] {
    let mark = authentication_code(expiry, &format!("{id} authored"), secret);
    let mut code = authentication_code(expiry, &format!("{id} author {}", u64::from(author)), secret);
    code[..MARK_BYTES].copy_from_slice(&mark[..MARK_BYTES]);
    code
}

fn authentication_code(expiry: [u8; 4], id: &str, secret: &Secret) -> [u8; CODE_BYTES] {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.reveal().as_bytes());
    let tag = hmac::sign(&key, &[&expiry, id.as_bytes()].concat());
    let mut code = [0; CODE_BYTES];
    code.copy_from_slice(&tag.as_ref()[..CODE_BYTES]);
    code
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_is_valid_for_its_recording_until_it_expires() {
        let keys = KeyRing::single("one", "secret");
        let secret = Secret::new("secret");
        let link = encode("EG_a", 1_000, &secret);
        assert_eq!(link.len(), 22);
        assert!(is_valid(&link, "EG_a", &keys, 999));
        assert!(!is_valid(&link, "EG_a", &keys, 1_000), "expired");
        assert!(!is_valid(&link, "EG_b", &keys, 999), "of another recording");
        assert!(!is_valid(&link, "EG_a", &KeyRing::single("one", "other"), 999), "of another cluster");

        for (index, letter) in link.char_indices() {
            let mut changed = link.clone();
            changed.replace_range(index..=index, if letter == 'A' { "B" } else { "A" });
            assert!(!is_valid(&changed, "EG_a", &keys, 999), "{changed}");
        }

        for text in ["", "A", "%%", &link[..21], &format!("{link}AA")] {
            assert!(!is_valid(text, "EG_a", &keys, 999), "{text:?}");
        }
    }
}
