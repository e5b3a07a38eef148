//! Replicas of recordings on one more node, so that a lost disk loses no recording.

use crate::disk_store::{DiskStore, read_part};
use crate::node_calls::call_node;
use crate::node_selection::replica_nodes;
use crate::wire::{EgressAnswer, EgressCall};
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use starling_rooms::NodeContext;
use starling_runtime::blob::Blob;
use std::collections::BTreeMap;

/// Parts of one recording that are sent in one round, so that other recordings get their turn.
const PARTS_MAX: usize = 32;

/// Continues to send a recording to its replica node. Returns that node once the replica is complete.
pub(crate) async fn replicate(
    shared: &NodeContext,
    disk_store: &DiskStore,
    egress: &lk::EgressInfo,
) -> Option<MemberId> {
    let node = replica_nodes(&shared.cluster.view().borrow(), &egress.room_name, &shared.me).into_iter().next()?;
    replicate_to(shared, disk_store, egress, &node, PARTS_MAX).await.then_some(node)
}

/// Sends at most `parts_max` parts of a recording's files, from the length that each has at the node. Returns whether its replica is complete.
pub(crate) async fn replicate_to(
    shared: &NodeContext,
    disk_store: &DiskStore,
    egress: &lk::EgressInfo,
    replica_node: &MemberId,
    parts_max: usize,
) -> bool {
    let id = &egress.egress_id;
    let files = {
        let (disk_store, id) = (disk_store.clone(), id.clone());
        tokio::task::spawn_blocking(move || disk_store.files(&id)).await.unwrap_or_default()
    };
    let segments = EgressCall::Segments { id: id.clone() };
    let EgressAnswer::Segments(replicated) = call_node(shared, replica_node, segments).await else { return false };
    let replicated: BTreeMap<String, u64> = replicated.into_iter().collect();
    let status = EgressCall::StoreReplica { egress: Blob::of(egress) };
    if call_node(shared, replica_node, status).await != EgressAnswer::Done {
        return false;
    }
    let (mut is_complete, mut parts) = (true, 0);
    // The shared store has all files of a recording that has ended. While it runs, only this node has its open segment.
    let is_over = egress.status() >= EgressStatus::EgressComplete;
    for file in files.into_iter().filter(|_| !is_over || shared.storage.shared().is_none()) {
        let mut from = replicated.get(&file.name).copied().unwrap_or(0);
        while from < file.length {
            if parts >= parts_max {
                return false;
            }
            parts += 1;
            let path = file.path.clone();
            let read = tokio::task::spawn_blocking(move || read_part(&path, from)).await;
            let Ok(Ok((bytes, _))) = read else { return false };
            let sent = bytes.len() as u64;
            if sent == 0 {
                break;
            }
            metrics::counter!("starling_recordings_copied_bytes_total").increment(sent);
            let append = EgressCall::AppendFile { id: id.clone(), name: file.name.clone(), from, bytes: bytes.into() };
            if call_node(shared, replica_node, append).await != EgressAnswer::Done {
                is_complete = false;
                break;
            }
            from += sent;
        }
    }
    is_complete
}
