//! The error of a request that got no answer in time.

use std::time::Duration;

/// Time for which a request of an application waits for a room or node. It is longer than the replacement of a frozen node
/// (about 6 s), and shorter than the 10 s after which LiveKit's server SDKs abort a request.
pub const REQUEST_WAIT_MAX: Duration = Duration::from_secs(9);

/// A room or node did not answer in time. The requested thing may exist, and a requested change may have been applied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}, try again")]
pub struct Unavailable {
    /// The cause, for the application.
    pub reason: String,
}

impl Unavailable {
    /// An error with this cause.
    pub fn new(reason: impl Into<String>) -> Self {
        Self { reason: reason.into() }
    }
}
