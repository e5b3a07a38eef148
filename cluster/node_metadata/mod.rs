//! Node metadata, spread by chitchat behind the trait [`MetadataGossip`]. It describes members, but foca alone decides
//! which members are alive.
//!
//! This node's metadata is [`encode`]d into chitchat's keys and values; that of the other nodes arrives as a
//! [`MetadataTable`]. chitchat's datagrams pass through channels to the task that owns the UDP socket and encrypts
//! them.
//!
//! An exchange of chitchat lists every node, so exchanges are rare and only repair losses. A node pushes its own changes
//! to all members (`push`); `pacing` decides when.

mod codec;
mod gossip;
mod load_limiter;
mod message_check;
mod pacing;
mod push;
#[cfg(test)]
mod tests;
mod transport;

pub use codec::{MetadataTooLarge, decode, encode, quantised};
pub use gossip::{ChitchatMetadata, GossipConfig, MetadataError};
pub use load_limiter::LoadLimiter;
pub use message_check::{MessageError, check};
pub use transport::{ChitchatPort, Datagram};

use crate::member::{MemberId, NodeMetadata};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::watch;

/// Metadata by process and address; `None` while it is incomplete. At most [`crate::limits::METADATA_NODES_MAX`]
/// entries.
pub type MetadataTable = BTreeMap<(MemberId, SocketAddr), Option<NodeMetadata>>;

/// Publishes this node's metadata and receives that of the others.
pub trait MetadataGossip: std::fmt::Debug + Send + Sync {
    /// Replaces this node's published metadata.
    ///
    /// # Errors
    /// [`MetadataTooLarge`]: nothing was published, and the earlier metadata stays in force.
    fn publish(&self, metadata: &NodeMetadata) -> Result<(), MetadataTooLarge>;
    /// Sets the other living members. They receive this node's metadata, and gossip names no other nodes.
    fn set_members(&self, members: &[(MemberId, SocketAddr)]);
    /// Starts a gossip exchange with the node at this address.
    fn gossip_with(&self, address: SocketAddr);
    /// The metadata of the other nodes, now and after every change.
    fn others(&self) -> watch::Receiver<Arc<MetadataTable>>;
}
