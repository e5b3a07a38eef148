//! Calls between the agent services of two nodes.

use serde::{Deserialize, Serialize};
use starling_room_logic::{AgentKind, JobReport};
use starling_runtime::blob::Blob;
use std::collections::BTreeSet;

/// A call to another node's agent service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum AgentCall {
    /// Kinds of agents for which the sender has workers. They replace those with a lower `version`, because calls can
    /// overtake each other. Older nodes send no version.
    Kinds {
        kinds: BTreeSet<AgentKind>,
        #[serde(default)]
        version: u64,
    },
    /// A worker of the sender can take jobs of this kind again.
    Available { kind: AgentKind },
    /// List the workers that can take a job of this kind.
    Offers { kind: AgentKind },
    /// Ask a worker whether it takes a job: `lk::Job`.
    Ask { worker_id: String, job: Blob },
    /// Give a worker the job (`lk::Job`) that it has accepted by `response` (`lk::AvailabilityResponse`).
    Assign { worker_id: String, job: Blob, response: Blob },
    /// A worker of the sender reports on a job.
    Report { report: JobReport },
    /// Have a worker end a job, and all workers of the kind `any_of`. Answered with `Nothing` if there is no such worker.
    Terminate { worker_id: String, job_id: String, any_of: Option<AgentKind> },
}

/// Answer to an [`AgentCall`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum AgentAnswer {
    /// The call was carried out.
    Done,
    /// The worker is not there, or did not answer.
    Nothing,
    /// Workers that can take a job.
    Offers(Vec<WorkerOffer>),
    /// The worker's `lk::AvailabilityResponse`.
    Response(Blob),
}

/// A worker that can take a job.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WorkerOffer {
    /// Id of the worker.
    pub worker_id: String,
    /// Load from 0 to 1, with an estimate for jobs that it got since its last report.
    pub load: f32,
}

/// An [`AgentCall`] as one of the calls that `relay::wire::Call` in `actors/node` lists.
#[derive(Serialize)]
pub(crate) enum NodeCall {
    Agents { call: AgentCall },
}
