//! Calls of actors, each with a time limit, and the error of a request that got no answer.

use ractor::rpc::CallResult;
use ractor::{ActorRef, Message, RpcReplyPort};
use std::time::Duration;

/// Time limit of [`ask`]. To the caller, a slower actor is the same as one that has ended.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(5);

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

/// Calls an actor. `None`: it has ended, or did not reply within [`CALL_TIMEOUT`].
pub async fn ask<M: Message, T: Send + 'static>(
    actor: &ActorRef<M>,
    message: impl FnOnce(RpcReplyPort<T>) -> M,
) -> Option<T> {
    ask_within(actor, CALL_TIMEOUT, message).await
}

/// Calls an actor. `None`: it has ended, or did not reply within `limit`.
pub async fn ask_within<M: Message, T: Send + 'static>(
    actor: &ActorRef<M>,
    limit: Duration,
    message: impl FnOnce(RpcReplyPort<T>) -> M,
) -> Option<T> {
    match actor.call(message, Some(limit)).await {
        Ok(CallResult::Success(reply)) => Some(reply),
        Ok(CallResult::Timeout | CallResult::SenderError) | Err(_) => None,
    }
}

/// Replies to a call. A caller that has stopped waiting does not get the reply.
pub fn respond<T>(reply: RpcReplyPort<T>, value: T) {
    let _ = reply.send(value);
}
