//! Messages to the agent service of a node.

use crate::api::Registration;
use crate::wire::WorkerOffer;
use ractor::RpcReplyPort;
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use starling_room_logic::{AgentCommand, AgentKind, JobReport};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::mpsc;

/// A message to the agent service.
#[derive(Debug)]
pub(crate) enum AgentMessage {
    /// From a room of this node.
    Room(AgentCommand),
    /// A worker has connected to this node. Replies with its id.
    Connected { registration: Registration, output: mpsc::Sender<lk::ServerMessage>, reply: RpcReplyPort<String> },
    /// A message of a worker of this node.
    FromWorker { worker_id: String, message: lk::worker_message::Message },
    /// The connection to a worker of this node has ended.
    Disconnected { worker_id: String },
    /// Lists the workers of this node that can take a job.
    Offers { kind: AgentKind, reply: RpcReplyPort<Vec<WorkerOffer>> },
    /// Asks a worker of this node whether it takes a job.
    Ask { worker_id: String, job: Box<lk::Job>, reply: RpcReplyPort<lk::AvailabilityResponse> },
    /// Gives a worker of this node a job that it has accepted. Replies whether the worker is still connected.
    Assign { worker_id: String, job: Box<lk::Job>, response: Box<lk::AvailabilityResponse>, reply: RpcReplyPort<bool> },
    /// The search for a worker has ended.
    Searched { job_id: String, is_settled: bool },
    /// Kinds of agents for which another node has workers.
    Kinds { from: MemberId, kinds: BTreeSet<AgentKind>, version: u64 },
    /// A worker on any node can take jobs of this kind again.
    Available { kind: AgentKind },
    /// A worker on any node reports on a job.
    Report(JobReport),
    /// Has a worker of this node end a job, and all workers of the kind `any_of`. Replies whether there is such a worker.
    Terminate { worker_id: String, job_id: String, any_of: Option<AgentKind>, reply: RpcReplyPort<bool> },
    /// The members of the cluster have changed.
    View(Arc<View>),
    /// A deadline of the state may have passed.
    Wake,
    /// Describes the service's state for operators.
    Describe { reply: RpcReplyPort<serde_json::Value> },
}

starling_runtime::message!(AgentMessage);

impl From<AgentCommand> for AgentMessage {
    fn from(command: AgentCommand) -> Self {
        Self::Room(command)
    }
}

/// ractor returns a command that the service does not receive.
impl TryFrom<AgentMessage> for AgentCommand {
    type Error = AgentMessage;

    fn try_from(message: AgentMessage) -> Result<Self, AgentMessage> {
        match message {
            AgentMessage::Room(command) => Ok(command),
            other => Err(other),
        }
    }
}
