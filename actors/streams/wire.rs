//! Calls from a room's host to the node that composes its stream.

use serde::{Deserialize, Serialize};
use starling_live::{Demand, Feed};
use starling_runtime::blob::Blob;

/// A request about the stream of one egress.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum StreamCall {
    /// Check whether the node composes it.
    Find,
    /// Compose it, according to this encoded `EgressInfo`.
    Start(Blob),
    /// The next records, and all destinations.
    Feed {
        /// The records.
        feed: Feed,
        /// Each URL, and whether it has been live.
        urls: Vec<(Blob, bool)>,
    },
    /// End it.
    Stop,
}

/// The answer to a [`StreamCall`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum StreamAnswer {
    /// The node composes the stream.
    Running,
    /// The node has taken the records.
    Fed {
        /// Sizes and key frames that the composer needs.
        demand: Demand,
        /// In the order of the URLs.
        outputs: Vec<OutputStatus>,
    },
    /// The node does not compose the stream.
    Unknown,
    /// The node cannot compose the stream, for this reason.
    Refused(String),
}

/// The status of one destination.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputStatus {
    /// Its state.
    pub state: OutputState,
    /// Why the last connection has ended; empty while it is live.
    pub error: String,
    /// Connections after the first one, by this node.
    pub retries: u32,
}

/// The state of one destination.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum OutputState {
    /// The server has not accepted the stream yet, or again.
    #[default]
    Connecting,
    /// The server receives the stream.
    Live,
    /// No further attempt is made.
    Failed,
}
