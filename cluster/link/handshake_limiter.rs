//! Limits the connections to the cluster port that have not proved the cluster key, in total and per IP address. Pure.

use crate::limits;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Instant;

/// Number of unproved connections.
#[derive(Debug, Default)]
pub(crate) struct HandshakeLimiter {
    all: usize,
    by_ip: BTreeMap<IpAddr, usize>,
    logged_at: Option<Instant>,
}

/// The limit that a new connection exceeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LimitReached {
    /// [`limits::HANDSHAKES_MAX`].
    All,
    /// [`limits::HANDSHAKES_PER_IP_MAX`].
    ThisIp,
}

impl HandshakeLimiter {
    /// Counts a new connection. After `Ok` the caller must call [`HandshakeLimiter::release`] once.
    pub(crate) fn acquire(&mut self, ip: IpAddr) -> Result<(), LimitReached> {
        let ip = ip.to_canonical();
        if self.all >= limits::HANDSHAKES_MAX {
            return Err(LimitReached::All);
        }

        let here = self.by_ip.get(&ip).copied().unwrap_or(0);
        if here >= limits::HANDSHAKES_PER_IP_MAX {
            return Err(LimitReached::ThisIp);
        }

        self.by_ip.insert(ip, here + 1);
        self.all += 1;
        Ok(())
    }

    /// Releases the place of a connection that has proved the key or is closed.
    pub(crate) fn release(&mut self, ip: IpAddr) {
        let ip = ip.to_canonical();
        let here = self.by_ip.get(&ip).copied().unwrap_or(0);
        debug_assert!(here > 0, "each release follows an acquire");
        if here > 1 {
            self.by_ip.insert(ip, here - 1);
        } else {
            self.by_ip.remove(&ip);
        }
        self.all = self.all.saturating_sub(1);
    }

    /// True if a warning about a wrong key may be logged, [`limits::WRONG_KEY_LOG_INTERVAL`] after the last one.
    pub(crate) fn may_log_wrong_key(&mut self, now: Instant) -> bool {
        let may = self.logged_at.is_none_or(|at| now.duration_since(at) >= limits::WRONG_KEY_LOG_INTERVAL);
        if may {
            self.logged_at = Some(now);
        }
        may
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    #[test]
    fn one_host_cannot_use_up_the_total_limit() {
        let mut limiter = HandshakeLimiter::default();
        for _ in 0..limits::HANDSHAKES_PER_IP_MAX {
            assert_eq!(limiter.acquire(ip(1)), Ok(()));
        }
        assert_eq!(limiter.acquire(ip(1)), Err(LimitReached::ThisIp));
        assert_eq!(limiter.acquire("::ffff:10.0.0.1".parse().unwrap()), Err(LimitReached::ThisIp), "the same host");
        assert_eq!(limiter.acquire(ip(2)), Ok(()));
        limiter.release(ip(1));
        assert_eq!(limiter.acquire(ip(1)), Ok(()));
    }

    #[test]
    fn wrong_keys_are_logged_once_per_interval() {
        let mut limiter = HandshakeLimiter::default();
        let now = crate::clock::now();
        assert!(limiter.may_log_wrong_key(now));
        assert!(!limiter.may_log_wrong_key(now + limits::WRONG_KEY_LOG_INTERVAL / 2));
        assert!(limiter.may_log_wrong_key(now + limits::WRONG_KEY_LOG_INTERVAL));
    }

    #[test]
    fn the_total_limit_holds_until_a_connection_is_released() {
        let mut limiter = HandshakeLimiter::default();
        for number in 0..limits::HANDSHAKES_MAX {
            assert_eq!(limiter.acquire(ip(u8::try_from(number % 8).unwrap())), Ok(()));
        }
        assert_eq!(limiter.acquire(ip(200)), Err(LimitReached::All));
        for number in 0..limits::HANDSHAKES_MAX {
            limiter.release(ip(u8::try_from(number % 8).unwrap()));
        }
        assert!(limiter.by_ip.is_empty() && limiter.all == 0, "released connections leave no entries");
    }
}
