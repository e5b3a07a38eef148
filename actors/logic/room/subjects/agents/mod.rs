//! The room's dispatches of agents, with their jobs.

mod dispatches;
mod jobs;

use crate::agents::AgentKind;
use crate::continuity::document::{RoomRecord, read_all};
use starling_actor_types::blob::Blob;
use starling_backoff::Backoff;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::{DisconnectReason, JobStatus};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Dispatches of one room. Further ones are refused.
pub(crate) const DISPATCHES_MAX: usize = 64;
/// Time for an agent and its worker to connect again before another worker gets the job.
pub(crate) const AGENT_RETURN_TIME: Duration = Duration::from_secs(5);
/// Time for an agent to leave after its dispatch was deleted: LiveKit's value.
pub(crate) const AGENT_LEAVE_TIME: Duration = Duration::from_secs(3);
/// Pauses before a failed job starts again.
const RESTART_BACKOFF: Backoff = Backoff::from_secs(1, 60);

/// Dispatches of agents, and jobs that have to start again.
#[derive(Debug, Default)]
pub(crate) struct Agents {
    /// By `AD_…`. Their jobs have no room, and of the participant only identity and sid.
    dispatches: BTreeMap<String, lk::AgentDispatch>,
    /// Kinds of agents for which the cluster has workers.
    kinds: Arc<BTreeSet<AgentKind>>,
    /// Jobs without a connection to their worker, with the time at which another worker gets the job if the agent is not
    /// in the room.
    lost: BTreeMap<String, Instant>,
    /// Jobs whose agent has left the room, with the time until which their worker can still report a failure.
    left: BTreeMap<String, Instant>,
    /// Failed jobs, with the time at which they start again.
    failed: BTreeMap<String, Instant>,
    /// Number of failures of each job.
    failures: BTreeMap<String, u32>,
    /// Jobs that their worker has reported as running.
    reported: BTreeSet<String>,
    /// Sids of agents whose dispatch was deleted, with the time at which they are removed.
    dismissed: BTreeMap<String, Instant>,
    /// Whether the room has had the dispatches of a configuration, or the default one.
    is_configured: bool,
    /// Sids of agents that the room has yet to disconnect.
    removals: Vec<(String, DisconnectReason)>,
}

impl Agents {
    pub(crate) fn restore(record: &RoomRecord, now: Instant) -> Self {
        let dismissed = record.dismissed_agents.iter().map(|sid| (sid.clone(), now + AGENT_LEAVE_TIME)).collect();
        Self { dispatches: read_all(&record.dispatches), dismissed, ..Self::default() }
    }

    pub(crate) fn write(&self, record: &mut RoomRecord) {
        record.dispatches = self.dispatches.iter().map(|(id, it)| (id.clone(), Blob::of(it))).collect();
        record.dismissed_agents = self.dismissed.keys().cloned().collect();
    }

    pub(crate) fn has_workers(&self) -> bool {
        !self.kinds.is_empty()
    }

    pub(crate) fn take_removals(&mut self) -> Vec<(String, DisconnectReason)> {
        std::mem::take(&mut self.removals)
    }

    pub(crate) fn jobs(&self) -> impl Iterator<Item = &lk::Job> {
        self.dispatches.values().flat_map(jobs_of)
    }

    fn job(&self, id: &str) -> Option<&lk::Job> {
        self.jobs().find(|job| job.id == id)
    }

    fn state_mut(&mut self, job_id: &str) -> Option<&mut lk::JobState> {
        let states = self.dispatches.values_mut().filter_map(|dispatch| dispatch.state.as_mut());
        states.flat_map(|state| state.jobs.iter_mut()).find(|job| job.id == job_id)?.state.as_mut()
    }

    fn remove_job(&mut self, job: &lk::Job) {
        self.forget(&job.id);
        self.failures.remove(&job.id);
        if let Some(state) = self.dispatches.get_mut(&job.dispatch_id).and_then(|dispatch| dispatch.state.as_mut()) {
            state.jobs.retain(|known| known.id != job.id);
        }
    }

    /// The running job whose agent has this identity.
    fn job_of_agent(&self, identity: &ParticipantIdentity) -> Option<&lk::Job> {
        let is_its = |job: &&lk::Job| {
            let state = job.state.as_ref();
            state.is_some_and(|state| state.status() == JobStatus::JsRunning && state.participant_identity == *identity)
        };
        self.jobs().find(is_its)
    }

    /// Counts a failure of the job, and sets the time at which it starts again.
    fn restart_later(&mut self, job_id: &str, now: Instant) {
        let failures = self.failures.entry(job_id.into()).or_default();
        *failures = failures.saturating_add(1);
        self.failed.insert(job_id.into(), now + RESTART_BACKOFF.pause(*failures));
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        [&self.lost, &self.left, &self.failed, &self.dismissed].into_iter().flat_map(BTreeMap::values).min().copied()
    }

    /// Removes the timers of a job.
    fn forget(&mut self, job_id: &str) {
        self.lost.remove(job_id);
        self.left.remove(job_id);
        self.failed.remove(job_id);
        self.reported.remove(job_id);
    }
}

fn jobs_of(dispatch: &lk::AgentDispatch) -> &[lk::Job] {
    dispatch.state.as_ref().map_or(&[], |state| &state.jobs)
}

fn state_of(job: &lk::Job) -> lk::JobState {
    job.state.clone().unwrap_or_default()
}

/// Removes and returns the keys whose time has come.
fn due(timers: &mut BTreeMap<String, Instant>, now: Instant) -> Vec<String> {
    timers.extract_if(.., |_, at| *at <= now).map(|(key, _)| key).collect()
}
