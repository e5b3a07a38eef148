//! Dispatches of agents. A dispatch creates a job for the room, for each participant, or for each publisher, depending on the
//! kinds of agents for which the cluster has workers.

use crate::agents::{AgentCommand, AgentKind, check_deployment};
use crate::effect::RoomEffect;
use crate::room::RoomState;
use crate::state::agents::{DISPATCHES_MAX, jobs_of, state_of};
use crate::state::member::Member;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::{JobStatus, JobType};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

impl RoomState {
    /// Creates the dispatches of the room's configuration. Without any, agents without a name join, as in LiveKit.
    pub(crate) fn dispatch_configured(&mut self, agents: Vec<lk::RoomAgentDispatch>, now: Instant) {
        let is_first =
            !std::mem::replace(&mut self.room.agents.is_configured, true) && self.room.agents.dispatches.is_empty();
        let agents = if is_first && agents.is_empty() { vec![lk::RoomAgentDispatch::default()] } else { agents };
        // A repeated configuration adds nothing, but one configuration may name an agent twice.
        let known: BTreeSet<String> =
            self.room.agents.dispatches.values().map(|known| known.agent_name.clone()).collect();
        for agent in agents.into_iter().filter(|agent| !known.contains(&agent.agent_name)) {
            let lk::RoomAgentDispatch { agent_name, metadata, restart_policy, deployment, attributes } = agent;
            if let Err(error) = check_deployment(&deployment) {
                tracing::warn!(agent = agent_name, %error, "an agent of the room's configuration is not dispatched");
                continue;
            }
            let room = self.room.name.clone();
            let request =
                lk::CreateAgentDispatchRequest { agent_name, room, metadata, restart_policy, deployment, attributes };
            if self.create_dispatch(request, now).is_none() {
                tracing::warn!("the room's configuration names more than {DISPATCHES_MAX} agents");
                break;
            }
        }
    }

    /// Adds a dispatch and starts its jobs. `None` if the room has too many.
    pub(crate) fn create_dispatch(
        &mut self,
        request: lk::CreateAgentDispatchRequest,
        now: Instant,
    ) -> Option<lk::AgentDispatch> {
        if self.room.agents.dispatches.len() >= DISPATCHES_MAX {
            return None;
        }
        let id = self.ids.sid("AD_");
        let dispatch = lk::AgentDispatch {
            id: id.clone(),
            agent_name: request.agent_name,
            room: self.room.name.clone(),
            metadata: request.metadata,
            state: Some(lk::AgentDispatchState { created_at: self.unix_ns(now), ..Default::default() }),
            restart_policy: request.restart_policy,
            deployment: request.deployment,
            attributes: request.attributes,
        };
        self.room.agents.dispatches.insert(id.clone(), dispatch);
        self.create_jobs(None, now);
        self.dispatches(&id).pop()
    }

    /// Deletes a dispatch and ends its jobs.
    pub(crate) fn delete_dispatch(&mut self, id: &str, now: Instant) -> Option<lk::AgentDispatch> {
        let jobs = jobs_of(self.room.agents.dispatches.get(id)?).to_vec();
        let mut deleted = self.dispatches(id).pop()?;
        jobs.iter().for_each(|job| self.cancel_job(job, now));
        self.room.agents.dispatches.remove(id);
        if let Some(state) = &mut deleted.state {
            state.deleted_at = self.unix_ns(now);
        }
        Some(deleted)
    }

    /// The dispatch with this id, or all. As in LiveKit, a job is listed once it has a worker.
    pub(crate) fn dispatches(&self, id: &str) -> Vec<lk::AgentDispatch> {
        let found = self.room.agents.dispatches.values().filter(|dispatch| id.is_empty() || dispatch.id == id);
        let complete = found.cloned().map(|mut dispatch| {
            if let Some(state) = &mut dispatch.state {
                let assigned = state.jobs.drain(..).filter(|job| state_of(job).status() != JobStatus::JsPending);
                state.jobs = assigned.map(|job| self.complete_job(job)).collect();
            }
            dispatch
        });
        complete.collect()
    }

    /// Sets the kinds of agents for which the cluster has workers.
    pub(crate) fn set_agent_kinds(&mut self, kinds: Arc<BTreeSet<AgentKind>>, now: Instant) {
        self.room.agents.kinds = kinds;
        self.create_jobs(None, now);
    }

    /// Creates the jobs that the dispatches do not have yet: all, or those for one participant.
    pub(crate) fn create_jobs(&mut self, sid: Option<&str>, now: Instant) {
        if self.room.agents.kinds.is_empty() || self.closed || self.retired {
            return;
        }
        let missing: Vec<lk::Job> =
            self.room.agents.dispatches.values().flat_map(|dispatch| self.missing_jobs(dispatch, sid)).collect();
        for job in missing {
            self.add_job(job, now);
        }
    }

