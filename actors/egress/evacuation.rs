//! Evacuation of recordings: before this node leaves, each must be in the bucket or on a node that stays. That node composes a
//! recording that is not finished yet, as it would after a crash. `actors/storage/evacuation.rs` explains why several nodes can leave at once.

use crate::api::Egress;
use crate::message::{EgressMessage, EgressQuery};
use crate::node_calls::call_node;
use crate::node_selection::replica_nodes;
use crate::recording::{Recording, Stage};
use crate::replication::replicate_to;
use crate::state::EgressState;
use crate::wire::{EgressAnswer, EgressCall};
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use starling_runtime::blob::Blob;
use starling_runtime::calls::ask;
use starling_storage::Unsecured;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A remote recorder renews its log each second. After this time without a renewal it has ended, or moved to another log node.
const REMOTE_LOG_QUIET_NS: i64 = 3_000_000_000;

/// A recording that may be on this node only.
#[derive(Debug)]
pub struct StoredHere {
    egress: lk::EgressInfo,
    /// Its log still grows.
    is_growing: bool,
    /// A node that probably has it.
    holder: Option<MemberId>,
}

/// Recordings that are on a staying node: the version (`updated_at`) and that node, by id.
#[derive(Debug, Default)]
pub struct RecordingEvacuation(BTreeMap<String, (i64, MemberId)>);

impl EgressState {
    /// The recordings for which `is_wanted` holds.
    pub(crate) fn stored_here(&self, now_ns: i64, is_wanted: impl Fn(&Recording) -> bool) -> Vec<StoredHere> {
        let stored = |recording: &Recording| {
            let is_renewed = recording.node_lost_at.is_none_or(|at| now_ns - at < REMOTE_LOG_QUIET_NS);
            StoredHere {
                egress: recording.egress.clone(),
                is_growing: recording.has_recorder || recording.has_remote_recorder() && is_renewed,
                holder: recording.replicated.clone().map(|(_, node)| node).or_else(|| recording.origin.clone()),
            }
        };
        self.recordings.values().filter(|recording| is_wanted(recording)).map(stored).collect()
    }
}

impl Recording {
    /// Whether the bucket lacks something that is on this disk. `is_uploaded`: it has this version.
    pub(crate) fn awaits_upload(&self, is_uploaded: bool) -> bool {
        self.stage != Stage::Replica && (!is_uploaded || self.has_remote_recorder())
    }
}

impl Egress {
    /// Copies the recordings that no staying node has, and returns the rest. With a bucket, it only counts those that are not uploaded.
    pub async fn evacuate(&self, done: &mut RecordingEvacuation) -> Unsecured {
        let Some(disk_store) = &self.disk_store else { return Unsecured::default() };
        let Some(stored) = ask(&self.service, |reply| EgressMessage::Query(EgressQuery::Stored { reply })).await else {
            return Unsecured { count: 1, lacks_target: false };
        };
        let (shared, mut left) = (&self.shared, Unsecured::default());
        for StoredHere { egress, is_growing, holder } in stored {
            let view = Arc::clone(&shared.cluster.view().borrow());
            let is_done =
                |(version, node): &(i64, MemberId)| *version == egress.updated_at && view.alive(node).is_some();
            if !is_growing && done.0.get(&egress.egress_id).is_some_and(is_done) {
                continue;
            }
            let mut nodes = replica_nodes(&view, &egress.room_name, &shared.me);
            nodes.sort_by_key(|node| holder.as_ref().is_none_or(|holder| holder.node_id != node.node_id));
            // A bucket gets everything but the open segment of a remote log by the service's uploads.
            let is_uploading = shared.storage.shared().is_some() && egress.status() >= lk::EgressStatus::EgressEnding;
            left.lacks_target |= nodes.is_empty() && !is_growing && shared.storage.shared().is_none();
            left.count += 1;
            for node in nodes.into_iter().filter(|_| !is_growing && !is_uploading) {
                // The status goes again after the files: the node refuses it if it has begun to leave meanwhile.
                let status = EgressCall::StoreReplica { egress: Blob::of(&egress) };
                if replicate_to(shared, disk_store, &egress, &node, usize::MAX).await
                    && call_node(shared, &node, status).await == EgressAnswer::Done
                {
                    done.0.insert(egress.egress_id.clone(), (egress.updated_at, node));
                    left.count -= 1;
                    break;
                }
            }
        }
        left
    }
}
