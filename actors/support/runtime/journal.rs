//! Recent events of this node for operators: placements, drains, operators' actions. Each node keeps its own journal in
//! memory; the node that an operator asks combines them.

use crate::clock;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use starling_actor_types::recovery::Returns;
use starling_protocol::RoomName;
use starling_protocol::id::NodeId;
use starling_protocol::subroom::root_of;
use std::collections::VecDeque;

/// Entries in a node's journal, about 400 bytes each. Beyond the limit, the oldest are dropped.
pub(crate) const JOURNAL_ENTRIES_MAX: usize = 2_000;
/// Entries in one response.
pub(crate) const JOURNAL_PAGE_ENTRIES: usize = 500;
/// Length of a reason or action in bytes. Longer texts are cut.
pub(crate) const JOURNAL_TEXT_BYTES_MAX: usize = 512;

/// Kind of a journal entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    /// A new room was assigned to a host.
    Placed,
    /// A room was assigned to another host because its host is gone.
    Replaced,
    /// A room whose host failed is running again.
    Rescued,
    /// A room was migrated.
    Moved,
    /// A migration was aborted.
    MoveRefused,
    /// Two nodes hosted one room; one of them has taken over all participants.
    Merged,
    /// No node can host a room.
    Refused,
    /// A host does not answer.
    HostFailed,
    /// A node started to drain.
    DrainStarted,
    /// The deadline of a drain passed while the node still had rooms.
    DrainLate,
    /// A draining node has no rooms left.
    Drained,
    /// A drain was cancelled.
    DrainCancelled,
    /// A member joined, left or changed its state, as seen by the node of this journal.
    Member,
    /// An operator requested an action.
    Ordered,
    /// An operator logged in, or a login failed.
    Login,
    /// The self-audit found two counts that should agree and do not.
    Mismatch,
    /// An actor failed.
    Failed,
    /// A recording started, paused, ended or was composed.
    Recording,
    /// A live stream without a file started, changed or ended.
    Stream,
    /// The new host of a room has counted how its participants came back.
    Recovered,
    /// A room's host is gone, and no node has continued the room.
    Lost,
    /// A kind that only newer versions have.
    #[serde(other)]
    Unknown,
}

/// Details of an event. Fields that do not apply are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EventFacts {
    /// Name of the room.
    pub room: Option<RoomName>,
    /// Previous node of the room.
    pub from: Option<NodeId>,
    /// New node of the room, or the node that the event is about.
    pub to: Option<NodeId>,
    /// Counter of the room's epoch.
    pub epoch: Option<u64>,
    /// Requested action.
    pub action: Option<String>,
    /// Operator that requested the action.
    pub who: Option<String>,
    /// Reason or further details.
    pub why: Option<String>,
    /// Duration in milliseconds.
    pub took_ms: Option<u64>,
    /// Rooms that the member last reported.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rooms: Option<u32>,
    /// Participants that the member, or the host of the lost room, last reported.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub participants: Option<u32>,
    /// Participants of a room after a change of its host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub returns: Option<Returns>,
}

impl EventFacts {
    /// Whether the event is about this room or one of its subrooms.
    #[must_use]
    pub fn is_about(&self, room: &RoomName) -> bool {
        self.room.as_deref().is_some_and(|name| name == room || root_of(name) == Some(room))
    }
}

/// One entry of a journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalEntry {
    /// Node that recorded the entry.
    pub node: NodeId,
    /// Number of the entry, from 1 in each process of the node.
    pub number: u64,
    /// Unix time in milliseconds.
    pub at_ms: i64,
    /// Kind of the event.
    pub kind: EventKind,
    /// Details of the event.
    #[serde(flatten)]
    pub facts: EventFacts,
}

/// Most recent entries of one node.
#[derive(Debug)]
pub struct Journal {
    node: NodeId,
    kept: Mutex<Kept>,
}

#[derive(Debug, Default)]
struct Kept {
    last: u64,
    refused_rooms: u32,
    entries: VecDeque<JournalEntry>,
}

impl Journal {
    /// An empty journal.
    #[must_use]
    pub fn new(node: NodeId) -> Self {
        Self { node, kept: Mutex::default() }
    }

    /// Adds an entry. A full journal drops its oldest one.
    pub fn record(&self, kind: EventKind, facts: EventFacts) {
        let at_ms = clock::calendar().unix_ms;
        let mut kept = self.kept.lock();
        kept.last += 1;
        kept.refused_rooms = kept.refused_rooms.wrapping_add(u32::from(kind == EventKind::Refused));

        let facts = EventFacts { why: facts.why.map(bounded), action: facts.action.map(bounded), ..facts };
        let entry = JournalEntry { node: self.node.clone(), number: kept.last, at_ms, kind, facts };
        if kept.entries.len() >= JOURNAL_ENTRIES_MAX {
            kept.entries.pop_front();
        }
        kept.entries.push_back(entry);
    }

