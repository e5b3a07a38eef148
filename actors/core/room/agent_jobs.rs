//! A job of an agent from its assignment to its end. The room never depends on a worker's reports: workers of LiveKit Agents
//! for Node send none.

use crate::agents::{AgentCommand, AgentKind, JobReport, Termination};
use crate::effect::RoomEffect;
use crate::room::RoomState;
use crate::state::agents::{AGENT_LEAVE_TIME, AGENT_RETURN_TIME, due, jobs_of, state_of};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::livekit::{DisconnectReason, JobRestartPolicy, JobStatus};
use std::time::Instant;

/// Jobs of one dispatch that stay listed after their participant and their agent have left.
const PAST_JOBS_MAX: usize = 100;
const AGENT_LOST: &str = "the agent lost its connection";

impl RoomState {
    /// Assigns a job to a worker that accepts it. Returns `false` if the job has one or has ended.
    pub(crate) fn job_accepted(&mut self, job_id: &str, worker_id: String, identity: String, now: Instant) -> bool {
        let unix_ns = self.unix_ns(now);
        let state = self.room.agents.state_mut(job_id).filter(|state| state.status() == JobStatus::JsPending);
        let Some(state) = state else { return false };
        *state = lk::JobState {
            status: JobStatus::JsRunning as i32,
            started_at: unix_ns,
            updated_at: unix_ns,
            participant_identity: identity,
            worker_id,
            ..Default::default()
        };
        true
    }

    pub(crate) fn job_reported(&mut self, report: JobReport, now: Instant) {
        let Some(job) = self.room.agents.job(report.job_id()).cloned() else { return };
        let state = state_of(&job);
        let is_running = state.status() == JobStatus::JsRunning;
        match report {
            JobReport::Status { worker_id, status, error, .. } => {
                if let Ok(status) = JobStatus::try_from(status) {
                    self.job_status_reported(&job, worker_id, status, error, now);
                }
            }
            JobReport::WorkerLost { worker_id, job_id } if is_running && state.worker_id == worker_id => {
                self.room.agents.lost.insert(job_id, now + AGENT_RETURN_TIME);
            }
            JobReport::WorkerLost { .. } => {}
            JobReport::WorkerReturned { worker_id, job_id } => {
                self.room.agents.lost.remove(&job_id);
                if is_running && let Some(state) = self.room.agents.state_mut(&job_id) {
                    state.worker_id = worker_id;
                } else {
                    self.send_termination(&job, worker_id);
                }
            }
        }
    }

    fn job_status_reported(&mut self, job: &lk::Job, worker: String, status: JobStatus, error: String, now: Instant) {
        let current = state_of(job).status();
        let is_open = current == JobStatus::JsRunning || self.room.agents.left.contains_key(&job.id);
        match status {
            JobStatus::JsRunning if is_open => drop(self.room.agents.reported.insert(job.id.clone())),
            JobStatus::JsSuccess if is_open => self.end_job(&job.id, status, error, now),
            JobStatus::JsFailed if is_open => self.job_failed(job, error, now),
            // The worker has declined the job for all workers.
            JobStatus::JsSuccess if current == JobStatus::JsPending => {
                self.job_accepted(&job.id, worker, String::new(), now);
                self.end_job(&job.id, status, error, now);
            }
            _ => {}
        }
    }

    /// Tells the worker of a running job to end it.
    fn terminate_job(&mut self, job: &lk::Job) {
        let state = state_of(job);
        if state.status() == JobStatus::JsRunning {
            self.send_termination(job, state.worker_id);
        }
    }

    fn send_termination(&mut self, job: &lk::Job, worker_id: String) {
        let termination = Termination { job_id: job.id.clone(), worker_id, kind: AgentKind::of(job) };
        self.effects.push_back(RoomEffect::Agent(AgentCommand::Terminate(termination)));
    }

