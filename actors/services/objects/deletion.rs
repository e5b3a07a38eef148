//! Deletes objects, and erases people from reports. A node that is away does the same once it receives the entries.

use crate::entry::{BUCKET, CopyState, Entry, Person};
use crate::keys::{Kind, parent, status_key};
use crate::own_copies::Depth;
use crate::plan::Reason;
use crate::service::{CHUNK, Objects, now_ms};
use crate::wire::{ApplyAnswer, ApplyEntries, to_json};
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use starling_protocol::ParticipantIdentity;
use starling_runtime::calls::Unavailable;
use starling_runtime::node_calls::{call_living_node, other_nodes};
use starling_storage::{ObjectError, Store, failure};
use std::collections::BTreeSet;
use std::sync::Arc;

const PARALLEL_DELETES: usize = 16;
/// Entries that another node applies to its disk within the time of a call.
const APPLIED_MAX: usize = 8;

impl Objects {
    /// Deletes objects from the bucket and from all living nodes, with their connection logs and transcripts. The shared content of a
    /// room is not deleted with its report.
    ///
    /// # Errors
    /// If one of them fails. After a failure of the bucket or of this node's disk, the object is still listed.
    pub async fn delete(&self, mut entries: Vec<Entry>) -> Result<(), Unavailable> {
        let parts = entries.iter().flat_map(|it| Vec::from_iter(self.catalog().parts_of(&it.id).cloned()));
        let parts: Vec<Entry> = parts.filter(|part| !part.is_shared_content()).collect();
        entries.splice(..0, parts);
        self.bury(&entries, Reason::Request).await?;
        self.store_catalog().await?;
        self.apply_everywhere(&entries).await
    }

    /// Deletes objects from the bucket and from this node, and announces their tombstones.
    pub(crate) async fn bury(&self, entries: &[Entry], reason: Reason) -> Result<(), Unavailable> {
        let bury = |entry: Entry| async move {
            let _lock = self.lock(&entry.id).await;
            // Another node may have deleted it meanwhile, or a backup may have brought it back.
            let is_outdated = |known: Entry| known.is_deleted() || known.generation > entry.generation;
            if reason.is_restorable() && self.entry(&entry.id).is_some_and(is_outdated) {
                return Ok(());
            }

            self.remove_from_bucket(&entry).await?;
            self.remove_own(&entry).await?;
            let now_ms = self.time().latest_ms;
            self.apply(if reason.is_restorable() { entry.expired(now_ms) } else { entry.deleted(now_ms) });

            tracing::info!(object = entry.id, reason = reason.name(), "object deleted");
            metrics::counter!("starling_storage_deletions_total", "reason" => reason.name()).increment(1);
            Ok::<_, Unavailable>(())
        };

        for some in entries.chunks(CHUNK) {
            let result = stream::iter(some.to_vec()).map(Ok).try_for_each_concurrent(PARALLEL_DELETES, bury).await;
            self.announce(&Vec::from_iter(some.iter().map(|entry| entry.id.clone()))).await;
            result?;
        }

        Ok(())
    }

    /// Removes participants from all copies of a report.
    ///
    /// # Errors
    /// If the report cannot be read, or the bucket or a living node cannot write it.
    pub async fn erase_from(&self, mut entry: Entry, identities: &[ParticipantIdentity]) -> Result<(), Unavailable> {
        let report = self.read_report(&entry).await?.0;
        let (own, others): (Vec<_>, Vec<_>) =
            report.participants.iter().partition(|it| identities.contains(&it.identity));
        // Another participant may have the same name.
        let kept: BTreeSet<Person> = others.into_iter().flat_map(Person::all_of).collect();
        entry.erased.extend(own.into_iter().flat_map(Person::all_of).filter(|person| !kept.contains(person)));
        entry.erased.extend(identities.iter().map(Person::with_identity));
        self.apply_erasures(entry).await
    }

    pub(crate) async fn apply_erasures(&self, entry: Entry) -> Result<(), Unavailable> {
        self.apply(entry.clone());
        self.announce(&[&entry.id]).await;
        if self.storage.shared().is_some() {
            let _lock = self.lock(&entry.id).await;
            self.rewrite_report(&entry.id, None).await?;
        }
        self.check_all(&[&entry.id], Depth::Length).await?;
        self.store_catalog().await?;
        self.apply_everywhere(&[entry]).await
    }

