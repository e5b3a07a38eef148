//! Access to the objects of all nodes: from this node's store, or else from another node.

use crate::store::{ObjectInfo, ObjectPart};
use crate::wire::{NodeCall, StorageAnswer, StorageCall};
use crate::{Storage, Store, reports};
use bytes::{Bytes, BytesMut};
use futures_util::future::join_all;
use starling_cluster::member::MemberId;
use starling_placement::standby;
use starling_runtime::blob::Blob;
use starling_runtime::calls::Unavailable;
use starling_runtime::node_calls::{call_living_node, call_node, other_nodes};
use std::collections::BTreeMap;
use std::io;
use std::time::Duration;
use tokio::io::AsyncWriteExt;

/// Time for another node to answer a request about recordings or objects, with at most 1 MiB of a file.
pub const NODE_CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for another node to fetch a complete object from this one: enough for the largest chat file over a slow link.
pub(crate) const REPLICATION_TIMEOUT: Duration = Duration::from_secs(60);

/// Bytes of an object in one answer.
pub(crate) const PART_BYTES_MAX: usize = 1 << 20;
/// Objects in one list, 150 bytes each; further ones are left out.
pub(crate) const OBJECTS_LISTED_MAX: usize = 20_000;
/// Longest object that [`Storage::read_whole_object`] returns.
const WHOLE_OBJECT_BYTES_MAX: u64 = 16 << 20;

/// The objects of a folder on all living nodes.
#[derive(Debug)]
pub(crate) struct Listing {
    /// The objects by key.
    pub objects: BTreeMap<String, ObjectInfo>,
    /// The reason why objects may be missing.
    pub failure: Option<Unavailable>,
}

impl Storage {
    /// Lists the objects in a folder. An object on several nodes appears once.
    pub(crate) async fn list_objects(&self, folder: &str) -> Listing {
        let (mut found, mut failure) = (Vec::new(), None);
        if let Some(store) = self.store.as_ref() {
            match store.list(folder, OBJECTS_LISTED_MAX).await {
                Ok(own) => found = own,
                Err(error) => {
                    log_failure("list", folder, &error);
                    failure = Some(Unavailable::new("the storage does not answer"));
                }
            }
        }
        if !self.is_shared {
            let (others, list) = (other_nodes(&*self.cluster), StorageCall::List { folder: folder.into() });
            let list = NodeCall::Storage { call: list };
            for answer in join_all(others.iter().map(|member| call_living_node(&*self.cluster, member, &list))).await {
                match answer {
                    Ok(Some(StorageAnswer::Objects(theirs))) => found.extend(theirs),
                    Ok(_) => {}
                    Err(error) => failure = Some(error),
                }
            }
        }
        Listing { objects: found.into_iter().map(|found| (found.key.clone(), found)).collect(), failure }
    }

    /// Reads a part of an object, beginning at byte `from`, from any node.
    pub(crate) async fn read_object(&self, key: &str, from: u64) -> Option<ObjectPart> {
        if let Some(store) = self.store.as_ref() {
            match store.read(key, from, PART_BYTES_MAX).await {
                Ok(Some(part)) => return Some(part),
                Ok(None) => {}
                Err(error) => log_failure("read", key, &error),
            }
        }
        if self.is_shared {
            return None;
        }
        for member in other_nodes(&*self.cluster) {
            let read = StorageCall::Read { key: key.into(), from };
            if let StorageAnswer::Part { bytes, length } = self.call_storage(&member, read).await {
                return Some(ObjectPart { bytes: bytes.bytes(), length });
            }
        }
        None
    }

    /// Reads a small object completely.
    pub(crate) async fn read_whole_object(&self, key: &str) -> Option<Bytes> {
        let mut whole = BytesMut::new();
        loop {
            let part = self.read_object(key, whole.len() as u64).await?;
            whole.extend_from_slice(&part.bytes);
            if whole.len() as u64 >= part.length {
                return Some(whole.freeze());
            }
            if part.bytes.is_empty() || part.length > WHOLE_OBJECT_BYTES_MAX {
                return None;
            }
        }
    }

    /// Merges a small object in this node's store, or in the shared one, as [`Store::merge`]. Without a store there is nothing to do.
    /// Returns whether it succeeded.
    pub async fn merge_object(&self, key: &str, merge: impl FnMut(Option<&[u8]>) -> Option<Bytes> + Send) -> bool {
        let Some(store) = self.store.as_ref() else { return true };
        match store.merge(key, merge).await {
            Ok(is_merged) => is_merged,
            Err(error) => {
                log_failure("write", key, &error);
                false
            }
        }
    }

