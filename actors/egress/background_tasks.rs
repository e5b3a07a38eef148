//! Work of the egress service that takes long: each function starts a task, which sends its result to the service as a message.
//! Sending the message fails only while the node stops, when the result is no longer needed.

use crate::assist::Exchange;
use crate::composition::compose::compose_recording;
use crate::composition::delivery::deliver;
use crate::message::{EgressEvent, EgressMessage};
use crate::nodes::calls::{confirms, latest_status};
use crate::nodes::fetch_segments::fetch_missing_segments;
use crate::nodes::replication;
use crate::nodes::selection::replica_nodes;
use crate::nodes::wire::HasRecording;
use crate::recording::{Recording, Stage};
use crate::service::EgressService;
use crate::state::deliveries::{Delivered, DeliveryFailure};
use crate::store::disk::DiskStore;
use crate::store::shared;
use crate::store::shared::FirstScan;
use ractor::ActorRef;
use starling_cluster::member::MemberId;
use starling_jobs::policy::CAPTURES;
use starling_protocol::livekit::EgressStatus;
use starling_recording::compose::Progress;
use starling_runtime::blob::Blob;
use starling_runtime::node_calls::{call_living_node, other_nodes};
use starling_runtime::service::{Confirmation, Request};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Pause before a failed first scan of the shared store is repeated.
const FIRST_SCAN_RETRY: Duration = Duration::from_secs(5);

impl EgressService {
    /// Fetches missing segments, and composes the recording.
    pub(crate) fn compose(&self, id: String, myself: ActorRef<EgressMessage>) {
        let (Some(disk_store), Some(recording)) = (self.disk_store.clone(), self.state.recordings().get(&id)) else {
            return;
        };

        let Some(assistant) = self.assistant.clone() else { return };
        let shared = Arc::clone(&self.shared);
        let delivery = Arc::clone(&self.delivery);
        let egress = recording.egress.clone();
        tokio::spawn(async move {
            if let Some(by) = shared::claim_composition(&shared, &id).await {
                let _ = myself.cast(EgressMessage::Event(EgressEvent::CompositionClaimed { id, by }));
                return;
            }

            if let Some(folder) = disk_store.folder(&id)
                && let Err(error) = fetch_missing_segments(&shared, &id, &folder).await
            {
                let result = Err(format!("a segment could not be fetched: {error}"));
                let _ = myself.cast(EgressMessage::Event(EgressEvent::Composed { id, result }));
                return;
            }

            let service = myself.clone();
            let recording_id = id.clone();
            let progress = move |Progress { share, took, .. }: Progress| {
                if took.is_none() {
                    metrics::counter!("starling_recordings_parts_reused_total").increment(1);
                }
                let id = recording_id.clone();
                let _ = service.cast(EgressMessage::Event(EgressEvent::CompositionProgress { id, share, took }));
            };

            let exchange = Exchange::start(shared, assistant, egress.clone()).await;
            let compose = move || compose_recording(&disk_store, &delivery, &egress, &*exchange, progress);
            let composed = tokio::task::spawn_blocking(compose).await;
            let result = composed.unwrap_or_else(|error| Err(error.to_string()));
            let _ = myself.cast(EgressMessage::Event(EgressEvent::Composed { id, result }));
        });
    }

    /// Makes one attempt to upload the files of a recording.
    pub(crate) fn deliver(&self, id: String, myself: ActorRef<EgressMessage>) {
        let folder = self.disk_store.as_ref().and_then(|disk_store| disk_store.folder(&id));
        let Some((folder, recording)) = folder.zip(self.state.recordings().get(&id)) else { return };
        let paths = recording.delivery.as_ref().map(|delivery| delivery.paths.clone()).unwrap_or_default();
        let config = Arc::clone(&self.delivery);
        let egress = recording.egress.clone();

        tokio::spawn(async move {
            let attempt = tokio::spawn(async move { deliver(&config, &folder, egress, &paths).await });
            // A library's panic must not leave the recording waiting.
            let failure = Some(DeliveryFailure::Refused("the upload has crashed".into()));
            let result = attempt.await.unwrap_or(Delivered { failure, ..Delivered::default() });
            if let Some(DeliveryFailure::Refused(error) | DeliveryFailure::Unavailable(error)) = &result.failure {
                tracing::warn!(recording = id, error, "recording not uploaded");
            }
            let _ = myself.cast(EgressMessage::Event(EgressEvent::Delivered { id, result }));
        });
    }

