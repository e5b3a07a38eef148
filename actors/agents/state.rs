//! Workers of this node, jobs of its rooms, and the kinds of agents that the cluster offers. Without I/O.

use crate::api::Registration;
use crate::wire::{Available, Kinds, Notice, Report, WorkerOffer};
use starling_backoff::Backoff;
use starling_cluster::member::MemberId;
use starling_media::id::RoomKey;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::worker_message::Message as FromWorker;
use starling_protocol::livekit::{JobStatus, WorkerStatus};
use starling_room_logic::{AgentCommand, AgentKind, JobReport, Termination};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Share of a worker's capacity that a new job is assumed to take until the worker reports its load again. It spreads
/// jobs that start at the same time.
pub(crate) const JOB_LOAD: f32 = 0.1;
/// First and longest pause before a job without a worker is offered again. Workers that become available get it at once.
const SEARCH_BACKOFF: Backoff = Backoff::from_secs(5, 60);
/// Interval at which the other nodes get this node's kinds of agents again, in case a call has failed.
const KINDS_INTERVAL: Duration = Duration::from_secs(5);
/// Jobs that a worker can claim after it has reconnected.
const CLAIMED_JOBS_MAX: usize = 10_000;

/// Work for the actor.
#[derive(Debug)]
pub(crate) enum AgentEffect {
    /// Send a message to a worker of this node.
    Send { worker_id: String, message: lk::server_message::Message },
    /// Call the agent services of all other nodes.
    NotifyOthers(Notice),
    /// Call the agent service of one node.
    Notify { to: MemberId, notice: Notice },
    /// Find a worker for a job; [`AgentsState::searched`] gets the result.
    Search { room: RoomKey, job: Box<lk::Job>, nodes: Vec<MemberId> },
    /// Have a worker that is not connected to this node end a job.
    Terminate(Termination),
    /// Give a worker a job that no dispatch created, as the worker asks.
    Simulate { worker_id: String, kind: AgentKind, request: lk::SimulateJobRequest },
    /// Pass a report to the room of the job.
    Report { room: RoomKey, report: JobReport },
    /// Publish the kinds of agents that the cluster offers.
    PublishKinds(Arc<BTreeSet<AgentKind>>),
}

/// A worker that is connected to this node.
#[derive(Debug)]
pub(crate) struct Worker {
    pub registration: Registration,
    pub is_available: bool,
    pub load: f32,
    /// Jobs assigned since the last report of the load.
    pub new_jobs: u16,
    pub jobs: BTreeSet<String>,
}

/// A job of a room on this node.
#[derive(Debug)]
struct RoomJob {
    room: RoomKey,
    /// The search for a worker; `None` once the job has one.
    search: Option<Search>,
}

#[derive(Debug)]
struct Search {
    job: Box<lk::Job>,
    /// Time of the next search; `None` while one runs.
    at: Option<Instant>,
    pause: Duration,
    /// A worker became available during the current search.
    is_outdated: bool,
}

/// Kinds of agents for which one node has workers.
#[derive(Debug, Default)]
struct NodeKinds {
    kinds: BTreeSet<AgentKind>,
    /// Rises with each change.
    version: u64,
}

/// State of the agent service.
#[derive(Debug)]
pub(crate) struct AgentsState {
    me: MemberId,
    workers: BTreeMap<String, Worker>,
    /// Kinds of agents of the other living nodes.
    others: BTreeMap<MemberId, NodeKinds>,
    jobs: BTreeMap<String, RoomJob>,
    /// Jobs with a running search, and the termination that follows it: it must not overtake the assignment.
    searching: BTreeMap<String, Option<Termination>>,
    /// Kinds of agents of this node.
    own: NodeKinds,
    /// Time at which the other nodes get them again; `None` before the first worker.
    repeat_kinds_at: Option<Instant>,
    published: Arc<BTreeSet<AgentKind>>,
    effects: VecDeque<AgentEffect>,
}

impl AgentsState {
    pub(crate) fn new(me: MemberId) -> Self {
        Self {
            me,
            workers: BTreeMap::new(),
            others: BTreeMap::new(),
            jobs: BTreeMap::new(),
            searching: BTreeMap::new(),
            own: NodeKinds::default(),
            repeat_kinds_at: None,
            published: Arc::default(),
            effects: VecDeque::new(),
        }
    }

