//! Reasons why a test cannot run. A test that has started ends with a report instead.

/// Reason why a test cannot run.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A flag has a wrong value.
    #[error("{0}")]
    Flag(String),
    /// A server did not answer a request, or refused it.
    #[error("{0}")]
    Request(String),
    /// Other people are in the cluster.
    #[error(
        "the cluster is in use (rooms: {rooms}, people: {people}), and the test may disturb them; --allow-busy runs it anyway"
    )]
    Busy {
        /// Rooms with participants.
        rooms: usize,
        /// Their participants.
        people: u64,
    },
    /// The test would join and delete a room that is not its own.
    #[error("the room {0:?} exists already, and the test would delete it; choose another --room-prefix")]
    RoomExists(String),
    /// The connection between two generators failed.
    #[error("{0}")]
    Sharing(String),
    /// A signal arrived before the test had started.
    #[error("stopped by a signal")]
    Stopped,
    /// The generator lacks a thread, a socket or files.
    #[error(transparent)]
    Crowd(#[from] starling_crowd::CrowdError),
    /// A token cannot be signed.
    #[error(transparent)]
    Sign(#[from] starling_protocol::token::SignError),
}
