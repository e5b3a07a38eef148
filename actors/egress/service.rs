//! The egress service of a node: its settings, the state of its recordings and its running recorders.

use crate::assist::Assistant;
use crate::config::{CaptureLimits, CompositionConfig, DeliveryConfig, Retention};
use crate::dependencies::Dependencies;
use crate::live::Composer;
use crate::recorder::RecorderMessage;
use crate::speech::sessions::CaptionSessions;
use crate::speech::wanted::Wanted;
use crate::state::EgressState;
use crate::store::disk::DiskStore;
use crate::store::shared::{FirstScan, UploadedRecordings};
use ractor::{ActorRef, RpcReplyPort};
use starling_media::id::RoomKey;
use starling_protocol::livekit as lk;
use starling_runtime::clock;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::watch;

/// A running recorder.
#[derive(Debug)]
pub(crate) struct Recorder {
    pub actor: ActorRef<RecorderMessage>,
    pub room: RoomKey,
    /// The egress as its link to a composing node sees it; `None` without a live stream.
    pub link: Option<watch::Sender<lk::EgressInfo>>,
}

/// The egress service of a node.
#[derive(Debug)]
pub(crate) struct EgressService {
    pub shared: Arc<Dependencies>,
    pub capture: CaptureLimits,
    pub composition: CompositionConfig,
    /// `None` without a disk store.
    pub assistant: Option<Arc<Assistant>>,
    pub retention: Retention,
    pub delivery: Arc<DeliveryConfig>,
    pub composer: Arc<Composer>,
    /// `None`: this node stores no recordings.
    pub disk_store: Option<DiskStore>,
    /// Recordings that this node has uploaded to the shared store.
    pub uploads: Arc<UploadedRecordings>,
    pub first_scan: watch::Sender<FirstScan>,
    pub state: EgressState,
    /// By the recording's id.
    pub recorders: BTreeMap<String, Recorder>,
    /// `None` without an endpoint for transcriptions.
    pub captions: Option<Arc<CaptionSessions>>,
    /// The rooms of this node in which somebody reads captions.
    pub taps: BTreeMap<RoomKey, watch::Sender<Wanted>>,
    pub is_replicating: bool,
    pub is_archiving: bool,
    /// Receives the answer to `EgressMessage::Shutdown` once the last recorder has ended.
    pub shutdown_reply: Option<RpcReplyPort<()>>,
}

/// Nanoseconds since the epoch, the unit of times in `EgressInfo`.
pub(crate) fn now_ns() -> i64 {
    clock::calendar().unix_ms.saturating_mul(1_000_000)
}
