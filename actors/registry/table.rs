//! The contract of a replicated table, and the versions of its changes.

use serde::Serialize;
use serde::de::DeserializeOwned;
use starling_cluster::messaging::Topic;
use starling_runtime::clock;
use std::hash::Hash;

/// Time of a change in milliseconds since the epoch, and a random number that decides between changes of the same time.
pub type Version = (i64, u32);

/// A table whose copies become equal when they merge the same entries, in any order and any number of times.
pub trait Table: Default + Send + 'static {
    /// A row, as nodes exchange and store it: JSON of up to 12 kB.
    type Entry: Clone + PartialEq + Serialize + DeserializeOwned + Send + Sync;

    /// Plural noun for the entries, in errors.
    const NAME: &str;
    /// Topic of the calls between nodes.
    const TOPIC: Topic;
    /// Object with all entries.
    const KEY: &str;

    /// The key of an entry.
    fn id(entry: &Self::Entry) -> &str;

    /// A value that differs between any two different entries.
    fn versions(entry: &Self::Entry) -> impl Hash;

    /// Whether nodes no longer keep this entry.
    fn has_expired(entry: &Self::Entry, now_ms: i64) -> bool;

    /// All entries, also the deleted ones, in the same order on every node.
    fn entries(&self) -> impl Iterator<Item = &Self::Entry>;

    /// Returns whether anything has changed that must be stored.
    fn merge(&mut self, entries: Vec<Self::Entry>, now_ms: i64) -> bool;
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
