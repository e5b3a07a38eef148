//! A job of an agent from its assignment to its end. The room never depends on a worker's reports: workers of LiveKit Agents
//! for Node send none.

use super::{AGENT_LEAVE_TIME, AGENT_RETURN_TIME, Agents, due, jobs_of, state_of};
use crate::agents::{AgentCommand, AgentKind, JobReport, Termination};
use crate::effect::RoomEffect;
use crate::state::members::Members;
use crate::subjects::context::Context;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::{DisconnectReason, JobRestartPolicy, JobStatus};

/// Jobs of one dispatch that stay listed after their participant and their agent have left.
const PAST_JOBS_MAX: usize = 100;
const AGENT_LOST: &str = "the agent lost its connection";

impl Agents {
    /// Assigns a job to a worker that accepts it. Returns `false` if the job has one or has ended.
    pub(crate) fn job_accepted(
        &mut self,
        job_id: &str,
        worker_id: String,
        identity: ParticipantIdentity,
        cx: &Context<'_>,
    ) -> bool {
        let state = self.state_mut(job_id).filter(|state| state.status() == JobStatus::JsPending);
        let Some(state) = state else { return false };
        *state = lk::JobState {
            status: JobStatus::JsRunning as i32,
            started_at: cx.unix_ns,
            updated_at: cx.unix_ns,
            participant_identity: identity.into(),
            worker_id,
            ..Default::default()
        };

        true
    }

    pub(crate) fn job_reported(&mut self, report: JobReport, cx: &mut Context<'_>) {
        let Some(job) = self.job(report.job_id()).cloned() else { return };
        let state = state_of(&job);
        let is_running = state.status() == JobStatus::JsRunning;
        match report {
            JobReport::Status { worker_id, status, error, .. } => {
                if let Ok(status) = JobStatus::try_from(status) {
                    self.job_status_reported(&job, worker_id, status, error, cx);
                }
            }
            JobReport::WorkerLost { worker_id, job_id } if is_running && state.worker_id == worker_id => {
                self.lost.insert(job_id, cx.now + AGENT_RETURN_TIME);
            }
            JobReport::WorkerLost { .. } => {}
            JobReport::WorkerReturned { worker_id, job_id } => {
                self.lost.remove(&job_id);
                if is_running && let Some(state) = self.state_mut(&job_id) {
                    state.worker_id = worker_id;
                } else {
                    send_termination(&job, worker_id, cx);
                }
            }
        }
    }

    fn job_status_reported(
        &mut self,
        job: &lk::Job,
        worker: String,
        status: JobStatus,
        error: String,
        cx: &Context<'_>,
    ) {
        let current = state_of(job).status();
        let is_open = current == JobStatus::JsRunning || self.left.contains_key(&job.id);
        match status {
            JobStatus::JsRunning if is_open => drop(self.reported.insert(job.id.clone())),
            JobStatus::JsSuccess if is_open => self.end_job(&job.id, status, error, cx),
            JobStatus::JsFailed if is_open => self.job_failed(job, error, cx),
            // The worker has declined the job for all workers.
            JobStatus::JsSuccess if current == JobStatus::JsPending => {
                self.job_accepted(&job.id, worker, ParticipantIdentity::default(), cx);
                self.end_job(&job.id, status, error, cx);
            }
            _ => {}
        }
    }

    /// Ends all jobs, because the room closes. Those of a retired room continue on the next host.
    pub(crate) fn terminate_jobs(&mut self, cx: &mut Context<'_>) {
        if !cx.is_open {
            return;
        }
        for job in self.jobs().cloned().collect::<Vec<_>>() {
            self.discard_job(&job, cx);
        }
    }

    /// Terminates a job or ends the search for its worker, and removes it from its dispatch.
    fn discard_job(&mut self, job: &lk::Job, cx: &mut Context<'_>) {
        terminate_job(job, cx);
        self.remove_job(job);
        cx.effects.push_back(RoomEffect::Agent(AgentCommand::Forget { job_id: job.id.clone() }));
    }

