//! The exchange between the egress service and the catalog of objects.

use crate::composition::attachments::attach;
use crate::message::{EgressEvent, EgressMessage};
use crate::recording::{Recording, Stage, final_status, is_final};
use crate::service::{EgressService, now_ns};
use crate::store::disk::{DiskStore, DiskUsage};
use ractor::ActorRef;
use starling_objects::{EndedRecording, Objects, Person};
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit::{EgressInfo, EgressStatus};
use starling_room_logic::{Plan, hide_secrets};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinError, spawn_blocking};

/// Recordings that go into the catalog together.
const BATCH_MAX: usize = 2_000;
/// Age up to which a recording that enters the catalog counts as new. An upgrade must neither send a whole archive to the transcription
/// endpoint, nor delete the copies of earlier deliveries.
const NEW_AGE_NS: i64 = 600_000_000_000;

/// Reads the recordings that the service needs at once. Archived ones that still have segments follow as an event, so that the time of
/// a start does not grow with the archive.
pub(crate) async fn load(
    objects: Arc<Objects>,
    disk: DiskStore,
    myself: ActorRef<EgressMessage>,
) -> Result<Vec<Recording>, JoinError> {
    objects.loaded().await;
    objects.add_deleted_recordings(disk.deleted_by_older_version()).await;
    spawn_blocking(move || {
        let (archived, open): (Vec<_>, Vec<_>) =
            disk.ids().into_iter().partition(|id| final_status(&objects, id).is_some());
        let recordings = open.iter().filter_map(|id| disk.load(id)).collect();
        tokio::spawn(async move {
            objects.yield_to_start().await;
            spawn_blocking(move || {
                let recordings =
                    archived.iter().filter(|id| disk.has_capture(id)).filter_map(|id| disk.load(id)).collect();
                let _ = myself.cast(EgressMessage::Event(EgressEvent::ArchivedLoaded { recordings }));
            });
        });

        recordings
    })
    .await
}

impl EgressService {
    /// Applies the deletions and final statuses of the catalog.
    pub(crate) fn follow_catalog(&mut self) {
        let objects = &self.shared.objects;
        let recordings = self.state.recordings();
        let open = recordings.iter().filter(|(_, it)| it.is_idle() && !is_final(&it.egress));
        let ended: Vec<_> = open.filter_map(|(id, _)| final_status(objects, id)).collect();
        let deleted: Vec<_> = recordings.keys().filter(|id| objects.catalog().is_deleted(id)).cloned().collect();

        for info in ended {
            self.state.status_received(&info.egress_id.clone(), Some(info));
        }
        for id in deleted {
            self.state.delete(&id);
        }
    }

    /// Hands over the recordings that have ended, unless the previous task is still running.
    pub(crate) fn archive(&mut self, myself: &ActorRef<EgressMessage>) {
        if self.is_archiving {
            return;
        }

        let uploads = self.disk_store.is_some() && self.shared.storage.shared().is_some();
        let is_ready = |it: &&Recording| {
            it.awaits_archive() && (!uploads || it.stage == Stage::Replica || self.uploads.is_complete(&it.egress))
        };
        let ended: Vec<Recording> =
            self.state.recordings().values().filter(is_ready).take(BATCH_MAX).cloned().collect();
        if ended.is_empty() {
            return;
        }

        self.is_archiving = true;
        let transcribes = self.captions.is_some();
        let capture_keep = self.retention.capture;
        let objects = Arc::clone(&self.shared.objects);
        let disk = self.disk_store.clone();
        let myself = myself.clone();

        tokio::spawn(async move {
            let files = disk.clone();
            let described = spawn_blocking(move || {
                Vec::from_iter(ended.into_iter().map(|it| describe(it, files.as_ref(), transcribes, capture_keep)))
            });
            let ended = described.await.unwrap_or_default();

            // First, because an application stores the list that it gets once the recording is in the catalog.
            if let Some(disk) = &disk {
                for recording in &ended {
                    attach(&objects, disk, recording).await;
                }
            }

            let versions = ended.iter().map(|it| (it.info.egress_id.clone(), it.info.updated_at)).collect();
            // A failure is logged, and the next tick tries again.
            let versions = objects.add_recordings(ended).await.map_or(Vec::new(), |()| versions);
            let _ = myself.cast(EgressMessage::Event(EgressEvent::Archived { versions }));
        });
    }

    /// Gives up this node's copies of the oldest recordings, until `excess` bytes are free.
    pub(crate) fn free_space(&self, mut excess: u64, usage: &BTreeMap<String, DiskUsage>) {
        if excess == 0 {
            return;
        }

        let objects = Arc::clone(&self.shared.objects);
        let mut expired = Vec::new();
        let is_free = |id: &&String| self.state.recordings().get(*id).is_none_or(|it| it.is_idle() && it.is_over());
        let dated = |id| Some((objects.catalog().get(id)?.about.kept_since_ms, id));
        let mut oldest: Vec<_> =
            usage.keys().filter(is_free).map(String::as_str).filter_map(dated).filter(|it| it.0 < i64::MAX).collect();
        oldest.sort_unstable();

        for (_, id) in oldest {
            expired.extend((excess > 0).then(|| id.to_owned()));
            excess = excess.saturating_sub(usage[id].result);
        }
        tokio::spawn(async move { objects.give_up(&expired).await });
    }
}

fn describe(
    recording: Recording,
    disk: Option<&DiskStore>,
    transcribes: bool,
    capture_keep: Duration,
) -> EndedRecording {
    let is_kept = recording.is_undelivered();
    let is_new_file = recording.has_new_file;
    let mut info = recording.egress;
    let is_new = is_new_file || now_ns() - info.updated_at < NEW_AGE_NS;
    let delivered_keep = if is_new && is_in_own_bucket(&info) { capture_keep } else { Duration::ZERO };

    hide_secrets(&mut info);
    let participants = disk.and_then(|disk| disk.manifest(&info.egress_id)).into_iter().flat_map(|it| it.participants);
    let people = participants
        .flat_map(|it| [Person::with_identity(ParticipantIdentity::from_ref(&it.identity)), Person::named(&it.name)])
        .collect();
    EndedRecording { info, people, is_new_file, is_kept, is_transcribed: transcribes && is_new, delivered_keep }
}

/// Whether the file that the cluster keeps has reached a bucket that the request names.
fn is_in_own_bucket(info: &EgressInfo) -> bool {
    let names_bucket = |plan: Plan| plan.files.first().is_some_and(|file| file.bucket.is_some());
    info.status() == EgressStatus::EgressComplete && Plan::of_request(info.request.as_ref()).is_ok_and(names_bucket)
}
