//! Recordings in the object store that all nodes share. They survive the loss of any node, and another node continues them.
//!
//! Objects of a recording: `recordings/ID/raw/SEGMENT`, `recordings/ID/result`, `recordings/ID/egress.json`, `recordings/ID/claims/NUMBER`.

use crate::dependencies::Dependencies;
use crate::nodes::wire::PART_BYTES_MAX;
use crate::recording::{Recording, Stage};
use crate::store::disk::{DiskStore, RESULT, RecordingFile, write_segment};
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_jobs::policy::COMPOSITIONS;
use starling_objects::{Entry, status_key};
use starling_protocol::livekit as lk;
use starling_recording::log::SegmentName;
use starling_storage::{ObjectError, ObjectPart, Store, log_failure};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::atomic::AtomicBool;

const RECORDINGS: &str = "recordings";
/// Recordings that are uploaded or read at the same time.
const PARALLEL_MAX: usize = 4;
/// Claims on the composition of one recording. Each further claim means that a composing node has died; beyond the limit any node composes.
const CLAIMS_MAX: u32 = 100;

/// Content of `egress.json` in the shared store.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoredRecording {
    #[serde(serialize_with = "starling_protocol::json::serialize", deserialize_with = "crate::recording::read_egress")]
    pub egress: lk::EgressInfo,
    /// The node that wrote the file last.
    #[serde(rename = "keeper")]
    pub origin: MemberId,
}

/// Progress of this process's first scan of the shared store. Until it is complete, lists may lack recordings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FirstScan {
    Running,
    /// The scan has failed, and is repeated.
    Failed,
    /// The scan has succeeded, or there is no shared store.
    Complete,
}

/// Recordings that this node has uploaded. Saves listing the store before each upload.
#[derive(Debug, Default)]
pub(crate) struct UploadedRecordings {
    by_id: Mutex<BTreeMap<String, UploadedRecording>>,
    pub is_uploading: AtomicBool,
    pub is_scanning: AtomicBool,
}

#[derive(Clone, Debug, Default)]
struct UploadedRecording {
    /// Lengths by name.
    files: BTreeMap<String, u64>,
    /// `status` and `ended_at` in the uploaded `egress.json`.
    status: Option<(i32, i64)>,
    /// `updated_at` of the version whose files are all uploaded.
    complete_version: Option<i64>,
}

impl UploadedRecordings {
    /// Whether the store has all files of this version of a recording.
    pub(crate) fn is_complete(&self, egress: &lk::EgressInfo) -> bool {
        self.get(&egress.egress_id).is_some_and(|uploaded| uploaded.complete_version == Some(egress.updated_at))
    }

    fn get(&self, id: &str) -> Option<UploadedRecording> {
        self.by_id.lock().get(id).cloned()
    }

    fn set(&self, id: &str, uploaded: Option<UploadedRecording>) {
        let mut by_id = self.by_id.lock();
        match uploaded {
            Some(uploaded) => by_id.insert(id.into(), uploaded),
            None => by_id.remove(id),
        };
    }
}

/// Uploads new files of recordings. A recording that fails is tried again in the next round.
pub(crate) async fn upload_all(
    shared: &Dependencies,
    uploads: &UploadedRecordings,
    disk_store: &DiskStore,
    recordings: Vec<Recording>,
) {
    let upload = async |recording: Recording| {
        if let Err(error) = upload(shared, uploads, disk_store, &recording).await {
            log_failure("write", &recording.egress.egress_id, &error);
        }
    };
    stream::iter(recordings).for_each_concurrent(PARALLEL_MAX, upload).await;
}