    /// Ends a job of a deleted dispatch. Its agent is removed unless it leaves in time.
    pub(super) fn cancel_job(&mut self, job: &lk::Job, cx: &mut Context<'_>) {
        self.discard_job(job, cx);
        let identity = state_of(job).participant_identity;
        if self.job_of_agent(ParticipantIdentity::from_ref(&identity)).is_none()
            && let Some(sid) = agent_sid(cx.members, ParticipantIdentity::from_ref(&identity))
        {
            self.dismissed.insert(sid, cx.now + AGENT_LEAVE_TIME);
        }
    }

    fn end_job(&mut self, job_id: &str, status: JobStatus, error: String, cx: &Context<'_>) {
        self.forget(job_id);
        if let Some(state) = self.state_mut(job_id) {
            state.status = status as i32;
            state.error = error;
            state.updated_at = cx.unix_ns;
            state.ended_at = cx.unix_ns;
        }
    }

    /// Ends a job as failed. Another one replaces it after a pause.
    fn job_failed(&mut self, job: &lk::Job, error: String, cx: &Context<'_>) {
        if self.may_restart(job, cx.members) {
            tracing::warn!(job = job.id, %error, "an agent's job failed and will start again");
        }
        self.end_job(&job.id, JobStatus::JsFailed, error, cx);
        self.restart_later(&job.id, cx.now);
    }

    /// Whether the job's dispatch allows a restart, and the job's participant is still in the room.
    pub(super) fn may_restart(&self, job: &lk::Job, members: &Members) -> bool {
        let dispatch = self.dispatches.get(&job.dispatch_id);
        dispatch.is_some_and(|dispatch| dispatch.restart_policy() != JobRestartPolicy::JrpNever)
            && !is_abandoned(members, job)
    }

    /// Replaces a job, and removes its agent. The new job has another id, so that late reports and terminations of the
    /// old one do not affect it.
    fn restart_job(&mut self, job_id: &str, cx: &mut Context<'_>) {
        let Some(job) = self.job(job_id).cloned() else { return };
        let state = state_of(&job);
        if self.may_restart(&job, cx.members) {
            let failures = self.failures.remove(job_id);
            self.discard_job(&job, cx);
            let id = self.add_job(job, cx);
            self.failures.extend(failures.map(|failures| (id, failures)));
            metrics::counter!("starling_agents_jobs_restarted_total").increment(1);
        } else {
            terminate_job(&job, cx);
            let error = if state.status() == JobStatus::JsFailed { state.error } else { AGENT_LOST.into() };
            self.end_job(job_id, JobStatus::JsFailed, error, cx);
        }

        if self.job_of_agent(ParticipantIdentity::from_ref(&state.participant_identity)).is_none()
            && let Some(sid) = agent_sid(cx.members, ParticipantIdentity::from_ref(&state.participant_identity))
        {
            self.removals.push((sid, DisconnectReason::ConnectionTimeout));
        }
    }

    /// Updates the jobs after a participant has left. Running jobs for this participant continue, as in LiveKit.
    pub(crate) fn member_left(&mut self, info: &lk::ParticipantInfo, reason: DisconnectReason, cx: &mut Context<'_>) {
        if self.dismissed.remove(&info.sid).is_none() && info.kind == lk::participant_info::Kind::Agent as i32 {
            self.agent_left(ParticipantIdentity::from_ref(&info.identity), reason, cx);
        }

        let mut needless = Vec::new();
        for dispatch in self.dispatches.values() {
            let abandoned = jobs_of(dispatch).iter().filter(|job| is_abandoned(cx.members, job));
            let without_agent = abandoned.filter(|job| {
                agent_sid(cx.members, ParticipantIdentity::from_ref(&state_of(job).participant_identity)).is_none()
            });
            let (waiting, past): (Vec<_>, Vec<_>) =
                without_agent.partition(|job| state_of(job).status() == JobStatus::JsPending);
            needless.extend(waiting.into_iter().chain(past.into_iter().rev().skip(PAST_JOBS_MAX)).cloned());
        }

        needless.iter().for_each(|job| self.discard_job(job, cx));
    }

