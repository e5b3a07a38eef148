//! The part of the live stream that monitors see: load and health, without names. Pure.

use super::body::{EventBody, RoomCounts};
use serde_json::{Value, json};
use starling_protocol::subroom::public_name;
use starling_runtime::journal::{EventFacts, EventKind, JournalEntry};
use std::hash::BuildHasher;

/// Counts in the result of a self-audit.
const AUDIT_COUNTS: [&str; 5] =
    ["participants_by_room", "participants_by_node", "connected", "sessions", "rooms_twice"];

/// The rooms under pseudonyms. `secret` keeps a monitor from testing guessed names.
pub(super) fn rooms(rooms: &[RoomCounts], secret: &impl BuildHasher) -> Vec<RoomCounts> {
    let renamed = |room: &RoomCounts| {
        let name = public_name(&room.name);
        // The random id of a subroom stays, so that the parts of a large room are still grouped.
        let subroom = room.name.strip_prefix(name).unwrap_or_default();
        let mut renamed = room.clone();
        renamed.name = format!("{:016x}{subroom}", secret.hash_one(name));
        renamed
    };
    rooms.iter().map(renamed).collect()
}

/// The event without its free text, if it is about a node.
pub(super) fn event(entry: &JournalEntry) -> Option<Value> {
    let is_about_a_node = matches!(
        entry.kind,
        EventKind::Member
            | EventKind::DrainStarted
            | EventKind::DrainLate
            | EventKind::Drained
            | EventKind::DrainCancelled
            | EventKind::Mismatch
    );
    if !is_about_a_node {
        return None;
    }

    let facts = EventFacts {
        from: entry.facts.from.clone(),
        to: entry.facts.to.clone(),
        action: entry.facts.action.clone(),
        took_ms: entry.facts.took_ms,
        rooms: entry.facts.rooms,
        participants: entry.facts.participants,
        ..EventFacts::default()
    };
    Some(json!(EventBody::of(&JournalEntry { facts, ..entry.clone() })))
}

/// The result of a self-audit with the names of the failed checks in place of their findings, which name participants.
pub(super) fn audit(audit: &Value) -> Value {
    if audit.is_null() {
        return Value::Null;
    }
    let mut result = json!({ "mismatches": audit["mismatches"], "found": audit["mismatches"] });
    for count in AUDIT_COUNTS {
        result[count] = audit[count].clone();
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn findings_of_a_self_audit_lose_their_names() {
        let full = json!({ "sessions": 2, "mismatches": ["sessions"], "found": ["ada in maths"], "later": "ada" });
        let shown = audit(&full);
        assert_eq!(shown["sessions"], 2);
        assert_eq!(shown["found"], json!(["sessions"]));
        assert!(!shown.to_string().contains("ada"), "{shown}");
    }
}
