//! Jobs of dispatched agents.

use crate::agents::{AgentCommand, AgentKind, JobReport};
use crate::effect::RoomEffect;
use crate::room::tests::*;
use crate::subjects::agents::Agents;
use starling_actor_types::blob::Blob;
use starling_actor_types::ids::Ids;
use starling_protocol::livekit::{JobStatus, JobType};
use std::collections::BTreeSet;

const RETURN_TIME: Duration = Duration::from_secs(5);

fn kinds(kinds: &[(JobType, &str)]) -> Arc<BTreeSet<AgentKind>> {
    let kind = |(job_type, name): &(JobType, &str)| AgentKind {
        job_type: *job_type as i32,
        name: (*name).into(),
        ..AgentKind::default()
    };
    Arc::new(kinds.iter().map(kind).collect())
}

fn dispatches(state: &RoomState) -> Vec<lk::AgentDispatch> {
    state.room.agents.dispatches("", &state.info(), &state.members)
}

impl Room {
    /// Ids of the jobs that were started, and of those that were terminated, since the last call.
    fn jobs(&mut self) -> (Vec<lk::Job>, Vec<String>) {
        let mut started = Vec::new();
        let mut terminated = Vec::new();
        for effect in self.effects() {
            match effect {
                RoomEffect::Agent(AgentCommand::Start { job, .. }) => started.push(*job),
                RoomEffect::Agent(AgentCommand::Terminate(termination)) => terminated.push(termination.job_id),
                _ => {}
            }
        }

        (started, terminated)
    }

    /// A room with the default dispatch, a participant and a running job, whose agent has joined.
    fn with_agent() -> (Self, String, String) {
        let mut room = Self::new();
        room.configure(serde_json::json!({}));
        room.state.with_agents(room.now, |it, cx| it.set_kinds(kinds(&[(JobType::JtRoom, "")]), cx));
        let job = room.jobs().0.remove(0).id;
        room.join("ada");
        assert!(room.state.with_agents(room.now, |it, cx| it.job_accepted(&job, "AW_1".into(), "agent".into(), cx)));
        let sid = room.agent_joins();
        (room, job, sid)
    }

    fn agent_joins(&mut self) -> String {
        let sid = self.try_join("agent", |join| join.claims.kind = "agent".into()).unwrap().sid;
        self.effects();
        sid
    }

    fn report(&mut self, report: JobReport) -> (Vec<lk::Job>, Vec<String>) {
        self.state.with_agents(self.now, |it, cx| it.job_reported(report, cx));
        self.jobs()
    }

    fn leave(&mut self, sid: &str, reason: DisconnectReason) -> (Vec<lk::Job>, Vec<String>) {
        self.state.remove(sid, reason, self.now);
        self.jobs()
    }

    fn delete_dispatch(&mut self) {
        let dispatch = dispatches(&self.state).pop().unwrap().id;
        self.state.with_agents(self.now, |it, cx| it.delete_dispatch(&dispatch, cx)).unwrap();
    }

    fn status(&self, job: &str) -> JobStatus {
        self.state.room.agents.jobs().find(|known| known.id == job).unwrap().state.clone().unwrap().status()
    }
}

fn lost(job_id: &str) -> JobReport {
    JobReport::WorkerLost { worker_id: "AW_1".into(), job_id: job_id.into() }
}

fn ended(job_id: &str, status: JobStatus) -> JobReport {
    let worker_id = "AW_1".into();
    let job_id = job_id.into();
    JobReport::Status { worker_id, job_id, status: status as i32, error: String::new() }
}

