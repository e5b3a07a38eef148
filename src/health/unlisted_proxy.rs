//! Notices a proxy that `trusted_proxies` lacks. Its clients share one address, and with it the limit of wrong passwords.

use parking_lot::Mutex;
use starling_runtime::address::is_public;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// Time after its last request for which a proxy counts as present.
const PRESENCE: Duration = Duration::from_secs(600);

/// The time of the last request that such a proxy has forwarded.
#[derive(Debug, Default)]
pub(crate) struct UnlistedProxy(Mutex<Option<Instant>>);

impl UnlistedProxy {
    /// Records a request with `X-Forwarded-For` from an untrusted address. Public addresses do not count, or any stranger could raise
    /// an alert.
    pub(crate) fn record(&self, proxy: IpAddr, now: Instant) {
        if is_public(proxy) {
            return;
        }
        if !self.is_present(now) {
            tracing::warn!(%proxy, "requests arrive through a proxy that is not in trusted_proxies");
        }
        *self.0.lock() = Some(now);
    }

    pub(crate) fn is_present(&self, now: Instant) -> bool {
        self.0.lock().is_some_and(|last| now.saturating_duration_since(last) < PRESENCE)
    }
}