    /// One page of entries after the number `after`, oldest first, optionally of one room. For `after` = 0, the newest
    /// page.
    #[must_use]
    pub fn after(&self, after: u64, room: Option<&RoomName>) -> Vec<JournalEntry> {
        let kept = self.kept.lock();
        let is_meant =
            |entry: &&JournalEntry| entry.number > after && room.is_none_or(|room| entry.facts.is_about(room));
        let found = kept.entries.iter().filter(is_meant);
        let skip = if after == 0 { found.clone().count().saturating_sub(JOURNAL_PAGE_ENTRIES) } else { 0 };
        found.skip(skip).take(JOURNAL_PAGE_ENTRIES).cloned().collect()
    }

    /// Drops the entries that an erasure covers.
    pub fn erase(&self, is_erased: impl Fn(&EventFacts) -> bool) {
        self.kept.lock().entries.retain(|entry| !is_erased(&entry.facts));
    }

    /// Number of entries of the kind [`EventKind::Refused`], including dropped ones.
    #[must_use]
    pub fn refused_rooms(&self) -> u32 {
        self.kept.lock().refused_rooms
    }
}

/// Cuts a text of unknown origin at [`JOURNAL_TEXT_BYTES_MAX`].
fn bounded(mut text: String) -> String {
    let mut end = text.len().min(JOURNAL_TEXT_BYTES_MAX);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    text.truncate(end);
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn journal(entries: usize) -> Journal {
        let journal = Journal::new("ND_a".to_owned().try_into().unwrap());
        for _ in 0..entries {
            journal.record(EventKind::Placed, EventFacts::default());
        }
        journal
    }

    #[test]
    fn full_journal_drops_oldest_entries_and_continues_numbers() {
        let journal = journal(JOURNAL_ENTRIES_MAX + 5);
        let mut seen = Vec::new();
        let mut after = 1;
        loop {
            let page = journal.after(after, None);
            assert!(page.len() <= JOURNAL_PAGE_ENTRIES);
            let Some(last) = page.last() else { break };
            after = last.number;
            seen.extend(page.into_iter().map(|entry| entry.number));
        }

        assert_eq!(seen.first(), Some(&6));
        assert_eq!(seen.len(), JOURNAL_ENTRIES_MAX);
        assert_eq!(seen.last(), Some(&(JOURNAL_ENTRIES_MAX as u64 + 5)));
    }

    #[test]
    fn first_page_contains_newest_entries() {
        let page = journal(JOURNAL_PAGE_ENTRIES + 3).after(0, None);
        assert_eq!((page.len(), page[0].number), (JOURNAL_PAGE_ENTRIES, 4));
    }

    #[test]
    fn room_filter_finds_entries_across_pages() {
        let journal = journal(1);
        let of = |room: &str| EventFacts { room: Some(room.into()), ..EventFacts::default() };
        journal.record(EventKind::Placed, of("r"));
        for _ in 0..JOURNAL_PAGE_ENTRIES {
            journal.record(EventKind::Placed, of("s"));
        }
        journal.record(EventKind::Moved, of("r"));
        let kinds: Vec<_> =
            journal.after(0, Some(&"r".into())).into_iter().map(|entry| (entry.number, entry.kind)).collect();
        assert_eq!(kinds, [(2, EventKind::Placed), (JOURNAL_PAGE_ENTRIES as u64 + 3, EventKind::Moved)]);
    }

    #[test]
    fn long_text_is_cut_between_characters() {
        let text = bounded("ä".repeat(JOURNAL_TEXT_BYTES_MAX));
        assert_eq!(text.len(), JOURNAL_TEXT_BYTES_MAX);
        assert!(text.chars().all(|letter| letter == 'ä'));
    }

    #[test]
    fn entry_survives_encoding_and_unknown_kind_is_accepted() {
        let entry = journal(1).after(0, None).remove(0);
        let bytes = rmp_serde::to_vec_named(&entry).expect("bytes");
        assert_eq!(rmp_serde::from_slice::<JournalEntry>(&bytes).expect("entry"), entry);
        let newer = serde_json::json!({"node": "a", "number": 1, "at_ms": 1, "kind": "sung", "song": 3});
        let read: JournalEntry = serde_json::from_value(newer).expect("entry");
        assert_eq!(read.kind, EventKind::Unknown);
    }
}
