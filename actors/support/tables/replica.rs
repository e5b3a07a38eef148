//! A node's copy of a table, and which of its entries are not stored yet. The cost of a change does not depend on the table's size.

use crate::digest::{Digest, PARTS, fingerprint, toggle};
use crate::table::Table;
use std::collections::BTreeSet;
use std::ops::Deref;

/// New entries after which a table is pruned, besides a tenth of its size.
const GROWTH_MIN: usize = 100;

/// A table, which others can only read.
#[derive(Debug)]
pub struct Replica<T> {
    table: T,
    pub(crate) digest: Digest,
    pub(crate) len: usize,
    /// The length at which the table is pruned next.
    prune_at: usize,
    /// Keys whose rows in the database are outdated.
    pub(crate) unsaved: BTreeSet<String>,
    /// Keys of the entries that the bucket may lack. Those from other nodes count too: their own write may have failed.
    pub(crate) unshared: BTreeSet<String>,
}

impl<T: Default> Default for Replica<T> {
    fn default() -> Self {
        let (table, unsaved, unshared) = Default::default();
        Self { table, digest: vec![0; PARTS.into()], len: 0, prune_at: GROWTH_MIN, unsaved, unshared }
    }
}

impl<T> Deref for Replica<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.table
    }
}

impl<T: Table> Replica<T> {
    /// Returns whether anything has changed.
    pub(crate) fn merge(&mut self, entries: impl IntoIterator<Item = T::Entry>, now_ms: i64) -> bool {
        let mut is_changed = false;
        for entry in entries {
            let id = T::id(&entry).into_owned();
            let before = self.toggle(&id);
            self.table.merge(entry);

            if self.toggle(&id) != before {
                self.len += usize::from(before.is_none());
                // Checked after the merge: an expired deletion still ends an entry that is older.
                if self.table.entry(&id).is_some_and(|entry| T::has_expired(entry, now_ms)) {
                    is_changed |= before.is_some();
                    self.remove(id);
                } else {
                    is_changed = true;
                    self.unsaved.insert(id.clone());
                    self.unshared.insert(id);
                }
            }
        }

        if self.len >= self.prune_at {
            self.prune(now_ms);
        }
        is_changed
    }

    /// Forgets the entries that have expired or exceed a limit.
    pub(crate) fn prune(&mut self, now_ms: i64) {
        self.keys(|entry| T::has_expired(entry, now_ms)).into_iter().for_each(|id| self.remove(id));
        self.table.excess().into_iter().for_each(|id| self.remove(id));
        self.prune_at = self.len + self.len / 10 + GROWTH_MIN;
    }

    /// Takes the fingerprints of all entries in the database, which have been merged.
    pub(crate) fn compare_saved(&mut self, saved: &BTreeSet<u64>) {
        self.unsaved.retain(|id| self.table.entry(id).is_none());
        self.unsaved.extend(self.missing_from(saved));
    }

    /// The same for the bucket.
    pub(crate) fn compare_shared(&mut self, shared: &BTreeSet<u64>) {
        self.unshared = self.missing_from(shared);
    }

    fn missing_from(&self, fingerprints: &BTreeSet<u64>) -> BTreeSet<String> {
        self.keys(|entry| !fingerprints.contains(&fingerprint::<T>(entry)))
    }

    fn keys(&self, is_wanted: impl Fn(&T::Entry) -> bool) -> BTreeSet<String> {
        self.table.entries().filter(|entry| is_wanted(entry)).map(|entry| T::id(entry).into_owned()).collect()
    }

    fn remove(&mut self, id: String) {
        self.len -= usize::from(self.toggle(&id).is_some());
        self.table.remove(&id);
        self.unshared.remove(&id);
        self.unsaved.insert(id);
    }

    fn toggle(&mut self, id: &str) -> Option<u64> {
        self.table.entry(id).map(|entry| toggle::<T>(&mut self.digest, entry))
    }
}
