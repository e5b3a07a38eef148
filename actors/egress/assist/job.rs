//! An assistant's work on one recording, in a folder of its own: collects the segments, converts them, and encodes the wanted parts.

use crate::assist::assistant::possible_assistants;
use crate::assist::{Assistant, EarlyProgress};
use crate::composition::cores::Rank;
use crate::dependencies::Dependencies;
use crate::nodes::fetch_segments::{fetch_missing_segments, fetch_segments_of, link_segments};
use parking_lot::Mutex;
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use starling_recording::compose::{
    Composition, FileType, PartSelection, Progress, Resources, compose_parts, is_part_name, parts_folder, settled_us,
};
use starling_recording::manifest::Manifest;
use starling_recording::remux::{GrowingRemux, SEGMENTS_FOLDER, TRACKS_FOLDER, remux};
use starling_room_logic::Plan;
use starling_runtime::clock;
use std::collections::BTreeSet;
use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use tokio::task::spawn_blocking;

/// Time after the last request until which a job runs.
const LEASE: Duration = Duration::from_secs(15);
/// Time after a failure in which requests are refused.
const FAILURE_PAUSE: Duration = Duration::from_secs(60);
/// A round of early work that takes this long, and longer than the time that it encodes, is behind.
const BEHIND_AFTER: Duration = Duration::from_secs(120);
/// Most names in a list of parts, which is more than three days of a recording and fits into one message.
const LISTED_PARTS_MAX: usize = 20_000;

type Failure = Box<dyn Error + Send + Sync>;

/// The composition of a recording's first file, if it consists of several parts.
pub(super) fn divisible_composition(egress: &lk::EgressInfo) -> Option<Composition> {
    let plan = Plan::of_request(egress.request.as_ref()).ok()?;
    plan.composition_of(plan.files.first()?).filter(|composition| composition.file_type == FileType::Mp4)
}

/// The parts that a request names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Wanted {
    /// Those of a running recording that later packets cannot change.
    Settled,
    Named(Vec<String>),
}

/// The work on one recording.
#[derive(Debug)]
pub(super) struct Job {
    id: String,
    folder: PathBuf,
    composition: Composition,
    state: Mutex<JobState>,
    renewed: Notify,
}

#[derive(Debug)]
struct JobState {
    /// The latest request, with its sender.
    request: Option<(MemberId, Wanted)>,
    renewed_at: Instant,
    is_running: bool,
    is_discarded: bool,
    failed_at: Option<Instant>,
    encoded_us: i64,
    /// When the running round of early work counts as behind.
    behind_at: Option<Instant>,
}

impl Job {
    pub(super) fn new(id: &str, folder: PathBuf, composition: Composition) -> Arc<Self> {
        let state = JobState {
            request: None,
            renewed_at: clock::now(),
            is_running: false,
            is_discarded: false,
            failed_at: None,
            encoded_us: 0,
            behind_at: None,
        };
        Arc::new(Self { id: id.into(), folder, composition, state: Mutex::new(state), renewed: Notify::new() })
    }

    /// Takes a request, and starts the work unless it runs. Returns false if the request is refused.
    pub(super) fn renew(
        self: &Arc<Self>,
        assistant: &Arc<Assistant>,
        shared: &Arc<Dependencies>,
        from: &MemberId,
        wanted: Wanted,
    ) -> bool {
        let now = clock::now();
        let mut state = self.state.lock();
        let is_outdated =
            wanted == Wanted::Settled && state.is_running && matches!(state.request, Some((_, Wanted::Named(_))));
        if state.is_discarded || is_outdated || state.failed_at.is_some_and(|at| now < at + FAILURE_PAUSE) {
            return false;
        }

        state.request = Some((from.clone(), wanted));
        state.renewed_at = now;
        self.renewed.notify_one();
        if !std::mem::replace(&mut state.is_running, true) {
            let worker = Worker { job: Arc::clone(self), assistant: Arc::clone(assistant), shared: Arc::clone(shared) };
            tokio::spawn(worker.run());
        }
        true
    }

