//! The part of a cookie or ticket by which nodes recognise its login.

use starling_protocol::token::Claims;

/// Token attribute with the stamp.
const ATTRIBUTE: &str = "login";

/// One login of an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoginStamp {
    /// Random number that tells the login from others of its account.
    pub(crate) id: u64,
    /// Unix time of the login in milliseconds. It orders the account's logouts.
    pub(crate) issued_ms: i64,
    /// The account's `ended_ms` at the login. Comparing the two needs no clock.
    pub(crate) after_ms: i64,
}

impl LoginStamp {
    /// The stamp in a token. Older versions write none: their logins are the oldest, and differ by their end, `until_s`.
    pub fn of(claims: &Claims, until_s: i64) -> Self {
        let stamp = claims.attributes.get(ATTRIBUTE).and_then(|text| Self::parse(text));
        stamp.unwrap_or(Self { id: until_s.unsigned_abs(), issued_ms: 1, after_ms: 0 })
    }

    /// Adds the stamp to a token.
    pub fn write(self, claims: &mut Claims) {
        let text = format!("{}.{}.{}", self.id, self.issued_ms, self.after_ms);
        claims.attributes.insert(ATTRIBUTE.to_owned(), text);
    }

    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('.');
        let id = parts.next()?.parse().ok()?;
        let issued_ms = parts.next()?.parse().ok()?;
        let after_ms = parts.next()?.parse().ok()?;
        Some(Self { id, issued_ms, after_ms })
    }
}
