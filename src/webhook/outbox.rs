//! The undelivered events of this node, and how they differ from the rows in its database. Without I/O.

use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_core::PendingWebhook;
use std::collections::{BTreeMap, BTreeSet};

/// Key of [`Row::Others`]. The keys of events are numbers, in the order of their arrival.
const OTHERS: &str = "others";

/// A row of the database.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Row {
    Event {
        number: u64,
        event: PendingWebhook,
    },
    /// The other nodes, which take over the events if they outlive this process.
    Others(Vec<MemberId>),
}

#[derive(Debug)]
struct Waiting {
    number: u64,
    event: PendingWebhook,
    urls: BTreeSet<String>,
    may_have_row: bool,
}

#[derive(Debug, Default)]
pub(super) struct Outbox {
    /// By the event's id.
    waiting: BTreeMap<String, Waiting>,
    /// Numbers of the outdated rows, with the ids of their events.
    changed: BTreeMap<u64, String>,
    next_number: u64,
    stored_others: Option<Vec<MemberId>>,
}

impl Outbox {
    /// Takes the rows of the previous process. Returns its events in their order, and the other nodes that it knew.
    pub(super) fn load(&mut self, rows: Vec<Row>) -> (Vec<PendingWebhook>, Vec<MemberId>) {
        let mut events = Vec::new();
        for row in rows {
            match row {
                Row::Others(others) => self.stored_others = Some(others),
                Row::Event { number, event } => {
                    self.next_number = self.next_number.max(number + 1);
                    // The next write deletes the row, and adds a new one if the event is sent again.
                    self.changed.insert(number, event.id.clone());
                    events.push(event);
                }
            }
        }
        (events, self.stored_others.clone().unwrap_or_default())
    }

    pub(super) fn add(&mut self, event: &PendingWebhook, url: &str) {
        let waiting = self.waiting.entry(event.id.clone()).or_insert_with(|| {
            self.next_number += 1;
            Waiting { number: self.next_number, event: event.clone(), urls: BTreeSet::new(), may_have_row: false }
        });
        waiting.urls.insert(url.to_owned());
        self.changed.insert(waiting.number, event.id.clone());
    }

    /// An event needs no further attempt for a URL.
    pub(super) fn done(&mut self, id: &str, url: &str) {
        let Some(waiting) = self.waiting.get_mut(id) else { return };
        waiting.urls.remove(url);
        waiting.event.delivered.insert(url.to_owned());
        self.changed.insert(waiting.number, id.to_owned());
        if waiting.urls.is_empty() {
            self.remove(id);
        }
    }

    pub(super) fn remove(&mut self, id: &str) {
        match self.waiting.remove(id) {
            Some(Waiting { number, may_have_row: true, .. }) => self.changed.insert(number, id.to_owned()),
            Some(Waiting { number, .. }) => self.changed.remove(&number),
            None => None,
        };
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// The rows to write, and with `None` those to delete.
    pub(super) fn take_changes(&mut self, others: Vec<MemberId>) -> Vec<(String, Option<Row>)> {
        let mut rows = Vec::new();
        for (number, id) in std::mem::take(&mut self.changed) {
            let row = self.waiting.get_mut(&id).filter(|waiting| waiting.number == number).map(|waiting| {
                waiting.may_have_row = true;
                Row::Event { number, event: waiting.event.clone() }
            });
            rows.push((format!("{number:020}"), row));
        }
        if !self.is_empty() && self.stored_others.replace(others.clone()).as_ref() != Some(&others) {
            rows.push((OTHERS.to_owned(), Some(Row::Others(others))));
        }
        rows
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_undelivered_events_reach_the_next_process_in_their_order() {
        let event = |id: &str| PendingWebhook { id: id.into(), ..PendingWebhook::default() };
        let mut outbox = Outbox::default();
        outbox.add(&event("quick"), "a");
        outbox.done("quick", "a");
        assert_eq!(outbox.take_changes(Vec::new()), []);
        for (id, url) in [("z", "a"), ("z", "b"), ("moved", "a"), ("late", "a"), ("y", "a")] {
            outbox.add(&event(id), url);
        }
        let mut disk = BTreeMap::from_iter(outbox.take_changes(Vec::new()));
        outbox.done("z", "a");
        outbox.done("late", "a");
        outbox.remove("moved");
        disk.extend(outbox.take_changes(Vec::new()));

        let mut next = Outbox::default();
        let (events, _) = next.load(disk.into_values().flatten().collect());
        assert_eq!(events, [PendingWebhook { delivered: ["a".to_owned()].into(), ..event("z") }, event("y")]);
        next.add(&events[0], "b");
        let is_kept: Vec<bool> = next.take_changes(Vec::new()).iter().map(|(_, row)| row.is_some()).collect();
        assert_eq!(is_kept, [false, false, true]);
    }
}
