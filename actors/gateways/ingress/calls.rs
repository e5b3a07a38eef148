//! Calls about WHIP and WHEP sessions between nodes. They share their topic with those about the table of ingresses.

use crate::service::Ingress;
use crate::table::Table;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_runtime::calls::Unavailable;
use starling_runtime::node_calls::{call_all, call_node, other_nodes};
use starling_runtime::requests;
use starling_runtime::service::{CallRejection, Handler, Request, Routes, Service};
use starling_tables::Table as _;
use std::sync::Arc;
use std::time::Duration;

const SESSIONS: Service = Service::new("sessions of ingresses", Table::TOPIC);
const CALL_TIMEOUT: Duration = Duration::from_secs(1);

requests! {
    SESSIONS;
    StopSession("Stop") -> bool;
    HasSession("Has") -> bool;
}

/// Ends a WHIP or WHEP session. The answer is whether the node had it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct StopSession {
    pub resource: String,
}

/// Asks whether the node has a WHIP or WHEP session.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct HasSession {
    pub resource: String,
}

impl Handler<StopSession> for Ingress {
    async fn handle(&self, _: &MemberId, request: StopSession) -> Result<bool, CallRejection> {
        Ok(self.resources.lock().remove(&request.resource).is_some())
    }
}

impl Handler<HasSession> for Ingress {
    async fn handle(&self, _: &MemberId, request: HasSession) -> Result<bool, CallRejection> {
        Ok(self.resources.lock().contains_key(&request.resource))
    }
}

impl Ingress {
    pub(crate) fn register(self: &Arc<Self>, routes: &mut Routes) {
        self.registry.register(routes);
        routes.add::<StopSession>(self);
        routes.add::<HasSession>(self);
    }

    /// Whether another node answers the request with yes.
    pub(crate) async fn any_other_node(&self, request: &impl Request<Answer = bool>) -> Result<bool, Unavailable> {
        let cluster = &*self.rooms.node().cluster;
        let ask = async |node| call_node(cluster, node, request, CALL_TIMEOUT).await.ok();
        let others = other_nodes(cluster);
        let answers = call_all(&others, &ask).await;
        let is_yes = answers.answered.iter().any(|(_, is_yes)| *is_yes);
        if is_yes || answers.silent.is_empty() { Ok(is_yes) } else { Err(Unavailable::new("a node does not answer")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_runtime::encoding::encode;
    use starling_runtime::service::{decode_answer, encode_request};

    #[test]
    fn calls_have_the_form_of_the_latest_release() {
        let released = encode(&serde_json::json!({ "Stop": { "resource": "WH_a" } })).unwrap();
        assert_eq!(encode_request(&StopSession { resource: "WH_a".into() }).unwrap(), released);
        assert_eq!(decode_answer::<StopSession>(&encode(&true).unwrap()), Ok(true));
    }
}
