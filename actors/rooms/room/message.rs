//! Messages of the room actor.

use crate::agents::AgentEvent;
use crate::calls::wire::{Attempt, HostReply, RoomAnswer, RoomCall};
use crate::checkpoint::RevokeOutcome;
use crate::checkpoint::wire::SessionCheckpoint;
use crate::error::{JoinError, RelocateError};
use crate::migration::wire::TransferBatch;
use crate::replication::{Document, ParticipantRecord, wire};
use crate::revocation::Revocation;
use crate::room::forward::ForwardMessage;
use crate::session::{Admission, Join, Session, SuccessorAnswer};
use crate::snapshot::RoomSnapshot;
use crate::track::TrackFacts;
use crate::webhook::PendingWebhook;
use bytes::Bytes;
use ractor::RpcReplyPort;
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_media::codec::Channel;
use starling_media::command::Credit;
use starling_media::command::{Quality, SpeakerLevel};
use starling_media::id::{PeerId, TrackKey};
use starling_media::worker::Relocation;
use starling_placement::Epoch;
use starling_protocol::id::NodeId;
use starling_protocol::livekit as lk;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Messages of the room actor.
#[derive(Debug)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum RoomMessage {
    /// A client joins or resumes; `signal_node` is its signal node.
    Join { join: Box<Join>, signal_node: NodeId, reply: RpcReplyPort<Result<Session, JoinError>> },
    /// Checks whether a join would be refused.
    Validate { join: Box<Join>, reply: RpcReplyPort<Result<(), JoinError>> },
    /// A message of one of the room's participants.
    From { sid: String, message: Box<FromParticipant> },
    /// A data message of a participant.
    Data { sid: String, channel: Channel, payload: Bytes, credit: Option<Credit>, admission: Admission },
    /// A data channel to a participant is open.
    ChannelOpened { sid: String, channel: Channel },
    /// Current speakers, from the media plane.
    Speakers { levels: Vec<SpeakerLevel> },
    /// A command of the server API.
    Api(Box<RoomCommand>),
    /// Moves the room's media to another worker.
    Relocate { worker: usize, reply: RpcReplyPort<Result<Relocation, RelocateError>> },
    /// A replication message of a follower or of the room's former host.
    Document { from: MemberId, message: Box<wire::Message>, admission: Admission },
    /// Merges another host's document. Replies after the standby has the result.
    Merge { document: Box<Document>, source: MergeSource, reply: RpcReplyPort<bool> },
    /// The living nodes, or their ability to take rooms, changed.
    View(Arc<View>),
    /// The link to this process of a node was closed.
    Lost(MemberId),
    /// Placement has given the room a higher epoch; it continues at this host.
    Adopt { epoch: Epoch },
    /// Migration, source: pause participants, freeze the room, and send the remaining changes to `to`. Placement
    /// receives the result.
    Freeze { to: MemberId, epoch: Epoch },
    /// Migration, source: all participants queue their clients' requests, so the room can freeze.
    ParticipantsPaused { to: MemberId, epoch: Epoch },
    /// Migration, source: the next step of moving the sessions with their connections.
    Migration(MigrationStep),
    /// Migration, source: a worker has delivered all events of its peers from before their export.
    ExportBarrier,
    /// Migration, target: continue these sessions. The reply lists the sids of the sessions that continue here.
    ImportSessions { from: MemberId, batch: Box<TransferBatch>, reply: RpcReplyPort<Vec<String>> },
    /// Migration, target: a client's WebSocket follows its session to this node.
    AttachWebSocket { sid: String, ticket: u64, signal_node: NodeId, reply: RpcReplyPort<Option<Session>> },
    /// An event of the session checkpoints, see `checkpoints.rs`.
    Checkpoint(CheckpointStep),
    /// Migration, source: the migration was cancelled. The room continues here.
    Thaw { epoch: Epoch },
    /// `winner` serves the room under `epoch`, after a migration or a conflict. This host sends its participants there.
    ServedElsewhere { winner: MemberId, epoch: Epoch },
    /// The winner of a conflict has merged this host's document, or has failed to.
    Merged,
    /// A URL has received a webhook event.
    WebhookDelivered { id: String, url: String },
    /// A message about a participant that is forwarded between rooms of this node.
    Forward(ForwardMessage),
    /// A message of the agent service.
    Agent(AgentEvent),
    /// New status of a recording, from the egress actor.
    Recording { info: Box<lk::EgressInfo> },
    /// Sends a webhook event of a recording, after the room's earlier ones.
    RecordingWebhook {
        /// Id of the recording.
        recording: String,
        /// The event.
        event: Box<PendingWebhook>,
    },
    /// Returns a summary of the room.
    Inspect { reply: RpcReplyPort<RoomSnapshot> },
    /// Returns the complete state for operators.
    Describe { reply: RpcReplyPort<serde_json::Value> },
    /// A deadline of the state may have passed.
    Wake,
    /// Ends the actor with a panic; only with `test_faults`.
    Crash,
}

