//! Responses about events.

use super::name_of;
use serde::{Deserialize, Serialize};
use starling_actor_types::recovery::Returns;
use starling_runtime::journal::JournalEntry;
use utoipa::ToSchema;

/// Events of the cluster.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct EventsBody {
    /// Events, the oldest first.
    pub(crate) events: Vec<EventBody>,
    /// Living members that did not answer in time.
    pub(crate) missing: Vec<String>,
}

/// An event. Fields that do not apply are `null`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct EventBody {
    /// Node that recorded the event.
    pub node: String,
    /// Number of the event in that node's process.
    pub number: u64,
    /// Milliseconds since the epoch.
    pub at_ms: i64,
    /// `placed`, `replaced`, `rescued`, `moved`, `move_refused`, `merged`, `refused`, `host_failed`, `drain_started`,
    /// `drain_late`, `drained`, `drain_cancelled`, `member`, `ordered`, `login`, `mismatch`, `failed`,
    /// `recording`, `stream`, `recovered`, `lost`.
    pub kind: String,
    pub room: Option<String>,
    /// Title of the room's meeting; absent if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    pub from: Option<String>,
    pub to: Option<String>,
    pub epoch: Option<u64>,
    /// Requested change. Of `recovered`: `takeover`, `move` or `rebuild`.
    pub action: Option<String>,
    /// User who requested it.
    pub who: Option<String>,
    pub why: Option<String>,
    /// Of `recovered`: the time until the last participant was back. It counts from the detection of the loss if `from` is
    /// set, otherwise from the room's start on its new host.
    pub took_ms: Option<u64>,
    /// Of `member`: the rooms that the node last reported.
    pub rooms: Option<u32>,
    /// Of `member` and `lost`: the participants that the node last reported.
    pub participants: Option<u32>,
    pub returns: Option<ReturnsBody>,
}

/// A room's participants by the way in which they came back at its new host.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ReturnsBody {
    /// Participants whose connections continued.
    pub kept: u32,
    /// Participants who resumed their sessions.
    pub resumed: u32,
    /// Participants who joined again, with new sessions.
    pub rejoined: u32,
    /// Participants who were not back after `waited_ms`.
    pub missing: u32,
    /// Time for which the host counted, milliseconds.
    pub waited_ms: u64,
}

impl ReturnsBody {
    fn of(Returns { kept, resumed, rejoined, missing, waited_ms }: Returns) -> Self {
        Self { kept, resumed, rejoined, missing, waited_ms }
    }
}

impl EventBody {
    /// The event with the title of its room's meeting.
    pub(crate) fn titled(entry: &JournalEntry, title_of: impl Fn(&str) -> Option<String>) -> Self {
        let title = entry.facts.room.as_ref().and_then(|room| title_of(room.as_str()));
        Self { title, ..Self::of(entry) }
    }

    pub(crate) fn of(entry: &JournalEntry) -> Self {
        let facts = &entry.facts;
        Self {
            node: entry.node.to_string(),
            number: entry.number,
            at_ms: entry.at_ms,
            kind: name_of(&entry.kind),
            room: facts.room.clone().map(String::from),
            title: None,
            from: facts.from.as_ref().map(ToString::to_string),
            to: facts.to.as_ref().map(ToString::to_string),
            epoch: facts.epoch,
            action: facts.action.clone(),
            who: facts.who.clone(),
            why: facts.why.clone(),
            took_ms: facts.took_ms,
            rooms: facts.rooms,
            participants: facts.participants,
            returns: facts.returns.map(ReturnsBody::of),
        }
    }
}
