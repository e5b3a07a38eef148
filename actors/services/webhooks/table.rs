//! The table of undelivered events, which every node has and stores.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::Topic;
use starling_protocol::RoomName;
use starling_room_logic::PendingWebhook;
use starling_runtime::encoding::{decode, encode};
use starling_tables::{Table, all_but_latest};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hash::Hash;

/// Lifetime of an entry. A tombstone lasts as long as the event that an old disk could bring back.
const LIFETIME_MS: i64 = 30 * 24 * 3_600_000;
const TOMBSTONES_MAX: usize = 20_000;
/// Memory of an entry besides its event.
const ENTRY_BYTES: usize = 400;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// `EV_…`.
    pub(crate) id: String,
    /// Each write raises it.
    pub(crate) version: u64,
    /// The process that has written this version.
    pub(crate) sender: MemberId,
    /// Unix time in microseconds at which the sender got the event. It rises from one event to the next.
    pub(crate) queued_us: i64,
    pub(crate) state: State,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum State {
    Waiting(Box<Waiting>),
    /// The room has taken the event to another node.
    HandedOver,
    /// No URL needs another attempt. This is final.
    Done,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Waiting {
    pub(crate) room_name: RoomName,
    /// Whether a running room has the event too, and brings it to its next host.
    pub(crate) is_in_room: bool,
    #[serde(serialize_with = "to_base64", deserialize_with = "from_base64")]
    pub(crate) event: PendingWebhook,
}

impl Waiting {
    pub(crate) fn size(&self) -> usize {
        self.event.event.len() + ENTRY_BYTES
    }
}

impl Entry {
    pub(crate) fn waiting(&self) -> Option<&Waiting> {
        if let State::Waiting(waiting) = &self.state { Some(waiting) } else { None }
    }

    /// The greater of two entries with one id wins.
    fn rank(&self) -> (bool, u64, &MemberId, i64) {
        (self.state == State::Done, self.version, &self.sender, self.queued_us)
    }
}

/// Entries by id.
#[derive(Debug, Default)]
pub(crate) struct EventTable {
    waiting: BTreeMap<String, Entry>,
    tombstones: BTreeMap<String, Entry>,
}

impl EventTable {
    pub(crate) fn waiting(&self) -> impl Iterator<Item = (&Entry, &Waiting)> {
        self.waiting.values().filter_map(|entry| Some((entry, entry.waiting()?)))
    }
}

impl Table for EventTable {
    type Entry = Entry;

    const NAME: &str = "webhook events";
    const TOPIC: Topic = Topic(0x0701);
    const KEY: &str = "webhook_events";
    const BATCH_MAX: usize = 200;

    fn id(entry: &Entry) -> Cow<'_, str> {
        entry.id.as_str().into()
    }

    fn versions(entry: &Entry) -> impl Hash {
        (&entry.id, entry.rank())
    }

    fn has_expired(entry: &Entry, now_ms: i64) -> bool {
        now_ms - entry.queued_us / 1_000 > LIFETIME_MS
    }

    fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.waiting.values().chain(self.tombstones.values())
    }

    fn entry(&self, id: &str) -> Option<&Entry> {
        self.waiting.get(id).or_else(|| self.tombstones.get(id))
    }

    fn merge(&mut self, entry: Entry) {
        if self.entry(&entry.id).is_none_or(|known| known.rank() < entry.rank()) {
            self.remove(&entry.id);
            let entries = if entry.waiting().is_some() { &mut self.waiting } else { &mut self.tombstones };
            entries.insert(entry.id.clone(), entry);
        }
    }

    fn remove(&mut self, id: &str) {
        self.waiting.remove(id);
        self.tombstones.remove(id);
    }

    fn excess(&self) -> Vec<String> {
        all_but_latest(self.tombstones.iter().map(|(id, entry)| (entry.queued_us, id)), TOMBSTONES_MAX)
    }
}

/// JSON would write the event's bytes as a list of numbers.
fn to_base64<S: Serializer>(event: &PendingWebhook, serializer: S) -> Result<S::Ok, S::Error> {
    STANDARD.encode(encode(event).map_err(ser::Error::custom)?).serialize(serializer)
}

fn from_base64<'de, D: Deserializer<'de>>(deserializer: D) -> Result<PendingWebhook, D::Error> {
    let bytes = STANDARD.decode(String::deserialize(deserializer)?).map_err(de::Error::custom)?;
    decode(&bytes).map_err(de::Error::custom)
}
