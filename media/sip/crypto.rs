//! The attribute `a=crypto`, which has a key for SRTP (RFC 4568).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

pub(crate) const SUITE: &str = "AES_CM_128_HMAC_SHA1_80";
pub(crate) const SHORT_SUITE: &str = "AES_CM_128_HMAC_SHA1_32";
/// RFC 4568 §6.1.
const MKI_BYTES_MAX: u8 = 128;

/// The layout of a call's SRTP packets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SrtpFormat {
    /// Tags have 32 bits instead of 80.
    pub has_short_tag: bool,
    /// Length of the master key identifier in the phone's packets.
    pub mki_bytes: u8,
}

#[derive(Clone, Copy)]
pub(crate) struct Crypto {
    pub(crate) tag: u32,
    pub(crate) key: [u8; 30],
    pub(crate) format: SrtpFormat,
}

impl Crypto {
    /// The local attribute for a suite. Each suite of an offer needs a key of its own (RFC 4568 §6.1).
    pub(crate) fn local(tag: u32, key: [u8; 30], has_short_tag: bool) -> Self {
        let hash = Sha256::digest(key);
        let key = if has_short_tag { std::array::from_fn(|at| hash[at]) } else { key };
        Self { tag, key, format: SrtpFormat { has_short_tag, mki_bytes: 0 } }
    }

    /// `None` for other suites, and for session parameters that change the packets. Of several keys, the first is used.
    pub(crate) fn parse(value: &str) -> Option<Self> {
        let mut words = value.split_whitespace();
        let tag = words.next()?.parse().ok()?;
        let has_short_tag = match words.next()? {
            SUITE => false,
            SHORT_SUITE => true,
            _ => return None,
        };

        let mut parts = words.next()?.strip_prefix("inline:")?.split(';').next()?.split('|');
        let key = STANDARD.decode(parts.next()?).ok()?.try_into().ok()?;
        let mki_bytes = match parts.find_map(|part| part.split_once(':')) {
            Some((_, length)) => length.parse().ok().filter(|bytes| (1..=MKI_BYTES_MAX).contains(bytes))?,
            None => 0,
        };

        let is_hint = |parameter: &str| parameter.starts_with("WSH=") || parameter.starts_with('-');
        words.all(is_hint).then_some(Self { tag, key, format: SrtpFormat { has_short_tag, mki_bytes } })
    }

    pub(crate) fn attribute(&self) -> String {
        let suite = if self.format.has_short_tag { SHORT_SUITE } else { SUITE };
        format!("a=crypto:{} {suite} inline:{}", self.tag, STANDARD.encode(self.key))
    }
}
