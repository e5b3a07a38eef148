//! Tests of the service's decisions.

use crate::api::Registration;
use crate::assignment::rank;
use crate::state::{AgentEffect, AgentsState};
use crate::wire::{Kinds, Notice, WorkerOffer};
use starling_cluster::member::{BootId, MemberId};
use starling_media::id::RoomKey;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::worker_message::Message as FromWorker;
use starling_protocol::livekit::{JobStatus, WorkerStatus};
use starling_room_logic::{AgentCommand, AgentKind, JobReport, Termination};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

fn member(name: &str) -> MemberId {
    let node_id = serde_json::from_value(serde_json::json!(name)).unwrap();
    MemberId { node_id, boot_id: BootId::after(None, 1) }
}

fn kind(name: &str) -> AgentKind {
    AgentKind { name: name.into(), ..AgentKind::default() }
}

struct Service {
    state: AgentsState,
    now: Instant,
}

impl Service {
    #[expect(clippy::disallowed_methods, reason = "a base for virtual time")]
    fn new() -> Self {
        Self { state: AgentsState::new(member("me")), now: Instant::now() }
    }

    fn connect(&mut self, worker: &str) {
        let registration = Registration { kind: kind("x"), ..Registration::default() };
        self.state.connect(worker.into(), registration, self.now);
    }

    fn start(&mut self, id: &str) {
        let job = Box::new(lk::Job { id: id.into(), agent_name: "x".into(), ..Default::default() });
        self.state.command(AgentCommand::Start { room: RoomKey(1), job }, self.now);
    }

    fn update(&mut self, worker: &str, status: WorkerStatus, load: f32) {
        let update = lk::UpdateWorkerStatus { status: Some(status as i32), load, ..Default::default() };
        self.state.handle_worker(worker, FromWorker::UpdateWorker(update), 0, self.now);
    }

    fn effects(&mut self) -> Vec<AgentEffect> {
        std::iter::from_fn(|| self.state.poll_effect()).collect()
    }

    /// Nodes of each search that was started since the last call.
    fn searches(&mut self) -> Vec<Vec<MemberId>> {
        let searches = self.effects().into_iter().filter_map(|effect| match effect {
            AgentEffect::Search { nodes, .. } => Some(nodes),
            _ => None,
        });
        searches.collect()
    }

    /// Workers of this node that got a termination since the last call.
    fn terminated(&mut self) -> Vec<String> {
        let workers = self.effects().into_iter().filter_map(|effect| match effect {
            AgentEffect::Send { worker_id, message: lk::server_message::Message::Termination(_) } => Some(worker_id),
            _ => None,
        });
        workers.collect()
    }

    /// Kinds and their versions that the other nodes were sent since the last call.
    fn sent_kinds(&mut self) -> Vec<(BTreeSet<AgentKind>, u64)> {
        let sent = self.effects().into_iter().filter_map(|effect| match effect {
            AgentEffect::NotifyOthers(Notice::Kinds(Kinds { kinds, version })) => Some((kinds, version)),
            _ => None,
        });
        sent.collect()
    }

    fn reports(&mut self) -> Vec<JobReport> {
        let reports = self.effects().into_iter().filter_map(|effect| match effect {
            AgentEffect::Report { report, .. } => Some(report),
            _ => None,
        });
        reports.collect()
    }
}

#[test]
fn job_waits_for_a_worker_on_any_node() {
    let mut service = Service::new();
    service.start("AJ_1");
    assert_eq!(service.searches(), [vec![]], "no node has workers");

    service.state.searched("AJ_1", false, service.now);
    assert!(service.searches().is_empty());
    service.state.set_kinds(member("other"), BTreeSet::from([kind("x")]), 1, service.now);
    assert_eq!(service.searches(), [vec![member("other")]]);

    service.connect("AW_1");
    assert!(service.searches().is_empty(), "a search is running");
    service.state.searched("AJ_1", false, service.now);
    assert_eq!(service.searches(), [vec![member("me"), member("other")]], "it was outdated");

    service.state.searched("AJ_1", true, service.now);
    service.state.handle_timeout(service.now + Duration::from_secs(600));
    assert!(service.searches().is_empty());
}

