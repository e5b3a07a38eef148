//! The table of all objects, with indexes by time and by room.

use crate::entry::{Entry, TranscriptState};
use crate::keys::{ATTACHMENT_MARK, CONTENT_PART, Kind, TIMELINE, room_tag};
use starling_cluster::messaging::Topic;
use starling_protocol::RoomName;
use starling_tables::{Table, all_but_latest};
use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hash;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

/// Time for which a tombstone is kept. A disk that was away for longer would bring its objects back.
pub const TOMBSTONE_KEPT_MS: i64 = 90 * 24 * 3_600_000;
/// Tombstones of expired reports that are kept. Without a limit, `report.keep` would not bound a node's memory, because
/// each room would leave two tombstones for 90 days.
pub(crate) const EXPIRED_REPORTS_MAX: usize = 10_000;
/// Time by which such a tombstone must precede the latest one before it goes. When many reports expire at once, each node
/// needs their tombstones until it has deleted its files.
const EXPIRED_REPORT_KEPT_MIN_MS: i64 = 600_000;

/// A place in a list: the time and the id of an entry.
pub type Position = (i64, String);

/// All objects of the cluster. Only `entry` and `after` return tombstones.
#[derive(Debug, Default)]
pub struct Catalog {
    entries: BTreeMap<Arc<str>, Box<Entry>>,
    by_time: BTreeSet<(Kind, i64, Arc<str>)>,
    by_room: BTreeSet<(u128, Arc<str>)>,
    pending_transcripts: BTreeSet<Arc<str>>,
    /// Ids of chat files, each with that of a shared content that refers to it.
    referred_files: BTreeSet<(String, Arc<str>)>,
    /// Entries that were merged since this node last compared them with its disk.
    unchecked: RefCell<BTreeSet<Arc<str>>>,
}

impl Entry {
    /// Whether this is the chat, notes, whiteboard and polls of a room.
    #[must_use]
    pub fn is_shared_content(&self) -> bool {
        self.id.ends_with(CONTENT_PART)
    }

    /// Whether this shared content keeps a chat file. A client can name any file in a message, so it has to be of the same meeting.
    #[must_use]
    pub fn keeps_file(&self, file: &Self) -> bool {
        self.files.0.contains(&file.id)
            && self.room_tag() == file.room_tag()
            && self.about.started_ms / 1_000 <= file.about.time_ms / 1_000
    }
}

impl Catalog {
    /// An object that exists.
    pub fn get(&self, id: &str) -> Option<&Entry> {
        self.entry(id).filter(|entry| !entry.is_deleted())
    }

    /// Whether an object was deleted.
    pub fn is_deleted(&self, id: &str) -> bool {
        self.entry(id).is_some_and(Entry::is_deleted)
    }

