//! The actor of the agent service: passes messages to [`AgentsState`], and carries out its effects.

use crate::api::Agents;
use crate::dependencies::Dependencies;
use crate::message::AgentMessage;
use crate::state::{AgentEffect, AgentsState};
use crate::token::agent_claims;
use crate::wire::Notice;
use ractor::{Actor, ActorProcessingErr, ActorRef, RpcReplyPort};
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::JobType;
use starling_protocol::livekit::server_message::Message as ToWorker;
use starling_protocol::livekit::worker_message::Message as FromWorker;
use starling_room_logic::{AgentCommand, AgentEvent, AgentKind, RoomInput};
use starling_runtime::alarm::Alarm;
use starling_runtime::calls::respond;
use starling_runtime::clock;
use starling_runtime::ids::Ids;
use starling_runtime::node_calls::other_nodes;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::mpsc;

/// The actor; its state is an [`AgentService`].
#[derive(Debug)]
pub(crate) struct AgentActor;

/// The agent service of a node.
#[derive(Debug)]
pub(crate) struct AgentService {
    shared: Arc<Dependencies>,
    state: AgentsState,
    ids: Ids,
    alarm: Alarm,
    /// Connections by worker.
    outputs: BTreeMap<String, mpsc::Sender<lk::ServerMessage>>,
    /// Jobs that workers have not accepted or declined yet, by worker and job.
    asked: BTreeMap<(String, String), RpcReplyPort<lk::AvailabilityResponse>>,
}

impl Actor for AgentActor {
    type Msg = AgentMessage;
    type State = AgentService;
    type Arguments = Arc<Dependencies>;

    async fn pre_start(
        &self,
        _: ActorRef<AgentMessage>,
        shared: Arc<Dependencies>,
    ) -> Result<AgentService, ActorProcessingErr> {
        let state = AgentsState::new(shared.node.me.clone());
        let outputs = BTreeMap::new();
        let asked = BTreeMap::new();
        Ok(AgentService { shared, state, ids: Ids::random(), alarm: Alarm::default(), outputs, asked })
    }

    async fn handle(
        &self,
        myself: ActorRef<AgentMessage>,
        message: AgentMessage,
        service: &mut AgentService,
    ) -> Result<(), ActorProcessingErr> {
        service.handle(message);
        service.perform_effects(&myself);
        service.alarm.set(service.state.next_deadline(), &myself, || AgentMessage::Wake);
        Ok(())
    }
}

impl AgentService {
    fn handle(&mut self, message: AgentMessage) {
        let now = clock::now();
        match message {
            AgentMessage::Room(command) => self.state.command(command, now),
            AgentMessage::Connected { registration, output, reply } => {
                let worker_id = self.ids.sid("AW_");
                tracing::info!(worker = worker_id, agent = registration.kind.name, "an agent worker has connected");
                self.outputs.insert(worker_id.clone(), output);
                // The worker must know its id before it gets a job, which the state offers at once.
                respond(reply, worker_id.clone());
                self.state.connect(worker_id, registration, now);
            }
            AgentMessage::FromWorker { worker_id, message: FromWorker::Availability(response) } => {
                if let Some(reply) = self.asked.remove(&(worker_id, response.job_id.clone())) {
                    respond(reply, response);
                }
            }
            AgentMessage::FromWorker { worker_id, message } => {
                self.state.handle_worker(&worker_id, message, clock::calendar().unix_ms, now);
            }
            AgentMessage::Disconnected { worker_id } => self.disconnect(&worker_id),
            AgentMessage::Offers { kind, reply } => respond(reply, self.state.offers(&kind)),
            AgentMessage::Ask { worker_id, job, reply } => self.ask(worker_id, *job, reply),
            AgentMessage::Assign { worker_id, job, response, reply } => {
                respond(reply, self.assign(&worker_id, *job, &response));
            }
            AgentMessage::Searched { job_id, is_settled } => self.state.searched(&job_id, is_settled, now),
            AgentMessage::Kinds { from, kinds, version } => self.state.set_kinds(from, kinds, version, now),
            AgentMessage::Available { kind } => self.state.available(&kind, now),
            AgentMessage::Report(report) => self.state.reported(report),
            AgentMessage::Terminate { worker_id, job_id, any_of, reply } => {
                respond(reply, self.state.terminate(&worker_id, &job_id, any_of.as_ref()));
            }
            AgentMessage::View(view) => {
                self.state.set_members(&view.living().map(|member| member.id.clone()).collect());
            }
            AgentMessage::Wake => {
                self.alarm.clear();
                self.state.handle_timeout(now);
            }
            AgentMessage::Describe { reply } => respond(reply, self.state.describe()),
        }

        metrics::gauge!("starling_agents_workers").set(u32::try_from(self.outputs.len()).unwrap_or(u32::MAX));
    }

