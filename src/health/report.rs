//! Messages between a node and its probers: the other nodes that test its public address.

use serde::{Deserialize, Serialize};
use starling_runtime::requests;
use starling_runtime::service::{Service, Topic};
use std::net::SocketAddr;

/// Each request opens a few sockets, so the budget is small.
const PROBER: Service = Service::new("probes", Topic(0x0e00)).with_budget(16);
/// STUN requests that a prober sends to each address in one round.
pub(super) const PROBES: u32 = 10;

requests! {
    PROBER;
    Request() -> Option<Report>;
}

/// Request for a [`Report`]. The answer is `None` if the prober cannot probe now.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Request {
    /// Media addresses of the caller; none for a node that hosts no rooms.
    pub(super) addresses: Vec<SocketAddr>,
}

/// Result of one round at one prober.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Report {
    /// Probes without a response, for each address of the request.
    pub(super) lost: Vec<u32>,
    /// Probes without a response from a third node, which show the state of the prober's own link. `None` without a third
    /// node.
    pub(super) control_lost: Option<u32>,
    /// The prober's own address answered the last probes.
    pub(super) is_reached: bool,
    /// The prober's clock, milliseconds since the epoch.
    pub(super) unix_ms: i64,
}
