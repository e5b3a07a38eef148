//! Interface of the agent service: workers that connect to this node.

use crate::actor::AgentActor;
use crate::dependencies::Dependencies;
use crate::message::AgentMessage;
use ractor::{Actor, ActorRef, SpawnErr};
use starling_protocol::livekit as lk;
use starling_room_logic::AgentKind;
use starling_room_logic::RoomsConfig;
use starling_rooms::LocalRooms;
use starling_runtime::ThisNode;
use starling_runtime::calls::ask;
use starling_runtime::inspection::InspectedActor;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Messages that may wait for one worker. A slower worker is disconnected.
const WORKER_MESSAGES_MAX: usize = 256;

/// The agent service of this node. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Agents {
    pub(crate) shared: Arc<Dependencies>,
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
    pub async fn start(config: Arc<RoomsConfig>, node: ThisNode, rooms: Arc<LocalRooms>) -> Result<Self, SpawnErr> {
        let shared = Arc::new(Dependencies { config, node, rooms });
        let (service, _) = Actor::spawn(None, AgentActor, Arc::clone(&shared)).await?;
        shared.rooms.connect_agents(service.get_derived());
        Ok(Self { shared, service })
    }

    /// Adds a worker that has connected to this node; `None` while the node stops.
    pub async fn add_worker(&self, registration: Registration) -> Option<WorkerSession> {
        let (output, messages) = mpsc::channel(WORKER_MESSAGES_MAX);
        let connected = |reply| AgentMessage::Connected { registration, output, reply };
        let worker_id = ask(&self.service, connected).await?;
        Some(WorkerSession { worker_id, messages, service: self.service.clone() })
    }

    /// Information about this node for workers.
    #[must_use]
    pub fn server_info(&self) -> lk::ServerInfo {
        starling_room_logic::server_info(&self.shared.config, false)
    }

    /// The service's actor, for operators.
    #[must_use]
    pub fn inspect(&self) -> InspectedActor {
        InspectedActor::new(&self.service, |reply| AgentMessage::Describe { reply })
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