    /// The objects of a kind before a position, the newest first.
    pub fn newest(&self, kind: Kind, (time_ms, id): &Position) -> impl Iterator<Item = &Entry> + use<'_> {
        let range = self.by_time.range((kind, i64::MIN, "".into())..(kind, *time_ms, id.as_str().into()));
        range.rev().filter_map(|(.., id)| self.entry(id))
    }

    /// The objects of all rooms that have had this name.
    pub fn of_room(&self, room: &RoomName) -> impl Iterator<Item = &Entry> + use<'_> {
        let tag = room_tag(room);
        self.by_room.range((tag, "".into())..).take_while(move |it| it.0 == tag).filter_map(|(_, id)| self.entry(id))
    }

    /// Whether an object outlasts its own retention: a chat file of a kept chat or whiteboard, or the chat that a recording shows.
    pub fn is_needed(&self, entry: &Entry) -> bool {
        if entry.is_shared_content() {
            return self.of_room(&entry.about.room).any(|other| other.id.ends_with(TIMELINE));
        }

        let references = self.referred_files.range((entry.id.clone(), "".into())..);
        let contents = references.take_while(|(file, _)| *file == entry.id);
        contents.filter_map(|(_, content)| self.get(content)).any(|content| content.keeps_file(entry))
    }

    /// The ids of the recordings that wait for their transcripts.
    pub fn pending_transcripts(&self) -> &BTreeSet<Arc<str>> {
        &self.pending_transcripts
    }

    /// The connection logs of a report, or the transcripts and attachments of a recording.
    pub fn parts_of(&self, sid: &str) -> impl Iterator<Item = &Entry> + use<'_> {
        let prefix = format!("{sid}-");
        self.after(&prefix).take_while(move |entry| entry.id.starts_with(&prefix)).filter(|entry| !entry.is_deleted())
    }

    /// The versions of a recording's transcript, the oldest first.
    pub(crate) fn transcripts_of(&self, recording: &str) -> impl Iterator<Item = &Entry> + use<'_> {
        self.parts_of(recording).filter(|entry| !entry.id.contains(ATTACHMENT_MARK))
    }

    /// The entries whose ids come after this one.
    pub fn after(&self, id: &str) -> impl Iterator<Item = &Entry> + use<'_> {
        self.entries.range::<str, _>((Excluded(id), Unbounded)).map(|(_, entry)| &**entry)
    }

    /// The number of entries and tombstones.
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn set_unchecked(&self, id: &str) {
        self.unchecked.borrow_mut().extend(self.entries.get_key_value(id).map(|(id, _)| Arc::clone(id)));
    }

    pub(crate) fn take_unchecked(&self) -> BTreeSet<Arc<str>> {
        self.unchecked.take()
    }

    fn take(&mut self, id: &str) -> Option<Box<Entry>> {
        let (id, entry) = self.entries.remove_entry(id)?;
        self.by_time.remove(&(entry.kind(), entry.about.time_ms, Arc::clone(&id)));
        self.pending_transcripts.remove(&id);
        for file in &entry.files.0 {
            self.referred_files.remove(&(file.clone(), Arc::clone(&id)));
        }
        self.by_room.remove(&(entry.room_tag(), id));
        Some(entry)
    }
}

impl Table for Catalog {
    type Entry = Entry;

    const NAME: &str = "recordings, files and reports";
    const TOPIC: Topic = Topic(0x0f00);
    const KEY: &str = "objects";
    const BATCH_MAX: usize = 200;

    fn id(entry: &Entry) -> Cow<'_, str> {
        Cow::from(&entry.id)
    }

    fn versions(entry: &Entry) -> impl Hash {
        entry
    }

    fn has_expired(entry: &Entry, now_ms: i64) -> bool {
        entry.is_deleted() && entry.deleted_ms < now_ms - TOMBSTONE_KEPT_MS
    }

    fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.after("")
    }

    fn entry(&self, id: &str) -> Option<&Entry> {
        self.entries.get(id).map(|entry| &**entry)
    }

    fn merge(&mut self, other: Entry) {
        // A later version may have further kinds.
        if !other.is_valid() || self.entry(&other.id) == Some(&other) {
            return;
        }

        let id: Arc<str> = other.id.as_str().into();
        let mut entry = self.take(&id).unwrap_or_else(|| Box::new(Entry { id: other.id.clone(), ..Entry::default() }));
        entry.merge(other);

        if !entry.is_deleted() {
            self.by_time.insert((entry.kind(), entry.about.time_ms, Arc::clone(&id)));
            self.by_room.insert((entry.room_tag(), Arc::clone(&id)));
            self.referred_files.extend(entry.files.0.iter().map(|file| (file.clone(), Arc::clone(&id))));
        }

        if entry.transcript.is_some_and(|job| job.state == TranscriptState::Pending) {
            self.pending_transcripts.insert(Arc::clone(&id));
        }
        self.unchecked.get_mut().insert(Arc::clone(&id));
        self.entries.insert(id, entry);
    }

    fn remove(&mut self, id: &str) {
        self.take(id);
    }

    fn excess(&self) -> Vec<String> {
        let expired = || self.entries().filter(|entry| entry.is_only_expired_report());
        let latest_ms = expired().map(|entry| entry.deleted_ms).max().unwrap_or_default();
        let is_old = |entry: &Entry| entry.deleted_ms < latest_ms - EXPIRED_REPORT_KEPT_MIN_MS;

        let mut excess = all_but_latest(expired().map(|entry| (entry.deleted_ms, &entry.id)), EXPIRED_REPORTS_MAX);
        excess.retain(|id| self.entry(id).is_some_and(is_old));
        excess
    }
}
