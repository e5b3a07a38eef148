//! Requests to the node that has a SIP port or a call. They are JSON, like the entries that they carry.

use crate::call::message::{Input, Transfer};
use crate::call_table::CallEntry;
use crate::dial_plan::DialPlan;
use crate::error::{Result, TelephoneError};
use crate::gateway::GatewayStatus;
use crate::service::Telephone;
use crate::shared::Shared;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_runtime::node_calls::call_node;
use starling_runtime::requests;
use starling_runtime::service::{CallRejection, Handler, Service, Topic};
use std::time::Duration;

const TELEPHONE: Service = Service::new("telephone", Topic(0x1202)).in_json();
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
    /// The sender has removed its registration at the provider with this name.
    Unregistered(String),
}

requests! {
    TELEPHONE;
    Request() -> Result<GatewayStatus>;
}

impl Shared {
    /// Sends [`Request::Unregistered`]. Returns whether it has arrived.
    pub(crate) async fn report_unregistered(&self, node: &MemberId, provider: &str) -> bool {
        let request = Request::Unregistered(provider.into());
        call_node(&*self.rooms.node().cluster, node, &request, STATUS_TIMEOUT).await.is_ok()
    }

    /// Asks another node. Every answer has its status.
    pub(crate) async fn ask(&self, node: &MemberId, request: &Request) -> Result<GatewayStatus> {
        let timeout = if matches!(request, Request::Status) { STATUS_TIMEOUT } else { TIMEOUT };
        let answer = call_node(&*self.rooms.node().cluster, node, request, timeout).await;
        answer
            .map_err(|error| TelephoneError::Unavailable(format!("node {} does not answer: {error}", node.node_id)))?
    }
}

impl Handler<Request> for Telephone {
    async fn handle(
        &self,
        _: &MemberId,
        request: Request,
    ) -> std::result::Result<Result<GatewayStatus>, CallRejection> {
        Ok(self.perform(request).await)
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
}