    /// Ends the job, and deletes its folder once it has stopped. Returns whether it has.
    pub(super) fn discard(&self) -> bool {
        let mut state = self.state.lock();
        state.is_discarded = true;
        self.renewed.notify_one();
        if !state.is_running {
            let folder = self.folder.clone();
            spawn_blocking(move || std::fs::remove_dir_all(folder));
        }
        !state.is_running
    }

    pub(super) fn is_running(&self) -> bool {
        self.state.lock().is_running
    }

    pub(super) fn idle_for(&self) -> Duration {
        clock::now().saturating_duration_since(self.state.lock().renewed_at)
    }

    pub(super) fn early_progress(&self) -> EarlyProgress {
        let state = self.state.lock();
        EarlyProgress { encoded_us: state.encoded_us, is_behind: state.behind_at.is_some_and(|at| clock::now() > at) }
    }

    pub(super) fn parts_folder(&self) -> PathBuf {
        self.folder.join(parts_folder(self.composition.layout))
    }

    pub(super) fn finished_parts(&self) -> Vec<String> {
        let files = std::fs::read_dir(self.parts_folder()).into_iter().flatten();
        let names = files.filter_map(|file| file.ok()?.file_name().into_string().ok());
        names.filter(|name| is_part_name(name)).take(LISTED_PARTS_MAX).collect()
    }

    /// The latest request, while its lease lasts.
    fn request(&self) -> Option<(MemberId, Wanted)> {
        let state = self.state.lock();
        let is_leased = !state.is_discarded && clock::now() < state.renewed_at + LEASE;
        if is_leased { state.request.clone() } else { None }
    }
}

/// The task of a running job.
#[derive(Clone)]
struct Worker {
    job: Arc<Job>,
    assistant: Arc<Assistant>,
    shared: Arc<Dependencies>,
}

impl Worker {
    async fn run(self) {
        let mut result = self.follow_recording().await;
        if result.is_ok() {
            result = self.encode_named_parts().await;
        }
        if let Err(error) = &result {
            tracing::warn!(recording = self.job.id, %error, "parts of a recording left to its composing node");
        }

        let copies = [SEGMENTS_FOLDER, TRACKS_FOLDER].map(|name| self.job.folder.join(name));
        let _ = spawn_blocking(move || copies.map(std::fs::remove_dir_all)).await;

        let mut state = self.job.state.lock();
        state.is_running = false;
        state.behind_at = None;
        state.failed_at = result.err().map(|_| clock::now());
    }

    /// Encodes the settled parts after each request, for as long as the recording runs.
    async fn follow_recording(&self) -> Result<(), Failure> {
        let mut growing = GrowingRemux::default();
        let mut log_node = None;
        let mut others = Vec::new();
        while let Some((from, Wanted::Settled)) = self.job.request() {
            // After a move, other nodes have the earlier segments and parts.
            let has_moved = log_node.replace(from.clone()).as_ref() != Some(&from);
            self.collect_segments((!has_moved).then_some(&from)).await?;
            if has_moved {
                others = possible_assistants(&self.shared);
                others.retain(|node| *node != self.shared.me);
            }

            let advance = move |job: &Job| (growing.advance(&job.folder), growing);
            let Some((advanced, remux)) = self.with_core(Rank::Early, advance).await? else { break };
            growing = remux;
            if let Some((manifest, until_us)) = advanced? {
                self.encode_settled_parts(manifest, until_us, &mut others).await?;
            }
            self.await_request().await;
        }
        Ok(())
    }

