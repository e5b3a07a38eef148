//! The clock of all actors. State machines get the time as an argument.
#![expect(clippy::disallowed_methods, reason = "the shell's clock")]

pub use starling_actor_types::calendar::{Calendar, millis};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// The monotonic time; virtual in tests that pause Tokio's clock.
pub fn now() -> Instant {
    tokio::time::Instant::now().into_std()
}

/// Waits until a deadline; forever without one.
pub async fn due(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at.into()).await,
        None => std::future::pending().await,
    }
}

/// The time of day at this moment.
pub fn calendar() -> Calendar {
    if let Some((start, unix_ms)) = crate::simulation::START.get() {
        let ahead_ms = crate::simulation::AHEAD_MS.get();
        return Calendar { at: now(), unix_ms: unix_ms + millis(now() - start) + ahead_ms };
    }
    let unix = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Calendar { at: now(), unix_ms: millis(unix) }
}
