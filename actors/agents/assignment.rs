//! Search for the worker of a job: the least loaded one that accepts it, on any node. Also finds the worker of a job that
//! has to end.

use crate::api::Agents;
use crate::message::AgentMessage;
use crate::state::JOB_LOAD;
use crate::wire::{AskWorker, Assign, ListOffers, Terminate, WorkerOffer};
use futures_util::FutureExt;
use ractor::ActorRef;
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::JobStatus;
use starling_room_logic::{AgentEvent, AgentKind, JobAcceptance, JobReport, RoomInput, Termination};
use starling_rooms::RoomMessage;
use starling_runtime::blob::Blob;
use starling_runtime::calls::ask;
use starling_runtime::clock;
use starling_runtime::node_calls::{call_all, other_nodes};
use starling_runtime::service::Confirmation;
use std::hash::{DefaultHasher, Hash, Hasher};

/// Result of [`Agents::ask_worker`].
enum Answer {
    Accepted(Box<lk::AvailabilityResponse>),
    /// The job is done: no other worker may get it.
    Ended,
    Declined,
}

impl Agents {
    /// Searches a worker on these nodes for a room's job, and reports the end of the search to the service.
    pub(crate) async fn search(self, room: ActorRef<RoomMessage>, job: Box<lk::Job>, nodes: Vec<MemberId>) {
        let is_settled = self.assign(&room, &job, &nodes).await;
        let _ = self.service.cast(AgentMessage::Searched { job_id: job.id, is_settled });
    }

    /// Returns whether the search is over: a worker has the job, or it has ended.
    async fn assign(&self, room: &ActorRef<RoomMessage>, job: &lk::Job, nodes: &[MemberId]) -> bool {
        for (node, worker_id) in self.offers(job, nodes).await {
            let job = &offered(job, &worker_id);
            let response = match self.ask_worker(&node, &worker_id, job).await {
                Answer::Accepted(response) => response,
                Answer::Declined => continue,
                Answer::Ended => {
                    let job_id = job.id.clone();
                    let status = JobStatus::JsSuccess as i32;
                    let report = JobReport::Status { worker_id, job_id, status, error: String::new() };
                    let _ = room.cast(RoomMessage::Input(RoomInput::Agent(AgentEvent::Report(report))));
                    return true;
                }
            };

            let accepted = |reply| {
                let job_id = job.id.clone();
                let identity = response.participant_identity.clone();
                RoomMessage::AcceptJob {
                    acceptance: JobAcceptance { job_id, worker_id: worker_id.clone(), identity: identity.into() },
                    reply,
                }
            };

            let is_wanted = ask(room, accepted).await;
            // The room does not need the agent any more.
            if is_wanted == Some(false) {
                return true;
            }

            // A room that has not answered may still record the worker, which never gets the job.
            if is_wanted.is_none() || !self.give_job(&node, &worker_id, job, &response).await {
                let report = JobReport::WorkerLost { worker_id, job_id: job.id.clone() };
                let _ = room.cast(RoomMessage::Input(RoomInput::Agent(AgentEvent::Report(report))));
            }
            return is_wanted.is_some();
        }

        false
    }

    /// Workers that can take the job, the least loaded first.
    async fn offers(&self, job: &lk::Job, nodes: &[MemberId]) -> Vec<(MemberId, String)> {
        let kind = AgentKind::of(job);
        let mut offers: Vec<(MemberId, WorkerOffer)> = Vec::new();
        let answers = call_all(nodes, |node| self.call(node, ListOffers { kind: kind.clone() }).map(Result::ok)).await;
        for (node, own) in answers.answered {
            offers.extend(own.into_iter().map(|offer| (node.clone(), offer)));
        }

        offers.sort_by(|(_, one), (_, other)| rank(one, &job.id).total_cmp(&rank(other, &job.id)));
        offers.into_iter().map(|(node, offer)| (node, offer.worker_id)).collect()
    }

    async fn ask_worker(&self, node: &MemberId, worker_id: &str, job: &lk::Job) -> Answer {
        let request = AskWorker { worker_id: worker_id.into(), job: Blob::of(job) };
        let response = match self.call(node, request).await {
            Ok(Some(response)) => response.read::<lk::AvailabilityResponse>().ok(),
            _ => None,
        };
        match response {
            Some(response) if response.terminate => Answer::Ended,
            Some(mut response) if response.available => {
                if response.participant_identity.is_empty() {
                    response.participant_identity = format!("agent-{}", job.id);
                }
                Answer::Accepted(Box::new(response))
            }
            _ => Answer::Declined,
        }
    }

    async fn give_job(
        &self,
        node: &MemberId,
        worker_id: &str,
        job: &lk::Job,
        response: &lk::AvailabilityResponse,
    ) -> bool {
        let job = Blob::of(job);
        let response = Blob::of(response);
        self.call(node, Assign { worker_id: worker_id.into(), job, response }).await == Ok(Confirmation::Yes)
    }

    /// Has a worker that is not connected to this node end a job. If no node has it, it may have reconnected under another
    /// id: then all workers of its kind get the termination. Workers ignore terminations of jobs that they do not run.
    pub(crate) async fn terminate(self, Termination { job_id, worker_id, kind }: Termination) {
        let mut nodes = other_nodes(&*self.shared.node.cluster);
        nodes.push(self.shared.node.me.clone());
        for any_of in [None, Some(kind)] {
            let request = Terminate { worker_id: worker_id.clone(), job_id: job_id.clone(), any_of };
            let answers = call_all(&nodes, |node| self.call(node, request.clone()).map(Result::ok)).await;
            if answers.answered.iter().any(|(_, answer)| *answer == Confirmation::Yes) {
                return;
            }
        }
    }

    /// Gives a worker of this node a job without a dispatch.
    pub(crate) async fn simulate(self, worker_id: String, job: lk::Job) {
        let me = self.shared.node.me.clone();
        let job = offered(&job, &worker_id);
        if let Answer::Accepted(response) = self.ask_worker(&me, &worker_id, &job).await {
            self.give_job(&me, &worker_id, &job, &response).await;
        }
    }
}

/// The job as a worker is offered it. As in LiveKit, it has the state in which it would run there.
fn offered(job: &lk::Job, worker_id: &str) -> lk::Job {
    let unix_ns = clock::calendar().unix_ms.saturating_mul(1_000_000);
    let state = lk::JobState {
        status: JobStatus::JsRunning as i32,
        started_at: unix_ns,
        updated_at: unix_ns,
        worker_id: worker_id.into(),
        ..Default::default()
    };
    lk::Job { state: Some(state), ..job.clone() }
}

/// A worker's load, plus a part of one job's load that differs from job to job. Jobs that start at the same moment see the
/// same loads, and would otherwise all choose the same worker.
pub(crate) fn rank(offer: &WorkerOffer, job_id: &str) -> f32 {
    let mut hasher = DefaultHasher::new();
    (job_id, &offer.worker_id).hash(&mut hasher);
    offer.load + JOB_LOAD * f32::from(hasher.finish().to_le_bytes()[0]) / 256.0
}
