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

/// Reasons why a call has no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The link or the called service has no capacity. The call was not carried out, and may be repeated.
    #[error("{0} is busy")]
    Busy(MemberId),
    /// The node does not have this request, or its answer cannot be decoded. This is how a caller learns of another version.
    #[error("{to} does not support the request: {why}")]
    Unsupported {
        /// The called node.
        to: MemberId,
        /// The node's reason, for logs.
        why: String,
    },
    /// There is no link to the node, or it ended before the answer.
    #[error("no link to {to}")]
    Unreachable {
        /// The called node.
        to: MemberId,
        /// The call has left this node, so it may have been carried out.
        was_sent: bool,
    },
    /// No answer arrived in time. The call may have been carried out.
    #[error("{to} did not answer within {timeout:?}")]
    TimedOut {
        /// The called node.
        to: MemberId,
        /// The time limit.
        timeout: Duration,
    },
    /// The request or its answer is larger than [`crate::limits::BODY_BYTES_MAX`].
    #[error("message of {bytes} bytes exceeds the limit of {limit}")]
    TooLarge {
        /// Size found, bytes.
        bytes: usize,
        /// Largest allowed size, bytes.
        limit: usize,
    },
}

impl From<CastError> for CallError {
    fn from(error: CastError) -> Self {
        match error {
            CastError::NoLink(to) => Self::Unreachable { to, was_sent: false },
            CastError::Congested(to) => Self::Busy(to),
            CastError::TooLarge { bytes, limit } => Self::TooLarge { bytes, limit },
        }
    }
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
    pub reply: Option<oneshot::Sender<Result<Bytes, CallRejection>>>,
}

/// Sent in place of an answer by a node that does not carry out a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallRejection {
    /// The service has no capacity at present.
    Busy,
    /// The node cannot serve this request, for this reason.
    Unsupported(String),
}

impl CallRejection {
    /// The caller's error, if the node `by` has sent this.
    #[must_use]
    pub fn into_error(self, by: &MemberId) -> CallError {
        match self {
            Self::Busy => CallError::Busy(by.clone()),
            Self::Unsupported(why) => CallError::Unsupported { to: by.clone(), why },
        }
    }
}

/// Receiver of messages from other nodes. Its functions must not block, because they run on the link's task.
pub trait MessageHandler: std::fmt::Debug + Send + Sync {
    /// Handles one message.
    fn handle_message(&self, inbound: IncomingMessage);
    /// Handles the end of the link to a member. Messages that were still on their way are lost.
    fn link_lost(&self, member: &MemberId);
}
