//! Typed calls between nodes.
//!
//! A [`Request`] is a type that names its [`Service`] and its answer. A service implements [`Handler`] for each of its requests, and adds
//! them to the node's [`Routes`]. The [`Inbox`] passes each message of another node to its route, within the budget of its service.
//! [`crate::node_calls`] is the caller's side.
//!
//! - `request`: services and requests
//! - `codec`: their bytes
//! - `routes`: the handler of each request, and the admission of calls
//! - `inbox`: the queue between the links and the routes

mod codec;
mod inbox;
mod request;
mod routes;
#[cfg(test)]
mod tests;

pub use codec::{decode_answer, decode_request, encode_answer, encode_request, is_request};
pub use inbox::Inbox;
pub use request::{Confirmation, Handler, RELAY, Request, Service};
pub use routes::{DuplicateRoute, Routes};
pub use starling_cluster::messaging::{CallError, CallRejection, Topic};

/// Counts a message of another node that is not handled.
pub fn count_dropped(reason: &'static str) {
    metrics::counter!("starling_relay_messages_dropped_total", "reason" => reason).increment(1);
}
