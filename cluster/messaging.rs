//! Messages between nodes as the crates above this one see them: bytes with a topic.

use crate::member::{MemberId, NodeId, Role};
use crate::view::View;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
pub use starling_cluster_types::Urgency;
use std::collections::BTreeSet;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{oneshot, watch};

/// Topic of a message. Each topic belongs to one module of another crate, which encodes and decodes its bodies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Topic(pub u16);

/// Reasons why a message was not sent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CastError {
    /// There is no link to this process of the node.
    #[error("no link to {0}")]
    NoLink(MemberId),
    /// The receiver's window is full.
    #[error("the send window of {0} is full")]
    Congested(MemberId),
    /// The body is larger than [`crate::limits::BODY_BYTES_MAX`].
    #[error("message of {bytes} bytes exceeds the limit of {limit}")]
    TooLarge {
        /// Size found, bytes.
        bytes: usize,
        /// Largest allowed size, bytes.
        limit: usize,
    },
}

/// Reasons why a call has no answer. In every case but `Cast`, the other node may have carried out the call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The call was not sent.
    #[error(transparent)]
    Cast(#[from] CastError),
    /// No answer arrived in time.
    #[error("{to} did not answer within {timeout:?}")]
    Timeout {
        /// The called node.
        to: MemberId,
        /// The timeout.
        timeout: Duration,
    },
    /// The link ended before the answer arrived.
    #[error("link to {0} ended before the answer")]
    LinkLost(MemberId),
    /// The message or its answer cannot be decoded, because the nodes run different versions of the software; or the
    /// answer is larger than [`crate::limits::BODY_BYTES_MAX`].
    #[error("{to} cannot decode the message: {why}")]
    Unreadable {
        /// The called node.
        to: MemberId,
        /// The decoding error.
        why: String,
    },
}

/// Boxed future, as trait objects need it.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Access to the cluster for the rest of the node. Messages with one topic from one node to another arrive in order and
/// at most once while their link lasts; small messages with other topics may overtake a body above
/// [`crate::limits::PART_BYTES`].
pub trait ClusterHandle: std::fmt::Debug + Send + Sync {
    /// The current view of the cluster, and every later one.
    fn view(&self) -> watch::Receiver<Arc<View>>;
    /// Publishes that this node drains and accepts no new rooms, or that it no longer does.
    fn set_draining(&self, draining: bool);
    /// Publishes whether this node accepts new rooms.
    fn set_ready(&self, ready: bool);
    /// Publishes this node's roles, which stay in force until the process ends.
    fn set_roles(&self, roles: BTreeSet<Role>);
    /// Removes a dead node from the view and from the members saved for the next start.
    fn forget(&self, _node: &NodeId) {}
    /// Sends a message without waiting for an answer.
    ///
    /// # Errors
    /// [`CastError`] when the message was not put on a link.
    fn cast(&self, to: &MemberId, topic: Topic, urgency: Urgency, body: Bytes) -> Result<(), CastError>;
    /// Sends a message and waits for the answer.
    fn call<'a>(
        &'a self,
        to: &'a MemberId,
        topic: Topic,
        body: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Bytes, CallError>>;
}

/// A message from another node.
#[derive(Debug)]
pub struct IncomingMessage {
    /// The sender, as authenticated by the link.
    pub from: MemberId,
    /// The topic.
    pub topic: Topic,
    /// The body.
    pub body: Bytes,
    /// Channel for the answer, if the sender waits for one.
    pub reply: Option<oneshot::Sender<Result<Bytes, Unreadable>>>,
}

/// Sent in place of an answer by a node that cannot decode a message body.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unreadable {
    /// The decoding error.
    pub why: String,
}

/// Receiver of messages from other nodes. Its functions must not block, because they run on the link's task.
pub trait MessageHandler: std::fmt::Debug + Send + Sync {
    /// Handles one message.
    fn handle_message(&self, inbound: IncomingMessage);
    /// Handles the end of the link to a member. Messages that were still on their way are lost.
    fn link_lost(&self, member: &MemberId);
}
