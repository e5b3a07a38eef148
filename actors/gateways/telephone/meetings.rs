//! The meetings that callers enter with a PIN.

use futures_util::future::BoxFuture;
use starling_node::LocalSession;
use starling_room_logic::{Join, JoinError};
use starling_runtime::calls::Unavailable;

/// The stored meetings and those of applications.
pub trait Meetings: std::fmt::Debug + Send + Sync {
    /// The room of the meeting with this PIN.
    fn room_of<'a>(&'a self, pin: &'a str) -> BoxFuture<'a, Result<Option<String>, Unavailable>>;

    /// Joins any room, with the settings of its meeting if it has one.
    fn join(&self, join: Join) -> BoxFuture<'_, Result<LocalSession, JoinError>>;
}
