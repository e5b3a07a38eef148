//! Configuration, events and errors of [`crate::link::Links`].

use crate::key::ClusterKeys;
use crate::link::greeting::{Greeting, Refusal};
use crate::member::{MemberId, NodeId};
use crate::messaging::MessageHandler;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::mpsc;

/// Additional check of greeting nodes, after that of `admission`. Must not block.
pub type AdmissionHook = Arc<dyn Fn(&Greeting) -> Result<(), Refusal> + Send + Sync>;

/// Configuration of the links.
pub struct LinkConfig {
    /// This process.
    pub me: MemberId,
    /// Name of the cluster.
    pub cluster: String,
    /// Address at which other nodes reach this one.
    pub advertise: SocketAddr,
    /// Version of the software.
    pub version: String,
    /// Cluster keys. The primary one is proved to other nodes, both are accepted.
    pub keys: ClusterKeys,
    /// The cluster port, TCP.
    pub listener: TcpListener,
    /// Receives the messages of other nodes.
    pub handler: Arc<dyn MessageHandler>,
    /// Receives the events of links.
    pub events: mpsc::Sender<LinkEvent>,
    /// Additional check of greeting nodes.
    pub admit: AdmissionHook,
}

impl std::fmt::Debug for LinkConfig {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut fields = formatter.debug_struct("LinkConfig");
        fields.field("me", &self.me).field("cluster", &self.cluster).field("advertise", &self.advertise);
        fields.finish_non_exhaustive()
    }
}

/// Event of the link to a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkEvent {
    /// Messages can be sent.
    Up(MemberId),
    /// The round trip of a link that is about to open.
    RoundTrip(MemberId, Duration),
    /// Nothing was received for [`crate::limits::LINK_SILENCE`].
    Silent(MemberId),
    /// Data was received again after a silence.
    Recovered(MemberId),
    /// The link ended. It is dialled again while the member is alive.
    Lost(MemberId),
    /// The link ended, and the host refuses connections or a later process of the node answers: the member's process
    /// has probably ended.
    Refused(MemberId),
}

/// Answer of a node to one that wants to join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Welcome {
    /// The answering process.
    pub member: MemberId,
    /// Address at which it can be reached.
    pub address: SocketAddr,
    /// The other living members that it has.
    pub members: Vec<(MemberId, SocketAddr)>,
}

/// Reasons why greeting a node failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GreetError {
    /// No connection, or it ended before the cluster key was proved.
    #[error("{address} cannot be reached: {why}")]
    Unreachable {
        /// The greeted address.
        address: SocketAddr,
        /// The error.
        why: String,
    },
    /// The node accepts connections, but does not answer in time.
    #[error("{address} accepts connections but does not answer")]
    Silent {
        /// The greeted address.
        address: SocketAddr,
    },
    /// The node has another cluster key.
    #[error("{address} has another cluster key")]
    WrongKey {
        /// The greeted address.
        address: SocketAddr,
    },
    /// The node belongs to another cluster with the same key.
    #[error("{address} belongs to cluster {name:?}")]
    OtherCluster {
        /// The greeted address.
        address: SocketAddr,
        /// Name of its cluster.
        name: String,
    },
    /// Another running process has this node's id.
    #[error(
        "node id is in use: {node_id} runs at {holder}; give this machine a data directory (--data-dir) or a --node-id of its own"
    )]
    DuplicateNodeId {
        /// The node id.
        node_id: NodeId,
        /// Address of that process.
        holder: SocketAddr,
    },
    /// The clocks differ by more than the limit.
    #[error("clock differs from that of {address} by {ms} ms")]
    ClockOff {
        /// The greeted address.
        address: SocketAddr,
        /// Milliseconds that this node's clock is ahead (positive) or behind.
        ms: i64,
    },
    /// The node refuses this one for another reason.
    #[error("{address} refuses: {refusal}")]
    Refused {
        /// The greeted address.
        address: SocketAddr,
        /// The reason.
        refusal: Refusal,
    },
    /// The answer cannot be decoded: another version of this software, or other software.
    #[error("answer of {address} cannot be decoded: {why}")]
    Unreadable {
        /// The greeted address.
        address: SocketAddr,
        /// The decoding error.
        why: String,
    },
    /// The address belongs to this very process.
    #[error("{address} is this node itself")]
    ThisNode {
        /// The greeted address.
        address: SocketAddr,
    },
}

/// Reasons why the links cannot start.
#[derive(Debug, thiserror::Error)]
pub enum LinksError {
    /// The certificate cannot be created.
    #[error("certificate for links cannot be made: {0}")]
    Certificate(String),
    /// ractor's actors or its loopback port cannot be opened.
    #[error("gateway cannot start: {0}")]
    Gateway(String),
}