    /// Repeats the erasures from a report in the bucket, which a node may have written before it knew of them. The caller holds the lock.
    pub(crate) async fn erase_in_bucket(&self, entry: &Entry) -> Result<(), Unavailable> {
        if entry.erased.is_empty() || !entry.is_held_by(BUCKET) || self.storage.shared().is_none() {
            return Ok(());
        }
        self.rewrite_report(&entry.id, None).await.inspect_err(|_| self.catalog().set_unchecked(&entry.id))
    }

    /// Repeats deletions from the bucket, to which this node may have written before it knew of them.
    pub(crate) async fn repeat_deletions(&self, ids: &[Arc<str>], since_ms: i64) {
        if self.storage.shared().is_none() {
            return;
        }

        let deleted: Vec<Entry> =
            ids.iter().filter_map(|id| self.entry(id)).filter(|it| it.deleted_ms > since_ms).collect();
        let repeat = |entry: Entry| async move {
            let _lock = self.lock(&entry.id).await;
            self.remove_from_bucket(&entry).await
        };
        if stream::iter(deleted.clone()).map(Ok).try_for_each_concurrent(PARALLEL_DELETES, repeat).await.is_err() {
            deleted.iter().for_each(|entry| self.catalog().set_unchecked(&entry.id));
        }
    }

    /// The nodes that may keep a copy of these objects for now, because they are not running.
    pub fn unreachable_holders(&self, entries: &[Entry]) -> BTreeSet<String> {
        let nodes = self.nodes();
        let absent = entries.iter().flat_map(Entry::holders).filter(|it| *it != BUCKET && !nodes.is_living(it));
        absent.map(str::to_owned).collect()
    }

    /// Deletes this node's copies because of its disk limit. An object goes once two nodes, or the only one, have done so.
    pub async fn give_up(&self, ids: &[String]) {
        let nodes = self.nodes();
        let held = ids.iter().filter_map(|id| self.entry(id)).filter(|entry| entry.is_held_by(self.name()));
        for entry in held.filter(|entry| nodes.may_give_up(entry)) {
            tracing::info!(object = entry.id, "this node's copy is deleted because of recording.max_disk_mb");
            self.apply(entry.claimed(self.name(), CopyState::Expired, now_ms()));
        }
        self.announce(ids).await;
        // A failure is logged, and the repair tries again.
        let _ = self.check_all(ids, Depth::Length).await;
    }

    async fn apply_everywhere(&self, entries: &[Entry]) -> Result<(), Unavailable> {
        let others = other_nodes(&*self.cluster);
        for some in entries.chunks(APPLIED_MAX) {
            let entries: Vec<Entry> = some.iter().filter_map(|entry| self.entry(&entry.id)).collect();
            let call = &ApplyEntries { entries: to_json(&entries) };
            let applied = others.iter().map(|node| async move {
                match call_living_node(&*self.cluster, node, call).await? {
                    None | Some(ApplyAnswer::Done) => Ok(()),
                    Some(ApplyAnswer::Failed) => Err(Unavailable::new(format!(
                        "node {} cannot change its files, and keeps trying",
                        node.node_id
                    ))),
                }
            });
            try_join_all(applied).await?;
        }

        Ok(())
    }

    pub(crate) async fn remove_own(&self, entry: &Entry) -> Result<(), Unavailable> {
        let Some(disk) = self.disk(entry.kind()) else { return Ok(()) };
        self.verified.lock().remove(&entry.id);
        remove(disk, entry).await.map_err(|error| failure("delete", &entry.id, &error))
    }

    /// Deletes the bucket's files of an object, but not its entry.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn remove_from_bucket(&self, entry: &Entry) -> Result<(), Unavailable> {
        let Some(bucket) = self.storage.shared() else { return Ok(()) };
        let removed = async {
            // A recording's status goes last: as long as it is there, a scan finds what a failure has left.
            if entry.kind() == Kind::Recording {
                let mut files = bucket.list(parent(&entry.key)).await?;
                files.retain(|file| file.key != status_key(&entry.id));
                bucket.delete_all(files).await?;
            }
            remove(bucket, entry).await
        };
        removed.await.map_err(|error| failure("delete", &entry.id, &error))
    }
}

async fn remove(store: &Store, entry: &Entry) -> Result<(), ObjectError> {
    match entry.kind() {
        _ if !entry.is_valid() => Ok(()),
        Kind::Report | Kind::Connections | Kind::Transcript => store.delete(&entry.key).await,
        Kind::File | Kind::Recording => store.delete_folder(parent(&entry.key)).await,
    }
}
