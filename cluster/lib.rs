//! Cluster membership, node metadata, and authenticated links between nodes. This crate has no notion of rooms, media
//! or clients.
//!
//! foca (SWIM) decides which members are alive, chitchat spreads their metadata, and links follow foca's members.
//! [`View`] combines the three.

mod clock;
pub mod config;
pub mod encryption;
pub mod folder_record;
mod gateway;
pub mod identity;
pub mod key;
pub mod limits;
pub mod link;

pub mod membership;
pub mod messaging;
mod metrics;
pub mod node;
pub mod node_metadata;
pub mod roster;
pub mod seeds;
mod single_node;

pub use node::{Cluster, Isolation, JoinError};
pub use single_node::SingleNode;
pub use starling_cluster_types::{View, member, view};
pub use starling_heartbeats as heartbeats;
