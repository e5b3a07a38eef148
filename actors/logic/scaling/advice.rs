//! The advice of a node, as the admin API returns it and `starling autoscale` reads it. Operators' tools depend on the
//! names of the fields.

use serde::{Deserialize, Serialize};
use starling_cluster_types::member::{NodeId, Role};
use std::collections::BTreeSet;
use utoipa::ToSchema;

/// How many nodes each pool wants.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Advice {
    /// Node that computed the advice.
    #[schema(value_type = String)]
    pub node_id: NodeId,
    /// Time of the advice, milliseconds since the epoch.
    pub at_ms: i64,
    /// The pools of `scaling.pools`; empty without that setting.
    pub pools: Vec<PoolAdvice>,
    /// Living nodes whose roles are those of no pool.
    #[schema(value_type = Vec<String>)]
    pub nodes_without_pool: Vec<NodeId>,
    /// Ids in a pool's `keep` that no node of that pool has.
    #[serde(default)]
    #[schema(value_type = Vec<String>)]
    pub missing_kept_nodes: Vec<NodeId>,
}

/// The advice for the nodes with the same roles.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PoolAdvice {
    /// Name in the configuration.
    pub name: String,
    /// Roles of the pool's nodes.
    #[schema(value_type = Vec<String>)]
    pub roles: BTreeSet<Role>,
    /// Nodes that the pool should have.
    pub wanted: u32,
    /// Living nodes that are neither cordoned nor draining.
    pub running: u32,
    /// Nodes for the present load with the spare ones, regardless of minimum, maximum and quiet time.
    pub needed: u32,
    /// Present minimum, with the schedule.
    pub min: u32,
    /// Maximum.
    pub max: u32,
    /// Why `wanted` is what it is.
    pub reason: String,
    /// Why no node may be removed now; `null` if nothing forbids it.
    pub hold: Option<Hold>,
    /// Node to drain and remove now; `null` if there is none.
    #[schema(value_type = Option<String>)]
    pub next_to_remove: Option<NodeId>,
    /// All nodes that could go in its place, the best first.
    #[schema(value_type = Vec<String>)]
    pub removal_order: Vec<NodeId>,
    /// Free capacity of the running nodes.
    pub headroom: Headroom,
    /// Nodes of the pool, including dead ones for some minutes.
    pub nodes: Vec<PoolNode>,
    /// Changes of the last day that this node has seen, the oldest first.
    pub history: Vec<SizeChange>,
}

/// A reason not to shrink.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Hold {
    /// Kind of the reason.
    pub kind: HoldKind,
    /// The reason as a sentence.
    pub why: String,
}

/// Kind of a reason not to shrink.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum HoldKind {
    /// A node is draining.
    Drain,
    /// A node is suspect or dead, or its load is unknown.
    #[serde(other)]
    Fault,
}

/// Free capacity of a pool.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Headroom {
    /// Used share of the CPU without ffmpeg, which runs at a lower priority.
    pub cpu_used_percent: u32,
    /// Used share of the outgoing network.
    pub egress_used_percent: u32,
    /// Free share of the scarcer of the two.
    pub percent: u32,
    /// Participants in the pool's rooms.
    pub participants: u32,
    /// About how many more people fit; `null` without the role `room`.
    pub people: Option<u32>,
    /// Whether `people` comes from the cost of the present participants. Below a load of 20 % it is an estimate for video meetings.
    pub people_measured: bool,
    /// Recordings that can start; `null` if their number has no limit, and without the role `record`.
    pub recording_slots: Option<u32>,
}

/// A node of a pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PoolNode {
    /// Id of the node.
    #[schema(value_type = String)]
    pub node_id: NodeId,
    /// State of the node.
    pub state: PoolNodeState,
    /// IP address at which other nodes reach it.
    pub address: String,
    /// Start of its process, milliseconds since the epoch.
    pub started_ms: u64,
}

/// State of a node in its pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum PoolNodeState {
    /// Takes work.
    Serving,
    /// Takes no new rooms.
    Cordoned,
    /// Moves its rooms and data to other nodes, or has done so.
    Draining,
    /// Has stopped answering without leaving.
    Dead,
    /// May be dead.
    #[serde(other)]
    Suspect,
}

impl PoolNodeState {
    /// Whether the node counts as running. A suspect one does: most suspicions pass.
    #[must_use]
    pub fn is_running(self) -> bool {
        matches!(self, Self::Serving | Self::Suspect)
    }
}

/// The size of a pool from one moment on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SizeChange {
    /// Milliseconds since the epoch.
    pub at_ms: i64,
    /// Nodes that the pool should have.
    pub wanted: u32,
    /// Nodes that it has.
    pub running: u32,
}
