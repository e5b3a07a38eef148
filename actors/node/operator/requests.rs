//! Requests about a node or its rooms that an operator's node sends, and their answers.

use crate::drain::{DrainPlan, DrainProgress, PlannedMove};
use crate::load_history::LoadMinute;
use crate::node_report::{ActorCount, ActorEntry, Census};
use serde::{Deserialize, Serialize};
use starling_backhaul::BackhaulReport;
use starling_cluster::member::Role;
use starling_placement::MoveRefusal;
use starling_protocol::RoomName;
use starling_protocol::id::NodeId;
use starling_runtime::journal::JournalEntry;
use starling_runtime::requests;
use starling_runtime::service::{RELAY, Service};
use std::collections::{BTreeMap, BTreeSet};

const OPERATOR: Service = Service::new("operator", RELAY).in_group("Node");

requests! {
    OPERATOR;
    Drain("Drain") -> DrainProgress as "Progress";
    Undrain("Undrain") -> DrainProgress as "Progress";
    GetProgress("Progress") -> DrainProgress as "Progress";
    PreviewDrain("Preview") -> Vec<PlannedMove> as "Preview";
    Cordon("Cordon") -> DrainProgress as "Progress";
    SetRoles("Roles") -> DrainProgress as "Progress";
    ListEvents("Events") -> Vec<JournalEntry> as "Events";
    ListActors("Actors") -> ActorList as "Actors";
    GetActor("Actor") -> Option<String> as "Actor";
    TakeCensus("Census") -> Census as "Census";
    GetLoadHistory("LoadHistory") -> Vec<LoadMinute> as "LoadHistory";
    Forget("Forget") -> ForgetOutcome as "Forgotten";
    ListBackhauls("Trunks") -> Vec<BackhaulReport> as "Trunks";
    GetSettings("Settings") -> BTreeMap<String, String> as "Settings";
}

/// Starts a drain.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Drain(pub DrainPlan);

/// Cancels the drain.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Undrain;

/// Reports the progress of the drain.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GetProgress;

/// Lists the moves that a drain would perform, sorted by room name.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PreviewDrain;

/// Makes the node accept no new rooms (`true`), or accept them again. Existing rooms stay.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Cordon(pub bool);

/// Sets the node's roles until its process ends. Existing rooms stay.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SetRoles(pub BTreeSet<Role>);

/// Reads events from the node's journal, the oldest first.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ListEvents {
    /// Number of the last event that the caller has; 0 for all events.
    pub after: u64,
    /// Only events of this room.
    pub room: Option<RoomName>,
}

/// Lists the node's actors.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ListActors {
    /// Text that the kind, name, id or room of an actor must contain; empty for all actors.
    pub search: String,
}

/// The answer to [`ListActors`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ActorList {
    /// Summary of each kind of actors.
    pub kinds: Vec<ActorCount>,
    /// Actors that match the search, fullest mailbox first.
    pub found: Vec<ActorEntry>,
}

/// Reads the state of an actor as JSON, which is `null` if it is too busy to answer. The answer is `None` if there is no such actor.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GetActor {
    /// Id of the actor in the node's current process.
    pub id: String,
}

/// Lists the node's rooms, and the participants in them whose WebSocket is at the auditing node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct TakeCensus {
    #[serde(rename = "entry")]
    pub signal_node: NodeId,
}

/// Reads the node's load over the last day, the oldest minute first.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GetLoadHistory;

/// Removes a dead node from the list of members, and from the addresses that the next start tries.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Forget {
    /// The dead node.
    pub node: NodeId,
}

/// Reports the node's backhauls with each other node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ListBackhauls;

/// Reads a hash of each setting that must be the same on all nodes, by its name.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GetSettings;

/// Result of [`Forget`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ForgetOutcome {
    /// The node was dead or had left, and is no longer listed.
    Done,
    /// The node was not listed.
    Unknown,
    /// The node is alive and stays listed.
    Alive,
}

/// Failure of an operator's request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OperatorError {
    /// No living node has this id.
    #[error("no living node {node:?}")]
    UnknownNode {
        /// Requested node id.
        node: String,
    },
    /// Only dead nodes can be removed from the list of members.
    #[error("{node} is alive: {by} reaches it. Stop it first; only a node that is dead or has left can be forgotten")]
    Alive {
        /// The living node.
        node: NodeId,
        /// Node that reaches it.
        by: NodeId,
    },
    /// The node does not answer.
    #[error("{node} does not answer: {why}")]
    NoAnswer {
        /// Id of the node.
        node: NodeId,
        /// Cause of the failure.
        why: String,
    },
    /// The room was not moved.
    #[error(transparent)]
    Move(#[from] MoveRefusal),
}
