//! The pauses between the registrations of an account.

use starling_backoff::Backoff;
use starling_sip::Refusal;
use std::time::{Duration, Instant};

const RETRY: Backoff = Backoff::from_secs(2, 120);
/// Providers lock an account, or block its address, after five to ten wrong passwords in ten minutes.
const PASSWORD_RETRY: Backoff = Backoff::from_secs(120, 1_800);
/// Longest wait for another binding to go. Its holder may remove it before it expires.
const OCCUPIED_RETRY: Duration = Duration::from_secs(15);

/// Reason why an attempt has failed.
pub(super) enum Failure {
    Refused(Refusal),
    Network(String),
}

#[derive(Default)]
pub(super) struct Retries {
    /// Failures in a row, and the refused passwords among them.
    failures: u32,
    wrong_passwords: u32,
    /// The end of the pause after a refused password, and the error.
    password_pause: Option<(Instant, String)>,
}

impl Retries {
    pub(super) const fn failures(&self) -> usize {
        self.failures as usize
    }

    /// Takes the binding's lifetime or a failure, and returns the pause and the error.
    pub(super) fn record(&mut self, result: Result<Duration, Failure>, now: Instant) -> (Duration, Option<String>) {
        let failure = match result {
            Ok(lifetime) => {
                *self = Self::default();
                return (lifetime / 2, None);
            }
            Err(failure) => failure,
        };

        self.failures += 1;
        let refusal = match failure {
            Failure::Network(reason) => return (RETRY.pause(self.failures), Some(reason)),
            Failure::Refused(refusal) => refusal,
        };
        let pause = match refusal {
            Refusal::Password(_) => {
                self.wrong_passwords += 1;
                let pause = PASSWORD_RETRY.pause(self.wrong_passwords);
                self.password_pause = Some((now + pause, refusal.to_string()));
                pause
            }
            Refusal::Occupied { expires, .. } => OCCUPIED_RETRY.min(expires + Duration::from_secs(1)),
            Refusal::Other(_) => RETRY.pause(self.failures),
        };
        (pause, Some(refusal.to_string()))
    }

    /// The rest of the pause after a refused password, and the error. The pause also holds when the account returns from another node.
    pub(super) fn refused_password(&self, now: Instant) -> Option<(Duration, String)> {
        let (until, error) = self.password_pause.as_ref().filter(|(until, _)| now < *until)?;
        Some((*until - now, error.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_sip::Status;

    #[test]
    fn refused_password_waits_longer_each_time_until_a_success() {
        let now = starling_runtime::clock::now();
        let mut retries = Retries::default();
        let refused = || Err(Failure::Refused(Refusal::Password(Status::of(401))));
        let minutes = [(); 6].map(|()| retries.record(refused(), now).0.as_secs() / 60);
        assert_eq!(minutes, [2, 4, 8, 16, 30, 30]);

        retries.record(Err(Failure::Network("no address".into())), now);
        let (rest, error) = retries.refused_password(now + Duration::from_mins(10)).unwrap();
        assert_eq!(rest, Duration::from_mins(20));
        assert!(error.contains("check username and password"));
        assert_eq!(retries.refused_password(now + Duration::from_mins(30)), None);

        assert_eq!(retries.record(Ok(Duration::from_secs(120)), now), (Duration::from_secs(60), None));
        assert_eq!(retries.record(refused(), now).0, Duration::from_mins(2));
    }
}
