//! Requests to the node that has a SIP port or a call. They are JSON, like the entries that they carry.

use crate::call::message::{Input, Transfer};
use crate::call_table::{CallEntry, CallTable};
use crate::dial_plan::DialPlan;
use crate::error::{Result, TelephoneError};
use crate::gateway::GatewayStatus;
use crate::routing::table::RoutingTable;
use crate::service::Telephone;
use crate::shared::Shared;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CallError, IncomingMessage, MessageHandler, Topic, Unreadable};
use starling_runtime::node_calls::answer;
use starling_tables::{Calls, Table as _};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

const TOPIC: Topic = Topic(0x1202);
/// Longer than a name lookup, and than the trial of a successor.
const TIMEOUT: Duration = Duration::from_secs(8);
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Request {
    Dial(Box<DialPlan>),
    Transfer {
        call: String,
        transfer: Box<Transfer>,
    },
    Adopt(Box<CallEntry>),
    Status,
    /// The sender has removed its registration at the provider with this name. Released nodes cannot read it.
    Unregistered(String),
}

/// Calls of other nodes about the two tables, and their requests.
#[derive(Debug)]
pub struct Inboxes(Calls, Calls, Calls);

/// Takes the calls for this service out of the messages of other nodes.
#[must_use]
pub fn divert_calls(rest: Arc<dyn MessageHandler>) -> (Arc<dyn MessageHandler>, Inboxes) {
    let (rest, routing) = starling_tables::divert_calls(RoutingTable::TOPIC, rest);
    let (rest, calls) = starling_tables::divert_calls(CallTable::TOPIC, rest);
    let (rest, requests) = starling_tables::divert_calls(TOPIC, rest);
    (rest, Inboxes(routing, calls, requests))
}

impl Shared {
    /// Sends [`Request::Unregistered`]. Returns whether it has arrived, also at a node that cannot read it.
    pub(crate) async fn report_unregistered(&self, node: &MemberId, provider: &str) -> bool {
        let Ok(body) = serde_json::to_vec(&Request::Unregistered(provider.into())) else { return false };
        let answer = self.rooms.context().cluster.call(node, TOPIC, body.into(), STATUS_TIMEOUT).await;
        matches!(answer, Ok(_) | Err(CallError::Unreadable { .. }))
    }

    /// Asks another node. Every answer has its status.
    pub(crate) async fn ask(&self, node: &MemberId, request: &Request) -> Result<GatewayStatus> {
        let silent = |error: &dyn std::fmt::Display| {
            TelephoneError::Unavailable(format!("node {} does not answer: {error}", node.node_id))
        };
        let body = serde_json::to_vec(request).map_err(|error| silent(&error))?;
        let timeout = if matches!(request, Request::Status) { STATUS_TIMEOUT } else { TIMEOUT };

        let answer = self
            .rooms
            .context()
            .cluster
            .call(node, TOPIC, body.into(), timeout)
            .await
            .map_err(|error| silent(&error))?;
        serde_json::from_slice(&answer).map_err(|error| silent(&error))?
    }
}

impl Telephone {
    /// Asks any node, also this one.
    pub(crate) async fn ask(&self, node: &MemberId, request: Request) -> Result<GatewayStatus> {
        if *node == self.shared.me { self.perform(request).await } else { self.shared.ask(node, &request).await }
    }

    async fn perform(&self, request: Request) -> Result<GatewayStatus> {
        let gateway =
            self.gateway.as_ref().ok_or_else(|| TelephoneError::NotReady("the node has no telephone.port".into()))?;
        match request {
            Request::Dial(plan) => gateway.dial(*plan).await?,
            Request::Adopt(entry) => gateway.adopt(*entry).await.map_err(TelephoneError::NotReady)?,
            Request::Transfer { call, transfer } => {
                if gateway.send_to_calls(|id| (id == call).then(|| Input::Transfer(transfer.clone()))) == 0 {
                    return Err(TelephoneError::Unavailable("the call is moving to another node".into()));
                }
            }
            Request::Unregistered(provider) => gateway.receive_notice(&provider),
            Request::Status => {}
        }

        Ok(gateway.status())
    }

    pub(crate) async fn serve(self: Arc<Self>, mut inboxes: Inboxes) {
        let mut running = JoinSet::new();
        loop {
            tokio::select! {
                Some(call) = inboxes.0.recv() => self.shared.routing.registry.serve(call),
                Some(call) = inboxes.1.recv() => self.shared.calls.serve(call),
                Some(request) = inboxes.2.recv() => drop(running.spawn(Arc::clone(&self).answer(request))),
                Some(_) = running.join_next() => {}
                else => break,
            }
        }
    }

    async fn answer(self: Arc<Self>, IncomingMessage { body, reply, .. }: IncomingMessage) {
        let result = async { serde_json::to_vec(&self.perform(serde_json::from_slice(&body)?).await) }.await;
        answer(
            reply,
            result.map(Into::into).map_err(|_| Unreadable { why: "unknown request about telephone calls".into() }),
        );
    }
}
