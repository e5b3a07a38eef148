//! Requests between the agent services of two nodes.

use serde::{Deserialize, Serialize};
use starling_room_logic::{AgentKind, JobReport};
use starling_runtime::blob::Blob;
use starling_runtime::requests;
use starling_runtime::service::{Confirmation, RELAY, Request, Service};
use std::collections::BTreeSet;

const AGENTS: Service = Service::new("agents", RELAY).in_group("Agents");

requests! {
    AGENTS;
    Kinds("Kinds") -> Confirmation;
    Available("Available") -> Confirmation;
    Report("Report") -> Confirmation;
    ListOffers("Offers") -> Vec<WorkerOffer> as "Offers";
    Assign("Assign") -> Confirmation;
    Terminate("Terminate") -> Confirmation;
}

/// Kinds of agents for which the sender has workers. They replace those with a lower `version`, because calls can overtake each other.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Kinds {
    pub kinds: BTreeSet<AgentKind>,
    pub version: u64,
}

/// A worker of the sender can take jobs of this kind again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Available {
    pub kind: AgentKind,
}

/// A worker of the sender reports on a job.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Report {
    pub report: JobReport,
}

/// A request whose answer the sender does not need.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Notice {
    Kinds(Kinds),
    Available(Available),
    Report(Report),
}

/// Lists the workers that can take a job of this kind.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ListOffers {
    pub kind: AgentKind,
}

/// A worker that can take a job.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct WorkerOffer {
    pub worker_id: String,
    /// Load from 0 to 1, with an estimate for jobs that it got since its last report.
    pub load: f32,
}

/// Asks a worker whether it takes a job (`lk::Job`).
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskWorker {
    pub worker_id: String,
    pub job: Blob,
}

impl Request for AskWorker {
    const SERVICE: Service = AGENTS;
    const NAME: Option<&'static str> = Some("Ask");
    const ANSWER_NAME: Option<&'static str> = Some("Response");
    const NONE_NAME: Option<&'static str> = Some("Nothing");

    /// The worker's `lk::AvailabilityResponse`; `None` if the worker is gone or silent.
    type Answer = Option<Blob>;

    fn is_slow(&self) -> bool {
        true
    }
}

/// Gives a worker the job (`lk::Job`) that it has accepted by `response` (`lk::AvailabilityResponse`).
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Assign {
    pub worker_id: String,
    pub job: Blob,
    pub response: Blob,
}

/// Has a worker end a job, and all workers of the kind `any_of`. The answer is no without such a worker.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Terminate {
    pub worker_id: String,
    pub job_id: String,
    pub any_of: Option<AgentKind>,
}