    /// Adds a job to its dispatch under a new id, which is returned, and starts it.
    pub(crate) fn add_job(&mut self, mut job: lk::Job, now: Instant) -> String {
        let id = self.ids.sid("AJ_");
        job.id.clone_from(&id);
        job.state = Some(lk::JobState { updated_at: self.unix_ns(now), ..Default::default() });
        let dispatch = self.room.agents.dispatches.get_mut(&job.dispatch_id);
        if let Some(state) = dispatch.and_then(|dispatch| dispatch.state.as_mut()) {
            state.jobs.push(job.clone());
        }
        self.start_job(job);
        id
    }

    fn missing_jobs(&self, dispatch: &lk::AgentDispatch, sid: Option<&str>) -> Vec<lk::Job> {
        let is_for = |kind: &&AgentKind| kind.name == dispatch.agent_name && kind.deployment == dispatch.deployment;
        let mut missing = Vec::new();
        for kind in self.room.agents.kinds.iter().filter(is_for) {
            let job = |participant: Option<lk::ParticipantInfo>| new_job(dispatch, kind, participant);
            let wanted: Vec<lk::Job> = match (JobType::try_from(kind.job_type), sid) {
                (Ok(JobType::JtRoom), _) => vec![job(None)],
                (Ok(job_type), Some(sid)) => {
                    let member = self.members.get(sid).filter(|member| needs_agent(member, job_type));
                    member.map(|member| job(Some(slim(&member.info)))).into_iter().collect()
                }
                (Ok(job_type), None) => {
                    let members = self.members.everybody().filter(|member| needs_agent(member, job_type));
                    members.map(|member| job(Some(slim(&member.info)))).collect()
                }
                (Err(_), _) => Vec::new(),
            };
            missing.extend(wanted.into_iter().filter(|job| !jobs_of(dispatch).iter().any(|known| is_same(known, job))));
        }
        missing
    }

    /// Passes a job to the agent service, which looks for a worker.
    fn start_job(&mut self, job: lk::Job) {
        let job = Box::new(self.complete_job(job));
        self.effects.push_back(RoomEffect::Agent(AgentCommand::Start { room: self.key, job }));
    }

    /// The job with the current information about its room and participant.
    fn complete_job(&self, job: lk::Job) -> lk::Job {
        let member = job.participant.as_ref().and_then(|participant| self.members.get(&participant.sid));
        let participant = member.map(|member| member.info.clone()).or(job.participant);
        lk::Job { room: Some(self.info()), participant, ..job }
    }

    /// Continues the jobs of a room that another node hosted. Call it after the sessions are restored.
    pub(super) fn continue_jobs(&mut self, now: Instant) {
        for job in self.room.agents.jobs().cloned().collect::<Vec<_>>() {
            match state_of(&job).status() {
                JobStatus::JsPending => self.start_job(job),
                JobStatus::JsRunning => {
                    let watch = AgentCommand::Watch { room: self.key, job_id: job.id };
                    self.effects.push_back(RoomEffect::Agent(watch));
                }
                JobStatus::JsFailed if self.may_restart(&job) => self.room.agents.restart_later(&job.id, now),
                JobStatus::JsSuccess | JobStatus::JsFailed => {}
            }
        }
    }

    pub(crate) fn unix_ns(&self, now: Instant) -> i64 {
        self.calendar.unix_ms(now).saturating_mul(1_000_000)
    }
}

/// Agents serve people, not other agents or recorders.
fn needs_agent(member: &Member, job_type: JobType) -> bool {
    !member.dependent && (job_type == JobType::JtParticipant || !member.tracks().is_empty())
}

fn slim(info: &lk::ParticipantInfo) -> lk::ParticipantInfo {
    lk::ParticipantInfo { sid: info.sid.clone(), identity: info.identity.clone(), ..Default::default() }
}

#[expect(deprecated, reason = "older workers select jobs by namespace")]
fn new_job(dispatch: &lk::AgentDispatch, kind: &AgentKind, participant: Option<lk::ParticipantInfo>) -> lk::Job {
    lk::Job {
        dispatch_id: dispatch.id.clone(),
        r#type: kind.job_type,
        participant,
        namespace: kind.namespace.clone(),
        metadata: dispatch.metadata.clone(),
        agent_name: dispatch.agent_name.clone(),
        deployment: dispatch.deployment.clone(),
        attributes: dispatch.attributes.clone(),
        ..Default::default()
    }
}

#[expect(deprecated, reason = "older workers select jobs by namespace")]
fn is_same(known: &lk::Job, other: &lk::Job) -> bool {
    let sid = |job: &lk::Job| job.participant.as_ref().map(|participant| participant.sid.clone());
    known.r#type == other.r#type && known.namespace == other.namespace && sid(known) == sid(other)
}
