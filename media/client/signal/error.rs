//! Failures of signal connections. No text contains the URL, which has the token.

/// Failure of a signal connection.
#[derive(Debug, thiserror::Error)]
pub enum SignalError {
    /// The node answered with an HTTP status instead of a WebSocket.
    #[error("signal connection refused with status {status}: {text}")]
    Refused {
        /// HTTP status.
        status: u16,
        /// The response had a `Retry-After` header.
        has_hint: bool,
        /// Start of the response's body.
        text: String,
    },
    /// TCP or TLS failed.
    #[error("signal connection failed: {0}")]
    Socket(#[from] std::io::Error),
    /// A message is not a valid `SignalResponse`.
    #[error("cannot decode the signal message")]
    Frame(#[from] prost::DecodeError),
    /// The node closed the connection.
    #[error("signal connection is closed")]
    Closed,
    /// The node did not answer, or did not accept a request, in time.
    #[error("signal connection timed out")]
    Timeout,
    /// The node sent something else than expected.
    #[error("expected {expected} from the node")]
    Unexpected {
        /// Expected message.
        expected: &'static str,
    },
}
