//! Calls of actors, each with a time limit, and the error of a request that got no answer.

use ractor::rpc::CallResult;
use ractor::{ActorRef, Message, RpcReplyPort};
pub use starling_actor_types::unavailable::{REQUEST_WAIT_MAX, Unavailable};
use std::time::Duration;
use tokio::sync::watch;

/// Time limit of [`ask`]. To the caller, a slower actor is the same as one that has ended.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(5);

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

/// Sends each change of a watched value to an actor, until either of them ends.
pub fn forward_changes<T: Clone + Send + Sync + 'static, M: Message>(
    mut value: watch::Receiver<T>,
    actor: ActorRef<M>,
    message: fn(T) -> M,
) {
    tokio::spawn(async move {
        while value.changed().await.is_ok() && actor.cast(message(value.borrow_and_update().clone())).is_ok() {}
    });
}
