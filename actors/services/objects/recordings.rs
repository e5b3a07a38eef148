//! Recordings that have ended. The egress service writes their files, and hands them over here.

use crate::entry::{BUCKET, Content, CopyState, Description, Entry, Person, TranscriptJob};
use crate::keys::{Kind, recording_key, status_key};
use crate::own_copies::{Depth, checksum};
use crate::service::{Objects, now_ms};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;
use starling_protocol::livekit::{EgressInfo, EgressStatus};
use starling_runtime::blob::Blob;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock::millis;
use starling_storage::{ObjectError, Store, failure};
use std::time::Duration;

/// Versions order the results of two attempts by completion, then by length, and last by time in milliseconds. So the partial file of
/// a node that was cut off never replaces the whole one.
const COMPLETE_VERSIONS: i64 = 1 << 62;
const VERSIONS_PER_SECOND: i64 = 1 << 42;
const JUST_ENDED_MS: u64 = 24 * 3_600_000;

/// A recording for the catalog.
#[derive(Clone, Debug, Default)]
pub struct EndedRecording {
    /// Its status, without secrets.
    pub info: EgressInfo,
    /// The people in it, if they are known.
    pub people: Vec<Person>,
    /// This process has composed the file, which replaces that of any earlier composition.
    pub is_new_file: bool,
    /// The retention does not apply, because an upload has yet to be retried.
    pub is_kept: bool,
    /// The file gets a transcript, if it is new to the catalog.
    pub is_transcribed: bool,
    /// Time for which the recording stays because an application's own bucket has it; zero if only the retention applies.
    pub delivered_keep: Duration,
}

impl Entry {
    /// The entry of a recording, without its file.
    #[must_use]
    pub fn of_recording(info: &EgressInfo) -> Self {
        let updated_ms = info.updated_at / 1_000_000;
        let about = Description {
            version: length_version(info)
                + updated_ms.clamp(0, VERSIONS_PER_SECOND - 1)
                + if info.status() == EgressStatus::EgressComplete { COMPLETE_VERSIONS } else { 0 },
            time_ms: info.started_at / 1_000_000,
            kept_since_ms: updated_ms,
            room: info.room_name.as_str().into(),
            egress: BASE64_STANDARD.encode(Blob::of(info).bytes()),
            ..Description::default()
        };
        Self::new(recording_key(&info.egress_id), about)
    }

    /// The status of a recording.
    #[must_use]
    pub fn egress(&self) -> Option<EgressInfo> {
        let bytes = BASE64_STANDARD.decode(&self.about.egress).ok().filter(|bytes| !bytes.is_empty())?;
        let mut info: EgressInfo = Blob::from(bytes).read().ok()?;
        if let Some((file, content)) = info.file_results.first_mut().zip(self.content) {
            file.size = content.bytes.cast_signed();
        }
        Some(info)
    }
}

impl Objects {
    /// Adds recordings to the catalog, and claims the files that this node or the bucket has.
    ///
    /// # Errors
    /// If the storage fails. The call can be repeated.
    pub async fn add_recordings(&self, recordings: Vec<EndedRecording>) -> Result<(), Unavailable> {
        self.complete().await?;
        let mut changed = Vec::new();
        let mut result = Ok(());
        for recording in recordings {
            let id = recording.info.egress_id.clone();
            let _lock = self.lock(&id).await;
            let before = self.entry(&id);
            result = result.and(self.add_recording(recording).await);
            changed.extend((self.entry(&id) != before).then_some(id));
        }

        self.needs_copies.notify_one();
        self.announce(&changed).await;
        result.and(self.store_catalog().await)
    }