    /// Replicates one recording after the other, unless the previous round is still running.
    pub(crate) fn replicate(&mut self, myself: &ActorRef<EgressMessage>) {
        if self.state.recordings().is_empty() {
            return;
        }

        let has_others = !replica_nodes(&self.shared.reach.get(), &"".into()).is_empty();
        let unreplicated = if has_others { self.state.unreplicated() } else { Vec::new() };
        let disk_store = if !unreplicated.is_empty() && !self.is_replicating { self.disk_store.clone() } else { None };
        let Some(disk_store) = disk_store else { return };

        self.is_replicating = true;
        let shared = Arc::clone(&self.shared);
        let myself = myself.clone();
        tokio::spawn(async move {
            let mut complete = Vec::new();
            for egress in unreplicated {
                if let Some(node) = replication::replicate(&shared, &disk_store, &egress).await {
                    complete.push((egress.egress_id, egress.updated_at, node));
                }
            }
            let _ = myself.cast(EgressMessage::Event(EgressEvent::Replicated { complete }));
        });
    }

    /// Uploads new files of this node's recordings to the shared store, unless the previous task is still running.
    pub(crate) fn upload_to_shared_store(&self) {
        let (Some(disk_store), Some(_)) = (self.disk_store.clone(), self.shared.storage.shared()) else { return };
        let uploads = &self.uploads;
        let recordings = self.state.recordings().values();
        let incomplete = recordings.filter(|it| it.stage != Stage::Replica && !uploads.is_complete(&it.egress));
        let incomplete: Vec<Recording> = incomplete.cloned().collect();
        if incomplete.is_empty() || uploads.is_uploading.swap(true, Ordering::AcqRel) {
            return;
        }

        let shared = Arc::clone(&self.shared);
        let uploads = Arc::clone(uploads);
        tokio::spawn(async move {
            shared::upload_all(&shared, &uploads, &disk_store, incomplete).await;
            uploads.is_uploading.store(false, Ordering::Release);
        });
    }

    /// Logs the finished recordings that the shared store lacks, so that an operator keeps the disk of a node that stops.
    pub(crate) fn warn_of_missing_uploads(&self) {
        let is_missing = |it: &&Recording| it.stage == Stage::Done && !self.uploads.is_complete(&it.egress);
        let count = self.state.recordings().values().filter(is_missing).count();
        if count > 0 && self.disk_store.is_some() && self.shared.storage.shared().is_some() {
            tracing::warn!(count, "recordings are not in the bucket yet; keep the data directory until the next start");
        }
    }

    /// Reads the recordings in the shared store that this node does not have as ended.
    pub(crate) fn scan_shared_store(&self, myself: ActorRef<EgressMessage>) {
        let uploads = &self.uploads;
        if self.shared.storage.shared().is_none() || uploads.is_scanning.swap(true, Ordering::AcqRel) {
            return;
        }

        let recordings = self.state.recordings().iter();
        let ended = recordings.filter(|(_, it)| it.egress.status() >= EgressStatus::EgressComplete);
        let ended: BTreeSet<String> = ended.map(|(id, _)| id.clone()).collect();
        let shared = Arc::clone(&self.shared);
        let uploads = Arc::clone(uploads);
        let first_scan = self.first_scan.clone();

        tokio::spawn(async move {
            shared.objects.loaded().await;
            let mut found = shared::find_recordings(&shared, &ended).await;
            while found.is_none() && *first_scan.borrow() != FirstScan::Complete && !first_scan.is_closed() {
                first_scan.send_replace(FirstScan::Failed);
                tokio::time::sleep(FIRST_SCAN_RETRY).await;
                found = shared::find_recordings(&shared, &ended).await;
            }

            uploads.is_scanning.store(false, Ordering::Release);
            let Some(found) = found else { return };

            // Only one node continues the recordings that no living node has.
            let is_leader = shared.reach.get().is_first(&CAPTURES, "");
            let _ = myself.cast(EgressMessage::Event(EgressEvent::SharedStoreScanned { found, is_leader }));
        });
    }