    pub(crate) fn poll_effect(&mut self) -> Option<AgentEffect> {
        self.effects.pop_front()
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.jobs.values().filter_map(|job| job.search.as_ref()?.at).chain(self.repeat_kinds_at).min()
    }

    pub(crate) fn handle_timeout(&mut self, now: Instant) {
        if self.repeat_kinds_at.is_some_and(|at| at <= now) {
            self.repeat_kinds_at = Some(now + KINDS_INTERVAL);
            self.effects.push_back(AgentEffect::NotifyOthers(self.own.notice()));
        }
        self.search_due(now);
    }

    /// Adds a worker.
    pub(crate) fn connect(&mut self, worker_id: String, registration: Registration, now: Instant) {
        let kind = registration.kind.clone();
        let worker = Worker { registration, is_available: true, load: 0.0, new_jobs: 0, jobs: BTreeSet::new() };
        self.workers.insert(worker_id, worker);
        self.update_kinds();
        self.repeat_kinds_at.get_or_insert(now + KINDS_INTERVAL);
        self.announce_available(kind, now);
    }

    /// Removes a worker, whose rooms are informed.
    pub(crate) fn disconnect(&mut self, worker_id: &str) {
        let Some(worker) = self.workers.remove(worker_id) else { return };
        for job_id in worker.jobs {
            self.report(JobReport::WorkerLost { worker_id: worker_id.into(), job_id });
        }
        self.update_kinds();
    }

    /// Handles a message of a worker. The actor handles availability responses.
    pub(crate) fn handle_worker(&mut self, worker_id: &str, message: FromWorker, unix_ms: i64, now: Instant) {
        let Some(worker) = self.workers.get_mut(worker_id) else { return };
        match message {
            FromWorker::UpdateWorker(update) => {
                let was_available = worker.is_available;
                let is_available = update.status.map_or(was_available, |it| it == WorkerStatus::WsAvailable as i32);
                worker.is_available = is_available && !update.draining;
                worker.load = update.load;
                worker.new_jobs = 0;
                if worker.is_available && !was_available {
                    let kind = worker.registration.kind.clone();
                    self.announce_available(kind, now);
                }
            }
            FromWorker::UpdateJob(lk::UpdateJobStatus { job_id, status, error, join_timing: _ }) => {
                if [JobStatus::JsSuccess as i32, JobStatus::JsFailed as i32].contains(&status) {
                    worker.jobs.remove(&job_id);
                }
                self.report(JobReport::Status { worker_id: worker_id.into(), job_id, status, error });
            }
            FromWorker::MigrateJob(request) => {
                let space = CLAIMED_JOBS_MAX.saturating_sub(worker.jobs.len());
                let claimed: Vec<String> = request.job_ids.into_iter().take(space).collect();
                worker.jobs.extend(claimed.iter().cloned());
                for job_id in claimed {
                    self.report(JobReport::WorkerReturned { worker_id: worker_id.into(), job_id });
                }
            }
            FromWorker::Ping(ping) => {
                let pong = lk::WorkerPong { last_timestamp: ping.timestamp, timestamp: unix_ms };
                self.send(worker_id, lk::server_message::Message::Pong(pong));
            }
            FromWorker::SimulateJob(request) => {
                let kind = worker.registration.kind.clone();
                self.effects.push_back(AgentEffect::Simulate { worker_id: worker_id.into(), kind, request });
            }
            FromWorker::CreateJobToken(lk::CreateJobTokenRequest { request_id, .. }) => {
                let error = "create_job_token is not supported: sign the token with the worker's API key".into();
                let refusal = lk::CreateJobTokenResponse { request_id, error, ..Default::default() };
                self.send(worker_id, lk::server_message::Message::CreateJobToken(refusal));
            }
            FromWorker::Register(_) | FromWorker::Availability(_) => {}
        }
    }

