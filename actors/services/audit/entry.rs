//! An entry of the audit trail, as nodes exchange and store it.

use crate::event::{ADMIN, APPLICATION, AuditEvent, IDENTITY, KEY};
use serde::{Deserialize, Serialize};
use starling_meeting::breakouts::main_room;
use starling_protocol::RoomName;
use starling_protocol::subroom::public_name;

/// The text in place of an erased name.
pub(crate) const ERASED: &str = "(erased)";
/// Longer texts are cut, so that the limits on the number of entries also limit their memory.
const TEXT_BYTES_MAX: usize = 300;

/// One event, or several equal ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct AuditEntry {
    /// The time and a random number in hexadecimal digits, so that ids sort by time.
    pub id: String,
    /// Time of the first event, in milliseconds since the epoch.
    pub time_ms: i64,
    /// Time of the latest repeat.
    pub last_ms: i64,
    /// Number of events.
    pub count: u64,
    /// A text, so that the actions of later versions stay readable.
    pub action: String,
    /// As [`AuditEvent::actor`].
    pub actor: String,
    /// The public name of the room.
    pub room: String,
    /// As [`AuditEvent::object`].
    pub object: String,
    /// As [`AuditEvent::detail`].
    pub detail: String,
    /// Address of the client; may be empty.
    pub address: String,
}

impl AuditEntry {
    /// The facts of an event, without id, times and count.
    pub(crate) fn of(event: &AuditEvent) -> Self {
        Self {
            action: event.action.name(),
            actor: clip(&event.actor).to_owned(),
            room: clip(public_name(&event.room)).to_owned(),
            object: clip(&event.object).to_owned(),
            detail: clip(&event.detail).to_owned(),
            address: event.address.map(|address| address.to_canonical().to_string()).unwrap_or_default(),
            ..Self::default()
        }
    }

    /// The entry for the first event with these facts.
    pub(crate) fn first(self, now_ms: i64, random: u64) -> Self {
        Self { id: format!("{now_ms:012x}{random:016x}"), time_ms: now_ms, last_ms: now_ms, count: 1, ..self }
    }

    /// Combines two copies of one entry. An erasure wins, also over a backup and over a node that was down.
    pub(crate) fn merge(&mut self, other: &Self) {
        self.last_ms = self.last_ms.max(other.last_ms);
        self.count = self.count.max(other.count);

        let texts = [
            (&mut self.actor, &other.actor),
            (&mut self.room, &other.room),
            (&mut self.object, &other.object),
            (&mut self.detail, &other.detail),
            (&mut self.address, &other.address),
        ];

        for (own, other) in texts {
            if other == ERASED {
                erase(own);
            }
        }
    }

    /// Whether the entry is about this room or one of its breakout rooms.
    pub(crate) fn is_of_room(&self, room: &str) -> bool {
        self.room == clip(room) || main_room(RoomName::from_ref(&self.room)).is_some_and(|(main, _)| main == room)
    }

    /// The entry without a person's name and address; `None` if it does not name the person.
    pub(crate) fn without_person(&self, is_person: impl Fn(&RoomName, &str) -> bool) -> Option<Self> {
        let room = RoomName::from_ref(&self.room);
        let names = |text: &str| {
            !text.is_empty() && text != ERASED && is_person(room, text.strip_prefix(IDENTITY).unwrap_or(text))
        };
        let is_actor = names(&self.actor);
        let is_object = names(&self.object);
        if !is_actor && !is_object {
            return None;
        }

        let mut entry = self.clone();
        if is_actor {
            erase(&mut entry.actor);
            erase(&mut entry.address);
        }

        if is_object {
            erase(&mut entry.object);
        }
        Some(entry)
    }

    /// The entry without the room and its people; `None` if it is about another room. Operators and applications stay accountable.
    pub(crate) fn without_room(&self, room: &str) -> Option<Self> {
        if self.room.is_empty() || !self.is_of_room(room) {
            return None;
        }

        let mut entry = self.clone();
        erase(&mut entry.room);
        erase(&mut entry.object);

        if ![ADMIN, KEY, APPLICATION].iter().any(|prefix| entry.actor.starts_with(prefix)) {
            erase(&mut entry.actor);
            erase(&mut entry.address);
        }
        Some(entry)
    }
}

fn erase(text: &mut String) {
    if !text.is_empty() {
        *text = ERASED.to_owned();
    }
}

fn clip(text: &str) -> &str {
    let end = (0..=TEXT_BYTES_MAX.min(text.len())).rfind(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or(0)]
}
