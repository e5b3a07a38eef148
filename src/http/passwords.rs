//! Verification of passwords, with limits on wrong ones. The admin page and the meeting page share them.

use super::login_attempts::LoginAttempts;
use argon2::Argon2;
use argon2::password_hash::PasswordVerifier;
use argon2::password_hash::phc::PasswordHash;
use parking_lot::Mutex;
use starling_protocol::keys::Secret;
use std::net::IpAddr;
use std::time::Instant;
use tokio::sync::Semaphore;

/// Most passwords that are verified at a time; each takes 19 MiB and about 30 ms of a core.
const VERIFICATIONS_MAX: usize = 2;
/// Longest accepted password, bytes.
const PASSWORD_BYTES_MAX: usize = 1_024;
/// Hash for unknown user names, so that their verification takes as long as that of others.
const UNKNOWN_USER_HASH: &str =
    "$argon2id$v=19$m=19456,t=2,p=1$c3RhcmxpbmdzYWx0MDAx$6RSEnyzfDWFDAwKEePLHq8Tk1m0mlyTbGWmdSWPfsS4";

/// Verifies passwords.
#[derive(Debug)]
pub(crate) struct Passwords {
    attempts: Mutex<LoginAttempts>,
    verifications: Semaphore,
}

impl Default for Passwords {
    fn default() -> Self {
        Self { attempts: Mutex::default(), verifications: Semaphore::new(VERIFICATIONS_MAX) }
    }
}

impl Passwords {
    /// Counts a login before it is checked; false after too many failed ones.
    #[expect(clippy::disallowed_methods, reason = "the limit gets the system time")]
    pub(super) fn allow(&self, from: IpAddr) -> bool {
        self.attempts.lock().allow(from, Instant::now())
    }

    /// Forgets the failed logins of an address after a successful one.
    pub(super) fn succeeded(&self, from: IpAddr) {
        self.attempts.lock().succeeded(from);
    }

    /// Whether the password has this hash. Without a hash the user is unknown.
    pub(super) async fn matches(&self, password: String, hash: Option<&Secret>) -> bool {
        if password.len() > PASSWORD_BYTES_MAX {
            return false;
        }
        let is_known = hash.is_some();
        let hash = hash.map_or(UNKNOWN_USER_HASH, Secret::reveal).to_owned();
        let _place = self.verifications.acquire().await;
        let matches = tokio::task::spawn_blocking(move || {
            let parsed = PasswordHash::new(&hash);
            parsed.is_ok_and(|parsed| Argon2::default().verify_password(password.as_bytes(), &parsed).is_ok())
        });
        matches.await.unwrap_or(false) && is_known
    }
}
