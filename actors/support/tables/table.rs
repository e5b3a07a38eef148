//! The contract of a replicated table, and the versions of its changes.

use serde::Serialize;
use serde::de::DeserializeOwned;
use starling_cluster::messaging::Topic;
use starling_runtime::clock;
use std::borrow::Cow;
use std::hash::Hash;

/// Time of a change in milliseconds since the epoch, and a random number that decides between changes of the same time.
pub type Version = (i64, u32);

/// A table whose copies become equal when they merge the same entries, in any order and any number of times.
pub trait Table: Default + Send + 'static {
    /// A row, as nodes exchange and store it: JSON of up to 1 MB.
    type Entry: Clone + PartialEq + Serialize + DeserializeOwned + Send + Sync;

    /// Plural noun for the entries, in errors.
    const NAME: &str;
    /// Topic of the calls between nodes.
    const TOPIC: Topic;
    /// Name of the table in the database and in the bucket.
    const KEY: &str;
    /// The object in which older versions store all entries; empty if they lack the table.
    const LEGACY_FILE: &str = "";
    /// Entries in one message, unless they are large.
    const BATCH_MAX: usize = 50;

    /// The key of an entry.
    fn id(entry: &Self::Entry) -> Cow<'_, str>;

    /// A value that differs between any two different entries.
    fn versions(entry: &Self::Entry) -> impl Hash;

    /// Whether nodes no longer keep this entry.
    fn has_expired(entry: &Self::Entry, now_ms: i64) -> bool;

    /// All entries, also the deleted ones, in the same order on every node.
    fn entries(&self) -> impl Iterator<Item = &Self::Entry>;

    /// The entry with this key, also a deleted one.
    fn entry(&self, id: &str) -> Option<&Self::Entry>;

    /// Adds an entry, or combines it with the one that has its key.
    fn merge(&mut self, entry: Self::Entry);

    /// Forgets an entry. Unlike a deletion, that does not reach other nodes.
    fn remove(&mut self, id: &str);

    /// Keys of the entries that go before they expire, because the table has too many of their kind.
    fn excess(&self) -> Vec<String>;
}

/// The keys of all entries except the `limit` with the latest times.
pub fn all_but_latest<Id: Ord + ToString>(entries: impl Iterator<Item = (i64, Id)>, limit: usize) -> Vec<String> {
    let mut entries: Vec<_> = entries.collect();
    entries.sort_unstable();
    entries.into_iter().rev().skip(limit).map(|(_, id)| id.to_string()).collect()
}

/// A version after `before`, also if this node's clock is slow.
#[must_use]
pub fn version_after(before: Version, (now_ms, random): Version) -> Version {
    (now_ms.max(before.0 + 1), random)
}

/// The version of a change that is made now.
#[must_use]
pub fn next_version(before: Version) -> Version {
    version_after(before, (clock::calendar().unix_ms, rand::random()))
}
