//! This node as an assistant: answers the requests of the nodes that capture or compose recordings, and deletes what they no longer need.

use crate::assist::AssistCall;
use crate::assist::job::{Job, Wanted, divisible_composition};
use crate::composition::cores::Cores;
use crate::dependencies::Dependencies;
use crate::nodes::calls::call_node;
use crate::nodes::wire::{Assist, AssistAnswer, FilePart};
use crate::recording::final_status;
use crate::store::disk::DiskStore;
use parking_lot::Mutex;
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use starling_recording::compose::is_part_name;
use starling_runtime::blob::Blob;
use starling_runtime::node_calls::{call_all, ids};
use starling_runtime::service::CallError;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;

/// Running jobs for each core. Further requests are refused, and go to another node.
const JOBS_PER_CORE: usize = 8;
/// Free disk space that is left for recordings, besides `recording.min_free_mb`. Below it, all jobs end.
const SPARE_BYTES_MIN: u64 = 1 << 30;
/// Time without a request after which the parts of a recording that has not ended are deleted.
const PARTS_KEPT: Duration = Duration::from_hours(24);

/// This node as an assistant.
#[derive(Debug)]
pub(crate) struct Assistant {
    pub cores: Cores,
    pub(super) disk_store: DiskStore,
    free_bytes_min: u64,
    /// By the recording's id.
    jobs: Mutex<BTreeMap<String, Arc<Job>>>,
}

impl Assistant {
    /// Deletes what the node's previous process has left.
    pub(crate) async fn new(disk_store: DiskStore, cores: usize, free_bytes_min: u64) -> Arc<Self> {
        let folder = disk_store.assistance_folder();
        let _ = spawn_blocking(move || std::fs::remove_dir_all(folder)).await;

        let free_bytes_min = free_bytes_min.saturating_add(SPARE_BYTES_MIN);
        Arc::new(Self { cores: Cores::new(cores), disk_store, free_bytes_min, jobs: Mutex::default() })
    }

    /// Answers a request of another node, or of this one.
    pub(crate) async fn answer(
        self: &Arc<Self>,
        shared: &Arc<Dependencies>,
        from: &MemberId,
        id: &str,
        call: AssistCall,
    ) -> AssistAnswer {
        let answer = match call {
            AssistCall::EncodeEarly { egress } => {
                let job = self.renew(shared, from, id, &egress, Wanted::Settled);
                job.map(|job| AssistAnswer::Early(job.early_progress()))
            }
            AssistCall::Encode { egress, parts } => {
                list(self.renew(shared, from, id, &egress, Wanted::Named(parts))).await
            }
            AssistCall::List => list(self.job(id)).await,
            AssistCall::Read { name, from } => read(self.part_path(id, &name), from).await,
        };
        answer.unwrap_or(AssistAnswer::Refused)
    }

    /// Sends a request to the assistant of any node.
    pub(crate) async fn call(
        self: &Arc<Self>,
        shared: &Arc<Dependencies>,
        node: &MemberId,
        id: &str,
        call: AssistCall,
    ) -> Result<AssistAnswer, CallError> {
        if *node == shared.me {
            return Ok(self.answer(shared, node, id, call).await);
        }
        call_node(shared, node, Assist { id: id.into(), call }).await
    }

    /// The names of the finished parts on each of `nodes` that assists with a recording, or has done so.
    pub(super) async fn list_parts(
        self: &Arc<Self>,
        shared: &Arc<Dependencies>,
        nodes: &[MemberId],
        id: &str,
    ) -> Vec<(MemberId, Vec<String>)> {
        let list = async |node| match self.call(shared, node, id, AssistCall::List).await {
            Ok(AssistAnswer::Parts(names)) => Some(names),
            _ => None,
        };
        call_all(nodes, list).await.answered
    }

    /// Where a part of this assistant is, if it is finished.
    pub(super) fn part_path(&self, id: &str, name: &str) -> Option<PathBuf> {
        if is_part_name(name) { Some(self.job(id)?.parts_folder().join(name)) } else { None }
    }

    /// The number of jobs that may run ffmpeg at present.
    pub(crate) fn running_jobs(&self) -> usize {
        self.jobs.lock().values().filter(|job| job.is_running()).count()
    }

    /// Called each second: deletes the files of recordings that are complete or deleted, and all files if the disk fills up.
    pub(crate) fn expire(&self, shared: &Dependencies) {
        let mut jobs = self.jobs.lock();
        let lacks_space = !jobs.is_empty() && !self.has_space();
        jobs.retain(|id, job| {
            let has_ended = shared.objects.catalog().is_deleted(id) || final_status(&shared.objects, id).is_some();
            !(has_ended || lacks_space || job.idle_for() > PARTS_KEPT) || !job.discard()
        });
    }

    fn has_space(&self) -> bool {
        self.disk_store.is_writable() && self.disk_store.free_bytes() >= self.free_bytes_min
    }

    fn job(&self, id: &str) -> Option<Arc<Job>> {
        self.jobs.lock().get(id).cloned()
    }

    /// Starts or continues a job; `None` if it is refused.
    fn renew(
        self: &Arc<Self>,
        shared: &Arc<Dependencies>,
        from: &MemberId,
        id: &str,
        egress: &Blob,
        wanted: Wanted,
    ) -> Option<Arc<Job>> {
        let composition = divisible_composition(&egress.read::<lk::EgressInfo>().ok()?)?;
        self.disk_store.folder(id)?;
        if !self.job(id).is_some_and(|job| job.is_running())
            && (self.running_jobs() >= JOBS_PER_CORE * self.cores.total || !self.has_space())
        {
            return None;
        }

        let new = || Job::new(id, self.disk_store.assistance_folder().join(id), composition);
        let job = Arc::clone(self.jobs.lock().entry(id.to_owned()).or_insert_with(new));
        job.renew(self, shared, from, wanted).then_some(job)
    }
}

/// The living nodes that may have parts, also those that drain.
pub(super) fn possible_assistants(shared: &Dependencies) -> Vec<MemberId> {
    let view = Arc::clone(&shared.cluster.view().borrow());
    ids(view.living().filter(|member| member.metadata.as_ref().is_some_and(|it| it.load.recordings.cores > 0)))
}

async fn list(job: Option<Arc<Job>>) -> Option<AssistAnswer> {
    let job = job?;
    spawn_blocking(move || AssistAnswer::Parts(job.finished_parts())).await.ok()
}

async fn read(path: Option<PathBuf>, from: u64) -> Option<AssistAnswer> {
    let path = path?;
    spawn_blocking(move || FilePart::read(&path, from)).await.ok()?.map(AssistAnswer::Part)
}
