//! The interfaces of other meeting servers, translated onto rooms, locks and recordings. Rooms know nothing of them.
//!
//! - `bigbluebutton`: its API, callbacks and hooks
//! - `jitsi`: its tokens. The meeting page speaks the messages of its frame

pub mod bigbluebutton;
pub mod jitsi;

/// Attribute with the address of a participant's picture.
const AVATAR_ATTRIBUTE: &str = "starling.avatar";
/// Longest address that a page loads or opens, bytes. Tokens carry these addresses.
const ADDRESS_BYTES_MAX: usize = 2_000;

/// The address in its normal form, if it is one of the web: a page would run `javascript:`.
fn web_address(text: &str) -> Option<url::Url> {
    let is_usable =
        |url: &url::Url| matches!(url.scheme(), "http" | "https") && url.as_str().len() <= ADDRESS_BYTES_MAX;
    url::Url::parse(text).ok().filter(is_usable)
}
