//! Reasons for which a request or a sender is refused.

use starling_room_logic::JoinError;
use starling_runtime::calls::Unavailable;

/// Reasons for which a request or a sender is refused. None has a stream key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IngressError {
    /// A field or the offer is wrong, or not supported.
    #[error("{0}")]
    Invalid(String),
    /// No such ingress.
    #[error("ingress does not exist")]
    Unknown,
    /// No ingress of this protocol has the key.
    #[error("the stream key is wrong")]
    Key,
    /// The ingress or the room cannot serve the request at present.
    #[error("{0}")]
    NotReady(String),
    /// There are too many of something.
    #[error("the limit of {limit} {what} is reached")]
    TooMany {
        /// The things that are counted.
        what: &'static str,
        /// Their limit.
        limit: usize,
    },
    /// The room refuses the participant.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// A node or the storage does not answer.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

pub(crate) fn invalid(text: impl ToString) -> IngressError {
    IngressError::Invalid(text.to_string())
}
