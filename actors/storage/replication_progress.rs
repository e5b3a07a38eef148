//! Which node has confirmed a replica of each object in this node's folder.

use crate::backlog::Backlog;
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_placement::standby;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Progress of the replication, kept between rounds.
#[derive(Debug, Default)]
pub(crate) struct Replicas {
    /// By this view, each object is on its replica node or in `missing`.
    pub view: Option<Arc<View>>,
    pub missing: BTreeMap<MemberId, Backlog>,
    /// Nodes that have refused an object in this round: they have no storage, or are starting or stopping.
    pub refusing: BTreeSet<MemberId>,
}

impl Replicas {
    /// The node that has confirmed a replica of an object which was there at the last round.
    pub(crate) fn holder(&self, key: &str, me: &MemberId) -> Option<MemberId> {
        standby(self.view.as_ref()?, key, me).filter(|_| self.missing.values().all(|backlog| !backlog.may_contain(key)))
    }
}
