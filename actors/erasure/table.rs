//! The erasures of the cluster. An entry never changes.

use crate::subject::Subject;
use serde::{Deserialize, Serialize};
use starling_cluster::messaging::Topic;
use starling_protocol::id::NodeId;
use starling_tables::{Table, all_but_latest};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hash::Hash;

/// Lifetime of an entry, which is that of the deletions in other tables.
const KEPT_MS: i64 = 90 * 24 * 3_600_000;
/// A node that has missed a dropped entry has a later one, for which it rewrites its database too.
const ENTRIES_MAX: usize = 10_000;

/// The request to all nodes to purge their storage.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Erasure {
    /// `ER_…`.
    pub(crate) id: String,
    /// Milliseconds since the epoch. Later events belong to another meeting or visit.
    pub(crate) at_ms: i64,
    /// The node that has made the deletions.
    pub(crate) node: NodeId,
    pub(crate) subject: Subject,
}

/// Erasures by id.
#[derive(Debug, Default)]
pub(crate) struct ErasureTable(BTreeMap<String, Erasure>);

impl Table for ErasureTable {
    type Entry = Erasure;

    const NAME: &str = "erasures";
    const TOPIC: Topic = Topic(0x1500);
    const KEY: &str = "erasures";

    fn id(erasure: &Erasure) -> Cow<'_, str> {
        Cow::from(&erasure.id)
    }

    fn versions(erasure: &Erasure) -> impl Hash {
        &erasure.id
    }

    fn has_expired(erasure: &Erasure, now_ms: i64) -> bool {
        erasure.at_ms < now_ms - KEPT_MS
    }

    fn entries(&self) -> impl Iterator<Item = &Erasure> {
        self.0.values()
    }

    fn entry(&self, id: &str) -> Option<&Erasure> {
        self.0.get(id)
    }

    fn merge(&mut self, erasure: Erasure) {
        self.0.entry(erasure.id.clone()).or_insert(erasure);
    }

    fn remove(&mut self, id: &str) {
        self.0.remove(id);
    }

    fn excess(&self) -> Vec<String> {
        all_but_latest(self.entries().map(|erasure| (erasure.at_ms, &erasure.id)), ENTRIES_MAX)
    }
}
