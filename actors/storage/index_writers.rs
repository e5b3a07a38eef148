//! Nodes that write reports into a shared bucket. Older versions write no index entries, so their reports are found only by a scan.

use starling_cluster::member::MemberId;
use std::collections::BTreeMap;

/// Time for which a node may still write reports after it has left the cluster.
const LAST_WRITES_MS: i64 = 10_000;

/// The other living nodes.
#[derive(Debug, Default)]
pub(crate) struct IndexWriters {
    /// Whether each node writes index entries; `None` until it has answered.
    nodes: BTreeMap<MemberId, Option<bool>>,
    /// Time of the last possible write of a node that has left and wrote no entries.
    left_until_ms: Option<i64>,
}

impl IndexWriters {
    /// Takes the other living nodes; returns those that have not answered yet.
    pub(crate) fn update(&mut self, living: Vec<MemberId>, now_ms: i64) -> Vec<MemberId> {
        let known = living.into_iter().map(|node| (self.nodes.remove(&node).flatten(), node));
        let known = known.map(|(writes_entries, node)| (node, writes_entries)).collect();
        let gone = std::mem::replace(&mut self.nodes, known);
        if gone.values().any(|writes_entries| *writes_entries != Some(true)) {
            self.left_until_ms = Some(now_ms + LAST_WRITES_MS);
        }
        self.nodes.iter().filter(|(_, answer)| answer.is_none()).map(|(node, _)| node.clone()).collect()
    }

    pub(crate) fn answered(&mut self, node: &MemberId, writes_entries: bool) {
        if let Some(answer) = self.nodes.get_mut(node) {
            *answer = Some(writes_entries);
        }
    }

    /// Time up to which reports without an entry are written; `None` if all nodes so far have written entries.
    pub(crate) fn unindexed_until_ms(&self) -> Option<i64> {
        if self.nodes.values().all(|answer| *answer == Some(true)) { self.left_until_ms } else { Some(i64::MAX) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str) -> MemberId {
        serde_json::from_value(serde_json::json!({ "node_id": name, "boot_id": 1 })).unwrap()
    }

    #[test]
    fn scans_are_needed_until_shortly_after_the_last_older_node() {
        let (mut writers, new, old) = (IndexWriters::default(), node("new"), node("old"));
        assert_eq!(writers.update(vec![new.clone()], 0), std::slice::from_ref(&new));
        assert_eq!(writers.unindexed_until_ms(), Some(i64::MAX), "a silent node may be an older one");
        writers.answered(&new, true);
        assert_eq!(writers.unindexed_until_ms(), None);
        writers.update(vec![new.clone(), old.clone()], 1);
        writers.answered(&old, false);
        assert_eq!(writers.update(vec![new.clone(), old], 2), []);
        assert_eq!(writers.unindexed_until_ms(), Some(i64::MAX));
        writers.update(vec![new], 3);
        writers.update(Vec::new(), 4);
        assert_eq!(writers.unindexed_until_ms(), Some(3 + LAST_WRITES_MS));
    }
}
