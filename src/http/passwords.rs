//! Verification of passwords, with limits on wrong ones. The admin page and the meeting page each have their own.

use super::login_attempts::{Attempt, LoginAttempts, Verdict};
use super::refusal::Refusal;
use argon2::Argon2;
use argon2::password_hash::PasswordVerifier;
use argon2::password_hash::phc::PasswordHash;
use parking_lot::Mutex;
use starling_access::derived_keys::derive;
use starling_protocol::keys::Secret;
use starling_protocol::token::Claims;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use std::net::IpAddr;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Most passwords of a page that are verified at a time; each takes 19 MiB and about 30 ms of a core.
const VERIFICATIONS_MAX: usize = 2;
/// Most logins of a page that wait for their verification, about 15 s of work.
const WAITING_MAX: usize = 1_000;
/// Longest accepted password, bytes.
const PASSWORD_BYTES_MAX: usize = 1_024;
/// Hash for unknown user names, so that their verification takes as long as that of others.
const UNKNOWN_USER_HASH: &str =
    "$argon2id$v=19$m=19456,t=2,p=1$c3RhcmxpbmdzYWx0MDAx$6RSEnyzfDWFDAwKEePLHq8Tk1m0mlyTbGWmdSWPfsS4";
/// Token attribute with the fingerprint of the password hash at the login.
const FINGERPRINT_ATTRIBUTE: &str = "password";
/// Hexadecimal digits of a fingerprint.
const FINGERPRINT_DIGITS: usize = 16;

/// Verifies the passwords of one page.
#[derive(Debug)]
pub(crate) struct Passwords {
    attempts: Arc<Mutex<LoginAttempts>>,
    waiting: Semaphore,
    verifications: Arc<Semaphore>,
}

impl Default for Passwords {
    fn default() -> Self {
        Self {
            attempts: Arc::default(),
            waiting: Semaphore::new(WAITING_MAX),
            verifications: Arc::new(Semaphore::new(VERIFICATIONS_MAX)),
        }
    }
}

impl Passwords {
    /// Checks that a user's password has this hash. Without a hash the user is unknown.
    ///
    /// # Errors
    /// [`Refusal`] for a wrong user or password, after too many of those, and if too many logins wait.
    pub(super) async fn verify(
        &self,
        from: IpAddr,
        user: &str,
        password: String,
        hash: Option<&Secret>,
    ) -> Result<(), Refusal> {
        let attempt = Attempt::new(from, user);
        self.check_limit(attempt)?;
        if password.len() > PASSWORD_BYTES_MAX {
            return Err(Refusal::Login);
        }

        let Ok(_waiting) = self.waiting.try_acquire() else {
            return Err(Unavailable::new(format!("{WAITING_MAX} logins are waiting, which is the limit")).into());
        };

        let place = Arc::clone(&self.verifications).acquire_owned().await;
        // The guesses before this one may have reached the limit meanwhile.
        self.check_limit(attempt)?;

        let is_known = hash.is_some();
        let hash = hash.map_or(UNKNOWN_USER_HASH, Secret::reveal).to_owned();
        let attempts = Arc::clone(&self.attempts);

        // The thread holds the place and counts the guess, because it continues if the client disconnects.
        let verdict = tokio::task::spawn_blocking(move || {
            let _place = place;
            let is_correct = matches(&password, &hash) && is_known;
            attempts.lock().judge(attempt, is_correct, clock::now())
        });

        match verdict.await {
            Ok(Verdict::Correct) => Ok(()),
            Ok(Verdict::Wrong) => Err(Refusal::Login),
            Ok(Verdict::Limited) => Err(Refusal::TooManyAttempts),
            Err(error) => Err(Unavailable::new(format!("the password was not verified: {error}")).into()),
        }
    }

    /// Counts a login with an invalid token, and returns its refusal.
    pub(super) fn count_invalid_token(&self, from: IpAddr, refusal: Refusal) -> Refusal {
        // No user has an empty name.
        let verdict = self.attempts.lock().judge(Attempt::new(from, ""), false, clock::now());
        if verdict == Verdict::Limited { Refusal::TooManyAttempts } else { refusal }
    }

    fn check_limit(&self, attempt: Attempt) -> Result<(), Refusal> {
        if self.attempts.lock().is_limited(attempt, clock::now()) { Err(Refusal::TooManyAttempts) } else { Ok(()) }
    }
}

fn matches(password: &str, hash: &str) -> bool {
    PasswordHash::new(hash).is_ok_and(|hash| Argon2::default().verify_password(password.as_bytes(), &hash).is_ok())
}

/// A value that changes with a user's password hash. It reveals nothing, because the hash has a random salt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PasswordFingerprint(String);

impl PasswordFingerprint {
    pub(super) fn of(hash: &Secret) -> Self {
        let derived = derive(hash.reveal(), "starling password fingerprint");
        Self(derived.reveal().chars().take(FINGERPRINT_DIGITS).collect())
    }

    /// The fingerprint in a cookie or ticket. Those of older versions have none, so it matches no password.
    pub(super) fn read(claims: &Claims) -> Self {
        Self(claims.attributes.get(FINGERPRINT_ATTRIBUTE).cloned().unwrap_or_default())
    }

    pub(super) fn write(&self, claims: &mut Claims) {
        claims.attributes.insert(FINGERPRINT_ATTRIBUTE.to_owned(), self.0.clone());
    }
}
