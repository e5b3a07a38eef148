//! All entries of the audit trail, and which of them go when a pool is full.

use crate::entry::AuditEntry;
use crate::pool::{Pool, Source};
use starling_cluster::messaging::Topic;
use starling_tables::Table;
use std::borrow::Cow;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::hash::Hash;
use std::ops::Bound;

/// Entries by id, and thus by time.
#[derive(Debug, Default)]
pub(crate) struct AuditTable {
    entries: BTreeMap<String, Box<AuditEntry>>,
    /// Entries that went because their pool was full, and that the metric does not have yet.
    displaced: Cell<usize>,
}

impl AuditTable {
    /// The entries before this id, or all, the newest first.
    pub(crate) fn before<'a>(&'a self, id: Option<&str>) -> impl Iterator<Item = &'a AuditEntry> + use<'a> {
        let end = id.map_or(Bound::Unbounded, Bound::Excluded);
        self.entries.range::<str, _>((Bound::Unbounded, end)).rev().map(|(_, entry)| &**entry)
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn take_displaced(&self) -> usize {
        self.displaced.take()
    }

    /// The ids of a pool's entries beyond its limit: the oldest ones of the sources with the most entries.
    fn excess_of(&self, pool: Pool) -> Vec<String> {
        let limit = pool.limits().kept;
        if self.len() <= limit {
            return Vec::new();
        }

        let entries: Vec<&AuditEntry> = self.before(None).filter(|entry| Pool::of(entry) == pool).collect();
        if entries.len() <= limit {
            return Vec::new();
        }

        let mut counts: BTreeMap<Source<&str>, usize> = BTreeMap::new();
        let mut ranked = Vec::with_capacity(entries.len());
        for entry in entries {
            let newer_of_source = counts.entry(Source::of(entry)).or_default();
            ranked.push((*newer_of_source, entry));
            *newer_of_source += 1;
        }

        // The sort is stable, so the newer of two entries with one rank stays.
        ranked.sort_by_key(|(rank, _)| *rank);
        ranked[limit..].iter().map(|(_, entry)| entry.id.clone()).collect()
    }
}

impl Table for AuditTable {
    type Entry = AuditEntry;

    const NAME: &str = "entries of the audit trail";
    const TOPIC: Topic = Topic(0x1a00);
    const KEY: &str = "audit";
    const BATCH_MAX: usize = 500;

    fn id(entry: &AuditEntry) -> Cow<'_, str> {
        Cow::from(&entry.id)
    }

    fn versions(entry: &AuditEntry) -> impl Hash {
        entry
    }

    /// An entry expires at once, and the registry keeps it for `audit.keep` beyond that.
    fn has_expired(entry: &AuditEntry, now_ms: i64) -> bool {
        entry.last_ms < now_ms
    }

    fn entries(&self) -> impl Iterator<Item = &AuditEntry> {
        self.entries.values().map(Box::as_ref)
    }

    fn entry(&self, id: &str) -> Option<&AuditEntry> {
        self.entries.get(id).map(Box::as_ref)
    }

    fn merge(&mut self, entry: AuditEntry) {
        match self.entries.get_mut(&entry.id) {
            Some(known) => known.merge(&entry),
            None => drop(self.entries.insert(entry.id.clone(), Box::new(entry))),
        }
    }

    fn remove(&mut self, id: &str) {
        self.entries.remove(id);
    }

    fn excess(&self) -> Vec<String> {
        let excess: Vec<String> = Pool::ALL.into_iter().flat_map(|pool| self.excess_of(pool)).collect();
        self.displaced.set(self.displaced.get() + excess.len());
        excess
    }
}