    /// Workers of this node that can take a job of this kind.
    pub(crate) fn offers(&self, kind: &AgentKind) -> Vec<WorkerOffer> {
        let able = self.workers.iter().filter(|(_, worker)| worker.is_available && worker.registration.kind == *kind);
        let offer = |(id, worker): (&String, &Worker)| WorkerOffer {
            worker_id: id.clone(),
            load: worker.load + f32::from(worker.new_jobs) * JOB_LOAD,
        };
        able.map(offer).collect()
    }

    /// Records that a worker gets a job, and returns the worker.
    pub(crate) fn assign(&mut self, worker_id: &str, job_id: &str) -> Option<&Worker> {
        let worker = self.workers.get_mut(worker_id)?;
        worker.jobs.insert(job_id.into());
        worker.new_jobs = worker.new_jobs.saturating_add(1);
        Some(worker)
    }

    pub(crate) fn has_worker(&self, worker_id: &str) -> bool {
        self.workers.contains_key(worker_id)
    }

    pub(crate) fn send(&mut self, worker_id: &str, message: lk::server_message::Message) {
        self.effects.push_back(AgentEffect::Send { worker_id: worker_id.into(), message });
    }

    /// Handles a command of a room on this node.
    pub(crate) fn command(&mut self, command: AgentCommand, now: Instant) {
        match command {
            AgentCommand::Start { room, job } => {
                let id = job.id.clone();
                let pause = SEARCH_BACKOFF.first;
                let search = Some(Search { job, at: Some(now), pause, is_outdated: false });
                self.jobs.insert(id, RoomJob { room, search });
                self.search_due(now);
            }
            AgentCommand::Watch { room, job_id } => {
                self.jobs.insert(job_id, RoomJob { room, search: None });
            }
            AgentCommand::Terminate(termination) => match self.searching.get_mut(&termination.job_id) {
                Some(deferred) => *deferred = Some(termination),
                None => self.terminate_anywhere(termination),
            },
            AgentCommand::Forget { job_id } => drop(self.jobs.remove(&job_id)),
            AgentCommand::RoomClosed { room } => self.jobs.retain(|_, job| job.room != room),
        }
    }

    fn terminate_anywhere(&mut self, termination: Termination) {
        if !self.terminate(&termination.worker_id, &termination.job_id, None) {
            self.effects.push_back(AgentEffect::Terminate(termination));
        }
    }

    /// Has a worker of this node end a job, and all workers of the kind `any_of`. Returns whether there is such a worker.
    pub(crate) fn terminate(&mut self, worker_id: &str, job_id: &str, any_of: Option<&AgentKind>) -> bool {
        let mut is_sent = false;
        for (id, worker) in &mut self.workers {
            if id == worker_id || any_of == Some(&worker.registration.kind) {
                worker.jobs.remove(job_id);
                let message = lk::server_message::Message::Termination(lk::JobTermination { job_id: job_id.into() });
                self.effects.push_back(AgentEffect::Send { worker_id: id.clone(), message });
                is_sent = true;
            }
        }

        is_sent
    }

    /// Passes a report of any node to the job's room, if it is on this node.
    pub(crate) fn reported(&mut self, report: JobReport) {
        if let Some(job) = self.jobs.get(report.job_id()) {
            self.effects.push_back(AgentEffect::Report { room: job.room, report });
        }
    }

    /// The search for a job's worker has ended. If it is not settled, another search follows.
    pub(crate) fn searched(&mut self, job_id: &str, is_settled: bool, now: Instant) {
        if let Some(termination) = self.searching.remove(job_id).flatten() {
            self.terminate_anywhere(termination);
        }

        let Some(job) = self.jobs.get_mut(job_id) else { return };
        if is_settled {
            job.search = None;
        }

        let Some(search) = job.search.as_mut() else { return };
        let pause = if std::mem::take(&mut search.is_outdated) { Duration::ZERO } else { search.pause };
        search.at = Some(now + pause);
        search.pause = SEARCH_BACKOFF.next(search.pause);
        self.search_due(now);
    }