    /// Leaves out the parts that `others` have. Keeps only those nodes in `others` that have assisted.
    async fn encode_settled_parts(
        &self,
        manifest: Manifest,
        until_us: i64,
        others: &mut Vec<MemberId>,
    ) -> Result<(), Failure> {
        let settled_us = settled_us(until_us);
        let new_us = settled_us - self.job.state.lock().encoded_us;
        if new_us <= 0 {
            return Ok(());
        }

        let elsewhere = self.assistant.list_parts(&self.shared, others, &self.job.id).await;
        let (nodes, names): (Vec<MemberId>, Vec<Vec<String>>) = elsewhere.into_iter().unzip();
        let except: BTreeSet<String> = names.into_iter().flatten().collect();
        *others = nodes;

        let allowed = BEHIND_AFTER.max(Duration::from_micros(new_us.unsigned_abs()));
        self.job.state.lock().behind_at = Some(clock::now() + allowed);
        let worker = self.clone();
        let encode =
            move || worker.encode(&manifest, PartSelection::Settled { until_us, except: &except }, Rank::Early);
        let is_finished = spawn_blocking(encode).await??;

        let mut state = self.job.state.lock();
        state.behind_at = None;
        if is_finished {
            state.encoded_us = settled_us;
        }
        Ok(())
    }

    /// Encodes the parts that the composing node names, for as long as it does.
    async fn encode_named_parts(&self) -> Result<(), Failure> {
        if !self.is_wanted(Rank::Assisted) {
            return Ok(());
        }

        self.collect_segments(None).await?;
        let Some(manifest) = self.with_core(Rank::Assisted, |job| remux(&job.folder)).await? else { return Ok(()) };
        let manifest = Arc::new(manifest?);

        let mut tried = BTreeSet::new();
        while let Some((_, Wanted::Named(mut names))) = self.job.request() {
            names.retain(|name| tried.insert(name.clone()));
            if names.is_empty() {
                self.await_request().await;
                continue;
            }

            let worker = self.clone();
            let manifest = Arc::clone(&manifest);
            spawn_blocking(move || worker.encode(&manifest, PartSelection::Named(&names), Rank::Assisted)).await??;
        }
        Ok(())
    }

    fn encode(&self, manifest: &Manifest, selection: PartSelection<'_>, rank: Rank) -> Result<bool, Failure> {
        let kind = if rank == Rank::Early { "early" } else { "for_other_node" };
        let count = |part: Progress| {
            let encoded = u64::from(part.took.is_some());
            metrics::counter!("starling_recordings_parts_assisted_total", "kind" => kind).increment(encoded);
        };

        let resources = RankedWorker(self, rank);
        Ok(compose_parts(&self.job.folder, manifest, &self.job.composition, selection, &resources, count)?)
    }

    /// Adds the segments of this node, and those of `log_node` or else of all nodes.
    async fn collect_segments(&self, log_node: Option<&MemberId>) -> Result<(), Failure> {
        let Job { id, folder, .. } = &*self.job;
        let own = self.assistant.disk_store.folder(id).ok_or("not an egress id")?;
        link_segments(own, folder.clone()).await?;
        match log_node {
            Some(node) if *node == self.shared.me => {}
            Some(node) => drop(fetch_segments_of(&self.shared, std::slice::from_ref(node), id, folder).await?),
            None => fetch_missing_segments(&self.shared, id, folder).await?,
        }
        Ok(())
    }

    /// Runs blocking work on a core; `None` if it is no longer wanted.
    async fn with_core<T: Send + 'static>(
        &self,
        rank: Rank,
        work: impl FnOnce(&Job) -> T + Send + 'static,
    ) -> Result<Option<T>, Failure> {
        let worker = self.clone();
        let run = move || worker.assistant.cores.run(rank, || !worker.is_wanted(rank), || work(&worker.job));
        Ok(spawn_blocking(run).await?)
    }

    fn is_wanted(&self, rank: Rank) -> bool {
        self.job.request().is_some_and(|(_, wanted)| (wanted == Wanted::Settled) == (rank == Rank::Early))
    }

    async fn await_request(&self) {
        let _ = tokio::time::timeout(LEASE, self.job.renewed.notified()).await;
    }
}

/// The cores for one kind of work of a job.
struct RankedWorker<'a>(&'a Worker, Rank);

impl Resources for RankedWorker<'_> {
    fn cores(&self) -> usize {
        self.0.assistant.cores.total
    }

    fn with_core(&self, work: &mut dyn FnMut()) {
        let Self(worker, rank) = *self;
        worker.assistant.cores.run(rank, || !worker.is_wanted(rank), work);
    }
}