    async fn add_recording(
        &self,
        EndedRecording { info, people, is_new_file, is_kept, is_transcribed, delivered_keep }: EndedRecording,
    ) -> Result<(), Unavailable> {
        let id = &info.egress_id;
        let mut entry = Entry { people, ..Entry::of_recording(&info) };
        entry.delivered_keep_ms.0 = millis(delivered_keep);
        let known = self.entry(id).unwrap_or_default();
        let failed = |error| failure("read", id, &error);

        if is_kept {
            entry.about.kept_since_ms = i64::MAX;
        } else if entry.about.kept_since_ms.abs_diff(now_ms()) < JUST_ENDED_MS {
            // The clock that has dated it may be behind.
            entry.about.kept_since_ms += self.clock_lag_ms();
        }

        let size = info.file_results.first().map(|file| file.size.unsigned_abs()).filter(|size| *size > 0);
        entry.content = known.content.max(size.map(|bytes| Content {
            version: length_version(&info),
            bytes,
            ..Content::default()
        }));

        if let Some(disk) = self.disk(Kind::Recording)
            && is_new_file
            && let Some((bytes, checksum)) = checksum(disk, &entry.key).await.map_err(failed)?
            && Some(bytes) == size
            && known.content.is_none_or(|it| it.checksum != Some(checksum))
        {
            let version = length_version(&info)
                + now_ms().max(known.content.map_or(0, |it| it.version % VERSIONS_PER_SECOND + 1));
            entry.content = Some(Content { version, bytes, checksum: Some(checksum), erasures: 0 });
            self.verified.lock().remove(id);
        }

        if is_transcribed && size.is_some() && (is_new_file || known.content.is_none()) {
            entry.transcript = Some(TranscriptJob::after(None));
        }

        if let Some(bucket) = self.storage.shared()
            && entry.content.is_some()
            && !known.is_held_by(BUCKET)
            && bucket.length(&entry.key).await.map_err(failed)? == Some(entry.bytes())
        {
            entry = Entry { claims: known.claims, ..entry }.claimed(BUCKET, CopyState::Accepted, now_ms());
        }

        self.apply(entry);
        self.check(self.entry(id).unwrap_or_default(), Depth::Length).await
    }

    /// Adds tombstones for recordings that an older version has deleted, each with the time of its deletion.
    pub async fn add_deleted_recordings(&self, deleted: Vec<(String, i64)>) {
        let new = deleted.into_iter().filter(|(id, _)| !self.catalog().is_deleted(id));
        let tombstones =
            new.map(|(id, at_ms)| Entry::new(recording_key(&id), Description::default()).deleted(at_ms.max(1)));
        let tombstones: Vec<Entry> = tombstones.collect();
        if !tombstones.is_empty() {
            self.registry.publish_all(&tombstones).await;
        }
    }

    /// Records that the segments of a recording have left the bucket.
    pub async fn settle(&self, id: &str) {
        if let Some(entry) = self.entry(id).filter(|it| !it.is_settled && self.storage.shared().is_some()) {
            self.registry.publish(Entry { is_settled: true, ..entry }).await;
        }
    }

    /// Has the repair look at a file that was written from outside.
    pub fn file_changed(&self, id: &str) {
        self.catalog().set_unchecked(id);
    }

    /// Puts a status beside a recording's file, unless there is one. It has the fields for a disk and for a bucket.
    pub(crate) async fn write_status(&self, store: &Store, entry: &Entry) -> Result<(), ObjectError> {
        let key = status_key(&entry.id);
        let info = entry.egress().unwrap_or_default();
        if store.length(&key).await?.is_some() {
            return Ok(());
        }
        let info = starling_protocol::json::serialize(&info, serde_json::value::Serializer).unwrap_or_default();
        store.replace(&key, json!({ "stage": "copy", "egress": info, "keeper": self.me }).to_string().into()).await
    }
}

fn length_version(info: &EgressInfo) -> i64 {
    let length_s = info.file_results.first().map_or(0, |file| file.duration / 1_000_000_000);
    length_s.clamp(0, COMPLETE_VERSIONS / VERSIONS_PER_SECOND - 1) * VERSIONS_PER_SECOND
}
