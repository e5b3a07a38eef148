//! The room's dispatches of agents, with their jobs.

use crate::agents::AgentKind;
use starling_backoff::Backoff;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::JobStatus;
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
    pub dispatches: BTreeMap<String, lk::AgentDispatch>,
    /// Kinds of agents for which the cluster has workers.
    pub kinds: Arc<BTreeSet<AgentKind>>,
    /// Jobs without a connection to their worker, with the time at which another worker gets the job if the agent is not
    /// in the room.
    pub lost: BTreeMap<String, Instant>,
    /// Jobs whose agent has left the room, with the time until which their worker can still report a failure.
    pub left: BTreeMap<String, Instant>,
    /// Failed jobs, with the time at which they start again.
    pub failed: BTreeMap<String, Instant>,
    /// Number of failures of each job.
    pub failures: BTreeMap<String, u32>,
    /// Jobs that their worker has reported as running.
    pub reported: BTreeSet<String>,
    /// Sids of agents whose dispatch was deleted, with the time at which they are removed.
    pub dismissed: BTreeMap<String, Instant>,
    /// Whether the room has had the dispatches of a configuration, or the default one.
    pub is_configured: bool,
}

impl Agents {
    pub(crate) fn jobs(&self) -> impl Iterator<Item = &lk::Job> {
        self.dispatches.values().flat_map(jobs_of)
    }

    pub(crate) fn job(&self, id: &str) -> Option<&lk::Job> {
        self.jobs().find(|job| job.id == id)
    }

    pub(crate) fn state_mut(&mut self, job_id: &str) -> Option<&mut lk::JobState> {
        let states = self.dispatches.values_mut().filter_map(|dispatch| dispatch.state.as_mut());
        states.flat_map(|state| state.jobs.iter_mut()).find(|job| job.id == job_id)?.state.as_mut()
    }

    pub(crate) fn remove_job(&mut self, job: &lk::Job) {
        self.forget(&job.id);
        self.failures.remove(&job.id);
        if let Some(state) = self.dispatches.get_mut(&job.dispatch_id).and_then(|dispatch| dispatch.state.as_mut()) {
            state.jobs.retain(|known| known.id != job.id);
        }
    }

    /// The running job whose agent has this identity.
    pub(crate) fn job_of_agent(&self, identity: &str) -> Option<&lk::Job> {
        let is_its = |job: &&lk::Job| {
            let state = job.state.as_ref();
            state.is_some_and(|state| state.status() == JobStatus::JsRunning && state.participant_identity == identity)
        };
        self.jobs().find(is_its)
    }

    /// Counts a failure of the job, and sets the time at which it starts again.
    pub(crate) fn restart_later(&mut self, job_id: &str, now: Instant) {
        let failures = self.failures.entry(job_id.into()).or_default();
        *failures = failures.saturating_add(1);
        self.failed.insert(job_id.into(), now + RESTART_BACKOFF.pause(*failures));
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        [&self.lost, &self.left, &self.failed, &self.dismissed].into_iter().flat_map(BTreeMap::values).min().copied()
    }

    /// Removes the timers of a job.
    pub(crate) fn forget(&mut self, job_id: &str) {
        self.lost.remove(job_id);
        self.left.remove(job_id);
        self.failed.remove(job_id);
        self.reported.remove(job_id);
    }
}

pub(crate) fn jobs_of(dispatch: &lk::AgentDispatch) -> &[lk::Job] {
    dispatch.state.as_ref().map_or(&[], |state| &state.jobs)
}

pub(crate) fn state_of(job: &lk::Job) -> lk::JobState {
    job.state.clone().unwrap_or_default()
}

/// Removes and returns the keys whose time has come.
pub(crate) fn due(timers: &mut BTreeMap<String, Instant>, now: Instant) -> Vec<String> {
    timers.extract_if(.., |_, at| *at <= now).map(|(key, _)| key).collect()
}