    /// The node that stores the replica of an object. Selected like the standby of a room, with the key as the room's name.
    pub(crate) fn replica_node(&self, key: &str) -> Option<MemberId> {
        standby(&self.cluster.view().borrow(), key, &self.me)
    }

    /// Replicates an object to another node; returns whether that node has it.
    pub(crate) async fn replicate_object(&self, key: &str, replica_node: &MemberId) -> bool {
        if reports::is_report(key) {
            return self.replicate_report(key, replica_node).await;
        }
        self.call_storage(replica_node, StorageCall::Copy { key: key.into() }).await == StorageAnswer::Done
    }

    /// Sends a request to another node; [`StorageAnswer::Nothing`] if it does not answer in time.
    pub(crate) async fn call_storage(&self, member: &MemberId, call: StorageCall) -> StorageAnswer {
        let timeout = if matches!(call, StorageCall::Copy { .. }) { REPLICATION_TIMEOUT } else { NODE_CALL_TIMEOUT };
        call_node(&*self.cluster, member, &NodeCall::Storage { call }, timeout).await.unwrap_or(StorageAnswer::Nothing)
    }

    /// Answers a request of another node.
    pub async fn answer_storage_call(&self, from: &MemberId, call: StorageCall) -> StorageAnswer {
        let Some(store) = self.store.as_ref().filter(|_| !self.is_shared) else {
            return StorageAnswer::Nothing;
        };
        match call {
            StorageCall::List { folder } => StorageAnswer::Objects(list_or_log(store, &folder).await),
            StorageCall::Read { key, from } => match store.read(&key, from, PART_BYTES_MAX).await {
                Ok(Some(ObjectPart { bytes, length })) => StorageAnswer::Part { bytes: Blob::from(bytes), length },
                Ok(None) => StorageAnswer::Nothing,
                Err(error) => {
                    log_failure("read", &key, &error);
                    StorageAnswer::Nothing
                }
            },
            StorageCall::Copy { key } => match self.fetch_object(store, from, &key).await {
                Ok(()) => StorageAnswer::Done,
                Err(error) => {
                    log_failure("copy", &key, &error);
                    StorageAnswer::Nothing
                }
            },
            StorageCall::Report { report } => {
                let Ok(report) = serde_json::from_slice(&report.bytes()) else { return StorageAnswer::Nothing };
                self.merge_report(store, report).await.map_or(StorageAnswer::Nothing, |kept| {
                    StorageAnswer::Report(serde_json::to_vec(&kept).unwrap_or_default().into())
                })
            }
        }
    }

    /// Fetches an object from another node, unless this one has it.
    async fn fetch_object(&self, store: &Store, from: &MemberId, key: &str) -> io::Result<()> {
        if store.length(key).await?.is_some() {
            return Ok(());
        }
        let mut writer = store.writer(key)?;
        let mut at = 0;
        loop {
            let read = StorageCall::Read { key: key.into(), from: at };
            let StorageAnswer::Part { bytes, length } = self.call_storage(from, read).await else {
                writer.abort().await?;
                return Err(io::Error::new(io::ErrorKind::TimedOut, "the node did not send the object"));
            };
            at += bytes.len() as u64;
            let is_over = at >= length || bytes.is_empty();
            metrics::counter!("starling_storage_copied_bytes_total").increment(bytes.len() as u64);
            writer.put(bytes.bytes()).await?;
            if is_over {
                return writer.shutdown().await;
            }
        }
    }
}

/// Lists the objects of a store; none if it fails.
async fn list_or_log(store: &Store, folder: &str) -> Vec<ObjectInfo> {
    let listed = store.list(folder, OBJECTS_LISTED_MAX).await;
    listed.inspect_err(|error| log_failure("list", folder, error)).unwrap_or_default()
}

/// Counts and logs a failed operation of a store.
pub fn log_failure(operation: &'static str, key: &str, error: &dyn std::error::Error) {
    metrics::counter!("starling_storage_failures_total", "operation" => operation).increment(1);
    tracing::warn!(key, error = %error_chain(error), "storage operation failed: {operation}");
}

/// The text of an error with those of its causes: the first one is often too general.
fn error_chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        next = cause.source();
    }
    text
}
