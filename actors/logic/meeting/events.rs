//! The events that a meeting sends to its pages. Some of their contents are also the replies to requests.

use crate::documents::DocumentChange;
use crate::entry_mode::EntryMode;
use crate::lock_set::Lock;
use crate::room_replies::{CaptionState, HostState, LiveState};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use starling_protocol::ParticipantIdentity;

/// Largest message to the pages, bytes: it fits one packet of LiveKit's clients. Pages request what is larger.
pub const EVENT_BYTES_MAX: usize = 15_000;

/// A message to the pages. If its content is `null`, they request the state.
#[derive(Serialize)]
#[serde(tag = "type", content = "event", rename_all = "kebab-case")]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "RoomEvent"))]
pub(crate) enum Event {
    Breakouts(Option<BreakoutPlan>),
    BreakoutsMessage(BreakoutMessage),
    Captions(CaptionState),
    ChatDeleted(ChatDeletion),
    Documents(Option<DocumentChange>),
    Entry(EntryState),
    Hosts(HostState),
    Live(LiveState),
    Locks(LockState),
    /// The [`LockState`] of the main room, whose host may have locks that this version lacks.
    #[serde(rename = "locks")]
    #[cfg_attr(test, ts(skip))]
    InheritedLocks(Value),
    Polls(()),
    Questions(()),
    Slides(()),
    Stage(()),
    Webinar(WebinarMode),
}

impl Event {
    /// The JSON, without the content if it would exceed [`EVENT_BYTES_MAX`].
    pub(crate) fn payload(&self) -> Vec<u8> {
        let mut event = json!(self);
        let payload = event.to_string().into_bytes();
        if payload.len() <= EVENT_BYTES_MAX {
            return payload;
        }

        event["event"].take();
        event.to_string().into_bytes()
    }
}

/// The part of the state of the breakout rooms that is the same for everybody.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct BreakoutPlan {
    pub open: bool,
    /// Names of the rooms.
    pub rooms: Vec<String>,
    pub may_choose: bool,
    /// `null` without a timer.
    pub remaining_ms: Option<i64>,
}

/// A host's message to all rooms.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct BreakoutMessage {
    pub id: String,
    pub name: String,
    pub text: String,
}

/// A chat message that a host deletes, in the request and in the event.
#[derive(Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct ChatDeletion {
    pub id: String,
    /// Identity of the author.
    #[cfg_attr(test, ts(as = "String"))]
    pub identity: ParticipantIdentity,
}

/// The waiting room.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct EntryState {
    pub mode: EntryMode,
    pub wait_for_host: bool,
    /// In the order of their arrival.
    pub waiting: Vec<WaitingGuest>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct WaitingGuest {
    #[cfg_attr(test, ts(as = "String"))]
    pub identity: ParticipantIdentity,
    pub name: String,
    /// Unix time, milliseconds.
    pub since: i64,
}

/// The rules for everybody. Participants have their own in their attributes.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct LockState {
    pub everybody: Vec<Lock>,
    pub may_unmute: bool,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct WebinarMode {
    pub on: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_and_oversized_events_have_null_as_their_content() {
        let text = "x".repeat(EVENT_BYTES_MAX);
        let oversized = Event::BreakoutsMessage(BreakoutMessage { id: "1".into(), name: "Ada".into(), text });

        assert_eq!(Event::Polls(()).payload(), br#"{"event":null,"type":"polls"}"#);
        assert_eq!(oversized.payload(), br#"{"event":null,"type":"breakouts-message"}"#);
    }
}
