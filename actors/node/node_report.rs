//! State of one node for operators and other nodes: participants and actors.

use serde::{Deserialize, Serialize};
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_runtime::clock;
use starling_runtime::inspection::InspectedActor;
use std::collections::BTreeSet;

/// Room name and identity of a participant.
pub type ParticipantKey = (RoomName, ParticipantIdentity);

/// Rooms of one node, for the audit of another node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Census {
    /// Names of the rooms.
    pub rooms: BTreeSet<RoomName>,
    /// Connected participants whose WebSocket is at the auditing node.
    #[serde(rename = "people")]
    pub participants: BTreeSet<ParticipantKey>,
    /// Names of the rooms that have subrooms.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub roots: BTreeSet<RoomName>,
}

/// Summary of the actors of one kind on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActorCount {
    /// Kind: `placement`, `supervisor`, `keeper` (the replica store), `archive` (the egress service), `room`,
    /// `participant` or `recorder`.
    pub kind: String,
    /// Number of actors.
    pub count: usize,
    /// Messages in all their mailboxes.
    pub waiting: usize,
    /// Response time in milliseconds of the actor with the fullest mailbox; `None` if there is no actor, or no answer
    /// in time.
    pub answer_ms: Option<u64>,
    /// Actors that have failed, by a panic or an error, since the node's process started.
    pub failures: u64,
}

/// One actor of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActorEntry {
    /// Id of the actor in the node's current process.
    pub id: String,
    /// Kind of the actor, as in [`ActorCount::kind`].
    pub kind: String,
    /// Name of a room, identity of a participant, id of a recording; otherwise the kind.
    pub name: RoomName,
    /// Room of a participant.
    pub room: Option<RoomName>,
    /// Messages in the actor's mailbox.
    pub waiting: usize,
}

impl ActorEntry {
    pub(crate) fn contains(&self, text: &str) -> bool {
        let text = text.to_lowercase();
        let own = [self.id.as_str(), &self.kind, &self.name, self.room.as_deref().unwrap_or_default()];
        own.iter().any(|part| part.to_lowercase().contains(&text))
    }
}

/// Response time of an actor in milliseconds; `None` if it does not answer in time.
pub(crate) async fn answer_ms(actor: &InspectedActor) -> Option<u64> {
    let began = clock::now();
    actor.state().await?;
    u64::try_from(clock::now().saturating_duration_since(began).as_millis()).ok()
}
