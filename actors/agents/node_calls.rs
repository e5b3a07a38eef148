//! Sends requests to the agent service of any node, and answers them.

use crate::api::Agents;
use crate::message::AgentMessage;
use crate::wire::{AskWorker, Assign, Available, Kinds, ListOffers, Notice, Report, Terminate, WorkerOffer};
use starling_cluster::member::MemberId;
use starling_runtime::blob::Blob;
use starling_runtime::calls::{CALL_TIMEOUT, ask, ask_within};
use starling_runtime::node_calls::call_any_node;
use starling_runtime::service::{CallError, CallRejection, Confirmation, Handler, Request, Routes};
use std::sync::Arc;
use std::time::Duration;

/// Time in which a worker accepts or declines a job: LiveKit's value.
const ASK_TIMEOUT: Duration = Duration::from_secs(10);

type Answer<T> = Result<T, CallRejection>;

impl Agents {
    /// Answers the other nodes, and follows the members of the cluster.
    pub fn register(&self, routes: &mut Routes) {
        let agents = &Arc::new(self.clone());
        routes.add::<Kinds>(agents);
        routes.add::<Available>(agents);
        routes.add::<Report>(agents);
        routes.add::<ListOffers>(agents);
        routes.add::<AskWorker>(agents);
        routes.add::<Assign>(agents);
        routes.add::<Terminate>(agents);

        let service = self.service.clone();
        // The service runs as long as the rooms.
        routes.on_view(move |view| drop(service.cast(AgentMessage::View(Arc::clone(view)))));
    }

    pub(crate) async fn call<R: Request>(&self, node: &MemberId, request: R) -> Result<R::Answer, CallError>
    where
        Self: Handler<R>,
    {
        let timeout = if request.is_slow() { ASK_TIMEOUT + CALL_TIMEOUT } else { CALL_TIMEOUT };
        call_any_node(&*self.shared.node.cluster, self, node, request, timeout).await
    }

    pub(crate) async fn notify(&self, node: &MemberId, notice: Notice) -> Result<Confirmation, CallError> {
        match notice {
            Notice::Kinds(kinds) => self.call(node, kinds).await,
            Notice::Available(available) => self.call(node, available).await,
            Notice::Report(report) => self.call(node, report).await,
        }
    }

    fn deliver(&self, message: AgentMessage) -> Confirmation {
        self.service.cast(message).is_ok().into()
    }
}

fn unreadable(error: impl ToString) -> CallRejection {
    CallRejection::Unsupported(error.to_string())
}

impl Handler<Kinds> for Agents {
    async fn handle(&self, from: &MemberId, Kinds { kinds, version }: Kinds) -> Answer<Confirmation> {
        Ok(self.deliver(AgentMessage::Kinds { from: from.clone(), kinds, version }))
    }
}

impl Handler<Available> for Agents {
    async fn handle(&self, _: &MemberId, Available { kind }: Available) -> Answer<Confirmation> {
        Ok(self.deliver(AgentMessage::Available { kind }))
    }
}

impl Handler<Report> for Agents {
    async fn handle(&self, _: &MemberId, Report { report }: Report) -> Answer<Confirmation> {
        Ok(self.deliver(AgentMessage::Report(report)))
    }
}

impl Handler<ListOffers> for Agents {
    async fn handle(&self, _: &MemberId, ListOffers { kind }: ListOffers) -> Answer<Vec<WorkerOffer>> {
        ask(&self.service, |reply| AgentMessage::Offers { kind, reply }).await.ok_or(CallRejection::Busy)
    }
}

impl Handler<AskWorker> for Agents {
    async fn handle(&self, _: &MemberId, AskWorker { worker_id, job }: AskWorker) -> Answer<Option<Blob>> {
        let job = Box::new(job.read().map_err(unreadable)?);
        let response =
            ask_within(&self.service, ASK_TIMEOUT, |reply| AgentMessage::Ask { worker_id, job, reply }).await;
        Ok(response.map(|response| Blob::of(&response)))
    }
}

impl Handler<Assign> for Agents {
    async fn handle(&self, _: &MemberId, Assign { worker_id, job, response }: Assign) -> Answer<Confirmation> {
        let job = Box::new(job.read().map_err(unreadable)?);
        let response = Box::new(response.read().map_err(unreadable)?);
        let is_assigned = ask(&self.service, |reply| AgentMessage::Assign { worker_id, job, response, reply }).await;
        Ok((is_assigned == Some(true)).into())
    }
}

impl Handler<Terminate> for Agents {
    async fn handle(&self, _: &MemberId, Terminate { worker_id, job_id, any_of }: Terminate) -> Answer<Confirmation> {
        let is_sent = ask(&self.service, |reply| AgentMessage::Terminate { worker_id, job_id, any_of, reply }).await;
        Ok((is_sent == Some(true)).into())
    }
}