/// Uploads the files of a recording that are longer than in the store, and then its status. The segment that a recorder still writes is
/// left out.
async fn upload(
    shared: &Dependencies,
    uploads: &UploadedRecordings,
    disk_store: &DiskStore,
    recording: &Recording,
) -> Result<(), ObjectError> {
    let Some(store) = shared.storage.shared() else { return Ok(()) };
    let egress = &recording.egress;
    let id = &recording.egress.egress_id;
    let mut uploaded = match uploads.get(id) {
        Some(uploaded) => uploaded,
        None => UploadedRecording { files: stored_files(store, id).await?, ..UploadedRecording::default() },
    };
    let disk_store = disk_store.clone();
    let folder_id = id.clone();
    let files = tokio::task::spawn_blocking(move || disk_store.files(&folder_id)).await.unwrap_or_default();
    for RecordingFile { name, path, length } in files {
        let is_open = recording.has_recorder && path.extension().is_some_and(|extension| extension == "part");
        // The store keeps the first composed file, and the longest version of each segment.
        let is_stored = uploaded.files.get(&name).is_some_and(|stored| name == RESULT || *stored >= length);
        if is_open || is_stored {
            continue;
        }

        let count = |bytes| metrics::counter!("starling_storage_copied_bytes_total").increment(bytes);
        store.upload(&file_key(id, &name))?.finish_with_file(&path, count).await?;
        uploaded.files.insert(name, length);
        uploads.set(id, Some(uploaded.clone()));
    }

    let status = (egress.status, egress.ended_at);
    if recording.stage != Stage::MovedAway && uploaded.status != Some(status) {
        let stored = StoredRecording { egress: egress.clone(), origin: shared.me.clone() };
        let json = serde_json::to_vec_pretty(&stored).unwrap_or_default();
        store.replace(&status_key(id), json.into()).await?;
        uploaded.status = Some(status);
    }

    uploaded.complete_version = (!recording.has_recorder).then_some(egress.updated_at);
    uploads.set(id, Some(uploaded));
    Ok(())
}

/// Names and lengths of a recording's objects.
async fn stored_files(store: &Store, id: &str) -> Result<BTreeMap<String, u64>, ObjectError> {
    let found = store.list(&format!("{RECORDINGS}/{id}")).await?;
    let name = |key: &str| key.rsplit('/').next().unwrap_or_default().to_owned();
    Ok(found.into_iter().map(|object| (name(&object.key), object.bytes)).collect())
}

/// Key of a segment or of the composed file.
fn file_key(id: &str, name: &str) -> String {
    if name == RESULT { format!("{RECORDINGS}/{id}/{RESULT}") } else { format!("{RECORDINGS}/{id}/raw/{name}") }
}

/// Reads all recordings in the store, except those in `ended`. `None` if the store lists nothing or lets nothing be read; single
/// failures leave a recording to the next scan.
pub(crate) async fn find_recordings(shared: &Dependencies, ended: &BTreeSet<String>) -> Option<Vec<StoredRecording>> {
    let Some(store) = shared.storage.shared() else { return Some(Vec::new()) };
    let ids = store.list_folders(RECORDINGS).await.inspect_err(|error| log_failure("list", RECORDINGS, error)).ok()?;
    let is_settled = |id: &str| shared.objects.catalog().get(id).is_some_and(|entry| entry.is_settled);
    let read = ids.into_iter().filter(|id| !ended.contains(id) && !is_settled(id)).map(|id| async move {
        let found = store.read_all(&status_key(&id)).await.inspect_err(|error| log_failure("read", &id, error))?;
        let stored = found.and_then(|(bytes, _)| serde_json::from_slice::<StoredRecording>(&bytes).ok());
        Ok::<_, ObjectError>(stored.filter(|it| it.egress.egress_id == id))
    });

    let results: Vec<_> = stream::iter(read).buffer_unordered(PARALLEL_MAX).collect().await;
    let is_readable = results.is_empty() || results.iter().any(Result::is_ok);
    is_readable.then(|| results.into_iter().flatten().flatten().collect())
}

/// Reads a part of a composed file, beginning at byte `from`.
pub(crate) async fn read_result(shared: &Dependencies, id: &str, from: u64) -> Option<ObjectPart> {
    let store = shared.storage.shared()?;
    if !starling_runtime::ids::is_sid(id, "EG_") {
        return None;
    }
    let part = store.read(&file_key(id, RESULT), from, PART_BYTES_MAX).await;
    part.inspect_err(|error| log_failure("read", id, error)).ok().flatten()
}

/// Fetches every segment that is longer in the shared store than in the folder `segments`, which has the given lengths.
pub(crate) async fn fetch_missing_segments(
    shared: &Dependencies,
    id: &str,
    segments: &Path,
    lengths: &BTreeMap<SegmentName, u64>,
) -> std::io::Result<()> {
    let Some(store) = shared.storage.shared() else { return Ok(()) };
    let stored = stored_files(store, id).await;
    let stored = stored.inspect_err(|error| log_failure("list", id, error)).unwrap_or_default();
    for (name, length) in stored {
        let Ok(segment) = name.parse::<SegmentName>() else { continue };
        if lengths.get(&segment).is_some_and(|ours| *ours >= length) {
            continue;
        }
        if let Some((bytes, _)) = store.read_all(&file_key(id, &name)).await? {
            write_segment(segments, &name, bytes.into()).await?;
        }
    }

    Ok(())
}