    /// Ends the job of an agent that has left. After a lost connection, another job replaces it.
    fn agent_left(&mut self, identity: &ParticipantIdentity, reason: DisconnectReason, cx: &mut Context<'_>) {
        let Some(job) = self.job_of_agent(identity).cloned() else { return };
        match reason {
            // The agent has joined again.
            DisconnectReason::DuplicateIdentity => {}
            // The agent continues in the room to which it was moved.
            DisconnectReason::Migration => self.end_job(&job.id, JobStatus::JsSuccess, String::new(), cx),
            DisconnectReason::ConnectionTimeout
            | DisconnectReason::SignalClose
            | DisconnectReason::JoinFailure
            | DisconnectReason::MediaFailure
            | DisconnectReason::StateMismatch
            | DisconnectReason::UnknownReason => self.restart_job(&job.id, cx),
            DisconnectReason::AgentError => {
                terminate_job(&job, cx);
                self.job_failed(&job, "the agent left with an error".into(), cx);
            }
            DisconnectReason::ParticipantRemoved => {
                terminate_job(&job, cx);
                self.end_job(&job.id, JobStatus::JsSuccess, "the agent was removed".into(), cx);
            }
            _ => {
                // A worker that reports on its jobs also claims them when it returns. If it does not, it has crashed, and its
                // agent has left for that reason. Any other worker may have returned unnoticed.
                let lost = if self.reported.contains(&job.id) { self.lost.get(&job.id).copied() } else { None };
                terminate_job(&job, cx);
                self.end_job(&job.id, JobStatus::JsSuccess, String::new(), cx);
                self.lost.extend(lost.map(|at| (job.id.clone(), at)));
                self.left.insert(job.id, cx.now + AGENT_RETURN_TIME);
            }
        }
    }

    /// Removes dismissed agents, and replaces jobs that have failed or lost their worker.
    pub(crate) fn handle_timeout(&mut self, cx: &mut Context<'_>) {
        for sid in due(&mut self.dismissed, cx.now) {
            if cx.members.contains(&sid) {
                tracing::info!(
                    participant = sid,
                    "removing an agent that did not leave after its dispatch was deleted"
                );
                self.removals.push((sid, DisconnectReason::ParticipantRemoved));
            }
        }

        self.left.retain(|_, until| *until > cx.now);
        for job_id in due(&mut self.failed, cx.now) {
            self.restart_job(&job_id, cx);
        }

        for job_id in due(&mut self.lost, cx.now) {
            let sid = self.job(&job_id).and_then(|job| {
                agent_sid(cx.members, ParticipantIdentity::from_ref(&state_of(job).participant_identity))
            });
            let agent = sid.and_then(|sid| cx.members.get(&sid));
            if agent.is_some_and(|agent| !agent.is_disconnected()) {
                // The agent still works; its worker may return.
                self.lost.insert(job_id, cx.now + AGENT_RETURN_TIME);
            } else {
                self.restart_job(&job_id, cx);
            }
        }
    }
}

fn agent_sid(members: &Members, identity: &ParticipantIdentity) -> Option<String> {
    let is_agent = |sid: &&String| {
        members.get(sid).is_some_and(|member| member.info.kind == lk::participant_info::Kind::Agent as i32)
    };
    members.sid_of(identity).filter(is_agent).cloned()
}

fn is_abandoned(members: &Members, job: &lk::Job) -> bool {
    job.participant.as_ref().is_some_and(|participant| !members.contains(&participant.sid))
}

/// Tells the worker of a running job to end it.
fn terminate_job(job: &lk::Job, cx: &mut Context<'_>) {
    let state = state_of(job);
    if state.status() == JobStatus::JsRunning {
        send_termination(job, state.worker_id, cx);
    }
}

fn send_termination(job: &lk::Job, worker_id: String, cx: &mut Context<'_>) {
    let termination = Termination { job_id: job.id.clone(), worker_id, kind: AgentKind::of(job) };
    cx.effects.push_back(RoomEffect::Agent(AgentCommand::Terminate(termination)));
}
