//! State of the cluster for the live stream: the last snapshot, and numbered changes, so that a page that reconnects
//! receives only the changes it missed. Pure.

use parking_lot::{Mutex, MutexGuard};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use tokio::sync::{Notify, broadcast};

/// Most stored changes. A page that missed more receives a snapshot.
const CHANGES_MAX: usize = 256;
/// Largest total size of the stored changes, bytes.
const CHANGES_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Changes that a page may be behind before it receives a snapshot instead.
const PENDING_CHANGES_MAX: usize = 64;
/// Most events in a snapshot.
const EVENTS_MAX: usize = 500;

/// The live stream of this node.
#[derive(Debug, Default)]
pub(super) struct Live {
    pub(super) pages: AtomicUsize,
    /// Number of feeds so far, for their names.
    pub(super) feeds: AtomicU64,
    pub(super) page_opened: Notify,
    /// The stream for viewers and operators.
    pub(super) with_content: Channel,
    /// The stream for monitors.
    pub(super) health_only: Channel,
}

/// A feed, and its changes for the open pages.
#[derive(Debug)]
pub(super) struct Channel {
    feed: Mutex<Option<Feed>>,
    pub(super) changes: broadcast::Sender<Update>,
}

impl Default for Channel {
    fn default() -> Self {
        let (changes, _) = broadcast::channel(PENDING_CHANGES_MAX);
        Self { feed: Mutex::default(), changes }
    }
}

impl Channel {
    pub(super) fn feed(&self) -> MutexGuard<'_, Option<Feed>> {
        self.feed.lock()
    }

    /// Replaces the state, adds events, and sends the change to the pages.
    pub(super) fn publish(&self, cluster: ClusterState, events: Vec<Value>, new_feed: impl FnOnce() -> Feed) {
        let update = self.feed().get_or_insert_with(new_feed).replace(cluster, events);
        if let Some(update) = update {
            // Sending fails if no page is open.
            let _ = self.changes.send(update);
        }
    }
}

/// State of the cluster at one time.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct ClusterState {
    /// Members by node id.
    pub(super) nodes: BTreeMap<String, Value>,
    /// Rooms by name and host.
    pub(super) rooms: BTreeMap<String, Value>,
    /// Living members that did not report their rooms.
    pub(super) missing: Vec<String>,
    /// Result of this node's last self-audit.
    pub(super) audit: Value,
}

/// A numbered change, as JSON.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Update {
    pub(super) sequence: u64,
    pub(super) text: Arc<str>,
}

/// The latest state, and the changes that led to it.
#[derive(Debug, Default)]
pub(super) struct Feed {
    /// Name of this sequence of changes, unique for every process and start of the stream. Numbers of another one do
    /// not apply.
    name: String,
    node: String,
    sequence: u64,
    cluster: ClusterState,
    events: VecDeque<Value>,
    changes: VecDeque<Update>,
    bytes: usize,
}

impl Feed {
    pub(super) fn new(name: String, node: String) -> Self {
        Self { name, node, ..Self::default() }
    }

    /// Replaces the state and adds events. Returns the change, if there is one.
    pub(super) fn replace(&mut self, cluster: ClusterState, events: Vec<Value>) -> Option<Update> {
        let mut change = Map::new();
        difference(&mut change, "nodes", &self.cluster.nodes, &cluster.nodes);
        difference(&mut change, "rooms", &self.cluster.rooms, &cluster.rooms);
        if self.cluster.missing != cluster.missing {
            change.insert("missing".into(), json!(cluster.missing));
        }
        if self.cluster.audit != cluster.audit {
            change.insert("audit".into(), cluster.audit.clone());
        }
        if !events.is_empty() {
            change.insert("events".into(), json!(events));
        }

        if change.is_empty() {
            return None;
        }

        self.cluster = cluster;
        self.events.extend(events);
        let beyond = self.events.len().saturating_sub(EVENTS_MAX);
        self.events.drain(..beyond);
        self.sequence += 1;
        change.insert("type".into(), json!("change"));
        change.insert("sequence".into(), json!(self.sequence));

        let update = Update { sequence: self.sequence, text: Value::Object(change).to_string().into() };
        self.store(update.clone());
        Some(update)
    }

    /// Messages for a page that has received the change number `received` of the feed `name`, and the number of the
    /// last change in them.
    pub(super) fn catch_up(&self, name: &str, received: Option<u64>) -> (u64, Vec<Arc<str>>) {
        let first = self.changes.front().map_or(self.sequence + 1, |update| update.sequence);
        match received.filter(|received| name == self.name && *received <= self.sequence && *received + 1 >= first) {
            Some(received) => {
                let missed = self.changes.iter().filter(|update| update.sequence > received);
                (self.sequence, missed.map(|update| Arc::clone(&update.text)).collect())
            }
            None => (self.sequence, vec![self.snapshot()]),
        }
    }

