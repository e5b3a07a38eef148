//! All trunks and dispatch rules. The later change wins, and a deletion is final.

use serde::{Deserialize, Serialize};
use starling_cluster::messaging::Topic;
use starling_protocol::livekit as lk;
use starling_tables::{Table, Version, all_but_latest};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hash::Hash;

/// Time for which a deletion is kept. A node that was down for longer brings the item back.
const TOMBSTONE_MS: i64 = 90 * 24 * 3_600_000;
const TOMBSTONES_MAX: usize = 50_000;
/// Beginning of the ids of trunks, which sort after those of rules.
pub(super) const TRUNK_PREFIX: &str = "ST_";

#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Item {
    Inbound(Box<lk::SipInboundTrunkInfo>),
    Outbound(Box<lk::SipOutboundTrunkInfo>),
    Rule(Box<lk::SipDispatchRuleInfo>),
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(super) id: String,
    pub(super) version: Version,
    /// `None` once it is deleted.
    pub(super) item: Option<Item>,
}

#[derive(Default)]
pub(crate) struct RoutingTable(BTreeMap<String, Entry>);

/// Items have passwords and PINs.
impl std::fmt::Debug for RoutingTable {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.keys().fmt(formatter)
    }
}

impl std::fmt::Debug for Entry {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.id)
    }
}

impl RoutingTable {
    pub(super) fn trunks(&self) -> impl Iterator<Item = &Item> {
        self.0.range(TRUNK_PREFIX.to_owned()..).filter_map(|(_, entry)| entry.item.as_ref())
    }

    pub(crate) fn inbound(&self) -> impl Iterator<Item = &lk::SipInboundTrunkInfo> {
        self.trunks().filter_map(|item| if let Item::Inbound(trunk) = item { Some(&**trunk) } else { None })
    }

    pub(crate) fn outbound(&self) -> impl Iterator<Item = &lk::SipOutboundTrunkInfo> {
        self.trunks().filter_map(|item| if let Item::Outbound(trunk) = item { Some(&**trunk) } else { None })
    }

    pub(super) fn rules(&self) -> impl Iterator<Item = &lk::SipDispatchRuleInfo> {
        self.entries().filter_map(|entry| if let Some(Item::Rule(rule)) = &entry.item { Some(&**rule) } else { None })
    }
}

impl Table for RoutingTable {
    type Entry = Entry;

    const NAME: &str = "SIP trunks and dispatch rules";
    const TOPIC: Topic = Topic(0x1200);
    const KEY: &str = "sip-routing";

    fn id(entry: &Entry) -> Cow<'_, str> {
        Cow::from(&entry.id)
    }

    fn versions(entry: &Entry) -> impl Hash {
        (&entry.id, entry.version)
    }

    fn has_expired(entry: &Entry, now_ms: i64) -> bool {
        entry.item.is_none() && entry.version.0 <= now_ms - TOMBSTONE_MS
    }

    fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.0.values()
    }

    fn entry(&self, id: &str) -> Option<&Entry> {
        self.0.get(id)
    }

    fn merge(&mut self, entry: Entry) {
        let rank = |entry: &Entry| (entry.item.is_none(), entry.version);
        if self.0.get(&entry.id).is_none_or(|known| rank(known) < rank(&entry)) {
            self.0.insert(entry.id.clone(), entry);
        }
    }

    fn remove(&mut self, id: &str) {
        self.0.remove(id);
    }

    fn excess(&self) -> Vec<String> {
        all_but_latest(self.entries().filter(|it| it.item.is_none()).map(|it| (it.version.0, &it.id)), TOMBSTONES_MAX)
    }
}
