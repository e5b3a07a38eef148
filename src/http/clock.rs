//! Wall clock, which tokens are checked against.
#![expect(clippy::disallowed_methods, reason = "tokens are checked against the wall clock")]

use std::time::{SystemTime, UNIX_EPOCH};

/// Current time, seconds since the epoch.
pub fn now_s() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| i64::try_from(since.as_secs()).unwrap_or(i64::MAX))
}
