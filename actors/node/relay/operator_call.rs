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
use std::collections::BTreeSet;

/// Request from an operator, or from another node's audit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeCall {
    /// Start a drain.
    Drain(DrainPlan),
    /// Cancel the drain.
    Undrain,
    /// Report the progress of the drain.
    Progress,
    /// List the moves that a drain would perform.
    Preview,
    /// Accept no new rooms (`true`), or accept them again. Existing rooms stay.
    Cordon(bool),
    /// Read events from the node's journal.
    Events {
        /// Number of the last event that the caller has; 0 for all events.
        after: u64,
        /// Only events of this room.
        #[serde(default)]
        room: Option<RoomName>,
    },
    /// List the node's actors.
    Actors {
        /// Text that the kind, name, id or room of an actor must contain; empty for all actors.
        search: String,
    },
    /// Read the state of an actor.
    Actor {
        /// Id of the actor in the node's current process.
        id: String,
    },
    /// Set the node's roles until its process ends. Existing rooms stay.
    Roles(BTreeSet<Role>),
    /// List the node's rooms, and the participants in them whose WebSocket is at `signal_node`.
    Census {
        /// The auditing node.
        #[serde(rename = "entry")]
        signal_node: NodeId,
    },
    /// Read the node's load over the last day.
    LoadHistory,
    /// Remove a dead node from the list of members, and from the addresses that the next start tries.
    Forget {
        /// The dead node.
        node: NodeId,
    },
    /// Report the node's backhauls.
    #[serde(rename = "Trunks")]
    Backhauls,
    /// Return hashes of the settings that must be the same on all nodes.
    Settings,
}

/// Result of [`NodeCall::Forget`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ForgetOutcome {
    /// The node was dead or had left, and is no longer listed.
    Done,
    /// The node was not listed.
    Unknown,
    /// The node is alive and stays listed.
    Alive,
}

/// Answer to a [`NodeCall`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum NodeAnswer {
    /// Answer to all requests without an answer of their own.
    Progress(DrainProgress),
    /// Moves that a drain would perform, sorted by room name.
    Preview(Vec<PlannedMove>),
    /// Events of the journal, oldest first.
    Events(Vec<JournalEntry>),
    /// The node's actors.
    Actors {
        /// Summary of each kind of actors.
        kinds: Vec<ActorCount>,
        /// Actors that match the search, fullest mailbox first.
        found: Vec<ActorEntry>,
    },
    /// State of the actor as JSON, `null` if it is too busy to answer; `None` if there is no such actor.
    Actor(Option<String>),
    /// Rooms of the node, for an audit.
    Census(Census),
    /// Load of the node, the oldest minute first.
    LoadHistory(Vec<LoadMinute>),
    /// Result of removing a node from the list of members.
    Forgotten(ForgetOutcome),
    /// The node's backhauls with each other node.
    #[serde(rename = "Trunks")]
    Backhauls(Vec<BackhaulReport>),
    /// A hash for the name of each setting.
    Settings(std::collections::BTreeMap<String, String>),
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
