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
    /// 0.3.0 sends this before [`Self::Continue`], and needs any answer.
    CanContinue,
    /// Like [`Self::Start`], for a stream with segments or images that another node still composes. Their numbers continue after those
    /// of that node.
    Continue {
        /// The encoded `EgressInfo`.
        egress: Blob,
        /// The id of that node.
        from: String,
    },
    /// End it here, and upload the segments and images that wait. The next composing node repeats this until they are uploaded.
    HandOver,
    /// The next records, and all destinations.
    Feed {
        /// The records.
        feed: Feed,
        /// Each URL, and whether it has been live.
        urls: Vec<(Blob, bool)>,
    },
    /// End it here. Its segments and images may continue on another node.
    Stop,
    /// End it for good, and complete its segments and images. Repeated until they are.
    Finish,
    /// Check whether the node has its HLS.
    FindParts,
    /// Read the next parts of its HLS, after a short wait for one.
    Parts {
        /// The run of which the caller has parts.
        run: i64,
        /// The first part of that run that the caller lacks.
        from: u64,
    },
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
        /// The segment and image outputs.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        cuts: Option<Box<CutsStatus>>,
    },
    /// The answer to [`StreamCall::Finish`] and [`StreamCall::HandOver`].
    Finishing(Box<CutsStatus>),
    /// The answer to [`StreamCall::Parts`].
    Parts(HlsUpdate),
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

/// The status of the outputs that are cut from a stream.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CutsStatus {
    /// The HLS that nodes serve.
    pub served: Option<CutStatus>,
    /// The segments in a bucket.
    pub segments: Option<CutStatus>,
    /// In the order of the image outputs.
    pub images: Vec<CutStatus>,
    /// Location of the first manifest.
    pub manifest_location: String,
    /// Whether nothing is left to upload after [`StreamCall::Finish`] or [`StreamCall::HandOver`].
    pub is_finished: bool,
    /// Why an earlier composing node has not uploaded everything; empty if no such loss is known.
    pub loss: String,
}

/// The status of one such output. The sums include those of earlier composing nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CutStatus {
    /// Its state.
    pub state: OutputState,
    /// Why the last attempt has failed.
    pub error: String,
    /// Number of segments or images.
    pub count: u64,
    /// Size of the segments.
    pub bytes: u64,
    /// Length of the segments.
    pub duration_ms: u64,
    /// Location of the playlist in a bucket.
    pub location: String,
    /// Location of the live playlist in a bucket.
    pub live_location: String,
    /// The segments in a bucket by their encoders.
    pub runs: Vec<SegmentRun>,
}

/// The consecutive segments of one encoder. All but the last have the same length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SegmentRun {
    /// Start of the first segment, nanoseconds since the epoch.
    pub start_ns: i64,
    /// Number of segments.
    pub count: u64,
    /// Length of the last segment.
    pub last_ms: u32,
}

/// The next parts of the HLS that nodes serve.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HlsUpdate {
    /// The run to which the parts belong.
    pub run: HlsRun,
    /// The parts, without a gap.
    pub parts: Vec<HlsPart>,
    /// Whether further parts are ready.
    pub has_more: bool,
    /// Whether the egress has ended with these parts.
    pub is_ended: bool,
}

/// The time in which one encoder makes a stream.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HlsRun {
    /// Its start in milliseconds since the epoch, which identifies it.
    pub id: i64,
    /// Number of earlier runs.
    pub discontinuities: u32,
    /// Media sequence number of its first segment.
    pub first_sequence: u64,
    /// Length of a segment.
    pub segment_ms: u32,
    /// The initialization section.
    pub init: Blob,
}

/// A partial segment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HlsPart {
    /// Its number in the run.
    pub number: u64,
    /// Media sequence number of its segment.
    pub sequence: u64,
    /// Its number in the segment.
    pub index: u32,
    /// Its start in the run, microseconds.
    pub start_us: u64,
    /// Its length, microseconds.
    pub duration_us: u64,
    /// Whether it starts with a key frame.
    pub is_independent: bool,
    /// Fragmented MP4.
    pub bytes: Blob,
}
