//! Responses about actors.

use serde::{Deserialize, Serialize};
use starling_node::{ActorCount, ActorEntry};
use utoipa::ToSchema;

/// Actors of a node.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ActorsBody {
    pub node_id: String,
    pub kinds: Vec<KindBody>,
    /// Actors that match the search, the longest mailbox first; at most 100.
    pub actors: Vec<ActorBody>,
}

/// Actors of one kind.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct KindBody {
    /// `placement`, `supervisor`, `keeper` (replicas of rooms), `archive` (recordings), `room`, `participant`,
    /// `recorder`.
    pub kind: String,
    pub count: usize,
    /// Messages in all mailboxes.
    pub waiting: usize,
    /// Response time of the actor with the longest mailbox, milliseconds; `null` without an actor, or after more than a
    /// second.
    pub answer_ms: Option<u64>,
    /// Actors that panicked since the start of the node's process. Clients of such a room or participant had to join
    /// again.
    pub failures: u64,
}

/// An actor.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ActorBody {
    /// Id of the actor while the node's process runs.
    pub id: String,
    pub kind: String,
    /// Room name, or identity of the participant.
    pub name: String,
    /// Room of a participant.
    pub room: Option<String>,
    /// Messages in the mailbox.
    pub waiting: usize,
}

/// State of an actor.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StateBody {
    pub node_id: String,
    /// Whether the actor answered within a second.
    pub answers: bool,
    /// Its state; the fields depend on the kind and on the version.
    #[schema(value_type = Object)]
    pub state: serde_json::Value,
}

impl ActorsBody {
    pub(crate) fn of(node_id: String, kinds: Vec<ActorCount>, found: Vec<ActorEntry>) -> Self {
        let kinds = kinds.into_iter().map(|ActorCount { kind, count, waiting, answer_ms, failures }| KindBody {
            kind,
            count,
            waiting,
            answer_ms,
            failures,
        });

        let actors = found.into_iter().map(|ActorEntry { id, kind, name, room, waiting }| ActorBody {
            id,
            kind,
            name: name.into(),
            room: room.map(String::from),
            waiting,
        });
        Self { node_id, kinds: kinds.collect(), actors: actors.collect() }
    }
}