#[test]
fn each_kind_of_agent_gets_its_jobs_once() {
    let mut room = Room::new();
    room.configure(serde_json::json!({}));
    assert!(room.jobs().0.is_empty(), "there are no workers");

    let all = [(JobType::JtRoom, ""), (JobType::JtParticipant, ""), (JobType::JtPublisher, ""), (JobType::JtRoom, "x")];
    room.state.with_agents(room.now, |it, cx| it.set_kinds(kinds(&all), cx));
    let of = |jobs: &[lk::Job]| -> Vec<(JobType, Option<String>)> {
        jobs.iter().map(|job| (job.r#type(), job.participant.clone().map(|it| it.identity))).collect()
    };
    assert_eq!(of(&room.jobs().0), [(JobType::JtRoom, None)]);

    let ada = room.try_join("ada", |_| {}).unwrap().sid;
    assert_eq!(of(&room.jobs().0), [(JobType::JtParticipant, Some("ada".into()))]);
    room.state.handle_endpoint(&ada, FromEndpoint::TrackChanged(Box::new(facts(&ada, 1, Kind::Audio))), room.now);
    room.state.handle_endpoint(&ada, FromEndpoint::TrackChanged(Box::new(facts(&ada, 2, Kind::Video))), room.now);
    assert_eq!(of(&room.jobs().0), [(JobType::JtPublisher, Some("ada".into()))]);

    room.state.with_agents(room.now, |it, cx| it.set_kinds(kinds(&all), cx));
    room.agent_joins();
    assert!(room.jobs().0.is_empty());
}

#[test]
fn agents_of_the_tokens_room_configuration_replace_those_without_a_name() {
    let mut room = Room::new();
    let config = serde_json::json!({ "agents": [{ "agentName": "x", "metadata": "m" }, { "agentName": 7 }] });
    room.configure(config);
    room.state
        .with_agents(room.now, |it, cx| it.set_kinds(kinds(&[(JobType::JtRoom, ""), (JobType::JtRoom, "x")]), cx));
    let jobs = room.jobs().0;
    assert_eq!(jobs.iter().map(|job| (&*job.agent_name, &*job.metadata)).collect::<Vec<_>>(), [("x", "m")]);
    assert_eq!(jobs[0].room.as_ref().unwrap().name, "room");
}

#[test]
fn job_is_given_to_one_worker() {
    let (mut room, job, _) = Room::with_agent();
    assert!(!room.state.with_agents(room.now, |it, cx| it.job_accepted(&job, "AW_2".into(), "agent".into(), cx)));
    assert_eq!(room.report(ended(&job, JobStatus::JsSuccess)), Default::default());
    assert_eq!(room.status(&job), JobStatus::JsSuccess);
}

#[test]
fn job_moves_to_another_worker_after_its_worker_and_agent_are_lost() {
    let (mut room, job, sid) = Room::with_agent();
    room.report(lost(&job));
    room.pass(RETURN_TIME * 3);
    assert!(room.jobs().0.is_empty(), "the agent is still connected");

    room.state.websocket_closed(&sid, 0);
    room.pass(RETURN_TIME);
    let (started, terminated) = room.jobs();
    assert!(started.len() == 1 && started[0].id != job);
    assert_eq!(terminated, [job]);
    assert!(!room.state.members.contains(&sid), "the lost agent is removed");
}

#[test]
fn worker_that_returns_keeps_its_job() {
    let (mut room, job, sid) = Room::with_agent();
    room.report(lost(&job));
    room.state.websocket_closed(&sid, 0);
    room.report(JobReport::WorkerReturned { worker_id: "AW_2".into(), job_id: job.clone() });
    room.pass(RETURN_TIME * 2);
    assert!(room.jobs().0.is_empty());

    room.report(lost(&job));
    room.pass(RETURN_TIME * 2);
    assert!(room.jobs().0.is_empty(), "a late report about the old connection");
    assert_eq!(room.status(&job), JobStatus::JsRunning);
}

#[test]
fn agent_that_leaves_ends_its_job_and_its_worker_is_told() {
    let (mut room, job, sid) = Room::with_agent();
    assert_eq!(room.leave(&sid, DisconnectReason::ClientInitiated), (vec![], vec![job.clone()]));
    // A draining worker ends with its last job.
    room.report(lost(&job));
    room.pass(RETURN_TIME * 2);
    assert_eq!((room.jobs(), room.status(&job)), (Default::default(), JobStatus::JsSuccess));
}

#[test]
fn agent_of_a_lost_worker_is_replaced_only_if_the_worker_reports() {
    for worker_reports in [true, false] {
        let (mut room, job, sid) = Room::with_agent();
        if worker_reports {
            room.report(ended(&job, JobStatus::JsRunning));
        }
        room.report(lost(&job));
        room.leave(&sid, DisconnectReason::ClientInitiated);
        room.pass(RETURN_TIME * 2);
        assert_eq!(room.jobs().0.len(), usize::from(worker_reports));
    }
}

#[test]
fn failed_job_starts_again_with_growing_pauses() {
    let (mut room, mut job, _) = Room::with_agent();
    for pause in [1, 2, 4, 8] {
        let sid = room.agent_joins();
        room.leave(&sid, DisconnectReason::ClientInitiated);
        room.report(ended(&job, JobStatus::JsFailed));
        room.pass(Duration::from_millis(pause * 1_000 - 1));
        assert!(room.jobs().0.is_empty());
        room.pass(Duration::from_millis(1));
        job = room.jobs().0.pop().unwrap().id;
        assert!(room.state.with_agents(room.now, |it, cx| it.job_accepted(&job, "AW_1".into(), "agent".into(), cx)));
    }

    assert_eq!(room.state.room.agents.jobs().count(), 1);
}

#[test]
fn lost_agent_is_not_replaced_if_its_dispatch_forbids_it() {
    let (mut room, job, sid) = Room::with_agent();
    let never = lk::JobRestartPolicy::JrpNever as i32;
    let mut record = room.state.room.record();
    for dispatch in record.dispatches.values_mut() {
        *dispatch = Blob::of(&lk::AgentDispatch { restart_policy: never, ..dispatch.read().unwrap() });
    }
    room.state.room.agents = Agents::restore(&record, room.now);
    assert_eq!(room.leave(&sid, DisconnectReason::ConnectionTimeout), (vec![], vec![job.clone()]));
    assert_eq!(room.status(&job), JobStatus::JsFailed);
}

#[test]
fn hung_agent_is_removed_3_s_after_its_dispatch_also_on_a_new_host() {
    for moves in [false, true] {
        let (mut room, _, sid) = Room::with_agent();
        room.delete_dispatch();
        if moves {
            let config = Arc::clone(&room.state.config);
            let calendar = Calendar { at: room.now, unix_ms: 2_000_000 };
            let document = room.state.document();
            room.state =
                RoomState::new(config, RoomKey(2), &"room".into(), Numbers::default(), calendar, 8).restore(document);
        }

        room.pass(Duration::from_millis(2_999));
        assert!(room.state.members.contains(&sid));
        room.pass(Duration::from_millis(1));

        let is_removal = |(to, message): &(String, ToEndpoint)| {
            *to == sid && matches!(message, ToEndpoint::Leave { reason: DisconnectReason::ParticipantRemoved, .. })
        };
        assert!(room.messages().iter().any(is_removal) && !room.state.members.contains(&sid));
    }
}

#[test]
fn dismissed_agent_does_not_end_a_later_job_with_its_identity() {
    let (mut room, _, sid) = Room::with_agent();
    room.delete_dispatch();
    room.state.with_agents(room.now, |it, cx| it.create_dispatch(lk::CreateAgentDispatchRequest::default(), cx));
    let job = room.jobs().0.remove(0).id;
    assert!(room.state.with_agents(room.now, |it, cx| it.job_accepted(&job, "AW_1".into(), "agent".into(), cx)));
    assert_eq!(room.leave(&sid, DisconnectReason::ClientInitiated), Default::default());
    let next = room.agent_joins();
    room.pass(RETURN_TIME);
    assert!(room.state.members.contains(&next) && room.status(&job) == JobStatus::JsRunning);
}

#[test]
fn job_for_a_participant_who_has_left_neither_starts_nor_restarts() {
    let mut room = Room::new();
    room.configure(serde_json::json!({}));
    room.state.with_agents(room.now, |it, cx| it.set_kinds(kinds(&[(JobType::JtParticipant, "")]), cx));

    let mut visit = |identity: &str, is_assigned: bool| {
        let sid = room.try_join(identity, |_| {}).unwrap().sid;
        let job = room.jobs().0.remove(0).id;
        assert!(
            !is_assigned
                || room.state.with_agents(room.now, |it, cx| it.job_accepted(&job, "AW_1".into(), "agent".into(), cx))
        );
        room.leave(&sid, DisconnectReason::ClientInitiated);
        job
    };

    let waiting = visit("ada", false);
    let running = (0..150).map(|_| visit("bob", true)).collect::<Vec<_>>().pop().unwrap();
    assert!(!room.state.with_agents(room.now, |it, cx| it.job_accepted(&waiting, "AW_1".into(), "agent".into(), cx)));
    assert_eq!(room.state.room.agents.jobs().count(), 100, "the list of past jobs is limited");

    room.report(ended(&running, JobStatus::JsFailed));
    room.pass(RETURN_TIME);
    assert_eq!((room.jobs().0.len(), room.status(&running)), (0, JobStatus::JsFailed));
}

#[test]
fn jobs_of_a_configuration_have_its_settings_and_each_of_its_agents() {
    let mut room = Room::new();
    room.state.with_agents(room.now, |it, cx| it.set_kinds(kinds(&[(JobType::JtRoom, "x")]), cx));
    let agent = |metadata: &str| lk::RoomAgentDispatch {
        agent_name: "x".into(),
        metadata: metadata.into(),
        ..Default::default()
    };

    let metadata = "topic".into();
    let agents = vec![agent("de"), agent("fr")];
    room.configure(serde_json::to_value(lk::RoomConfiguration { metadata, agents, ..Default::default() }).unwrap());
    let jobs: Vec<_> = room.jobs().0.into_iter().map(|job| (job.metadata, job.room.unwrap().metadata)).collect();
    assert_eq!(jobs, [("de".into(), "topic".into()), ("fr".into(), "topic".into())]);
}

#[test]
fn deleted_default_dispatch_does_not_return_with_the_first_token() {
    let mut room = Room::new();
    room.state.create(&lk::CreateRoomRequest::default(), room.now);
    room.delete_dispatch();
    room.configure(serde_json::json!({}));
    assert!(dispatches(&room.state).is_empty());
}

#[test]
fn deleted_dispatch_and_closed_room_end_their_jobs() {
    let (mut room, job, _) = Room::with_agent();
    let dispatch = dispatches(&room.state).pop().unwrap().id;
    let deleted = room.state.with_agents(room.now, |it, cx| it.delete_dispatch(&dispatch, cx)).unwrap();
    assert!(deleted.state.unwrap().deleted_at > 0);
    assert_eq!(room.jobs().1, [job]);
    assert!(
        room.state.with_agents(room.now, |it, cx| it.delete_dispatch(&dispatch, cx)).is_none()
            && dispatches(&room.state).is_empty()
    );

    let (mut room, job, _) = Room::with_agent();
    room.state.close(DisconnectReason::RoomDeleted, lk::leave_request::Action::Disconnect, room.now);
    assert_eq!(room.jobs().1, [job]);
}

#[test]
fn dispatches_and_jobs_survive_their_host() {
    let (mut room, job, _) = Room::with_agent();
    room.state.with_agents(room.now, |it, cx| {
        it.set_kinds(kinds(&[(JobType::JtRoom, ""), (JobType::JtParticipant, "")]), cx)
    });

    let waiting = room.jobs().0.remove(0).id;
    let config = Arc::clone(&room.state.config);
    let calendar = Calendar { at: room.now, unix_ms: 2_000_000 };
    let document = room.state.document();
    let mut state =
        RoomState::new(config, RoomKey(2), &"room".into(), Numbers::default(), calendar, 8).restore(document);
    assert_eq!(dispatches(&state).len(), 1);

    let commands = std::iter::from_fn(|| state.poll_effect()).filter_map(|effect| match effect {
        RoomEffect::Agent(AgentCommand::Start { job, .. }) => Some(("start", job.id)),
        RoomEffect::Agent(AgentCommand::Watch { job_id, .. }) => Some(("watch", job_id)),
        _ => None,
    });
    assert_eq!(commands.collect::<BTreeSet<_>>(), BTreeSet::from([("start", waiting), ("watch", job)]));
}

#[test]
fn room_refuses_too_many_dispatches() {
    let mut room = Room::new();
    let mut create = || {
        room.state
            .with_agents(room.now, |it, cx| it.create_dispatch(lk::CreateAgentDispatchRequest::default(), cx))
            .is_some()
    };
    let created: usize = (0..100).map(|_| usize::from(create())).sum();
    assert_eq!(created, 64);
}

#[test]
fn room_that_started_without_its_document_continues_the_merged_dispatches() {
    let (former, job, _) = Room::with_agent();
    let mut room = Room::new();
    room.state.ids = Ids::from_seed(8);
    room.state.room.sid = "RM_second".into();
    room.configure(serde_json::json!({ "agents": [{ "agentName": "scribe" }] }));

    for _ in 0..2 {
        room.state.merge(former.state.document(), room.now);
    }
    let names: BTreeSet<String> = dispatches(&room.state).into_iter().map(|dispatch| dispatch.agent_name).collect();
    assert_eq!(Vec::from_iter(names), ["", "scribe"]);

    let is_watch =
        |effect: &RoomEffect| matches!(effect, RoomEffect::Agent(AgentCommand::Watch { job_id, .. }) if *job_id == job);
    assert_eq!(room.effects().into_iter().filter(is_watch).count(), 1);
}
