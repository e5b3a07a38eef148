//! Configuration of a node's membership in a cluster.

use crate::member::NodeMetadata;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// Cluster settings of one node.
#[derive(Clone, Debug)]
pub struct ClusterConfig {
    /// Name of the cluster; nodes of a cluster with another name are refused.
    pub name: String,
    /// Keys that encrypt gossip and authenticate links; `None` = this node stays alone and opens no port.
    pub keys: Option<crate::key::ClusterKeys>,
    /// Address of the cluster port, UDP and TCP; port 0 lets the system choose one that is free for both.
    pub listen: SocketAddr,
    /// Address at which other nodes reach this one; `None` = the address that was opened (then `listen` must name an IP
    /// address).
    pub advertise: Option<SocketAddr>,
    /// `HOST:PORT` of nodes to join. Names are looked up repeatedly, and all their addresses are used.
    pub seeds: Vec<String>,
    /// Directory in which the last known members are saved; `None` = they are not saved.
    pub data_dir: Option<PathBuf>,
    /// This node's metadata at the start, including its identity.
    pub metadata: NodeMetadata,
    /// Time that a node with seeds waits for their answers before it serves alone; it goes on trying to join.
    pub join_wait: Duration,
    /// Silence after which this node reports a host, so that other nodes take over its rooms.
    pub heartbeat_timeout: Duration,
}
