//! Calls about WHIP and WHEP sessions between nodes. They share their topic with those about the table of ingresses.

use crate::table::Table;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CallError, ClusterHandle, MessageHandler};
use starling_runtime::encoding;
use starling_tables::{Calls, Table as _};
use std::sync::Arc;
use std::time::Duration;

const CALL_TIMEOUT: Duration = Duration::from_secs(1);

/// A request to another node. The answer is a `bool`.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Call {
    /// End a WHIP or WHEP session, if the receiver has it.
    Stop { resource: String },
    /// Check whether the receiver has a WHIP or WHEP session.
    Has { resource: String },
}

impl Call {
    /// `None` if the node does not answer. Older nodes have no ingresses, and count as answering no.
    pub(crate) async fn send(&self, cluster: &dyn ClusterHandle, to: &MemberId) -> Option<bool> {
        match cluster.call(to, Table::TOPIC, encoding::encode(self).ok()?, CALL_TIMEOUT).await {
            Ok(answer) => encoding::decode(&answer).ok(),
            Err(CallError::Unreadable { .. }) => Some(false),
            Err(_) => None,
        }
    }
}

/// Takes the calls about ingresses out of the messages of other nodes.
#[must_use]
pub fn divert_calls(rest: Arc<dyn MessageHandler>) -> (Arc<dyn MessageHandler>, Calls) {
    starling_tables::divert_calls(Table::TOPIC, rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_of_older_nodes_stay_readable() {
        let call = encoding::encode(&serde_json::json!({ "Stop": { "resource": "WH_a" } })).unwrap();
        assert!(matches!(encoding::decode(&call), Ok(Call::Stop { .. })));
    }
}