    fn disconnect(&mut self, worker_id: &str) {
        if self.outputs.remove(worker_id).is_some() {
            tracing::info!(worker = worker_id, "an agent worker has disconnected");
        }
        // Dropping the replies ends the calls.
        self.asked.retain(|(worker, _), _| worker != worker_id);
        self.state.disconnect(worker_id);
    }

    fn ask(&mut self, worker_id: String, job: lk::Job, reply: RpcReplyPort<lk::AvailabilityResponse>) {
        if self.state.has_worker(&worker_id) {
            self.asked.retain(|_, reply| !reply.is_closed());
            self.asked.insert((worker_id.clone(), job.id.clone()), reply);
            let request = lk::AvailabilityRequest { job: Some(job), resuming: false };
            self.state.send(&worker_id, ToWorker::Availability(request));
        }
    }

    fn assign(&mut self, worker_id: &str, mut job: lk::Job, response: &lk::AvailabilityResponse) -> bool {
        let Some(worker) = self.state.assign(worker_id, &job.id) else { return false };
        let unix_ms = clock::calendar().unix_ms;
        let token =
            self.shared.config.token_signer.sign(&agent_claims(&worker.registration, &job, response, unix_ms / 1_000));
        let state = job.state.get_or_insert_default();
        state.participant_identity.clone_from(&response.participant_identity);

        metrics::counter!("starling_agents_jobs_assigned_total").increment(1);
        self.state.send(worker_id, ToWorker::Assignment(lk::JobAssignment { job: Some(job), url: None, token }));
        true
    }

    fn perform_effects(&mut self, myself: &ActorRef<AgentMessage>) {
        while let Some(effect) = self.state.poll_effect() {
            match effect {
                AgentEffect::Send { worker_id, message } => self.send(&worker_id, message),
                AgentEffect::NotifyOthers(notice) => {
                    let others = other_nodes(&*self.shared.node.cluster);
                    others.into_iter().for_each(|node| self.notify(myself, node, notice.clone()));
                }
                AgentEffect::Notify { to, notice } => self.notify(myself, to, notice),
                AgentEffect::Search { room, job, nodes } => match self.shared.rooms.rooms().get(&room) {
                    Some(room) => drop(tokio::spawn(self.agents(myself).search(room.actor.clone(), job, nodes))),
                    None => {
                        self.state.command(AgentCommand::RoomClosed { room }, clock::now());
                        self.state.searched(&job.id, true, clock::now());
                    }
                },
                AgentEffect::Terminate(termination) => drop(tokio::spawn(self.agents(myself).terminate(termination))),
                AgentEffect::Simulate { worker_id, kind, request } => {
                    let job = self.simulated_job(kind, request);
                    tokio::spawn(self.agents(myself).simulate(worker_id, job));
                }
                AgentEffect::Report { room, report } => {
                    self.shared.rooms.send_to_room(room, RoomInput::Agent(AgentEvent::Report(report)));
                }
                AgentEffect::PublishKinds(kinds) => self.shared.rooms.set_agent_kinds(&kinds),
            }
        }
    }

    /// Sends a message to a worker. One that does not read is disconnected.
    fn send(&mut self, worker_id: &str, message: ToWorker) {
        let output = self.outputs.get(worker_id);
        if output.is_some_and(|output| output.try_send(lk::ServerMessage { message: Some(message) }).is_err()) {
            self.disconnect(worker_id);
        }
    }

    fn notify(&self, myself: &ActorRef<AgentMessage>, node: MemberId, notice: Notice) {
        let agents = self.agents(myself);
        tokio::spawn(async move { agents.notify(&node, notice).await });
    }

    fn agents(&self, myself: &ActorRef<AgentMessage>) -> Agents {
        Agents { shared: Arc::clone(&self.shared), service: myself.clone() }
    }

    #[expect(deprecated, reason = "older workers select jobs by namespace")]
    fn simulated_job(&mut self, kind: AgentKind, request: lk::SimulateJobRequest) -> lk::Job {
        let job_type = if request.participant.is_some() { JobType::JtPublisher } else { JobType::JtRoom };
        lk::Job {
            id: self.ids.sid("AJ_"),
            r#type: job_type as i32,
            room: request.room,
            participant: request.participant,
            namespace: kind.namespace,
            agent_name: kind.name,
            deployment: kind.deployment,
            ..Default::default()
        }
    }
}
