//! Responses about actors.

use serde::Serialize;
use starling_node::{ActorCount, ActorEntry};
use utoipa::ToSchema;

/// Actors of a node.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ActorsBody {
    node_id: String,
    kinds: Vec<KindBody>,
    /// Actors that match the search, the longest mailbox first; at most 100.
    actors: Vec<ActorBody>,
}

/// Actors of one kind.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct KindBody {
    /// `placement`, `supervisor`, `keeper` (replicas of rooms), `archive` (recordings), `room`, `participant`,
    /// `recorder`.
    kind: String,
    count: usize,
    /// Messages in all mailboxes.
    waiting: usize,
    /// Response time of the actor with the longest mailbox, milliseconds; `null` without an actor, or after more than a
    /// second.
    answer_ms: Option<u64>,
    /// Actors that panicked since the start of the node's process. Clients of such a room or participant had to join
    /// again.
    failures: u64,
}

/// An actor.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ActorBody {
    /// Id of the actor while the node's process runs.
    id: String,
    kind: String,
    /// Room name, or identity of the participant.
    name: String,
    /// Room of a participant.
    room: Option<String>,
    /// Messages in the mailbox.
    waiting: usize,
}

/// State of an actor.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct StateBody {
    pub(crate) node_id: String,
    /// Whether the actor answered within a second.
    pub(crate) answers: bool,
    /// Its state; the fields depend on the kind and on the version.
    #[schema(value_type = Object)]
    pub(crate) state: serde_json::Value,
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