    /// Ends all jobs, because the room closes. Those of a retired room continue on the next host.
    pub(crate) fn terminate_jobs(&mut self) {
        if self.retired {
            return;
        }
        for job in self.room.agents.jobs().cloned().collect::<Vec<_>>() {
            self.discard_job(&job);
        }
    }

    /// Terminates a job or ends the search for its worker, and removes it from its dispatch.
    fn discard_job(&mut self, job: &lk::Job) {
        self.terminate_job(job);
        self.room.agents.remove_job(job);
        self.effects.push_back(RoomEffect::Agent(AgentCommand::Forget { job_id: job.id.clone() }));
    }

    /// Ends a job of a deleted dispatch. Its agent is removed unless it leaves in time.
    pub(crate) fn cancel_job(&mut self, job: &lk::Job, now: Instant) {
        self.discard_job(job);
        let identity = state_of(job).participant_identity;
        if self.room.agents.job_of_agent(&identity).is_none()
            && let Some(sid) = self.agent_sid(&identity)
        {
            self.room.agents.dismissed.insert(sid, now + AGENT_LEAVE_TIME);
        }
    }

    fn agent_sid(&self, identity: &str) -> Option<String> {
        let is_agent = |sid: &&String| {
            self.members.get(sid).is_some_and(|member| member.info.kind == lk::participant_info::Kind::Agent as i32)
        };
        self.members.sid_of(identity).filter(is_agent).cloned()
    }

    fn end_job(&mut self, job_id: &str, status: JobStatus, error: String, now: Instant) {
        let unix_ns = self.unix_ns(now);
        self.room.agents.forget(job_id);
        if let Some(state) = self.room.agents.state_mut(job_id) {
            (state.status, state.error) = (status as i32, error);
            (state.updated_at, state.ended_at) = (unix_ns, unix_ns);
        }
    }

    /// Ends a job as failed. Another one replaces it after a pause.
    fn job_failed(&mut self, job: &lk::Job, error: String, now: Instant) {
        if self.may_restart(job) {
            tracing::warn!(job = job.id, %error, "an agent's job failed and will start again");
        }
        self.end_job(&job.id, JobStatus::JsFailed, error, now);
        self.room.agents.restart_later(&job.id, now);
    }

    /// Whether the job's dispatch allows a restart, and the job's participant is still in the room.
    pub(crate) fn may_restart(&self, job: &lk::Job) -> bool {
        let dispatch = self.room.agents.dispatches.get(&job.dispatch_id);
        dispatch.is_some_and(|dispatch| dispatch.restart_policy() != JobRestartPolicy::JrpNever)
            && !self.is_abandoned(job)
    }

    fn is_abandoned(&self, job: &lk::Job) -> bool {
        job.participant.as_ref().is_some_and(|participant| !self.members.contains(&participant.sid))
    }

    /// Replaces a job, and removes its agent. The new job has another id, so that late reports and terminations of the
    /// old one do not affect it.
    fn restart_job(&mut self, job_id: &str, now: Instant) {
        let Some(job) = self.room.agents.job(job_id).cloned() else { return };
        let state = state_of(&job);
        if self.may_restart(&job) {
            let failures = self.room.agents.failures.remove(job_id);
            self.discard_job(&job);
            let id = self.add_job(job, now);
            self.room.agents.failures.extend(failures.map(|failures| (id, failures)));
            metrics::counter!("starling_agents_jobs_restarted_total").increment(1);
        } else {
            self.terminate_job(&job);
            let error = if state.status() == JobStatus::JsFailed { state.error } else { AGENT_LOST.into() };
            self.end_job(job_id, JobStatus::JsFailed, error, now);
        }
        if self.room.agents.job_of_agent(&state.participant_identity).is_none()
            && let Some(sid) = self.agent_sid(&state.participant_identity)
        {
            self.disconnect(&sid, DisconnectReason::ConnectionTimeout, Action::Disconnect, now);
        }
    }

