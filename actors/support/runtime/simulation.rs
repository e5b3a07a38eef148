//! Lets a simulation run services on one thread, by Tokio's paused clock.

use std::cell::Cell;
use std::time::Instant;
use tokio::task::JoinError;

thread_local! {
    /// A moment of the simulation on this thread, and its time in milliseconds since the epoch.
    pub(crate) static START: Cell<Option<(Instant, i64)>> = const { Cell::new(None) };
    /// The error of the clock of the node whose work runs.
    pub(crate) static AHEAD_MS: Cell<i64> = const { Cell::new(0) };
}

/// From now on, the time of day on this thread follows the monotonic clock, and [`blocking`] uses no other thread.
pub fn begin(now: Instant, unix_ms: i64) {
    START.set(Some((now, unix_ms)));
}

/// Runs work of a node whose time of day is ahead by this much.
pub fn with_clock_ahead<R>(ahead_ms: i64, work: impl FnOnce() -> R) -> R {
    let outer_ms = AHEAD_MS.replace(ahead_ms);
    let result = work();
    AHEAD_MS.set(outer_ms);
    result
}

/// Runs work that would hold up other tasks on another thread.
///
/// # Errors
/// If the work panics, or the runtime stops.
pub async fn blocking<R: Send + 'static>(work: impl FnOnce() -> R + Send + 'static) -> Result<R, JoinError> {
    if START.get().is_none() {
        return tokio::task::spawn_blocking(work).await;
    }
    tokio::task::yield_now().await;
    Ok(work())
}