/// Deletes a recording from the shared store, or only its segments. Returns whether they are gone.
pub(crate) async fn delete(
    shared: &Dependencies,
    uploads: &UploadedRecordings,
    disk_store: &DiskStore,
    id: &str,
    is_capture_only: bool,
) -> bool {
    let Some(store) = shared.storage.shared() else { return true };
    if !is_capture_only {
        uploads.set(id, None);
        let entry = Entry::of_recording(&lk::EgressInfo { egress_id: id.into(), ..Default::default() });
        return shared.objects.remove_from_bucket(&entry).await.is_ok();
    }

    let deleted = store.delete_folder(&format!("{RECORDINGS}/{id}/raw")).await;
    if deleted.is_ok() {
        shared.objects.settle(id).await;
        uploads.set(id, None);
    }

    if matches!(store.length(&file_key(id, RESULT)).await, Ok(Some(_))) {
        // All nodes read the composed file from the store, so the disk does not need it.
        let disk_store = disk_store.clone();
        let id = id.to_owned();
        let _ = tokio::task::spawn_blocking(move || disk_store.delete_result(&id)).await;
    }

    deleted.inspect_err(|error| log_failure("delete", id, error)).is_ok()
}

/// Claims the composition of a recording for this node. Returns the living node that has claimed it before. Without a store that creates
/// objects atomically there are no claims, and the cluster decides which node composes.
pub(crate) async fn claim_composition(shared: &Dependencies, id: &str) -> Option<MemberId> {
    let store = shared.storage.with_atomic_create()?;
    let is_alive = |member: &MemberId| shared.reach.get().loss(&COMPOSITIONS, member).is_none();
    let claimed = claim(store, id, &shared.me, is_alive).await;
    claimed.inspect_err(|error| log_failure("write", id, error)).ok().flatten()
}

/// Creates the next free claim. The latest claim counts as long as its node is alive.
async fn claim(
    store: &Store,
    id: &str,
    me: &MemberId,
    is_alive: impl Fn(&MemberId) -> bool,
) -> Result<Option<MemberId>, ObjectError> {
    let key = |number: u32| format!("{RECORDINGS}/{id}/claims/{number}");
    let listed = store.list(&format!("{RECORDINGS}/{id}/claims")).await?;
    let numbers = listed.iter().filter_map(|claim| claim.key.rsplit('/').next()?.parse::<u32>().ok());

    let mut number = numbers.max().unwrap_or(1);
    while number <= CLAIMS_MAX {
        if store.create(&key(number), serde_json::to_vec(me).unwrap_or_default().into()).await? {
            return Ok(None);
        }

        let claimant = store.read_all(&key(number)).await?;
        let claimant = claimant.and_then(|(bytes, _)| serde_json::from_slice::<MemberId>(&bytes).ok());
        match claimant {
            // A previous process of this node, or this one.
            Some(claimant) if claimant.node_id == me.node_id => return Ok(None),
            Some(claimant) if is_alive(&claimant) => return Ok(Some(claimant)),
            _ => number += 1,
        }
    }

    Ok(None)
}

#[cfg(test)]
mod tests {
    use crate::state::tests::member;
    use crate::store::shared::*;

    #[tokio::test]
    async fn one_node_claims_a_composition_until_it_dies() {
        let store = Store::in_memory();
        let nodes: Vec<MemberId> = (0..8).map(|number| member(&format!("ND_{number}"))).collect();
        let race = async |dead: &[MemberId]| {
            let claims = nodes.iter().map(|me| claim(&store, "EG_a", me, |claimant| !dead.contains(claimant)));
            let claimants = futures_util::future::join_all(claims).await.into_iter().map(Result::unwrap);
            let claimants: Vec<Option<MemberId>> = claimants.collect();
            let results = nodes.iter().zip(&claimants);
            let winners: Vec<_> = results.filter(|(_, other)| other.is_none()).map(|(me, _)| me.clone()).collect();
            let [winner] = &winners[..] else { panic!("{winners:?} have claimed one recording") };
            assert!(claimants.iter().flatten().all(|claimant| claimant == winner));
            winner.clone()
        };

        let first = race(&[]).await;
        assert_eq!(race(&[]).await, first, "the first claim stays");
        let other = nodes.iter().find(|node| **node != first).unwrap();
        let second = claim(&store, "EG_a", other, |claimant| *claimant != first);
        assert_eq!(second.await.unwrap(), None, "the first node is dead");
    }
}
