//! Interface of the agent service: workers that connect to this node, and calls of other nodes.

use crate::actor::AgentActor;
use crate::message::AgentMessage;
use crate::wire::{AgentAnswer, AgentCall, NodeCall};
use ractor::{Actor, ActorRef, SpawnErr};
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use starling_room_logic::AgentKind;
use starling_rooms::NodeContext;
use starling_runtime::blob::Blob;
use starling_runtime::calls::{CALL_TIMEOUT, ask, ask_within};
use starling_runtime::inspection::InspectedActor;
use starling_runtime::node_calls;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// Time in which a worker accepts or declines a job: LiveKit's value.
const ASK_TIMEOUT: Duration = Duration::from_secs(10);
/// Messages that may wait for one worker. A slower worker is disconnected.
const WORKER_MESSAGES_MAX: usize = 256;

/// The agent service of this node. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Agents {
    pub(crate) context: Arc<NodeContext>,
    pub(crate) service: ActorRef<AgentMessage>,
}

/// A worker's registration.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Registration {
    /// Jobs that the worker takes.
    pub kind: AgentKind,
    /// Permission of its agents in their rooms.
    pub permission: lk::ParticipantPermission,
    /// API key of the worker's token, which signs the tokens of its agents.
    pub api_key: String,
}

/// A connected worker. It counts as disconnected once this is dropped.
#[derive(Debug)]
pub struct WorkerSession {
    /// `AW_…`.
    pub worker_id: String,
    /// Messages to the worker. The connection has to end when this ends.
    pub messages: mpsc::Receiver<lk::ServerMessage>,
    service: ActorRef<AgentMessage>,
}

impl Agents {
    /// Starts the service, and connects the rooms of this node with it.
    ///
    /// # Errors
    /// [`SpawnErr`] if the actor does not start.
    pub async fn start(context: Arc<NodeContext>) -> Result<Self, SpawnErr> {
        let (service, _) = Actor::spawn(None, AgentActor, Arc::clone(&context)).await?;
        // The cell is empty: it is set only here.
        let _ = context.agents.set(service.get_derived());
        Ok(Self { context, service })
    }

    /// Adds a worker that has connected to this node; `None` while the node stops.
    pub async fn register(&self, registration: Registration) -> Option<WorkerSession> {
        let (output, messages) = mpsc::channel(WORKER_MESSAGES_MAX);
        let connected = |reply| AgentMessage::Connected { registration, output, reply };
        let worker_id = ask(&self.service, connected).await?;
        Some(WorkerSession { worker_id, messages, service: self.service.clone() })
    }

    /// Information about this node for workers.
    #[must_use]
    pub fn server_info(&self) -> lk::ServerInfo {
        starling_room_logic::server_info(&self.context.config, false)
    }

    /// Handles a change of the cluster's members.
    pub fn view_changed(&self, view: &Arc<View>) {
        // The service runs as long as the rooms.
        let _ = self.service.cast(AgentMessage::View(Arc::clone(view)));
    }

    /// The service's actor, for operators.
    #[must_use]
    pub fn inspect(&self) -> InspectedActor {
        InspectedActor::new(&self.service, |reply| AgentMessage::Describe { reply })
    }

    /// Answers a call of another node, or of this one.
    pub async fn answer_call(&self, from: &MemberId, call: AgentCall) -> AgentAnswer {
        let message = match call {
            AgentCall::Offers { kind } => {
                let offers = ask(&self.service, |reply| AgentMessage::Offers { kind, reply }).await;
                return AgentAnswer::Offers(offers.unwrap_or_default());
            }
            AgentCall::Ask { worker_id, job } => {
                let Ok(job) = job.read().map(Box::new) else { return AgentAnswer::Nothing };
                let ask = |reply| AgentMessage::Ask { worker_id, job, reply };
                let response = ask_within(&self.service, ASK_TIMEOUT, ask).await;
                return response.map_or(AgentAnswer::Nothing, |response| AgentAnswer::Response(Blob::of(&response)));
            }
            AgentCall::Assign { worker_id, job, response } => {
                let (Ok(job), Ok(response)) = (job.read().map(Box::new), response.read().map(Box::new)) else {
                    return AgentAnswer::Nothing;
                };
                let assign = |reply| AgentMessage::Assign { worker_id, job, response, reply };
                let is_assigned = ask(&self.service, assign).await.unwrap_or(false);
                return if is_assigned { AgentAnswer::Done } else { AgentAnswer::Nothing };
            }
            AgentCall::Terminate { worker_id, job_id, any_of } => {
                let terminate = |reply| AgentMessage::Terminate { worker_id, job_id, any_of, reply };
                let is_sent = ask(&self.service, terminate).await.unwrap_or(false);
                return if is_sent { AgentAnswer::Done } else { AgentAnswer::Nothing };
            }
            AgentCall::Kinds { kinds, version } => AgentMessage::Kinds { from: from.clone(), kinds, version },
            AgentCall::Available { kind } => AgentMessage::Available { kind },
            AgentCall::Report { report } => AgentMessage::Report(report),
        };

        // The service runs as long as the rooms.
        let _ = self.service.cast(message);
        AgentAnswer::Done
    }

    /// Calls the agent service of any node.
    pub(crate) async fn call(&self, node: &MemberId, call: AgentCall) -> AgentAnswer {
        self.try_call(node, call).await.unwrap_or(AgentAnswer::Nothing)
    }

    pub(crate) async fn try_call(&self, node: &MemberId, call: AgentCall) -> Option<AgentAnswer> {
        if *node == self.context.me {
            return Some(self.answer_call(node, call).await);
        }
        let timeout = if matches!(call, AgentCall::Ask { .. }) { ASK_TIMEOUT + CALL_TIMEOUT } else { CALL_TIMEOUT };
        node_calls::call_node(&*self.context.cluster, node, &NodeCall::Agents { call }, timeout).await
    }
}

impl WorkerSession {
    /// Handles a message of the worker.
    pub fn handle(&self, message: lk::WorkerMessage) {
        if let Some(message) = message.message {
            let worker_id = self.worker_id.clone();
            let _ = self.service.cast(AgentMessage::FromWorker { worker_id, message });
        }
    }
}

impl Drop for WorkerSession {
    fn drop(&mut self) {
        let _ = self.service.cast(AgentMessage::Disconnected { worker_id: self.worker_id.clone() });
    }
}