#[test]
fn declined_job_is_offered_again_with_growing_pauses() {
    let mut service = Service::new();
    service.start("AJ_1");
    for seconds in [5, 10, 20, 40, 60, 60] {
        assert_eq!(service.searches().len(), 1);
        service.state.searched("AJ_1", false, service.now);
        assert_eq!(service.state.next_deadline(), Some(service.now + Duration::from_secs(seconds)));
        service.now += Duration::from_secs(seconds);
        service.state.handle_timeout(service.now);
    }
}

#[test]
fn full_workers_are_not_offered_and_new_jobs_count_as_load() {
    let mut service = Service::new();
    service.connect("AW_1");
    service.connect("AW_2");
    service.update("AW_1", WorkerStatus::WsFull, 0.9);

    let loads = |service: &Service| -> Vec<(String, f32)> {
        service.state.offers(&kind("x")).into_iter().map(|offer| (offer.worker_id, offer.load)).collect()
    };
    assert_eq!(loads(&service), [("AW_2".into(), 0.0)]);

    service.state.assign("AW_2", "AJ_1");
    assert_eq!(loads(&service), [("AW_2".into(), 0.1)]);
    service.update("AW_2", WorkerStatus::WsAvailable, 0.05);
    assert_eq!(loads(&service), [("AW_2".into(), 0.05)]);
    assert!(service.state.offers(&kind("y")).is_empty());
}

#[test]
fn rooms_learn_what_happens_to_their_jobs() {
    let mut service = Service::new();
    service.connect("AW_1");
    service.start("AJ_1");
    service.state.command(AgentCommand::Watch { room: RoomKey(1), job_id: "AJ_2".into() }, service.now);
    service.state.assign("AW_1", "AJ_1");
    service.state.assign("AW_1", "AJ_2");
    service.effects();

    let failed = lk::UpdateJobStatus {
        job_id: "AJ_1".into(),
        status: JobStatus::JsFailed as i32,
        error: "e".into(),
        join_timing: None,
    };
    service.state.handle_worker("AW_1", FromWorker::UpdateJob(failed), 0, service.now);
    let worker_id = "AW_1".to_owned();
    let job_id = "AJ_1".to_owned();
    let status = JobStatus::JsFailed as i32;
    assert_eq!(service.reports(), [JobReport::Status { worker_id, job_id, status, error: "e".into() }]);

    service.state.disconnect("AW_1");
    assert_eq!(service.reports(), [JobReport::WorkerLost { worker_id: "AW_1".into(), job_id: "AJ_2".into() }]);
    service.state.command(AgentCommand::RoomClosed { room: RoomKey(1) }, service.now);
    service.state.reported(JobReport::WorkerReturned { worker_id: "AW_2".into(), job_id: "AJ_2".into() });
    assert!(service.reports().is_empty(), "the room is not here any more");
}

#[test]
fn a_job_that_asks_for_a_token_gets_a_refusal() {
    let mut service = Service::new();
    service.connect("AW_1");
    service.effects();

    let request = lk::CreateJobTokenRequest { request_id: "7".into(), ..Default::default() };
    service.state.handle_worker("AW_1", FromWorker::CreateJobToken(request), 0, service.now);
    let effects = service.effects();
    let [AgentEffect::Send { message: lk::server_message::Message::CreateJobToken(answer), .. }] = &effects[..] else {
        panic!("{effects:?}")
    };
    assert_eq!((&*answer.request_id, &*answer.token), ("7", ""));
    assert!(answer.error.contains("not supported"), "{}", answer.error);
}

