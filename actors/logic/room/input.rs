//! The inputs of a room.
#![expect(missing_docs, reason = "the documentation of a variant explains its fields")]

use crate::agents::{AgentEvent, JobAcceptance};
use crate::calls::wire::{Attempt, RoomAnswer, RoomCall};
use crate::client::{Join, WebSocket};
use crate::continuity::document::Document;
use crate::continuity::replicator::Failure;
use crate::continuity::wire::{LateMessage, Message};
use crate::effect::RequestId;
use crate::endpoint::message::{ForwardMessage, FromEndpoint};
use crate::recording::CaptionEvent;
use crate::subrooms::wire::SubroomEvent;
use crate::webhook::PendingWebhook;
use bytes::Bytes;
use starling_cluster_types::View;
use starling_cluster_types::member::MemberId;
use starling_media_types::codec::Channel;
use starling_media_types::credit::Credit;
use starling_media_types::id::PeerId;
use starling_media_types::measurement::SpeakerLevel;
use starling_placement::Epoch;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::leave_request::Action;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Something that happens to a room.
#[derive(Debug)]
pub enum RoomInput {
    /// A client joins or resumes. The number of its WebSocket is also that of the request.
    Join { join: Box<Join>, websocket: WebSocket },
    /// A message of a member's endpoint.
    From { sid: String, message: Box<FromEndpoint> },
    /// A data message of a participant. Its deliveries hold the `credit`, so that slow receivers slow the sender.
    Data { sid: String, channel: Channel, payload: Bytes, credit: Option<Credit> },
    /// Current speakers, from the media plane.
    Speakers(Vec<SpeakerLevel>),
    /// A call of the server API. `is_node_full`: the node takes no further participant.
    Call { request: RequestId, attempt: Attempt, call: RoomCall, is_node_full: bool },
    /// The end of [`RoomEffect::AwaitSession`](crate::RoomEffect::AwaitSession).
    Applied { request: RequestId, id: String, answer: RoomAnswer },
    /// A message about a participant that is forwarded between rooms of this node.
    Forward(ForwardMessage),
    /// An event between the parts of a large room.
    Subroom(SubroomEvent),
    /// A message of the agent service.
    Agent(AgentEvent),
    /// A worker accepts a job. The reply is whether the job still waits for one.
    AcceptJob { request: RequestId, acceptance: JobAcceptance },
    /// New status of a recording, which includes this number of the room's updates of its layout or destinations, and the
    /// epoch of its latest recorder.
    Recording { info: Box<lk::EgressInfo>, updates: u32, epoch: u32 },
    /// The egress service has a caption, or cannot make any.
    Caption(CaptionEvent),
    /// Sends a webhook event of a recording, after the room's earlier ones.
    RecordingWebhook(Box<PendingWebhook>),
    /// A URL has received a webhook event.
    WebhookDelivered { id: String, url: String },
    /// Closes the room. Clients receive the reason and the action to take.
    Close { reason: lk::DisconnectReason, action: Action },
    /// The node is shutting down. Clients resume at the room's next host.
    ResumeElsewhere { reason: lk::DisconnectReason },
    /// A client has sent its `Leave` to a former host of the room.
    LeftElsewhere { sid: String },
    /// A deadline may have passed.
    Timeout,

    /// The living nodes, or their ability to take rooms, changed.
    View(Arc<View>),
    /// A message of a follower or of the room's former host.
    Replication { from: MemberId, message: Box<Message> },
    /// A message to a follower was not sent, or the link to it was closed.
    SendFailed { to: MemberId, failure: Failure },
    /// Placement has given the room a higher epoch; it continues at this host.
    Adopt(Epoch),
    /// Merges another host's document. The reply follows once the standby has the result.
    Merge { request: RequestId, document: Box<Document>, source: MergeSource },
    /// Migration, source: stop all changes, and send the last version to the target.
    Freeze { to: MemberId, epoch: Epoch },
    /// Migration, source: the migration was cancelled.
    Thaw(Epoch),
    /// `winner` serves the room under `epoch`, after a migration or a conflict.
    ServedElsewhere { winner: MemberId, epoch: Epoch },
    /// Migration, source: the sessions are packed and their peers being exported. Only `Depart` ends this stage.
    Exporting,
    /// Send all clients to the winner, except those of the `transferred` sessions.
    Depart { transferred: BTreeSet<String> },
    /// Migration, target: these sessions continue here with their connections. `late` reached the source after its last version.
    SessionsImported { sessions: Vec<ImportedSession>, late: Vec<LateMessage> },
    /// A client's WebSocket has followed its session to this node, or to the next process of its signal node.
    WebSocketAttached { sid: String, websocket: WebSocket },
}

/// A session whose connections continue at this host.
#[derive(Debug)]
pub struct ImportedSession {
    pub sid: String,
    /// The peer whose data channels carry data to the client.
    pub data_peer: PeerId,
    /// Numbers of its open channels.
    pub open_channels: Vec<u8>,
    /// Whether the session continues from a checkpoint, because its host was lost.
    pub is_rescued: bool,
}

/// The host that a merged document comes from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum MergeSource {
    /// A host that lost the conflict after a partition.
    #[default]
    LosingHost,
    /// The host before this one: a later replica than the one from which the room started.
    FormerHost,
    /// The same, found after the room has moved. The host in between may have changed the metadata.
    BeforeMove,
}
