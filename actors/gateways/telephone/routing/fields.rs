//! Fields that trunks, rules and outgoing calls have in common.

use crate::error::{Result, invalid, require};
use starling_protocol::livekit as lk;
use starling_sip::{Codec, Encryption, MediaPolicy, check_header};
use std::collections::HashMap;
use std::time::Duration;

const DURATION_MAX_S: i64 = 7 * 24 * 3_600;
/// So that an INVITE stays within the size that peers accept.
const HEADERS_BYTES_MAX: usize = 8_192;

/// `None` for a field that is absent or zero.
pub(crate) fn duration(field: Option<pbjson_types::Duration>) -> Option<Duration> {
    field.and_then(|it| Duration::try_from(it).ok()).filter(|it| !it.is_zero())
}

pub(crate) fn check_durations(fields: &[Option<pbjson_types::Duration>]) -> Result<()> {
    let are_valid = fields.iter().flatten().all(|it| (0..=DURATION_MAX_S).contains(&it.seconds) && it.nanos >= 0);
    require(are_valid, "timeouts and durations must be from 0 to 7 days")
}

pub(crate) fn check_headers(
    headers: &HashMap<String, String>,
    from_attributes: &HashMap<String, String>,
) -> Result<()> {
    let bytes: usize = headers.iter().chain(from_attributes).map(|(name, value)| name.len() + value.len() + 4).sum();
    require(
        bytes <= HEADERS_BYTES_MAX && headers.len() + from_attributes.len() <= 64,
        "there may be 64 headers with 8192 bytes in all",
    )?;
    headers.iter().try_for_each(|(name, value)| check_header(name, value)).map_err(invalid)?;
    from_attributes.values().try_for_each(|name| check_header(name, "")).map_err(invalid)
}

/// The policy and the media timeout. Each layer is a configuration with the deprecated field for encryption, and overrides those before it.
pub(crate) fn media(layers: &[(&Option<lk::SipMediaConfig>, i32)]) -> Result<(MediaPolicy, Option<Duration>)> {
    let mut policy = MediaPolicy { codecs: Codec::ALL.into(), encryption: Encryption::Disable };
    let mut timeout = None;
    for &(config, deprecated) in layers {
        let config = config.clone().unwrap_or_default();
        policy.encryption =
            match config.encryption.or((deprecated != 0).then_some(deprecated)).map(lk::SipMediaEncryption::try_from) {
                None => policy.encryption,
                Some(Ok(lk::SipMediaEncryption::SipMediaEncryptDisable)) => Encryption::Disable,
                Some(Ok(lk::SipMediaEncryption::SipMediaEncryptAllow)) => Encryption::Allow,
                Some(_) => Encryption::Require,
            };

        let is_same = |codec: &Codec, listed: &lk::SipCodec| {
            // G.722 samples at twice the rate of its RTP clock, and both are in use.
            let has_rate =
                [0, codec.clock_rate()].contains(&listed.rate) || (*codec, listed.rate) == (Codec::G722, 16_000);
            has_rate && listed.name.eq_ignore_ascii_case(codec.name())
        };

        let are_known = config.codecs.iter().all(|listed| Codec::ALL.iter().any(|codec| is_same(codec, listed)));
        require(are_known, "media.codecs may have G722, PCMU and PCMA at the rate 8000, and opus at 48000")?;
        if config.only_listed_codecs {
            require(!config.codecs.is_empty(), "media.only_listed_codecs needs media.codecs")?;
            policy.codecs = Codec::ALL
                .into_iter()
                .filter(|codec| config.codecs.iter().any(|listed| is_same(codec, listed)))
                .collect();
        }

        check_durations(&[config.media_timeout])?;
        timeout = duration(config.media_timeout).or(timeout);
    }

    Ok((policy, timeout))
}