#[test]
fn new_members_receive_the_kinds_of_agents() {
    let mut service = Service::new();
    service.connect("AW_1");
    service.effects();

    let members = BTreeSet::from([member("me"), member("new")]);
    service.state.set_members(&members);
    service.state.set_members(&members);

    let informed = service.effects().into_iter().filter_map(|effect| match effect {
        AgentEffect::Notify { to, notice: Notice::Kinds(Kinds { kinds, .. }) } => Some((to, kinds)),
        _ => None,
    });
    assert_eq!(informed.collect::<Vec<_>>(), [(member("new"), BTreeSet::from([kind("x")]))]);
}

#[test]
fn kinds_that_overtake_each_other_leave_the_latest() {
    let mut sender = Service::new();
    let mut receiver = Service::new();
    for name in ["x", "y"] {
        sender.state.connect(name.into(), Registration { kind: kind(name), ..Registration::default() }, sender.now);
    }
    for (kinds, version) in sender.sent_kinds().into_iter().rev() {
        receiver.state.set_kinds(member("other"), kinds, version, receiver.now);
    }

    let published = receiver.effects().into_iter().rev().find_map(|effect| match effect {
        AgentEffect::PublishKinds(kinds) => Some(kinds),
        _ => None,
    });
    assert_eq!(*published.unwrap(), BTreeSet::from([kind("x"), kind("y")]));
}

#[test]
fn kinds_are_repeated_in_case_a_call_has_failed() {
    let mut service = Service::new();
    service.connect("AW_1");
    let first = service.sent_kinds();
    service.state.handle_timeout(service.state.next_deadline().unwrap());
    assert_eq!((first.len(), service.sent_kinds()), (1, first));
}

#[test]
fn termination_does_not_overtake_the_assignment() {
    let mut service = Service::new();
    service.connect("AW_1");
    service.start("AJ_1");
    let termination = Termination { job_id: "AJ_1".into(), worker_id: "AW_1".into(), kind: kind("x") };
    service.state.command(AgentCommand::Terminate(termination), service.now);
    service.state.command(AgentCommand::Forget { job_id: "AJ_1".into() }, service.now);
    assert!(service.terminated().is_empty());
    service.state.searched("AJ_1", true, service.now);
    assert_eq!(service.terminated(), ["AW_1"]);
}

#[test]
fn termination_for_a_former_id_reaches_the_workers_of_its_kind() {
    let mut service = Service::new();
    service.connect("AW_2");
    service.state.connect("AW_3".into(), Registration { kind: kind("y"), ..Registration::default() }, service.now);
    assert!(!service.state.terminate("AW_1", "AJ_1", None));
    assert!(service.state.terminate("AW_1", "AJ_1", Some(&kind("x"))));
    assert_eq!(service.terminated(), ["AW_2"]);
}

#[test]
fn forgotten_job_is_not_offered_to_a_later_worker() {
    let mut service = Service::new();
    service.start("AJ_1");
    service.state.searched("AJ_1", false, service.now);
    service.state.command(AgentCommand::Forget { job_id: "AJ_1".into() }, service.now);
    service.effects();
    service.connect("AW_1");
    assert!(service.searches().is_empty());
}

#[test]
fn update_without_a_status_keeps_a_worker_full() {
    let mut service = Service::new();
    service.connect("AW_1");
    service.update("AW_1", WorkerStatus::WsFull, 0.9);
    service.state.handle_worker("AW_1", FromWorker::UpdateWorker(lk::UpdateWorkerStatus::default()), 0, service.now);
    assert!(service.state.offers(&kind("x")).is_empty());
}

#[test]
fn simultaneous_jobs_spread_over_workers_with_the_same_load() {
    let offer = |worker: &str, load| WorkerOffer { worker_id: worker.into(), load };
    let jobs_of_first = |load| {
        let jobs = (0..100).map(|number| format!("AJ_{number}"));
        jobs.filter(|job| rank(&offer("AW_1", load), job) < rank(&offer("AW_2", 0.3), job)).count()
    };
    assert!((30..70).contains(&jobs_of_first(0.3)));
    assert_eq!((jobs_of_first(0.15), jobs_of_first(0.45)), (100, 0));
}