    /// Starts the searches whose time has come.
    fn search_due(&mut self, now: Instant) {
        for job in self.jobs.values_mut() {
            let Some(search) = job.search.as_mut().filter(|search| search.at.is_some_and(|at| at <= now)) else {
                continue;
            };

            search.at = None;
            self.searching.entry(search.job.id.clone()).or_default();
            let kind = AgentKind::of(&search.job);
            let others = self.others.iter().filter(|(_, node)| node.kinds.contains(&kind)).map(|(member, _)| member);
            let own = self.own.kinds.contains(&kind).then_some(&self.me);
            let nodes = own.into_iter().chain(others).cloned().collect();

            self.effects.push_back(AgentEffect::Search { room: job.room, job: search.job.clone(), nodes });
        }
    }

    /// A worker on any node can take jobs of this kind.
    pub(crate) fn available(&mut self, kind: &AgentKind, now: Instant) {
        for search in self.jobs.values_mut().filter_map(|job| job.search.as_mut()) {
            if AgentKind::of(&search.job) == *kind {
                search.pause = SEARCH_BACKOFF.first;
                search.is_outdated = search.at.is_none();
                search.at = search.at.map(|_| now);
            }
        }
        self.search_due(now);
    }

    /// Sets the kinds of agents for which another node has workers.
    pub(crate) fn set_kinds(&mut self, from: MemberId, kinds: BTreeSet<AgentKind>, version: u64, now: Instant) {
        let known = self.others.entry(from).or_default();
        if version < known.version {
            return;
        }
        let added: Vec<AgentKind> = kinds.difference(&known.kinds).cloned().collect();
        *known = NodeKinds { kinds, version };
        self.publish_kinds();
        // The node's `Available` may have arrived first.
        added.iter().for_each(|kind| self.available(kind, now));
    }

    /// Forgets nodes that have ended, and informs new ones.
    pub(crate) fn set_members(&mut self, members: &BTreeSet<MemberId>) {
        self.others.retain(|member, _| members.contains(member));
        for member in members {
            if *member != self.me && !self.others.contains_key(member) {
                self.others.insert(member.clone(), NodeKinds::default());
                if !self.own.kinds.is_empty() {
                    self.effects.push_back(AgentEffect::Notify { to: member.clone(), notice: self.own.notice() });
                }
            }
        }

        self.publish_kinds();
    }

    pub(crate) fn describe(&self) -> serde_json::Value {
        let workers = self.workers.iter().map(|(id, worker)| {
            let kind = &worker.registration.kind;
            let described = serde_json::json!({
                "name": kind.name, "is_available": worker.is_available, "load": worker.load, "jobs": worker.jobs,
            });
            (id.clone(), described)
        });

        let waiting = self.jobs.iter().filter(|(_, job)| job.search.is_some()).map(|(id, _)| id);
        serde_json::json!({
            "workers": workers.collect::<serde_json::Map<_, _>>(),
            "waiting_jobs": waiting.collect::<Vec<_>>(),
        })
    }

    fn report(&mut self, report: JobReport) {
        self.effects.push_back(AgentEffect::NotifyOthers(Notice::Report(Report { report: report.clone() })));
        self.reported(report);
    }

    fn announce_available(&mut self, kind: AgentKind, now: Instant) {
        self.available(&kind, now);
        self.effects.push_back(AgentEffect::NotifyOthers(Notice::Available(Available { kind })));
    }

    fn update_kinds(&mut self) {
        let kinds = self.workers.values().map(|worker| worker.registration.kind.clone()).collect();
        if self.own.kinds != kinds {
            self.own = NodeKinds { kinds, version: self.own.version + 1 };
            self.effects.push_back(AgentEffect::NotifyOthers(self.own.notice()));
            self.publish_kinds();
        }
    }

    fn publish_kinds(&mut self) {
        let nodes = self.others.values().chain([&self.own]);
        let kinds: BTreeSet<AgentKind> = nodes.flat_map(|node| &node.kinds).cloned().collect();
        if *self.published != kinds {
            self.published = Arc::new(kinds);
            self.effects.push_back(AgentEffect::PublishKinds(Arc::clone(&self.published)));
        }
    }
}

impl NodeKinds {
    fn notice(&self) -> Notice {
        Notice::Kinds(Kinds { kinds: self.kinds.clone(), version: self.version })
    }
}
