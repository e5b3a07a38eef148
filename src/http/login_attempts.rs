//! Limits on wrong passwords at one page. Correct ones are never counted, and reset nothing. Pure.
//!
//! Every limit applies to one network, so that no guesses keep a user from logging in elsewhere.

use sha2::{Digest, Sha256};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, Ipv6Addr};
use std::time::{Duration, Instant};

/// Time for which a wrong password counts.
const WINDOW: Duration = Duration::from_secs(300);
/// Most wrong passwords of a network for one user name.
const PER_NETWORK_AND_USER_MAX: u32 = 10;
/// Most wrong passwords of a network for all user names.
const PER_NETWORK_MAX: u32 = 100;
/// Wrong passwords of all networks for one user name, from which on each network has only one attempt at it.
const PER_USER_MAX: u32 = 100;
/// Most stored failures; beyond it, the oldest is dropped. A node verifies fewer passwords within [`WINDOW`].
const FAILURES_MAX: usize = 50_000;

/// An IPv4 address, or the /64 of an IPv6 address: one client can use all addresses in it.
type Network = IpAddr;
/// Hash of a user name, whose length the client chooses.
type UserKey = [u8; 16];

/// The origin and the user name of a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Attempt {
    network: Network,
    user: UserKey,
}

impl Attempt {
    pub(super) fn new(from: IpAddr, user_name: &str) -> Self {
        let network = match from.to_canonical() {
            IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into(),
            address => address,
        };
        let mut user = UserKey::default();
        user.copy_from_slice(&Sha256::digest(user_name.as_bytes())[..size_of::<UserKey>()]);
        Self { network, user }
    }
}

/// The answer to a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Correct,
    Wrong,
    /// A limit is reached. The client does not learn whether the password was correct.
    Limited,
}

/// The wrong passwords within [`WINDOW`].
#[derive(Debug, Default)]
pub(super) struct LoginAttempts {
    /// The oldest first.
    failures: VecDeque<(Instant, Attempt)>,
    by_attempt: BTreeMap<Attempt, u32>,
    by_network: BTreeMap<Network, u32>,
    by_user: BTreeMap<UserKey, u32>,
}

impl LoginAttempts {
    /// Whether the attempt is refused whatever its password.
    pub(super) fn is_limited(&mut self, attempt: Attempt, now: Instant) -> bool {
        while self.failures.front().is_some_and(|(at, _)| now.saturating_duration_since(*at) >= WINDOW) {
            self.drop_oldest();
        }

        let is_guessed_at = count(&self.by_user, &attempt.user) >= PER_USER_MAX;
        let attempts_max = if is_guessed_at { 1 } else { PER_NETWORK_AND_USER_MAX };
        count(&self.by_attempt, &attempt) >= attempts_max
            || count(&self.by_network, &attempt.network) >= PER_NETWORK_MAX
    }

    /// Judges an attempt after its password was verified. Attempts in parallel thus get no more answers than the limit allows,
    /// and correct ones reserve nothing that others could miss.
    pub(super) fn judge(&mut self, attempt: Attempt, is_correct: bool, now: Instant) -> Verdict {
        if self.is_limited(attempt, now) {
            return Verdict::Limited;
        }
        if is_correct {
            return Verdict::Correct;
        }

        if self.failures.len() >= FAILURES_MAX {
            self.drop_oldest();
        }

        self.failures.push_back((now, attempt));
        *self.by_attempt.entry(attempt).or_default() += 1;
        *self.by_network.entry(attempt.network).or_default() += 1;
        *self.by_user.entry(attempt.user).or_default() += 1;
        Verdict::Wrong
    }

    fn drop_oldest(&mut self) {
        let Some((_, attempt)) = self.failures.pop_front() else { return };
        decrement(&mut self.by_attempt, attempt);
        decrement(&mut self.by_network, attempt.network);
        decrement(&mut self.by_user, attempt.user);
    }
}

fn count<K: Ord>(counts: &BTreeMap<K, u32>, key: &K) -> u32 {
    counts.get(key).copied().unwrap_or(0)
}

fn decrement<K: Ord>(counts: &mut BTreeMap<K, u32>, key: K) {
    let Entry::Occupied(mut entry) = counts.entry(key) else { return };
    *entry.get_mut() -= 1;
    if *entry.get() == 0 {
        entry.remove();
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::disallowed_methods, reason = "the tests need a start time")]

    use super::*;
    use std::net::Ipv4Addr;

    fn attempt(address: u32, user: &str) -> Attempt {
        Attempt::new(Ipv4Addr::from_bits(address).into(), user)
    }

    /// Number of guesses that get an answer.
    fn guess(attempts: &mut LoginAttempts, guesses: impl Iterator<Item = Attempt>, now: Instant) -> usize {
        guesses.filter(|guess| attempts.judge(*guess, false, now) == Verdict::Wrong).count()
    }

    #[test]
    fn correct_logins_neither_count_nor_reset_the_guesses() {
        let mut attempts = LoginAttempts::default();
        let now = Instant::now();
        let mut answered = 0;
        for _ in 0..500 {
            answered += guess(&mut attempts, [attempt(1, "ada")].into_iter(), now);
            assert_eq!(attempts.judge(attempt(1, "bob"), true, now), Verdict::Correct);
        }

        assert_eq!(answered, 10);
        assert_eq!(attempts.judge(attempt(1, "ada"), true, now), Verdict::Limited);
        assert_eq!(attempts.judge(attempt(2, "ada"), true, now), Verdict::Correct);
        assert_eq!(attempts.judge(attempt(1, "ada"), true, now + WINDOW), Verdict::Correct);
        assert!(attempts.by_attempt.is_empty() && attempts.by_network.is_empty() && attempts.by_user.is_empty());
    }

    #[test]
    fn guesses_of_one_network_at_many_users_are_limited() {
        let guesses = (0..500).map(|number| attempt(1, &format!("user {number}")));
        assert_eq!(guess(&mut LoginAttempts::default(), guesses, Instant::now()), 100);
    }

    #[test]
    fn guesses_of_many_networks_slow_down_but_lock_nobody_out() {
        let mut attempts = LoginAttempts::default();
        let now = Instant::now();
        let guesses = (0..500).map(|number| attempt(number / 10, "ada"));

        assert_eq!(guess(&mut attempts, guesses, now), 100 + 40);
        assert_eq!(attempts.judge(attempt(99, "ada"), true, now), Verdict::Correct);
    }

    #[test]
    fn addresses_of_one_ipv6_network_count_together() {
        let from = |address: &str| Attempt::new(address.parse().expect("an address"), "ada");
        assert_eq!(from("2001:db8:0:1::1"), from("2001:db8:0:1:ffff::2"));
        assert_ne!(from("2001:db8:0:1::1"), from("2001:db8:0:2::1"));
        assert_eq!(from("::ffff:192.0.2.1"), from("192.0.2.1"));
        assert_ne!(from("::ffff:192.0.2.1"), from("::ffff:192.0.2.2"));
    }

    #[test]
    fn stored_failures_are_bounded() {
        let mut attempts = LoginAttempts::default();
        guess(&mut attempts, (0..50_100).map(|address| attempt(address, "ada")), Instant::now());
        assert_eq!(attempts.failures.len(), FAILURES_MAX);
        assert_eq!(attempts.by_network.len(), FAILURES_MAX);
    }
}
