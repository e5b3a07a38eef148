//! Checks of the users in the configuration, of the admin page and of the meeting page.

use super::error::ConfigError;
use argon2::password_hash::phc::PasswordHash;
use starling_protocol::keys::Secret;
use std::collections::BTreeSet;

/// Most users of a list.
const USERS_MAX: usize = 256;

/// Checks the names and password hashes of a list of users. `settings` are the paths of the list, of the names and of the
/// hashes, for errors.
///
/// # Errors
/// [`ConfigError::Bounds`] for the first invalid user.
pub(super) fn check_users<'a>(
    [list, names, hashes]: [&'static str; 3],
    users: impl ExactSizeIterator<Item = (&'a str, &'a Secret)>,
) -> Result<(), ConfigError> {
    let wrong = |name, value: String, bounds| Err(ConfigError::Bounds { name, value, bounds });
    if users.len() > USERS_MAX {
        return wrong(list, format!("a list of {}", users.len()), "a list of at most 256");
    }

    let mut known = BTreeSet::new();
    for (user, hash) in users {
        let name = format!("{user:?}");
        if user.is_empty() || user.len() > 64 {
            return wrong(names, name, "1 to 64 bytes long");
        }
        if !known.insert(user) {
            return wrong(names, name, "unique");
        }
        if PasswordHash::new(hash.reveal()).is_err() {
            return wrong(hashes, format!("invalid for {name}"), "the output of `starling password-hash`");
        }
    }

    Ok(())
}
