//! All ingresses of the cluster. Copies are merged in any order: the later settings win, the later state wins, and a deletion wins over both.

use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::Topic;
use starling_jobs::{Job, Owner};
use starling_protocol::Realm;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::ingress_state::Status;
use starling_tables::{Table as _, Version, all_but_latest};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hash::Hash;
use std::time::Duration;

/// Time in which the undelivered webhooks of a lost node are adopted, so that the end of its senders follows them.
const ADOPTION_TIME: Duration = Duration::from_secs(1);
/// Time for which a deletion is kept. A node that was down for longer brings the ingress back.
const TOMBSTONE_MS: i64 = 90 * 24 * 3_600_000;
/// Deletions that are kept; beyond them the oldest goes.
const TOMBSTONES_MAX: usize = 20_000;

/// One ingress, as nodes exchange and store it.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Entry {
    pub(crate) id: String,
    pub(crate) version: Version,
    /// `None` once it is deleted.
    pub(crate) info: Option<lk::IngressInfo>,
    /// The realm of the host who has created the key of *Stream from OBS*.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) realm: Option<Realm>,
    pub(crate) state_version: Version,
    pub(crate) state: lk::IngressState,
    /// The node to which its sender is connected, or was last.
    pub(crate) node: Option<MemberId>,
}

impl std::fmt::Debug for Entry {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{} {:?} {:?}", self.id, self.version, self.state_version)
    }
}

impl Entry {
    /// The ingress as the API returns it; `None` once it is deleted.
    pub(crate) fn whole(&self) -> Option<lk::IngressInfo> {
        Some(lk::IngressInfo { state: Some(self.state.clone()), ..self.info.clone()? })
    }

    pub(crate) fn has_sender(&self) -> bool {
        matches!(self.state.status(), Status::EndpointBuffering | Status::EndpointPublishing)
    }

    /// The job of receiving the stream, if a sender is connected.
    pub(crate) fn job(&self) -> Option<Job<'_>> {
        let owner = self.node.as_ref().map_or(Owner::Nobody, |member| Owner::Claim { epoch: 0, member });
        let info = self.info.as_ref()?;
        self.has_sender().then(|| Job { wait: ADOPTION_TIME, ..Job::new(&info.ingress_id, owner) })
    }
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Table(BTreeMap<String, Entry>);

impl Table {
    pub(crate) fn get(&self, id: &str) -> Option<&Entry> {
        self.0.get(id)
    }

    pub(crate) fn settings(&self) -> impl Iterator<Item = &lk::IngressInfo> {
        self.entries().filter_map(|entry| entry.info.as_ref())
    }

    /// The time that this takes does not show how much of a key is right.
    pub(crate) fn with_key(&self, key: &str) -> Option<&lk::IngressInfo> {
        let difference = |own: &str| {
            own.bytes().zip(key.bytes()).fold(own.len() ^ key.len(), |sum, (a, b)| sum | usize::from(a ^ b))
        };
        self.settings().find(|info| std::hint::black_box(difference(&info.stream_key)) == 0)
    }
}

impl starling_tables::Table for Table {
    type Entry = Entry;

    const NAME: &str = "ingresses";
    const TOPIC: Topic = Topic(0x0800);
    const KEY: &str = "ingresses";
    const LEGACY_FILE: &str = "ingress/ingresses.json";

    fn id(entry: &Entry) -> Cow<'_, str> {
        Cow::from(&entry.id)
    }

    fn versions(entry: &Entry) -> impl Hash {
        (&entry.id, entry.version, entry.state_version, entry.info.is_none())
    }

    fn has_expired(entry: &Entry, now_ms: i64) -> bool {
        entry.info.is_none() && entry.version.0 <= now_ms - TOMBSTONE_MS
    }

    fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.0.values()
    }

    fn entry(&self, id: &str) -> Option<&Entry> {
        self.get(id)
    }

    fn merge(&mut self, entry: Entry) {
        let rank = |entry: &Entry| (entry.info.is_none(), entry.version);
        let known = self.0.entry(entry.id.clone()).or_insert_with(|| entry.clone());
        if rank(known) < rank(&entry) {
            known.version = entry.version;
            known.info = entry.info;
            known.realm = entry.realm;
        }

        if known.state_version < entry.state_version {
            known.state_version = entry.state_version;
            known.state = entry.state;
            known.node = entry.node;
        }

        if known.info.is_none() {
            *known = Entry { id: entry.id, version: known.version, ..Entry::default() };
        }
    }

    fn remove(&mut self, id: &str) {
        self.0.remove(id);
    }

    fn excess(&self) -> Vec<String> {
        all_but_latest(self.entries().filter(|it| it.info.is_none()).map(|it| (it.version.0, &it.id)), TOMBSTONES_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_give_the_same_table_in_any_order_and_a_deletion_is_final() {
        let entry = |id: &str, version, name: Option<&str>, state_version| Entry {
            id: id.into(),
            version: (version, 0),
            realm: None,
            info: name.map(|name| lk::IngressInfo {
                name: name.into(),
                stream_key: format!("key-{id}"),
                ..Default::default()
            }),
            state_version: (state_version, 0),
            state: lk::IngressState { started_at: state_version, ..Default::default() },
            node: None,
        };

        let mut changes = [
            entry("a", 1, Some("old"), 5),
            entry("a", 2, Some("new"), 0),
            entry("b", 3, None, 0),
            entry("b", 9, Some("late"), 9),
        ];

        for turn in 0..8 {
            changes.swap(turn % 4, (turn + 1 + turn / 4) % 4);
            let mut table = Table::default();
            changes.iter().cycle().take(4 + turn).for_each(|change| table.merge(change.clone()));

            let all: Vec<_> =
                table.entries().filter_map(Entry::whole).map(|it| (it.name, it.state.unwrap().started_at)).collect();
            assert_eq!(all, [("new".to_owned(), 5)]);
            assert_eq!(
                ["key-a", "key-b", "key-", ""].map(|key| table.with_key(key).is_some()),
                [true, false, false, false]
            );
        }
    }

    #[test]
    fn the_stored_format_stays_readable() {
        let stored = r#"{"id":"IN_a","version":[7,1],"info":{"ingressId":"IN_a","streamKey":"k","inputType":"WHIP_INPUT"},
            "state_version":[8,2],"state":{"status":"ENDPOINT_PUBLISHING"},"node":null}"#;
        let entry: Entry = serde_json::from_str(stored).unwrap();
        assert!(entry.has_sender() && entry.whole().unwrap().stream_key == "k");
    }
}
