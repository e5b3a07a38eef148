//! Replicated records of a meeting: values by key, as `polls/ID` or `votes/ID/PERSON`. Things that people change at the same
//! time on both sides of a network partition need records of their own, because of two hosts' records the later one counts.

use crate::request::MeetingError;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use starling_actor_types::blob::Blob;
use starling_actor_types::encoding::{decode, encode};
use starling_protocol::ParticipantIdentity;
use std::collections::{BTreeMap, BTreeSet};

/// Bytes of all keys and values but those of [`APART`]. The room's document has to fit one message between nodes, which has 8 MiB.
pub const RECORDS_BYTES_MAX: usize = 3 * 1024 * 1024;
/// Number of records.
const RECORDS_MAX: usize = 20_000;
/// Bytes besides the chat, and number of records, up to which guests may write. Hosts then still have space beside a full chat.
const GUESTS_BYTES_MAX: usize = 2 * 1024 * 1024;
const GUESTS_RECORDS_MAX: usize = 19_000;
/// Prefix of the chat's history, which makes its own space.
pub(crate) const CHAT: &str = "chat/";
/// Bytes of a record besides its key and value.
const RECORD_BYTES: usize = 32;
/// Prefixes of the records with limits of their own. They take no space from what participants write, and participants cannot use up
/// their space.
const APART: [&str; 13] = [
    "archive/",
    "captions/",
    "deleted/",
    "departures/",
    "entry/host_entered",
    "entry/removed/",
    "groups/",
    "locks/",
    "page",
    "questions/deleted/",
    "removals/",
    "versions/",
    "webinar/",
];

/// Prefixes of the records with rules, of which subrooms have copies.
pub(crate) const RULES: [&str; 10] = [
    "cameras/",
    "deleted/",
    "entry/cohosts/",
    "entry/host_entered",
    "entry/mode",
    "entry/wait_for_host",
    "locks/rules/",
    "microphones/",
    "page",
    "webinar/",
];

fn is_rule(key: &str) -> bool {
    RULES.iter().any(|prefix| key.starts_with(prefix))
}

/// One value.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    /// Unix time of the last change, milliseconds.
    pub at_ms: i64,
    /// The encoded value.
    pub value: Blob,
}

/// The records of one meeting, with their unreplicated changes.
#[derive(Debug, Default)]
pub struct Records {
    all: BTreeMap<String, Record>,
    /// Bytes and number of the records to which the limits apply.
    bytes: usize,
    count: usize,
    changed: BTreeSet<String>,
    /// Number of changes to the records with rules.
    rules_version: u64,
    /// Whether the present writer is a guest, who has to leave the hosts' reserve free.
    pub(crate) keeps_reserve: bool,
}

fn size(key: &str, record: &Record) -> usize {
    key.len() + record.value.len() + RECORD_BYTES
}

/// A short key for content of any length.
pub(crate) fn digest(content: &[u8]) -> String {
    hex::encode(&Sha256::digest(content)[..16])
}

fn is_limited(key: &str) -> bool {
    !APART.iter().any(|prefix| key.starts_with(prefix))
}

impl Records {
    pub(crate) fn restore(all: BTreeMap<String, Record>) -> Self {
        let mut records = Self::default();
        all.into_iter().for_each(|(key, record)| records.insert(key, record));
        records.changed.clear();
        records
    }

    /// Reads a value. An unreadable one, of a later version, counts as missing.
    pub fn get<T: DeserializeOwned>(&self, key: &str) -> Option<T> {
        decode(&self.all.get(key)?.value.bytes()).ok()
    }

    /// Whether there is a value, also an unreadable one.
    pub fn contains(&self, key: &str) -> bool {
        self.all.contains_key(key)
    }