starling_runtime::message!(RoomMessage);

/// Results that move a migration's source to its next step, see `migration/mod.rs`.
#[derive(Debug)]
pub enum MigrationStep {
    /// Whether the target runs the room and can import sessions.
    TargetAnswered(bool),
    /// States of the exported peers.
    Exported(BTreeMap<PeerId, Vec<u8>>),
    /// The workers took too long: continue with the peers exported so far.
    TimedOut,
}

/// Commands of the server API.
#[derive(Debug)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum RoomCommand {
    /// Performs a call.
    Call { attempt: Attempt, call: RoomCall, reply: RpcReplyPort<HostReply> },
    /// A participant's actor has applied the change of a call, and sent the room its new record.
    Applied { id: String, answer: RoomAnswer, reply: RpcReplyPort<HostReply> },
    /// Lists the tokens to revoke before a participant is removed, or before the room is closed.
    Revocations { identity: Option<String>, reply: RpcReplyPort<Vec<Revocation>> },
    /// Closes the room. Clients receive the reason and the action to take.
    Close { reason: lk::DisconnectReason, action: lk::leave_request::Action },
    /// The node is shutting down. Clients resume at the room's next host.
    Leave { reason: lk::DisconnectReason },
}

/// Messages from a participant's actor to its room.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum FromParticipant {
    /// The primary peer connection is established.
    Connected,
    /// The WebSocket with this number was closed. The client may resume, or may have resumed already.
    WebSocketClosed { websocket: u64 },
    /// The participant has left and its actor is ending.
    Left { reason: lk::DisconnectReason },
    /// A track was published or changed.
    TrackChanged(Box<TrackFacts>),
    /// A track was unpublished.
    TrackUnpublished { track_sid: String },
    /// The client subscribes to tracks or unsubscribes from them.
    UpdateSubscription(lk::UpdateSubscription),
    /// The client restricts the subscribers of its tracks.
    SubscriptionPermission(lk::SubscriptionPermission),
    /// The client changes its name, metadata or attributes.
    UpdateMetadata(Box<lk::UpdateParticipantMetadata>),
    /// The quality that the client needs of a video track, in this codec; `None` = no video.
    RequestQuality { track_sid: String, codec: String, quality: Option<u8> },
    /// The media of a subscription is negotiated.
    Subscribed { track_sid: String },
    /// Last reliable messages that a resuming client has received from each publisher.
    ReceiveStates(Vec<lk::DataChannelReceiveState>),
    /// The client publishes a data track.
    PublishDataTrack(lk::PublishDataTrackRequest),
    /// The client unpublishes a data track.
    UnpublishDataTrack(lk::UnpublishDataTrackRequest),
    /// All data tracks of a resuming client.
    DataTracks(Vec<lk::DataTrackInfo>),
    /// The client subscribes to data tracks or unsubscribes from them.
    UpdateDataSubscription(lk::UpdateDataSubscription),
    /// The client stores a data blob.
    StoreDataBlob(lk::StoreDataBlobRequest),
    /// The client reads a data blob.
    GetDataBlob(lk::GetDataBlobRequest),
    /// The connection quality changed.
    Quality { quality: Quality, score: f32 },
    /// Congestion control paused or resumed a subscription.
    StreamPaused { track: TrackKey, paused: bool },
    /// The participant's own record changed. `ToParticipant::Recorded` confirms that the standby has it.
    Record { number: u64, record: Box<ParticipantRecord> },
    /// All tracks of a session that was rebuilt from its client's `SyncState`.
    Rebuilt { tracks: Vec<TrackFacts> },
    /// Simulates speech, as requested by `SimulateScenario`.
    SimulateSpeaker { seconds: u32 },
}

/// Events of session checkpoints.
#[derive(Debug)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum CheckpointStep {
    /// A participant has packed a checkpoint for the standby of this fencing term.
    Packed { term: u64, serial: u64, checkpoint: Box<SessionCheckpoint> },
    /// The standby has stored a checkpoint.
    Stored { term: u64, sid: String, serial: u64 },
    /// The standby or the witness answered the revocation of a fencing term.
    RevokeFinished { term: u64, outcome: RevokeOutcome },
    /// The previous host's connections, if they continue on this node.
    Claimed(Option<(MemberId, Box<TransferBatch>)>),
    /// A signal node asks where a session continues after its host failed.
    Successor { sid: String, reply: ractor::RpcReplyPort<SuccessorAnswer> },
}

/// The host that a merged document comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MergeSource {
    /// A host that lost the conflict after a partition.
    LosingHost,
    /// The host before this one: a later replica than the one from which the room started.
    FormerHost,
}
