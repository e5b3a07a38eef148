//! Messages to the egress service of a node.

use crate::assist::EarlyProgress;
use crate::composition::progress::RecordingWork;
use crate::live::StreamUpdate;
use crate::recorder::RecorderMessage;
use crate::recording::{Composed, Recording};
use crate::state::deliveries::Delivered;
use crate::state::stored_here::StoredHere;
use crate::store::disk::DiskUsage;
use crate::store::shared::StoredRecording;
use ractor::{ActorRef, RpcReplyPort};
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use starling_room_logic::EgressCommand;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A message to the egress service.
#[derive(Debug)]
pub enum EgressMessage {
    /// From a room of this node.
    Room(EgressCommand),
    /// From a recorder or a background task of this node.
    Event(EgressEvent),
    /// From another node or the server API. `reply` is whether the request was carried out.
    Request { request: EgressRequest, reply: RpcReplyPort<bool> },
    /// From operators and other nodes.
    Query(EgressQuery),
    /// Timer: check members of the cluster, replicas, uploads and open work.
    Tick,
    /// Timer: measure round-trip times of participants.
    MeasureRoundTrips,
    /// Timer: delete recordings beyond their retention, and scan the shared store.
    ApplyRetention,
    /// The node stops. Answered once all logs are written.
    Shutdown { reply: RpcReplyPort<()> },
}

/// The end of a recorder, and results of background tasks. `id` is the recording's.
#[derive(Debug)]
pub enum EgressEvent {
    /// A recorder has written its whole log and ended.
    RecorderFinished { id: String },
    /// Result of the search for a node that stores the log of a recorder of this node; `None` if no node accepts it.
    LogNodeSelected { id: String, epoch: u32, log_node: Option<MemberId> },
    /// The node that stores the log has taken over the recording.
    RecordingTransferred { id: String, to: MemberId },
    /// Round-trip times of participants, by sid.
    RoundTrips { measured: Arc<BTreeMap<String, Duration>> },
    /// A part of a composition is ready. `took` is `None` if it was encoded earlier or elsewhere.
    CompositionProgress { id: String, share: f64, took: Option<Duration> },
    /// An assistant has answered the request for early work; `None` if it has refused.
    EarlyWorkAnswered { id: String, from: MemberId, answer: Option<EarlyProgress> },
    /// A composition has ended.
    Composed { id: String, result: Result<Composed, String> },
    /// News about a live stream.
    StreamUpdated { id: String, update: StreamUpdate },
    /// An attempt to upload the composed files has ended.
    Delivered { id: String, result: Delivered },
    /// Another node has claimed the composition of a recording.
    CompositionClaimed { id: String, by: MemberId },
    /// Another node accepts or refuses to compose a recording.
    OfferAnswered { id: String, to: MemberId, is_accepted: bool },
    /// The node that requested a composition has its result.
    ResultDelivered { id: String },
    /// The other nodes were asked whether one of them has continued a recording.
    SearchFinished { id: String, is_elsewhere: bool },
    /// Latest status of a recording on the other nodes; `None` if none of them has it.
    StatusReceived { id: String, egress: Option<Box<lk::EgressInfo>> },
    /// An attempt to delete the segments of a recording has ended.
    CaptureDeleted { id: String, is_done: bool },
    /// The catalog has these recordings, each as of this `updated_at`.
    Archived { versions: Vec<(String, i64)> },
    /// Archived recordings whose segments are still on the disk.
    ArchivedLoaded { recordings: Vec<Recording> },
    /// A round of replication is over. `complete`: recordings that the other node has completely, with their `updated_at` and that node.
    Replicated { complete: Vec<(String, i64, MemberId)> },
    /// Disk usage of each recording; empty if `Retention::bytes` is not set.
    DiskUsageMeasured { disk_usage: BTreeMap<String, DiskUsage> },
    /// Recordings in the shared store that are not complete here. `is_leader`: this node continues those without a living node.
    SharedStoreScanned { found: Vec<StoredRecording>, is_leader: bool },
}

/// Requests that are answered with yes or no.
#[derive(Debug)]
pub enum EgressRequest {
    /// Store a replica of another node's recording.
    StoreReplica { egress: Box<lk::EgressInfo>, origin: MemberId },
    /// Store the log of another node's recorder.
    StoreLog { egress: Box<lk::EgressInfo>, writer: MemberId },
    /// Take over a recording that has ended and whose log is stored here.
    TakeOver { egress: Box<lk::EgressInfo> },
    /// Check whether this node has the recording itself, not only a replica.
    Has { id: String },
    /// Compose a recording of another node, if a slot is free.
    AcceptComposition { egress: Box<lk::EgressInfo>, origin: MemberId },
    /// Take the result of a composition on another node.
    CompositionResult { egress: Box<lk::EgressInfo> },
    /// Compose a recording again whose composition has failed.
    Retry { id: String },
    /// Mark this node's copy of a recording as stopped.
    Stopped { id: String },
}

/// Questions about the service's state.
#[derive(Debug)]
pub enum EgressQuery {
    /// List the recordings of this node that the catalog may lack.
    List { reply: RpcReplyPort<Vec<lk::EgressInfo>> },
    /// List the recordings that this node captures or composes.
    Work { reply: RpcReplyPort<Vec<(String, RecordingWork)>> },
    /// List the recordings that wait for a composer.
    Queue { reply: RpcReplyPort<Vec<(String, RecordingWork)>> },
    /// List the recordings on this disk that the bucket, if there is one, may lack.
    Stored { reply: RpcReplyPort<Vec<StoredHere>> },
    /// List the recorders of this node.
    Recorders { reply: RpcReplyPort<Vec<(String, ActorRef<RecorderMessage>)>> },
    /// Describe the service's state for operators.
    Describe { reply: RpcReplyPort<serde_json::Value> },
}

starling_runtime::message!(EgressMessage);

impl From<EgressCommand> for EgressMessage {
    fn from(command: EgressCommand) -> Self {
        Self::Room(command)
    }
}

/// ractor returns a command that the service does not receive.
impl TryFrom<EgressMessage> for EgressCommand {
    type Error = EgressMessage;

    fn try_from(message: EgressMessage) -> Result<Self, EgressMessage> {
        match message {
            EgressMessage::Room(command) => Ok(command),
            other => Err(other),
        }
    }
}
