//! Remote procedure calls of the server API that participants have not answered yet.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Time for the client's acknowledgement: LiveKit's value.
pub(crate) const RPC_ACK_TIMEOUT: Duration = Duration::from_secs(2);
/// Unanswered calls of one room. Further ones are refused.
pub(crate) const SERVER_CALLS_MAX: usize = 1_024;

/// One call.
#[derive(Debug)]
pub(crate) struct ServerCall {
    /// Sid of the called participant.
    pub sid: String,
    /// Latest time for the acknowledgement; `None` once it has arrived.
    pub acknowledge_by: Option<Instant>,
    /// Latest time for the response.
    pub respond_by: Instant,
}

impl ServerCall {
    pub(crate) fn deadline(&self) -> Instant {
        self.acknowledge_by.map_or(self.respond_by, |by| by.min(self.respond_by))
    }
}

/// The calls by their id.
pub(crate) type ServerCalls = BTreeMap<String, ServerCall>;
