//! Access to the objects of all nodes: from this node's store, or else from another node.

use crate::failures::{failure, log_failure};
use crate::files::uploaded_ms;
use crate::report_index::INDEX;
use crate::reports::{self, REPORTS};
use crate::store::{ObjectInfo, ObjectPart};
use crate::wire::{NodeCall, STAYING, StorageAnswer, StorageCall};
use crate::{Storage, Store, locked};
use bytes::{Bytes, BytesMut};
use futures_util::future::join_all;
use starling_cluster::member::MemberId;
use starling_placement::standby;
use starling_runtime::blob::Blob;
use starling_runtime::calls::Unavailable;
use starling_runtime::node_calls::{call_living_node, call_node, other_nodes};
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Time for another node to answer a request about recordings or objects, with at most 1 MiB of a file.
pub const NODE_CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for another node to fetch a complete object from this one: enough for the largest chat file over a slow link.
pub(crate) const REPLICATION_TIMEOUT: Duration = Duration::from_secs(60);

/// Bytes of an object in one answer.
pub(crate) const PART_BYTES_MAX: usize = 1 << 20;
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
    /// Lists the chat files in a room's folder, or the newest reports. An object on several nodes appears once, with its earliest time.
    pub(crate) async fn list_objects(&self, folder: &str) -> Listing {
        let own = async {
            let Some(store) = self.store.as_ref() else { return Ok(Vec::new()) };
            self.list_own(store, folder).await
        };
        let others = if self.is_shared { Vec::new() } else { other_nodes(&*self.cluster) };
        let (own, theirs) = tokio::join!(own, join_all(others.iter().map(|node| self.list_at(node, folder))));
        let mut listing = Listing { objects: BTreeMap::new(), failure: None };
        for listed in theirs.into_iter().chain([own]) {
            for object in listed.map_err(|error| listing.failure = Some(error)).unwrap_or_default() {
                let known = listing.objects.entry(object.key.clone()).or_insert_with(|| object.clone());
                known.written_ms = known.written_ms.min(object.written_ms);
            }
        }
        listing
    }

    async fn list_own(&self, store: &Store, folder: &str) -> Result<Vec<ObjectInfo>, Unavailable> {
        if folder == REPORTS {
            return self.newest_reports(store).await;
        }
        store.list(folder).await.map_err(|error| failure("list", folder, &error))
    }

    async fn list_at(&self, node: &MemberId, folder: &str) -> Result<Vec<ObjectInfo>, Unavailable> {
        let list = NodeCall::Storage { call: StorageCall::List { folder: folder.into() } };
        match call_living_node(&*self.cluster, node, &list).await? {
            Some(StorageAnswer::Objects(objects)) => Ok(objects),
            Some(StorageAnswer::Failed) => Err(failed_at(node)),
            _ => Ok(Vec::new()),
        }
    }

    /// Reads a part of an object, beginning at byte `from`, from any node. Fails if only a store that does not answer can have it.
    pub(crate) async fn read_object(&self, key: &str, from: u64) -> Result<Option<ObjectPart>, Unavailable> {
        let mut result = match self.store.as_ref() {
            Some(store) => store.read(key, from, PART_BYTES_MAX).await.map_err(|error| failure("read", key, &error)),
            None => Ok(None),
        };
        if self.is_shared || matches!(result, Ok(Some(_))) {
            return result;
        }
        let read = NodeCall::Storage { call: StorageCall::Read { key: key.into(), from } };
        // Nodes that do not answer at once come last, and are awaited until they answer or die.
        let mut nodes: VecDeque<_> = other_nodes(&*self.cluster).into_iter().map(|node| (node, false)).collect();
        while let Some((node, was_silent)) = nodes.pop_front() {
            let answer = match was_silent {
                true => call_living_node(&*self.cluster, &node, &read).await,
                false => Ok(call_node(&*self.cluster, &node, &read, NODE_CALL_TIMEOUT).await),
            };
            match answer {
                Ok(Some(StorageAnswer::Part { bytes, length })) => {
                    return Ok(Some(ObjectPart { bytes: bytes.bytes(), length }));
                }
                Ok(Some(StorageAnswer::Failed)) => result = Err(failed_at(&node)),
                Ok(None) if !was_silent => nodes.push_back((node, true)),
                Ok(_) => {}
                Err(error) => result = Err(error),
            }
        }
        result
    }

    /// Reads a small object completely.
    pub(crate) async fn read_whole_object(&self, key: &str) -> Result<Option<Bytes>, Unavailable> {
        let mut whole = BytesMut::new();
        loop {
            let Some(part) = self.read_object(key, whole.len() as u64).await? else { return Ok(None) };
            whole.extend_from_slice(&part.bytes);
            if whole.len() as u64 >= part.length {
                return Ok(Some(whole.freeze()));
            }
            if part.bytes.is_empty() || part.length > WHOLE_OBJECT_BYTES_MAX {
                return Ok(None);
            }
        }
    }

    /// Has the maintenance replicate an object that is new in this node's folder, and delete it in time. Its retention runs from
    /// `since_ms`, which a replica has in the past.
    pub(crate) fn object_stored(&self, key: &str, since_ms: i64) {
        if !self.is_shared {
            let retention = if reports::is_report(key) { &self.report_retention } else { &self.file_retention };
            retention.queue().add((since_ms, key.into()));
            locked(&self.unreplicated).push(key.into());
            self.writes.fetch_add(1, Ordering::SeqCst);
        }
    }

    /// The node that stores the replica of an object. Selected like the standby of a room, with the key as the room's name.
    pub(crate) fn replica_node(&self, key: &str) -> Option<MemberId> {
        standby(&self.cluster.view().borrow(), key, &self.me)
    }

    /// Replicates an object to another node; returns whether that node has it, or the object is gone.
    pub(crate) async fn replicate_object(&self, store: &Store, key: &str, replica_node: &MemberId) -> bool {
        if reports::is_report(key) {
            return self.replicate_report(store, key, replica_node).await;
        }
        matches!(store.length(key).await, Ok(None))
            || self.call_storage(replica_node, StorageCall::Copy { key: key.into() }).await == StorageAnswer::Done
    }

    /// Sends a request to another node; [`StorageAnswer::Nothing`] if it does not answer in time.
    pub(crate) async fn call_storage(&self, member: &MemberId, call: StorageCall) -> StorageAnswer {
        let timeout = if matches!(call, StorageCall::Copy { .. }) { REPLICATION_TIMEOUT } else { NODE_CALL_TIMEOUT };
        call_node(&*self.cluster, member, &NodeCall::Storage { call }, timeout).await.unwrap_or(StorageAnswer::Nothing)
    }

    /// Answers a request of another node.
    pub async fn answer_storage_call(&self, from: &MemberId, call: StorageCall) -> StorageAnswer {
        let Some(store) = self.store.as_ref().filter(|_| !self.is_shared) else {
            // Shows that this node writes no report without an entry in the index.
            let is_about_index = matches!(call, StorageCall::List { folder } if folder == INDEX);
            return if is_about_index { StorageAnswer::Objects(Vec::new()) } else { StorageAnswer::Nothing };
        };
        let promises_to_stay = match &call {
            StorageCall::List { folder } => folder == STAYING,
            StorageCall::Copy { .. } | StorageCall::Report { .. } => true,
            StorageCall::Read { .. } => false,
        };
        let answer = self.answer_from_folder(store, from, call).await;
        // Checked afterwards: this node's evacuation may have passed the object before it was complete.
        if promises_to_stay && self.is_leaving() { StorageAnswer::Nothing } else { answer }
    }

    async fn answer_from_folder(&self, store: &Store, from: &MemberId, call: StorageCall) -> StorageAnswer {
        match call {
            StorageCall::List { folder } => {
                self.list_own(store, &folder).await.map_or(StorageAnswer::Failed, StorageAnswer::Objects)
            }
            StorageCall::Read { key, from } => match store.read(&key, from, PART_BYTES_MAX).await {
                Ok(Some(ObjectPart { bytes, length })) => StorageAnswer::Part { bytes: Blob::from(bytes), length },
                Ok(None) => StorageAnswer::Nothing,
                Err(error) => {
                    log_failure("read", &key, &error);
                    StorageAnswer::Failed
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
                self.merge_replica(store, report).await.map_or(StorageAnswer::Nothing, |kept| {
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
        let mut upload = store.upload(key)?;
        let mut at = 0;
        loop {
            let read = StorageCall::Read { key: key.into(), from: at };
            let StorageAnswer::Part { bytes, length } = self.call_storage(from, read).await else {
                return Err(io::Error::new(io::ErrorKind::TimedOut, "the node did not send the object"));
            };
            at += bytes.len() as u64;
            if bytes.is_empty() && at < length {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            metrics::counter!("starling_storage_copied_bytes_total").increment(bytes.len() as u64);
            upload.write(bytes.bytes()).await?;
            if at >= length {
                upload.finish().await?;
                self.object_stored(key, uploaded_ms(key).unwrap_or(i64::MAX));
                return Ok(());
            }
        }
    }
}

fn failed_at(node: &MemberId) -> Unavailable {
    Unavailable::new(format!("the storage of node {} has failed", node.node_id))
}
