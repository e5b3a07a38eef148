//! Dispatches of agents. A dispatch creates a job for the room, for each participant, or for each publisher, depending on the
//! kinds of agents for which the cluster has workers.

use super::{Agents, DISPATCHES_MAX, jobs_of, state_of};
use crate::agents::{AgentCommand, AgentKind, check_deployment};
use crate::effect::RoomEffect;
use crate::state::member::Member;
use crate::state::members::Members;
use crate::subjects::context::Context;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::{JobStatus, JobType};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Agents {
    /// Creates the dispatches of the room's configuration. Without any, agents without a name join, as in LiveKit.
    pub(crate) fn dispatch_configured(&mut self, agents: Vec<lk::RoomAgentDispatch>, cx: &mut Context<'_>) {
        let is_first = !std::mem::replace(&mut self.is_configured, true) && self.dispatches.is_empty();
        let agents = if is_first && agents.is_empty() { vec![lk::RoomAgentDispatch::default()] } else { agents };

        // A repeated configuration adds nothing, but one configuration may name an agent twice.
        let known: BTreeSet<String> = self.dispatches.values().map(|known| known.agent_name.clone()).collect();
        for agent in agents.into_iter().filter(|agent| !known.contains(&agent.agent_name)) {
            let lk::RoomAgentDispatch { agent_name, metadata, restart_policy, deployment, attributes, thread_id } =
                agent;
            if let Err(error) = check_deployment(&deployment) {
                tracing::warn!(agent = agent_name, %error, "an agent of the room's configuration is not dispatched");
                continue;
            }

            let room = cx.room.name.clone();
            let request = lk::CreateAgentDispatchRequest {
                agent_name,
                room,
                metadata,
                restart_policy,
                deployment,
                attributes,
                thread_id,
            };
            if self.create_dispatch(request, cx).is_none() {
                tracing::warn!("the room's configuration names more than {DISPATCHES_MAX} agents");
                break;
            }
        }
    }

    /// Adds a dispatch and starts its jobs. `None` if the room has too many.
    pub(crate) fn create_dispatch(
        &mut self,
        request: lk::CreateAgentDispatchRequest,
        cx: &mut Context<'_>,
    ) -> Option<lk::AgentDispatch> {
        if self.dispatches.len() >= DISPATCHES_MAX {
            return None;
        }

        let id = cx.ids.sid("AD_");
        let dispatch = lk::AgentDispatch {
            id: id.clone(),
            agent_name: request.agent_name,
            room: cx.room.name.clone(),
            metadata: request.metadata,
            state: Some(lk::AgentDispatchState { created_at: cx.unix_ns, ..Default::default() }),
            restart_policy: request.restart_policy,
            deployment: request.deployment,
            attributes: request.attributes,
            thread_id: request.thread_id,
        };
        self.dispatches.insert(id.clone(), dispatch);
        self.create_jobs(None, cx);

        self.dispatches(&id, &cx.room, cx.members).pop()
    }

    /// Deletes a dispatch and ends its jobs.
    pub(crate) fn delete_dispatch(&mut self, id: &str, cx: &mut Context<'_>) -> Option<lk::AgentDispatch> {
        let jobs = jobs_of(self.dispatches.get(id)?).to_vec();
        let mut deleted = self.dispatches(id, &cx.room, cx.members).pop()?;
        jobs.iter().for_each(|job| self.cancel_job(job, cx));
        self.dispatches.remove(id);
        if let Some(state) = &mut deleted.state {
            state.deleted_at = cx.unix_ns;
        }
        Some(deleted)
    }

    /// The dispatch with this id, or all. As in LiveKit, a job is listed once it has a worker.
    pub(crate) fn dispatches(&self, id: &str, room: &lk::Room, members: &Members) -> Vec<lk::AgentDispatch> {
        let found = self.dispatches.values().filter(|dispatch| id.is_empty() || dispatch.id == id);
        let complete = found.cloned().map(|mut dispatch| {
            if let Some(state) = &mut dispatch.state {
                let assigned = state.jobs.drain(..).filter(|job| state_of(job).status() != JobStatus::JsPending);
                state.jobs = assigned.map(|job| complete_job(job, room, members)).collect();
            }
            dispatch
        });
        complete.collect()
    }

    /// Sets the kinds of agents for which the cluster has workers.
    pub(crate) fn set_kinds(&mut self, kinds: Arc<BTreeSet<AgentKind>>, cx: &mut Context<'_>) {
        self.kinds = kinds;
        self.create_jobs(None, cx);
    }

    /// Creates the jobs that the dispatches do not have yet: all, or those for one participant.
    pub(crate) fn create_jobs(&mut self, sid: Option<&str>, cx: &mut Context<'_>) {
        if !cx.is_open {
            return;
        }
        let missing: Vec<lk::Job> =
            self.dispatches.values().flat_map(|dispatch| self.missing_jobs(dispatch, sid, cx)).collect();
        for job in missing {
            self.add_job(job, cx);
        }
    }

    /// Adds a job to its dispatch under a new id, which is returned, and starts it.
    pub(super) fn add_job(&mut self, mut job: lk::Job, cx: &mut Context<'_>) -> String {
        let id = cx.ids.sid("AJ_");
        job.id.clone_from(&id);
        job.state = Some(lk::JobState { updated_at: cx.unix_ns, ..Default::default() });
        let dispatch = self.dispatches.get_mut(&job.dispatch_id);
        if let Some(state) = dispatch.and_then(|dispatch| dispatch.state.as_mut()) {
            state.jobs.push(job.clone());
        }
        start_job(job, cx);
        id
    }

    fn missing_jobs(&self, dispatch: &lk::AgentDispatch, sid: Option<&str>, cx: &Context<'_>) -> Vec<lk::Job> {
        let is_for = |kind: &&AgentKind| kind.name == dispatch.agent_name && kind.deployment == dispatch.deployment;
        let mut missing = Vec::new();
        for kind in self.kinds.iter().filter(is_for) {
            let job = |participant: Option<lk::ParticipantInfo>| new_job(dispatch, kind, participant);
            let wanted: Vec<lk::Job> = match (JobType::try_from(kind.job_type), sid) {
                (Ok(JobType::JtRoom), _) => vec![job(None)],
                (Ok(job_type), Some(sid)) => {
                    let member = cx.members.get(sid).filter(|member| needs_agent(member, job_type));
                    member.map(|member| job(Some(slim(&member.info)))).into_iter().collect()
                }
                (Ok(job_type), None) => {
                    let members = cx.members.everybody().filter(|member| needs_agent(member, job_type));
                    members.map(|member| job(Some(slim(&member.info)))).collect()
                }
                (Err(_), _) => Vec::new(),
            };
            missing.extend(wanted.into_iter().filter(|job| !jobs_of(dispatch).iter().any(|known| is_same(known, job))));
        }

        missing
    }

    /// Continues the jobs of a room that another node hosted. Call it after the sessions are restored.
    pub(crate) fn continue_jobs(&mut self, cx: &mut Context<'_>) {
        self.continue_each(self.jobs().cloned().collect(), cx);
    }

    /// Continues the dispatches of another host for the agents that have none here. Call it after the sessions are restored.
    pub(crate) fn add_missing(&mut self, theirs: Self, cx: &mut Context<'_>) {
        let known: BTreeSet<String> = self.dispatches.values().map(|known| known.agent_name.clone()).collect();
        let missing = theirs.dispatches.into_iter().filter(|(_, dispatch)| !known.contains(&dispatch.agent_name));
        for (id, dispatch) in missing.take(DISPATCHES_MAX.saturating_sub(self.dispatches.len())) {
            let jobs = jobs_of(&dispatch).to_vec();
            self.dispatches.insert(id, dispatch);
            self.continue_each(jobs, cx);
        }
        self.create_jobs(None, cx);
    }

    fn continue_each(&mut self, jobs: Vec<lk::Job>, cx: &mut Context<'_>) {
        for job in jobs {
            match state_of(&job).status() {
                JobStatus::JsPending => start_job(job, cx),
                JobStatus::JsRunning => {
                    let watch = AgentCommand::Watch { room: cx.key, job_id: job.id };
                    cx.effects.push_back(RoomEffect::Agent(watch));
                }
                JobStatus::JsFailed if self.may_restart(&job, cx.members) => self.restart_later(&job.id, cx.now),
                JobStatus::JsSuccess | JobStatus::JsFailed | JobStatus::JsCancelled => {}
            }
        }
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
        thread_id: dispatch.thread_id.clone(),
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

/// The job with the current information about its room and participant.
fn complete_job(job: lk::Job, room: &lk::Room, members: &Members) -> lk::Job {
    let member = job.participant.as_ref().and_then(|participant| members.get(&participant.sid));
    let participant = member.map(|member| member.info.clone()).or(job.participant);
    lk::Job { room: Some(room.clone()), participant, ..job }
}

/// Passes a job to the agent service, which looks for a worker.
fn start_job(job: lk::Job, cx: &mut Context<'_>) {
    let job = Box::new(complete_job(job, &cx.room, cx.members));
    cx.effects.push_back(RoomEffect::Agent(AgentCommand::Start { room: cx.key, job }));
}