    fn snapshot(&self) -> Arc<str> {
        let ClusterState { nodes, rooms, missing, audit } = &self.cluster;
        let snapshot = json!({
            "type": "snapshot", "feed": self.name, "sequence": self.sequence, "node": self.node,
            "nodes": nodes, "rooms": rooms, "missing": missing, "audit": audit, "events": self.events,
        });
        snapshot.to_string().into()
    }

    fn store(&mut self, update: Update) {
        self.bytes += update.text.len();
        self.changes.push_back(update);
        while self.changes.len() > CHANGES_MAX || self.bytes > CHANGES_BYTES_MAX {
            let Some(oldest) = self.changes.pop_front() else { return };
            self.bytes -= oldest.text.len();
        }
    }
}

/// Adds new and changed entries by key to `change`, and `null` for removed ones.
fn difference(
    change: &mut Map<String, Value>,
    name: &str,
    before: &BTreeMap<String, Value>,
    after: &BTreeMap<String, Value>,
) {
    let mut part = Map::new();
    for (key, value) in after.iter().filter(|(key, value)| before.get(*key) != Some(value)) {
        part.insert(key.clone(), value.clone());
    }
    for key in before.keys().filter(|key| !after.contains_key(*key)) {
        part.insert(key.clone(), Value::Null);
    }
    if !part.is_empty() {
        change.insert(name.to_owned(), Value::Object(part));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(rooms: &[(&str, u64)]) -> ClusterState {
        let rooms = rooms.iter().map(|(name, count)| ((*name).to_owned(), json!({ "participants": count })));
        ClusterState { rooms: rooms.collect(), ..ClusterState::default() }
    }

    fn parsed(text: &str) -> Value {
        serde_json::from_str(text).expect("JSON")
    }

    #[test]
    fn change_has_only_new_entries_and_null_for_removed_ones() {
        let mut feed = Feed::new("n@1".into(), "n".into());
        feed.replace(cluster(&[("a", 1), ("b", 1)]), Vec::new()).expect("a change");
        assert_eq!(feed.replace(cluster(&[("a", 1), ("b", 1)]), Vec::new()), None);
        let update = feed.replace(cluster(&[("b", 2), ("c", 1)]), vec![json!(7)]).expect("a change");
        let rooms = json!({"a": null, "b": {"participants": 2}, "c": {"participants": 1}});
        assert_eq!(parsed(&update.text), json!({"type": "change", "sequence": 2, "rooms": rooms, "events": [7]}));
    }

    #[test]
    fn reconnected_page_gets_missed_changes_or_a_snapshot() {
        let mut feed = Feed::new("n@1".into(), "n".into());
        for count in 0..10 {
            feed.replace(cluster(&[("a", count)]), Vec::new());
        }

        let (sequence, missed) = feed.catch_up("n@1", Some(8));
        assert_eq!((sequence, missed.len()), (10, 2));
        assert_eq!(parsed(&missed[0])["sequence"], 9);
        assert_eq!(feed.catch_up("n@1", Some(10)).1.len(), 0);

        for (name, received) in [("n@1", None), ("n@2", Some(8)), ("n@1", Some(11))] {
            let (_, update) = feed.catch_up(name, received);
            assert_eq!((update.len(), &parsed(&update[0])["type"]), (1, &json!("snapshot")), "{name} {received:?}");
        }
    }

    #[test]
    fn page_that_missed_too_many_changes_gets_a_snapshot() {
        let mut feed = Feed::new("n@1".into(), "n".into());
        for count in 0..CHANGES_MAX as u64 + 2 {
            feed.replace(cluster(&[("a", count)]), Vec::new());
        }
        assert_eq!(parsed(&feed.catch_up("n@1", Some(1)).1[0])["type"], "snapshot");
        assert_eq!(feed.catch_up("n@1", Some(2)).1.len(), CHANGES_MAX);
    }

    #[test]
    fn snapshot_with_changes_equals_the_current_state() {
        let mut feed = Feed::new("n@1".into(), "n".into());
        feed.replace(cluster(&[("a", 1)]), Vec::new());
        let mut rooms = parsed(&feed.catch_up("", None).1[0])["rooms"].as_object().cloned().expect("rooms");
        for step in [&[("b", 1)][..], &[("a", 2), ("b", 1)], &[]] {
            let update = feed.replace(cluster(step), Vec::new()).expect("a change");
            for (key, value) in parsed(&update.text)["rooms"].as_object().expect("rooms") {
                match value {
                    Value::Null => rooms.remove(key),
                    value => rooms.insert(key.clone(), value.clone()),
                };
            }
            assert_eq!(json!(rooms), json!(cluster(step).rooms));
        }
    }
}
