//! Sends the growing segments of a recording to one more node, which continues it if this one is lost.

use crate::dependencies::Dependencies;
use crate::nodes::calls::{call_node, confirms};
use crate::nodes::selection::replica_nodes;
use crate::nodes::wire::{AppendFile, ListFiles, StoreReplica};
use crate::store::disk::{DiskStore, RESULT, read_part};
use starling_cluster::member::MemberId;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use starling_runtime::blob::Blob;
use std::collections::BTreeMap;

/// Parts of one recording that are sent in one round, so that other recordings get their turn.
const PARTS_MAX: usize = 32;

/// Continues to send a recording to its replica node. Returns that node once the replica is complete.
pub(crate) async fn replicate(
    shared: &Dependencies,
    disk_store: &DiskStore,
    egress: &lk::EgressInfo,
) -> Option<MemberId> {
    let nodes = replica_nodes(&shared.reach.get(), RoomName::from_ref(&egress.room_name));
    for node in nodes {
        if let Some(is_complete) = replicate_to(shared, disk_store, egress, &node, PARTS_MAX).await {
            return is_complete.then_some(node);
        }
    }
    None
}

/// Sends at most `parts_max` parts of a recording's files, from the length that each has at the node. Returns whether its replica is
/// complete; `None` if it refuses, as with a full disk.
pub(crate) async fn replicate_to(
    shared: &Dependencies,
    disk_store: &DiskStore,
    egress: &lk::EgressInfo,
    replica_node: &MemberId,
    parts_max: usize,
) -> Option<bool> {
    let id = &egress.egress_id;
    let mut files = {
        let disk_store = disk_store.clone();
        let id = id.clone();
        tokio::task::spawn_blocking(move || disk_store.files(&id)).await.unwrap_or_default()
    };

    // The catalog of objects copies the composed file.
    files.retain(|file| file.name != RESULT);
    let Ok(Some(replicated)) = call_node(shared, replica_node, ListFiles { id: id.clone() }).await else {
        return Some(false);
    };

    let replicated: BTreeMap<String, u64> = replicated.into_iter().collect();
    let status = StoreReplica { egress: Blob::of(egress) };
    if !confirms(shared, replica_node, status).await {
        return Some(false);
    }

    let mut parts = 0;
    // The shared store has all files of a recording that has ended. While it runs, only this node has its open segment.
    let is_over = egress.status() >= EgressStatus::EgressComplete;
    for file in files {
        if is_over && shared.storage.shared().is_some() {
            continue;
        }

        let mut from = replicated.get(&file.name).copied().unwrap_or(0);
        while from < file.length {
            if parts >= parts_max {
                return Some(false);
            }

            parts += 1;
            let path = file.path.clone();
            let read = tokio::task::spawn_blocking(move || read_part(&path, from)).await;
            let Ok(Ok((bytes, _))) = read else { return Some(false) };
            let sent = bytes.len() as u64;
            if sent == 0 {
                break;
            }

            metrics::counter!("starling_recordings_copied_bytes_total").increment(sent);
            let append = AppendFile { id: id.clone(), name: file.name.clone(), from, bytes: bytes.into() };
            if !confirms(shared, replica_node, append).await {
                return None;
            }
            from += sent;
        }
    }

    Some(true)
}
