//! Takes pending transcripts from the catalog, one at a time. A node first marks a job as its own, and then asks the others whether one
//! of them has it. Only a partition lets two nodes run the same job, which costs requests but no text.

use super::endpoint::Endpoint;
use super::job;
use crate::dependencies::Dependencies;
use crate::live::transcoders;
use crate::nodes::calls::confirms;
use crate::nodes::wire::IsTranscribing;
use crate::store::disk::DiskStore;
use futures_util::FutureExt;
use futures_util::future::join_all;
use parking_lot::Mutex;
use starling_cluster::member::MemberId;
use starling_jobs::policy::TRANSCRIPTS;
use starling_jobs::{Effect, Job, Jobs, Owner};
use starling_objects::{TranscriptJob, TranscriptState};
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_runtime::node_calls::call_all;
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

const ROUND: Duration = Duration::from_millis(500);
/// Time between two checks that another node still has a job.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Time for which the other nodes leave a job to the one that has composed the recording.
const COMPOSER_LEAD: Duration = Duration::from_secs(1);
/// Pause after a failure of the storage.
const FAILURE_PAUSE: Duration = Duration::from_secs(60);

/// The recording that this node transcribes, or is about to.
pub(crate) type Claim = Arc<Mutex<Option<String>>>;

/// This node's information about a pending transcript.
#[derive(Debug)]
struct Pending {
    seen_at: Instant,
    /// This node has composed the recording, and so has all segments.
    has_tracks: bool,
    /// The node that had the job at the last question.
    worker: Option<MemberId>,
    /// The time of the next question to that node, or the end of a pause after a failure.
    next_at: Instant,
}

impl Pending {
    fn job<'a>(&'a self, id: &'a str) -> Job<'a> {
        let owner = self.worker.as_ref().map_or(Owner::Nobody, |member| Owner::Claim { epoch: 0, member });
        let wait = if self.has_tracks { Duration::ZERO } else { COMPOSER_LEAD };
        Job { wait, is_local: self.has_tracks, ..Job::new(id, owner) }
    }

    fn set_worker(&mut self, worker: Option<MemberId>) {
        // At random, so that two nodes which have yielded to each other do not collide again.
        let pause = CHECK_INTERVAL.mul_f64(rand::random_range(0.5..1.5));
        self.next_at = clock::now() + if worker.is_some() { pause } else { Duration::ZERO };
        self.worker = worker;
    }
}

#[derive(Debug)]
pub(crate) struct Queue {
    pub endpoint: Arc<Endpoint>,
    pub disk: DiskStore,
    pub claim: Claim,
}

impl Queue {
    /// Runs as long as the node.
    pub(crate) async fn run(self, shared: Weak<Dependencies>) {
        self.clear_folder().await;
        let mut jobs = Jobs::new(TRANSCRIPTS);
        let mut pending = BTreeMap::new();
        loop {
            tokio::time::sleep(ROUND).await;
            let Some(shared) = shared.upgrade() else { return };
            self.read_catalog(&shared, &mut pending);

            let reach = shared.reach.get();
            let mut listed =
                Vec::from_iter(pending.iter().filter(|(_, it)| it.worker.is_some() || it.next_at <= reach.now()));
            listed.sort_by_key(|(_, it)| (!it.has_tracks, it.seen_at));
            let effects = jobs.update(&reach, listed.into_iter().map(|(id, it)| it.job(id)));

            if let Some(id) = effects.into_iter().find_map(Effect::started)
                && let Some(job) = pending.get_mut(&id)
                && self.disk.is_writable()
            {
                *self.claim.lock() = Some(id.clone());
                self.attempt(&shared, &id, job).await;
                *self.claim.lock() = None;
            } else if reach.is_candidate(&TRANSCRIPTS, reach.me()) {
                check_workers(&shared, &mut pending).await;
            }
        }
    }

    fn read_catalog(&self, shared: &Dependencies, pending: &mut BTreeMap<String, Pending>) {
        let ids = shared.objects.catalog().pending_transcripts().clone();
        pending.retain(|id, _| ids.contains(id.as_str()));

        let now = clock::now();
        for id in &ids {
            let new = || Pending { seen_at: now, has_tracks: self.disk.has_tracks(id), worker: None, next_at: now };
            pending.entry(id.to_string()).or_insert_with(new);
        }
    }

    /// Makes the transcript, unless another node does.
    async fn attempt(&self, shared: &Dependencies, id: &str, job: &mut Pending) {
        let mut others = transcoders(shared, id);
        others.retain(|node| *node != shared.me);
        job.set_worker(find_worker(shared, id, &others).await);
        if job.worker.is_some() {
            return;
        }

        // A library's panic must not end the transcripts of this node.
        let result = AssertUnwindSafe(self.transcribe(shared, id)).catch_unwind().await;
        self.clear_folder().await;
        if let Err(error) = result.unwrap_or_else(|_| Err(Unavailable::new("the job has crashed"))) {
            tracing::warn!(recording = id, %error, "transcript not stored");
            job.next_at = clock::now() + FAILURE_PAUSE;
        }
    }

    async fn transcribe(&self, shared: &Dependencies, id: &str) -> Result<(), Unavailable> {
        shared.objects.complete().await?;
        let entry = shared.objects.entry(id).unwrap_or_default();
        let request = entry.transcript.filter(|it| it.state == TranscriptState::Pending);
        let (Some(request), Some(info), Some(recording)) = (request, &entry.egress(), self.disk.folder(id)) else {
            return Ok(());
        };

        tracing::info!(recording = id, "transcript started");
        let folder = &self.disk.transcript_folder();
        let is_complete = job::Job { shared, endpoint: &self.endpoint, info, recording, folder }.run().await?;
        let (state, result) =
            if is_complete { (TranscriptState::Complete, "complete") } else { (TranscriptState::Partial, "partial") };
        metrics::counter!("starling_transcripts_total", "result" => result).increment(1);
        tracing::info!(recording = id, result, "transcript finished");

        shared.objects.set_transcript_job(id, TranscriptJob { state, ..request }).await
    }

    async fn clear_folder(&self) {
        let disk = self.disk.clone();
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || disk.delete_transcript_folder()).await {
            tracing::warn!(%error, "temporary files of a transcript not deleted");
        }
    }
}

/// Asks whether the other nodes still have their jobs. A living node gives one up after a failure of its storage.
async fn check_workers(shared: &Dependencies, pending: &mut BTreeMap<String, Pending>) {
    let now = clock::now();
    let check = async |(id, job): (&String, &mut Pending)| {
        let worker = find_worker(shared, id, job.worker.as_slice()).await;
        job.set_worker(worker);
    };
    join_all(pending.iter_mut().filter(|(_, it)| it.worker.is_some() && it.next_at <= now).map(check)).await;
}

async fn find_worker(shared: &Dependencies, id: &str, among: &[MemberId]) -> Option<MemberId> {
    let answers = call_all(among, |node| confirms(shared, node, IsTranscribing { id: id.into() }).map(Some)).await;
    answers.answered.into_iter().find(|(_, has_job)| *has_job).map(|(worker, _)| worker)
}
