//! Members of a cluster and limits of its links as plain values, for state machines that must not depend on a runtime.

mod health;
pub mod member;
mod problem;
pub mod view;

pub use view::{ROUND_TRIP_MAX, View};

/// Largest body of a message to another node, bytes; the sender of a larger one gets an error.
pub const BODY_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Unacknowledged bytes to one node; further messages are refused to their sender. More than one largest body fits.
pub const WINDOW_BYTES: usize = 16 * 1024 * 1024;

/// Treatment of a message when the window of its receiver is full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// The message may be dropped, because a later one repeats or replaces it. Refused once the window is half full.
    Droppable,
    /// The message must arrive, or its sender must get an error.
    Needed,
}
