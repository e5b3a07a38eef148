//! Work that [`EgressState`](crate::state::EgressState) has decided on and the egress service carries out.

use starling_cluster::member::MemberId;
use starling_media::id::RoomKey;
use starling_protocol::livekit as lk;

/// One piece of work; `id` is the recording's.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum EgressEffect {
    /// Start a recorder. `log_node`: the node that stores its log; `None`: this node, or else one that is still to be found.
    StartRecorder { id: String, room: RoomKey, worker: usize, epoch: u32, log_node: Option<MemberId> },
    /// Let a recorder write the rest of its log and end. After a pause, another recorder continues.
    FinishRecorder { id: String, is_paused: bool },
    /// Send the recorder the layout of the recording's request.
    UpdateLayout { id: String },
    /// Send the link to the composing node the present destinations.
    UpdateLink { id: String },
    /// End the live stream.
    StopStream { id: String },
    /// End a live stream with segments or images, and report when they are complete.
    FinishCuts { id: String },
    /// Repeat the request to store the log, which shows the log node that the recorder still runs.
    RefreshRemoteLog { id: String, to: MemberId },
    /// Transfer a recording that has ended to the node that stores its log.
    TransferRecording { id: String, to: MemberId },
    /// Send a webhook.
    SendWebhook {
        /// LiveKit's name of the event.
        event: &'static str,
        /// The recording.
        egress: Box<lk::EgressInfo>,
        /// The room of this node that it belongs to.
        room: Option<RoomKey>,
    },
    /// Write the recording's state to the disk.
    Save { id: String },
    /// Compose the recording on this node.
    Compose { id: String },
    /// Ask a node, possibly this one, to encode the parts of a running recording.
    EncodeEarly { id: String, to: MemberId },
    /// Upload the composed files that have no location yet.
    Deliver { id: String },
    /// Ask the other nodes whether one of them has continued the recording.
    SearchNodes { id: String },
    /// Ask another node to compose the recording.
    OfferComposition { id: String, to: MemberId },
    /// Send the result of a composition to the node that requested it.
    SendResult { id: String, to: MemberId },
    /// Ask the other nodes for the latest status.
    RequestStatus { id: String },
    /// Delete the segments, but not the composed file.
    DeleteCapture { id: String },
    /// Delete the recording with all its files.
    DeleteRecording { id: String },
    /// Send the recording's status to its room, with the number of the room's updates that it includes, and its epoch.
    UpdateRoom { room: RoomKey, info: Box<lk::EgressInfo>, updates: u32, epoch: u32 },
}
