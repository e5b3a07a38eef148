//! Agents: programs that join rooms to talk, transcribe or moderate. Their workers are connected to any node. A room creates a
//! job for each agent that it needs, and the agent service of its node finds a worker.

use serde::{Deserialize, Serialize};
use starling_media_types::id::RoomKey;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Longest name of a deployment, in bytes: LiveKit's limit.
const DEPLOYMENT_BYTES_MAX: usize = 64;

/// Jobs that a worker can take. A dispatch selects workers by name and deployment.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AgentKind {
    /// `lk::JobType`.
    pub job_type: i32,
    /// Agent name; empty for agents that join every room.
    pub name: String,
    /// Namespace. Each of them gets a job of its own.
    pub namespace: String,
    /// Deployment; empty = production.
    pub deployment: String,
}

impl AgentKind {
    /// The kind of agent that a job needs.
    #[must_use]
    #[expect(deprecated, reason = "older workers select jobs by namespace")]
    pub fn of(job: &lk::Job) -> Self {
        Self {
            job_type: job.r#type,
            name: job.agent_name.clone(),
            namespace: job.namespace.clone(),
            deployment: job.deployment.clone(),
        }
    }
}

/// The name of a deployment is not one that LiveKit accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("deployment must have at most {DEPLOYMENT_BYTES_MAX} bytes, and no underscore, space or control character")]
pub struct InvalidDeployment;

/// Checks the deployment of a worker or a dispatch.
///
/// # Errors
/// [`InvalidDeployment`] states the rule.
pub fn check_deployment(name: &str) -> Result<(), InvalidDeployment> {
    let is_allowed = |byte: u8| !byte.is_ascii_control() && !b"_ ".contains(&byte);
    (name.len() <= DEPLOYMENT_BYTES_MAX && name.bytes().all(is_allowed)).then_some(()).ok_or(InvalidDeployment)
}

/// A job that its worker has to end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Termination {
    /// The job's id.
    pub job_id: String,
    /// The job's worker. It has another id if it has reconnected without claiming its jobs.
    pub worker_id: String,
    /// Kind of the job's worker.
    pub kind: AgentKind,
}

/// Command of a room to the agent service of its node.
#[derive(Debug)]
pub enum AgentCommand {
    /// Find a worker for a job.
    Start {
        /// The room.
        room: RoomKey,
        /// The job, with the room's and the participant's information.
        job: Box<lk::Job>,
    },
    /// Report events of a job that already has a worker. The room has come from another node.
    Watch {
        /// The room.
        room: RoomKey,
        /// The job's id.
        job_id: String,
    },
    /// Have the worker end a job.
    Terminate(Termination),
    /// The room no longer has this job: it needs neither a worker nor reports.
    Forget {
        /// The job's id.
        job_id: String,
    },
    /// The room has closed on this node, or was moved.
    RoomClosed {
        /// The room.
        room: RoomKey,
    },
}

/// Message of the agent service to a room.
#[derive(Debug)]
pub enum AgentEvent {
    /// Kinds of agents for which the cluster has workers.
    Kinds(Arc<BTreeSet<AgentKind>>),
    /// A worker reports on its jobs.
    Report(JobReport),
}

/// A worker's acceptance of a job.
#[derive(Debug)]
pub struct JobAcceptance {
    /// The job's id.
    pub job_id: String,
    /// The worker.
    pub worker_id: String,
    /// Identity with which the agent joins.
    pub identity: ParticipantIdentity,
}

/// Report of the node to which a worker is connected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobReport {
    /// The worker sent a new status.
    Status {
        /// The worker.
        worker_id: String,
        /// The job's id.
        job_id: String,
        /// `lk::JobStatus`.
        status: i32,
        /// Reason of a failure.
        error: String,
    },
    /// The connection to the worker has ended.
    WorkerLost {
        /// The worker.
        worker_id: String,
        /// The job's id.
        job_id: String,
    },
    /// The worker has connected again, under a new id, and still runs the job.
    WorkerReturned {
        /// New id of the worker.
        worker_id: String,
        /// The job's id.
        job_id: String,
    },
}

impl JobReport {
    /// Id of the job.
    pub fn job_id(&self) -> &str {
        match self {
            Self::Status { job_id, .. } | Self::WorkerLost { job_id, .. } | Self::WorkerReturned { job_id, .. } => {
                job_id
            }
        }
    }
}
