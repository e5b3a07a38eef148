//! Takes pending transcripts from the catalog, one at a time. A node first marks a job as its own, and then asks the others whether one
//! of them has it. Only a partition lets two nodes run the same job, which costs requests but no text.

use super::endpoint::Endpoint;
use super::job::Job;
use crate::disk_store::DiskStore;
use crate::live::transcoders;
use crate::node_calls::call_node;
use crate::node_selection::is_available;
use crate::wire::{EgressAnswer, EgressCall};
use futures_util::FutureExt;
use parking_lot::Mutex;
use starling_cluster::member::{MemberId, Role};
use starling_objects::{TranscriptJob, TranscriptState};
use starling_placement::ranked;
use starling_rooms::NodeContext;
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
/// Pause after a failure of the storage.
const FAILURE_PAUSE: Duration = Duration::from_secs(60);

/// The recording that this node transcribes, or is about to.
pub(crate) type Claim = Arc<Mutex<Option<String>>>;

/// This node's next look at a job.
#[derive(Clone, Debug)]
struct Turn {
    at: Instant,
    /// The node that had the job at the last look.
    worker: Option<MemberId>,
}

#[derive(Debug)]
pub(crate) struct Queue {
    pub endpoint: Arc<Endpoint>,
    pub disk: DiskStore,
    pub claim: Claim,
}

impl Queue {
    /// Runs as long as the node.
    pub(crate) async fn run(self, shared: Weak<NodeContext>) {
        self.clear_folder().await;
        let mut turns: BTreeMap<String, Turn> = BTreeMap::new();
        loop {
            tokio::time::sleep(ROUND).await;
            let Some(shared) = shared.upgrade() else { return };
            let pending = shared.objects.catalog().pending_transcripts().clone();
            turns.retain(|id, _| pending.contains(id.as_str()));

            for id in &pending {
                turns.entry(id.to_string()).or_insert_with(|| self.first_turn(&shared, id));
            }

            let due = turns.iter_mut().filter(|(_, turn)| turn.at <= clock::now()).min_by_key(|(_, turn)| turn.at);
            if let Some((id, turn)) = due
                && self.can_work(&shared)
            {
                *turn = self.take_turn(&shared, id, turn.worker.take()).await;
                *self.claim.lock() = None;
            }
        }
    }

    fn can_work(&self, shared: &NodeContext) -> bool {
        let view = Arc::clone(&shared.cluster.view().borrow());
        view.alive(&view.me).is_some_and(|me| is_available(me, &[Role::Transcode])) && self.disk.is_writable()
    }

    /// The composing node comes first, since it has all segments. The others follow by rank, so that they rarely collide.
    fn first_turn(&self, shared: &NodeContext, id: &str) -> Turn {
        let nodes = ranked(&shared.cluster.view().borrow(), id, |member| is_available(member, &[Role::Transcode]));
        let rank = nodes.iter().position(|node| *node == shared.me).unwrap_or(0) as u32;
        let delay = if self.disk.has_tracks(id) { Duration::ZERO } else { ROUND * 2 * (rank + 1) };
        Turn { at: clock::now() + delay, worker: None }
    }

    async fn take_turn(&self, shared: &NodeContext, id: &str, worker: Option<MemberId>) -> Turn {
        let is_claiming = worker.is_none();
        *self.claim.lock() = is_claiming.then(|| id.to_owned());
        let mut asked = worker.map_or_else(|| transcoders(shared, id), |worker| vec![worker]);
        asked.retain(|node| *node != shared.me);

        let call = EgressCall::Transcribes { id: id.into() };
        let answers = call_all(&asked, |node| call_node(shared, node, call.clone()).map(Some)).await.answered;
        if let Some((worker, _)) = answers.into_iter().find(|(_, answer)| *answer == EgressAnswer::Done) {
            return Turn {
                at: clock::now() + CHECK_INTERVAL.mul_f64(rand::random_range(0.5..1.5)),
                worker: Some(worker),
            };
        } else if !is_claiming {
            return self.first_turn(shared, id);
        }

        // A library's panic must not end the transcripts of this node.
        let result = AssertUnwindSafe(self.transcribe(shared, id)).catch_unwind().await;
        self.clear_folder().await;
        let Err(error) = result.unwrap_or_else(|_| Err(Unavailable::new("the job has crashed"))) else {
            return self.first_turn(shared, id);
        };
        tracing::warn!(recording = id, %error, "transcript not stored");

        Turn { at: clock::now() + FAILURE_PAUSE, worker: None }
    }

    async fn transcribe(&self, shared: &NodeContext, id: &str) -> Result<(), Unavailable> {
        shared.objects.complete().await?;
        let entry = shared.objects.entry(id).unwrap_or_default();
        let job = entry.transcript.filter(|job| job.state == TranscriptState::Pending);
        let (Some(job), Some(info), Some(recording)) = (job, &entry.egress(), self.disk.folder(id)) else {
            return Ok(());
        };

        tracing::info!(recording = id, "transcript started");
        let folder = &self.disk.transcript_folder();
        let is_complete = Job { shared, endpoint: &self.endpoint, info, recording, folder }.run().await?;
        let (state, result) =
            if is_complete { (TranscriptState::Complete, "complete") } else { (TranscriptState::Partial, "partial") };
        metrics::counter!("starling_transcripts_total", "result" => result).increment(1);
        tracing::info!(recording = id, result, "transcript finished");

        shared.objects.set_transcript_job(id, TranscriptJob { state, ..job }).await
    }

    async fn clear_folder(&self) {
        let disk = self.disk.clone();
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || disk.delete_transcript_folder()).await {
            tracing::warn!(%error, "temporary files of a transcript not deleted");
        }
    }
}
