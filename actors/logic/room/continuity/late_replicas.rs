//! Replicas that are found after their room has started. A partition, or a suspended machine, can hide the latest replica from a
//! room's new host until the room runs. It has then started from an earlier replica, or empty.

use starling_cluster_types::member::MemberId;
use starling_placement::Epoch;
use std::collections::BTreeSet;
use std::time::Duration;

/// A host requests further replicas for this long after the start. Nodes see each other within two seconds after a partition, but a
/// suspended machine can return much later.
pub const LATE_REPLICA_SEARCH: Duration = Duration::from_secs(30);

/// Chooses the nodes that a new host asks for a replica after the start, and the replicas that it merges.
#[derive(Clone, Debug)]
pub struct LateReplicas {
    /// The placement under which the room started.
    started: Epoch,
    /// Epoch and version of the latest replica in the room's state.
    latest: Option<(Epoch, u64)>,
    answered: BTreeSet<MemberId>,
    /// The node to which the room has moved since its start. That node does not search, so this one goes on.
    pub moved_to: Option<MemberId>,
}

impl LateReplicas {
    /// The room started from the replica `latest` under the placement `started`. The nodes in `answered` have none that is later.
    pub fn new(started: Epoch, latest: Option<(Epoch, u64)>, answered: BTreeSet<MemberId>) -> Self {
        Self { started, latest, answered, moved_to: None }
    }

    /// The placement under which the room started.
    pub fn started(&self) -> &Epoch {
        &self.started
    }

    /// The nodes in `linked` that have not answered yet.
    pub fn unasked(&self, linked: impl IntoIterator<Item = MemberId>) -> Vec<MemberId> {
        linked.into_iter().filter(|node| !self.answered.contains(node)).collect()
    }

    /// Records the answer of a node: epoch and version of its replica, if it has one. Returns whether to merge the replica.
    pub fn answered(&mut self, node: MemberId, replica: Option<(Epoch, u64)>) -> bool {
        self.answered.insert(node);
        // Replicas of the started epoch come from this host itself, and after a move higher ones come from the next.
        let is_former = |epoch: &Epoch| *epoch < self.started || (*epoch > self.started && self.moved_to.is_none());
        let is_later = replica.as_ref().is_some_and(|(epoch, _)| is_former(epoch)) && replica > self.latest;
        if is_later {
            self.latest = replica;
        }
        is_later
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node: &str) -> MemberId {
        crate::tests::node_metadata(node).member
    }

    fn epoch(counter: u64) -> Epoch {
        Epoch { counter, decider: member("ND_o") }
    }

    #[test]
    fn nodes_are_asked_until_they_answer() {
        let mut late = LateReplicas::new(epoch(3), None, BTreeSet::from([member("ND_a")]));
        let linked = || [member("ND_a"), member("ND_b"), member("ND_c")];
        assert_eq!(late.unasked(linked()), [member("ND_b"), member("ND_c")]);
        assert!(!late.answered(member("ND_b"), None));
        assert_eq!(late.unasked(linked()), [member("ND_c")]);
    }

    #[test]
    fn only_later_replicas_of_former_hosts_are_merged() {
        let mut late = LateReplicas::new(epoch(3), Some((epoch(2), 10)), BTreeSet::new());
        assert!(!late.answered(member("ND_a"), Some((epoch(2), 10))), "the room has this replica");
        assert!(!late.answered(member("ND_b"), Some((epoch(1), 99))), "the room has a later epoch");
        assert!(!late.answered(member("ND_c"), Some((epoch(3), 1))), "this host's own replica");
        assert!(late.answered(member("ND_d"), Some((epoch(2), 12))));
        assert!(!late.answered(member("ND_e"), Some((epoch(2), 11))), "a later one was merged");
        late.moved_to = Some(member("ND_a"));
        assert!(!late.answered(member("ND_f"), Some((epoch(4), 1))), "the next host's own replica");
        assert!(late.answered(member("ND_g"), Some((epoch(2), 13))));
    }
}
