//! The address and the groups of a user in the login cookie.

use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use starling_access::Alias;
use starling_protocol::token::Claims;

/// The attribute of the cookie's token.
const ATTRIBUTE: &str = "aliases";
/// Aliases in a cookie, where they take 1.4 kB. Browsers drop a cookie above 4 kB, and nginx refuses as much for all headers together.
const ALIASES_MAX: usize = 100;

/// Adds the aliases to a cookie. If they are too many, the first one stays, and then those that meetings name.
pub(super) async fn write(state: &HttpState, aliases: &[Alias], claims: &mut Claims) -> Result<(), Refusal> {
    let mut aliases = aliases.to_vec();
    if aliases.len() > ALIASES_MAX {
        let stored = state.stored_meetings().await?;
        aliases[1..].sort_by_cached_key(|alias| !stored.has_co_owner(*alias));
        aliases.truncate(ALIASES_MAX);
    }

    if !aliases.is_empty() {
        let bytes: Vec<u8> = aliases.iter().flat_map(|alias| alias.0).collect();
        claims.attributes.insert(ATTRIBUTE.into(), URL_SAFE_NO_PAD.encode(bytes));
    }
    Ok(())
}

/// The aliases in a cookie.
pub(super) fn read(claims: &Claims) -> Vec<Alias> {
    let bytes = claims.attributes.get(ATTRIBUTE).and_then(|text| URL_SAFE_NO_PAD.decode(text).ok()).unwrap_or_default();
    bytes.as_chunks::<8>().0.iter().copied().map(Alias).collect()
}