    /// Updates the jobs after a participant has left. Running jobs for this participant continue, as in LiveKit.
    pub(crate) fn update_jobs_after_leave(
        &mut self,
        info: &lk::ParticipantInfo,
        reason: DisconnectReason,
        now: Instant,
    ) {
        if self.room.agents.dismissed.remove(&info.sid).is_none()
            && info.kind == lk::participant_info::Kind::Agent as i32
        {
            self.agent_left(&info.identity, reason, now);
        }
        let mut needless = Vec::new();
        for dispatch in self.room.agents.dispatches.values() {
            let abandoned = jobs_of(dispatch).iter().filter(|job| self.is_abandoned(job));
            let without_agent = abandoned.filter(|job| self.agent_sid(&state_of(job).participant_identity).is_none());
            let (waiting, past): (Vec<_>, Vec<_>) =
                without_agent.partition(|job| state_of(job).status() == JobStatus::JsPending);
            needless.extend(waiting.into_iter().chain(past.into_iter().rev().skip(PAST_JOBS_MAX)).cloned());
        }
        needless.iter().for_each(|job| self.discard_job(job));
    }

    /// Ends the job of an agent that has left. After a lost connection, another job replaces it.
    fn agent_left(&mut self, identity: &str, reason: DisconnectReason, now: Instant) {
        let Some(job) = self.room.agents.job_of_agent(identity).cloned() else { return };
        match reason {
            // The agent has joined again.
            DisconnectReason::DuplicateIdentity => {}
            // The agent continues in the room to which it was moved.
            DisconnectReason::Migration => self.end_job(&job.id, JobStatus::JsSuccess, String::new(), now),
            DisconnectReason::ConnectionTimeout
            | DisconnectReason::SignalClose
            | DisconnectReason::JoinFailure
            | DisconnectReason::MediaFailure
            | DisconnectReason::StateMismatch
            | DisconnectReason::UnknownReason => self.restart_job(&job.id, now),
            DisconnectReason::AgentError => {
                self.terminate_job(&job);
                self.job_failed(&job, "the agent left with an error".into(), now);
            }
            DisconnectReason::ParticipantRemoved => {
                self.terminate_job(&job);
                self.end_job(&job.id, JobStatus::JsSuccess, "the agent was removed".into(), now);
            }
            _ => {
                // A worker that reports on its jobs also claims them when it returns. If it does not, it has crashed, and its
                // agent has left for that reason. Any other worker may have returned unnoticed.
                let lost =
                    self.room.agents.lost.get(&job.id).copied().filter(|_| self.room.agents.reported.contains(&job.id));
                self.terminate_job(&job);
                self.end_job(&job.id, JobStatus::JsSuccess, String::new(), now);
                self.room.agents.lost.extend(lost.map(|at| (job.id.clone(), at)));
                self.room.agents.left.insert(job.id, now + AGENT_RETURN_TIME);
            }
        }
    }

    /// Removes dismissed agents, and replaces jobs that have failed or lost their worker.
    pub(crate) fn handle_agent_timeouts(&mut self, now: Instant) {
        for sid in due(&mut self.room.agents.dismissed, now) {
            if self.members.contains(&sid) {
                tracing::info!(
                    participant = sid,
                    "removing an agent that did not leave after its dispatch was deleted"
                );
                self.disconnect(&sid, DisconnectReason::ParticipantRemoved, Action::Disconnect, now);
            }
        }
        self.room.agents.left.retain(|_, until| *until > now);
        for job_id in due(&mut self.room.agents.failed, now) {
            self.restart_job(&job_id, now);
        }
        for job_id in due(&mut self.room.agents.lost, now) {
            let sid = self.room.agents.job(&job_id).and_then(|job| self.agent_sid(&state_of(job).participant_identity));
            let agent = sid.and_then(|sid| self.members.get(&sid));
            if agent.is_some_and(|agent| !agent.is_disconnected()) {
                // The agent still works; its worker may return.
                self.room.agents.lost.insert(job_id, now + AGENT_RETURN_TIME);
            } else {
                self.restart_job(&job_id, now);
            }
        }
    }
}
