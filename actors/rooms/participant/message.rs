//! Messages to participant actors.

use crate::migration::wire::SessionTransfer;
use crate::replication::ParticipantRecord;
use crate::session::{Admission, SessionOutput, Successor};
use crate::signal::Message;
use crate::track::TrackFacts;
use ractor::RpcReplyPort;
use starling_media::command::MediaEvent;
use starling_media::id::{PeerId, RoomKey, TrackKey};
use starling_protocol::id::NodeId;
use starling_protocol::join::JoinParameters;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::token::Claims;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Messages to a participant actor.
#[derive(Debug)]
pub enum ParticipantMessage {
    /// A request of the client.
    Request { websocket: u64, request: Box<lk::SignalRequest>, admission: Admission },
    /// The WebSocket has closed.
    WebSocketClosed { websocket: u64 },
    /// Requests that the client sent with its join (protocol v1).
    Bundled { add_tracks: Vec<lk::AddTrackRequest>, offer: Option<lk::SessionDescription> },
    /// The client has resumed on a new WebSocket.
    Resumed { websocket: u64, output: mpsc::Sender<SessionOutput>, resume: Box<Resume> },
    /// A message of the room.
    Room(Box<ToParticipant>),
    /// An event of a media worker about one of its peers.
    Media(Box<MediaEvent>),
    /// The participant's peers move to another worker: queue media commands until `Relocated`.
    HoldMediaCommands { reply: RpcReplyPort<()> },
    /// The peers are at this worker now: send it the queued commands.
    Relocated { worker: usize },
    /// Migration, source: the participant queues its client's requests until the room stays or leaves.
    PauseRequests { reply: RpcReplyPort<()> },
    /// Migration, source: the room stays; the participant handles the queued requests.
    ContinueRequests,
    /// Migration, source: the participant packs its session and changes nothing afterwards. The reply is `None` if the client
    /// has to resume at the target.
    PackSession { reply: RpcReplyPort<Option<Box<SessionTransfer>>> },
    /// Migration, source: the packed session continues at `successor`. `None`: the target did not import it.
    MigrationFinished { successor: Option<Box<Successor>> },
    /// Migration, target: the participant continues a packed session. The reply lists the peers to import; `None` if the
    /// session cannot be continued.
    ImportSession {
        session: Box<SessionTransfer>,
        tracks: Arc<BTreeMap<TrackKey, TrackKey>>,
        reply: RpcReplyPort<Option<Vec<ImportedPeer>>>,
    },
    /// Migration, target: whether the workers run all peers of the session. `is_rescued`: the former host is lost.
    ImportFinished { is_complete: bool, is_rescued: bool },
    /// The client's WebSocket follows its session to this node. The reply is `false` if the ticket is wrong.
    AttachWebSocket { websocket: u64, output: mpsc::Sender<SessionOutput>, ticket: u64, reply: RpcReplyPort<bool> },
    /// The node where the WebSocket ends restarts: the session waits until that node's next process attaches the WebSocket.
    DetachWebSocket { websocket: u64 },
    /// The standby of this fencing term receives checkpoints of the session. `None`: no node has checkpoints any more.
    SetCheckpointTerm { term: Option<u64> },
    /// Another node may use the keys of the client's connections, so they have to be replaced: those of a disconnected client when
    /// it returns, and with `all` also those of a connected client, which has to resume.
    ReplaceConnections { all: bool },
    /// The standby has stored the checkpoint with this serial number.
    CheckpointStored { serial: u64 },
    /// Returns the ticket with which the client's WebSocket attaches, and the number of its handled requests. The signal node asks
    /// for them after the former host was lost.
    Ticket { reply: RpcReplyPort<Option<(u64, u64)>> },
    /// The former host, which relayed the datagrams of this peer, is gone.
    RelayLost { peer: PeerId },
    /// Replies after the participant has handled all earlier messages, and sent the room the changes that they caused.
    Barrier { reply: RpcReplyPort<()> },
    /// Returns the state for operators.
    Describe { reply: RpcReplyPort<serde_json::Value> },
    /// A deadline may have passed.
    Wake,
    /// The room's actor has failed.
    RoomFailed,
}

starling_runtime::message!(ParticipantMessage);

/// A peer that migrated to this node.
#[derive(Clone, Copy, Debug)]
pub struct ImportedPeer {
    /// Its id at the former host.
    pub theirs: PeerId,
    /// Its id here.
    pub ours: PeerId,
    pub worker: usize,
    /// Local preference of its candidates here, which is also the ICE generation.
    pub generation: u16,
}

/// A resuming client.
#[derive(Clone, Debug)]
pub struct Resume {
    /// Claims of its new token.
    pub claims: Claims,
    /// Parameters of its request.
    pub parameters: JoinParameters,
    /// Updates to send first: all participants, then the room.
    pub updates: Vec<Message>,
}

/// Messages of a room to one of its participants.
#[derive(Clone, Debug, PartialEq)]
pub enum ToParticipant {
    /// Forward this to the client.
    Signal(Message),
    /// Send this track to the client.
    Subscribe(Box<TrackFacts>),
    /// A subscribed track has changed.
    TrackChanged(Box<TrackFacts>),
    /// Stop sending this track.
    Unsubscribe { track_sid: String },
    /// The participant has the host's grants from now on, and may record if the one who gave them may.
    HostGranted { may_record: bool },
    /// The participant's permissions have changed.
    PermissionChanged(Box<lk::ParticipantPermission>),
    /// Name, metadata or attributes have changed. They go into refresh tokens.
    InfoChanged(Box<lk::ParticipantInfo>),
    /// The server API mutes one of the participant's tracks.
    MuteTrack { track_sid: String, muted: bool },
    /// The standby has the `FromParticipant::Record` with this number.
    Recorded { number: u64 },
    /// After a network partition: the room's other host has a different record of this session. The participant starts again from
    /// that record, unless its client is connected here.
    ReplaceRecord(Box<Restored>),
    /// After a network partition: the client was connected to the room's other host, and will resume here.
    ClientReturning,
    /// Another node serves the room: the client is sent `Leave{RESUME}`. Its peers stay until the client closes them.
    ResumeElsewhere { reason: lk::DisconnectReason },
    /// The client has to join this room instead.
    MoveToRoom(Box<lk::Room>),
    /// End the session.
    Leave { reason: lk::DisconnectReason, action: Action },
}

/// Start values of a restored participant's actor.
#[derive(Clone, Debug, PartialEq)]
pub struct Restored {
    pub sid: String,
    pub room_key: RoomKey,
    pub publisher: PeerId,
    pub subscriber: Option<PeerId>,
    pub info: lk::ParticipantInfo,
    pub permission: lk::ParticipantPermission,
    pub record: ParticipantRecord,
    /// New media-plane keys of the tracks, by sid.
    pub tracks: BTreeMap<String, TrackKey>,
    /// Last signal node of the participant.
    pub signal_node: Option<NodeId>,
    /// Whether the session is rebuilt from its client's state because no record exists.
    pub is_rebuilt: bool,
}
