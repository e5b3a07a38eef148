//! Turns the events of one node into entries: repeats raise a count, and events beyond the limits of their pool share a summary.

use crate::entry::AuditEntry;
use crate::event::AuditEvent;
use crate::pool::{Pool, Source};
use starling_runtime::clock::Calendar;
use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

/// Time after which a repeat gets a new entry, and the limits start again.
pub(crate) const PERIOD: Duration = Duration::from_secs(600);
/// Detail of the entry that counts the events beyond a limit.
pub(crate) const BEYOND_LIMIT: &str = "further events, too many to list";

/// The effect of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Outcome {
    /// Whether there is a new entry, and not only a higher count.
    pub(crate) is_new: bool,
    /// Whether only a summary counts the event.
    pub(crate) is_dropped: bool,
}

/// The entries and limits of the present period.
#[derive(Debug, Default)]
struct Period {
    /// Entries that count repeats, by their facts.
    counting: HashMap<AuditEntry, AuditEntry>,
    new_of_pool: BTreeMap<Pool, usize>,
    new_of_source: BTreeMap<Source<String>, usize>,
}

/// The events of this node on their way into the table.
#[derive(Debug, Default)]
pub(crate) struct Intake {
    period: Period,
    period_end: Option<Instant>,
    /// New and changed entries by id.
    unpublished: BTreeMap<String, AuditEntry>,
}

impl Intake {
    pub(crate) fn add(&mut self, event: &AuditEvent, now: Calendar, random: u64) -> Outcome {
        if self.period_end.is_none_or(|end| now.at >= end) {
            self.period = Period::default();
            self.period_end = Some(now.at + PERIOD);
        }

        let facts = AuditEntry::of(event);
        if self.count_repeat(&facts, now.unix_ms) {
            return Outcome { is_new: false, is_dropped: false };
        }

        let Some(summary) = self.period.admit(&facts) else {
            self.insert(facts, event.action.is_counted(), now.unix_ms, random);
            return Outcome { is_new: true, is_dropped: false };
        };

        let is_new = !self.count_repeat(&summary, now.unix_ms);
        if is_new {
            self.insert(summary, true, now.unix_ms, random);
        }
        Outcome { is_new, is_dropped: true }
    }

    /// The entries that have changed since the last call.
    pub(crate) fn take(&mut self) -> Vec<AuditEntry> {
        std::mem::take(&mut self.unpublished).into_values().collect()
    }

    /// Returns whether an entry counts events with these facts.
    fn count_repeat(&mut self, facts: &AuditEntry, now_ms: i64) -> bool {
        let Some(entry) = self.period.counting.get_mut(facts) else { return false };
        entry.count += 1;
        entry.last_ms = entry.last_ms.max(now_ms);
        self.unpublished.insert(entry.id.clone(), entry.clone());
        true
    }

    fn insert(&mut self, facts: AuditEntry, counts_repeats: bool, now_ms: i64, random: u64) {
        let entry = facts.clone().first(now_ms, random);
        if counts_repeats {
            self.period.counting.insert(facts, entry.clone());
        }
        self.unpublished.insert(entry.id.clone(), entry);
    }
}

impl Period {
    /// Counts a new entry against the limits. Beyond one of them, returns the facts of the summary that takes its place.
    fn admit(&mut self, facts: &AuditEntry) -> Option<AuditEntry> {
        let pool = Pool::of(facts);
        let limits = pool.limits();
        let source = Source::of(facts).into_owned();

        let mut summary =
            AuditEntry { action: facts.action.clone(), detail: BEYOND_LIMIT.into(), ..AuditEntry::default() };

        if self.new_of_source.get(&source).is_some_and(|count| *count >= limits.new_of_source) {
            if pool.has_accounts() {
                summary.actor.clone_from(&facts.actor);
            } else if let Some(network) = source.network {
                summary.address = network.to_string();
            } else {
                summary.room.clone_from(&facts.room);
            }
            return Some(summary);
        }

        let new_of_pool = self.new_of_pool.entry(pool).or_default();
        if *new_of_pool >= limits.new {
            return Some(summary);
        }

        *new_of_pool += 1;
        *self.new_of_source.entry(source).or_default() += 1;
        None
    }
}