    /// The readable values whose keys begin with `prefix`, with the rest of their keys, in their order.
    pub fn with_prefix<'a, T: DeserializeOwned>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, T)> {
        let from = self.all.range::<str, _>((std::ops::Bound::Included(prefix), std::ops::Bound::Unbounded));
        let matching = from.map_while(move |(key, record)| Some((key.strip_prefix(prefix)?, record)));
        matching.filter_map(|(key, record)| Some((key, decode(&record.value.bytes()).ok()?)))
    }

    /// The same for keys that end with an identity.
    pub(crate) fn by_identity<'a, T: DeserializeOwned>(
        &'a self,
        prefix: &'a str,
    ) -> impl Iterator<Item = (ParticipantIdentity, T)> {
        self.with_prefix(prefix).map(|(identity, value)| (identity.into(), value))
    }

    /// The keys that begin with `prefix`, in their order, with the bytes of their records.
    pub(crate) fn sizes<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, usize)> {
        let from = self.all.range::<str, _>((std::ops::Bound::Included(prefix), std::ops::Bound::Unbounded));
        let matching = from.take_while(move |(key, _)| key.starts_with(prefix));
        matching.map(|(key, record)| (key.as_str(), size(key, record)))
    }

    /// Stores a value.
    ///
    /// # Errors
    /// [`MeetingError::TooLarge`] if the meeting has too many records.
    pub fn put<T: Serialize>(&mut self, key: &str, value: &T, now_ms: i64) -> Result<(), MeetingError> {
        let what = "shared content of the meeting in bytes";
        let too_large = MeetingError::TooLarge { what, max: RECORDS_BYTES_MAX };
        let value = Blob::from(encode(value).map_err(|_| too_large.clone())?);
        let before = self.all.get(key);
        let record = Record { at_ms: now_ms.max(before.map_or(0, |before| before.at_ms + 1)), value };
        let bytes = self.bytes - before.map_or(0, |before| size(key, before)) + size(key, &record);
        let grows = bytes > self.bytes;
        let exceeds =
            |bytes_max, count_max| grows && (bytes > bytes_max || (before.is_none() && self.count >= count_max));
        if exceeds(RECORDS_BYTES_MAX, RECORDS_MAX) {
            return Err(too_large);
        }

        let chat_bytes = || self.sizes(CHAT).map(|(_, bytes)| bytes).sum::<usize>();
        if self.keeps_reserve
            && exceeds(GUESTS_BYTES_MAX, GUESTS_RECORDS_MAX)
            && exceeds(GUESTS_BYTES_MAX + chat_bytes(), GUESTS_RECORDS_MAX)
        {
            return Err(MeetingError::HostReserve { what, max: GUESTS_BYTES_MAX });
        }

        self.insert(key.into(), record);
        Ok(())
    }

    /// Changes a value whose size hardly varies. The limit does not apply: a full meeting can still change its state.
    pub(crate) fn change<T: Serialize>(&mut self, key: &str, value: &T, now_ms: i64) {
        if let (Some(before), Ok(value)) = (self.all.get(key), encode(value)) {
            let at_ms = now_ms.max(before.at_ms + 1);
            self.insert(key.into(), Record { at_ms, value: value.into() });
        }
    }

    /// Stores a value under a key of [`APART`]. The caller limits their number and size.
    pub(crate) fn put_apart<T: Serialize>(&mut self, key: &str, value: &T, now_ms: i64) {
        debug_assert!(!is_limited(key), "{key} counts for the limits");
        if let Ok(value) = encode(value) {
            let at_ms = now_ms.max(self.all.get(key).map_or(0, |before| before.at_ms + 1));
            self.insert(key.into(), Record { at_ms, value: value.into() });
        }
    }

    /// Adds a name to the set with this prefix of [`APART`], and drops the oldest name if there are more than `max`.
    pub(crate) fn mark(&mut self, prefix: &str, name: &str, max: usize, now_ms: i64) {
        if self.sizes(prefix).count() >= max {
            let keys = self.sizes(prefix).map(|(key, _)| key);
            let oldest = keys.min_by_key(|key| self.all.get(*key).map(|record| record.at_ms)).map(String::from);
            oldest.inspect(|key| self.remove(key));
        }
        self.put_apart(&format!("{prefix}{name}"), &(), now_ms);
    }

    pub(crate) fn rules_version(&self) -> u64 {
        self.rules_version
    }

    pub(crate) fn insert(&mut self, key: String, record: Record) {
        self.remove(&key);
        self.rules_version += u64::from(is_rule(&key));
        if is_limited(&key) {
            self.bytes += size(&key, &record);
            self.count += 1;
        }
        self.changed.insert(key.clone());
        self.all.insert(key, record);
    }

    /// Removes a value.
    pub fn remove(&mut self, key: &str) {
        if let Some(record) = self.all.remove(key) {
            if is_limited(key) {
                self.bytes -= size(key, &record);
                self.count -= 1;
            }
            self.rules_version += u64::from(is_rule(key));
            self.changed.insert(key.into());
        }
    }

    /// Removes all values whose keys begin with `prefix`.
    pub fn remove_prefix(&mut self, prefix: &str) {
        let from = self.all.range::<str, _>((std::ops::Bound::Included(prefix), std::ops::Bound::Unbounded));
        let keys: Vec<String> =
            from.take_while(|(key, _)| key.starts_with(prefix)).map(|(key, _)| key.clone()).collect();
        keys.iter().for_each(|key| self.remove(key));
    }

    /// Replaces all values whose keys begin with `prefix` by one that combines them. It is stored even if the meeting has too many
    /// records, because the others are gone.
    pub(crate) fn combine(&mut self, prefix: &str, key: &str, value: Blob, now_ms: i64) {
        if let Ok(value) = encode(&value) {
            self.remove_prefix(prefix);
            self.insert(format!("{prefix}{key}"), Record { at_ms: now_ms, value: value.into() });
        }
    }

    /// Adds the records of another host. The limit does not apply: both hosts kept it, and people see all that they have written.
    pub(crate) fn merge(&mut self, others: BTreeMap<String, Record>) {
        let rank = |record: &Record| (record.at_ms, record.value.bytes());
        for (key, theirs) in others {
            if self.all.get(&key).is_none_or(|ours| rank(ours) < rank(&theirs)) {
                self.insert(key, theirs);
            }
        }
    }

    pub(crate) fn all(&self) -> &BTreeMap<String, Record> {
        &self.all
    }

    pub(crate) fn has_changes(&self) -> bool {
        !self.changed.is_empty()
    }

    pub(crate) fn take_changes(&mut self) -> BTreeMap<String, Option<Record>> {
        let changed = std::mem::take(&mut self.changed);
        changed.into_iter().map(|key| (key.clone(), self.all.get(&key).cloned())).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::records::*;

    fn apply(replica: &mut BTreeMap<String, Record>, changes: BTreeMap<String, Option<Record>>) {
        for (key, record) in changes {
            match record {
                Some(record) => drop(replica.insert(key, record)),
                None => drop(replica.remove(&key)),
            }
        }
    }

    #[test]
    fn changes_turn_the_previous_records_into_the_current_ones() {
        let mut records = Records::default();
        let mut replica = BTreeMap::new();
        records.put("a/1", &"one", 5).unwrap();
        records.put("a/2", &"two", 5).unwrap();
        records.put("b/1", &"three", 5).unwrap();
        apply(&mut replica, records.take_changes());
        records.put("a/1", &"uno", 5).unwrap();
        records.remove("b/1");
        apply(&mut replica, records.take_changes());
        assert_eq!(&replica, records.all());
        assert!(!records.has_changes());

        let restored = Records::restore(replica);
        assert_eq!(
            restored.with_prefix::<String>("a/").collect::<Vec<_>>(),
            [("1", "uno".into()), ("2", "two".into())]
        );
        assert_eq!(restored.bytes, records.bytes);
    }

    #[test]
    fn the_limit_names_itself_and_allows_smaller_values() {
        let mut records = Records::default();
        let large = Blob::from(vec![0; RECORDS_BYTES_MAX - 100]);
        records.put("large", &large, 1).unwrap();
        let error = records.put("more", &large, 1).unwrap_err();
        assert!(error.to_string().contains("3145728"), "{error}");
        records.put("large", &"small", 1).unwrap();
        records.put("more", &large, 1).unwrap();
        records.remove_prefix("");
        assert_eq!(records.bytes, 0);
    }

    #[test]
    fn two_hosts_that_merge_have_the_same_records() {
        let mut left = Records::default();
        let mut right = Records::default();
        for (records, word, at_ms) in [(&mut left, "left", 7), (&mut right, "right", 7)] {
            records.put("same", &word, at_ms).unwrap();
            records.put(word, &word, at_ms).unwrap();
        }

        let ours = left.all().clone();
        left.merge(right.all().clone());
        right.merge(ours);
        assert_eq!(left.all(), right.all());
        assert_eq!(left.all().len(), 3);
    }
}
