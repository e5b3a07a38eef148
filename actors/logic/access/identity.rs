//! Identities of participants who join on the meeting page.

use super::role::Role;
use crate::derived_keys::derive;
use rand::RngExt;
use serde_json::json;
use starling_protocol::keys::Secret;
use starling_protocol::{ParticipantIdentity, RoomName};

/// Letters of a name that its identity has.
const IDENTITY_LETTERS_MAX: usize = 40;
/// Random letters of an identity. Without them, a guest could replace another participant by using the same name.
const RANDOM_LETTERS: usize = 10;
/// Longest secret of a browser, characters.
const BROWSER_CHARS_MAX: usize = 64;
/// Hexadecimal digits of an identity that is derived from a browser's secret: 96 bits.
const DERIVED_DIGITS: usize = 24;

/// A browser's secret is empty or too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("browser has {0} characters, but must have 1 to {BROWSER_CHARS_MAX}")]
pub struct SecretLengthError(usize);

/// Everything that distinguishes the participants of one browser.
#[derive(Clone, Copy, Debug)]
pub struct Browser<'a> {
    /// Random text that only this browser has.
    pub secret: &'a str,
    /// Name of the room.
    pub room: &'a RoomName,
    /// On a shared computer, the next person must not continue as the user who has logged out.
    pub user: Option<&'a str>,
    /// Whether the browser has opened a host link.
    pub has_host_link: bool,
}

impl Browser<'_> {
    /// Checks the length of the secret.
    ///
    /// # Errors
    /// [`SecretLengthError`].
    pub fn check(&self) -> Result<(), SecretLengthError> {
        let length = self.secret.chars().count();
        if (1..=BROWSER_CHARS_MAX).contains(&length) { Ok(()) } else { Err(SecretLengthError(length)) }
    }

    /// An identity such as `guest-5f0c…`, which reveals neither the secret nor the browser's identities in other rooms.
    pub fn identity(&self, role: Role, key: &Secret) -> ParticipantIdentity {
        let Self { secret, room, user, has_host_link } = self;
        let purpose = json!(["starling meeting identity", secret, room, user, has_host_link, role]).to_string();
        let digits: String = derive(key.reveal(), &purpose).reveal().chars().take(DERIVED_DIGITS).collect();
        format!("{}-{digits}", role.name()).into()
    }
}

/// An identity from the name and random letters: `ana-lopez-x7k2m9q4ab`.
pub fn random_identity(name: &str) -> ParticipantIdentity {
    let mut identity = String::new();
    for letter in name.to_lowercase().chars().take(IDENTITY_LETTERS_MAX) {
        if letter.is_alphanumeric() {
            identity.push(letter);
        } else if !identity.is_empty() && !identity.ends_with('-') {
            identity.push('-');
        }
    }

    if identity.is_empty() {
        identity.push_str("guest");
    }
    if !identity.ends_with('-') {
        identity.push('-');
    }

    let mut random = rand::rng();
    let letters = (0..RANDOM_LETTERS).map(|_| char::from(random.sample(rand::distr::Alphanumeric)));
    identity.extend(letters.map(|letter| letter.to_ascii_lowercase()));
    identity.into()
}

#[cfg(test)]
mod tests {
    use super::random_identity as identity;
    use starling_protocol::ParticipantIdentity;

    #[test]
    fn identity_has_the_name_and_random_letters() {
        for (name, start) in [("Ana López!", "ana-lópez-"), ("  ", "guest-"), ("🙂 B", "b-"), ("田中", "田中-")]
        {
            let made = identity(name);
            assert!(made.starts_with(start) && made.chars().count() == start.chars().count() + 10, "{made}");
        }
        assert_ne!(identity("a"), identity("a"));
        assert!(identity(&ParticipantIdentity::from(&"x".repeat(999))).len() < 60);
    }
}