    /// Sends a request with a recording's status to another node. `event` turns whether the node has confirmed it into an event for this
    /// service.
    pub(crate) fn send_recording<R: Request<Answer = Confirmation>>(
        &self,
        id: String,
        to: MemberId,
        myself: &ActorRef<EgressMessage>,
        request: fn(Blob) -> R,
        event: fn(String, MemberId, bool) -> Option<EgressEvent>,
    ) {
        let Some(recording) = self.state.recordings().get(&id) else { return };
        let egress = Blob::of(&recording.egress);
        let shared = Arc::clone(&self.shared);
        let myself = myself.clone();
        tokio::spawn(async move {
            let is_done = confirms(&shared, &to, request(egress)).await;
            if let Some(event) = event(id, to, is_done) {
                let _ = myself.cast(EgressMessage::Event(event));
            }
        });
    }

    /// Measures the disk usage of recordings, if it is limited.
    pub(crate) fn measure_disk_usage(&self, myself: ActorRef<EgressMessage>) {
        let Some(disk_store) = self.disk_store.clone() else { return };
        let has_limit = self.retention.bytes > 0;
        tokio::task::spawn_blocking(move || {
            let disk_usage = if has_limit { disk_store.disk_usage() } else { BTreeMap::new() };
            let _ = myself.cast(EgressMessage::Event(EgressEvent::DiskUsageMeasured { disk_usage }));
        });
    }

    /// Deletes a recording, or only its segments, from the disk and the shared store. Files that cannot be deleted from the disk stay until
    /// the node's next process tries again; for the shared store, the next round of the retention does.
    pub(crate) fn delete_files(&self, id: String, is_capture_only: bool, myself: ActorRef<EgressMessage>) {
        if is_capture_only
            && self.captions.is_some()
            && self.shared.objects.catalog().pending_transcripts().contains(&*id)
        {
            // The transcript needs the segments.
            return drop(myself.cast(EgressMessage::Event(EgressEvent::CaptureDeleted { id, is_done: false })));
        }

        let Some(disk_store) = self.disk_store.clone() else { return };
        let shared = Arc::clone(&self.shared);
        let uploads = Arc::clone(&self.uploads);
        tokio::spawn(async move {
            let disk = disk_store.clone();
            let folder_id = id.clone();
            let delete = if is_capture_only { DiskStore::delete_capture } else { DiskStore::delete };
            match tokio::task::spawn_blocking(move || delete(&disk, &folder_id)).await {
                Ok(Ok(())) if is_capture_only => tracing::info!(recording = id, "capture of a recording deleted"),
                Ok(Ok(())) => tracing::info!(recording = id, "recording deleted"),
                Ok(Err(error)) => tracing::warn!(recording = id, %error, "recording not deleted"),
                Err(error) => tracing::error!(recording = id, %error, "recording not deleted"),
            }

            let is_done = shared::delete(&shared, &uploads, &disk_store, &id, is_capture_only).await;
            if is_capture_only {
                let _ = myself.cast(EgressMessage::Event(EgressEvent::CaptureDeleted { id, is_done }));
            }
        });
    }

    /// Measures round-trip times of participants. The composer needs them to align the participants' clocks.
    pub(crate) fn measure_round_trips(&self, myself: ActorRef<EgressMessage>) {
        if self.recorders.is_empty() {
            return;
        }
        let shared = Arc::clone(&self.shared);
        tokio::spawn(async move {
            let measured = Arc::new(shared.rooms.round_trips().await);
            let _ = myself.cast(EgressMessage::Event(EgressEvent::RoundTrips { measured }));
        });
    }

    /// Asks the other nodes for the latest status of a recording.
    pub(crate) fn request_status(&self, id: String, myself: ActorRef<EgressMessage>) {
        let shared = Arc::clone(&self.shared);
        tokio::spawn(async move {
            let egress = latest_status(&shared, &id).await.map(Box::new);
            let _ = myself.cast(EgressMessage::Event(EgressEvent::StatusReceived { id, egress }));
        });
    }

    /// Asks the other nodes whether one of them has continued a recording.
    pub(crate) fn search_nodes(&self, id: String, myself: ActorRef<EgressMessage>) {
        let shared = Arc::clone(&self.shared);
        tokio::spawn(async move {
            let mut is_elsewhere = false;
            for member in other_nodes(&*shared.cluster) {
                let answer = call_living_node(&*shared.cluster, &member, &HasRecording { id: id.clone() }).await;
                // A living node that does not answer may have it.
                is_elsewhere |= !matches!(answer, Ok(None | Some(Confirmation::No)));
            }
            let _ = myself.cast(EgressMessage::Event(EgressEvent::SearchFinished { id, is_elsewhere }));
        });
    }
}
