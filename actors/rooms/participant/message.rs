//! Messages to participant actors.

use crate::continuity::migration::wire::SessionTransfer;
use crate::session::{Admission, SessionOutput, Successor};
use ractor::RpcReplyPort;
use starling_media::codec::Candidate;
use starling_media::command::MediaEvent;
use starling_media::id::{PeerId, TrackKey};
use starling_protocol::livekit as lk;
use starling_room_logic::{Resume, ToEndpoint};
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

    /// The client has resumed on a new WebSocket.
    Resumed { websocket: u64, output: mpsc::Sender<SessionOutput>, resume: Box<Resume> },
    /// A message of the room.
    Room(Box<ToEndpoint>),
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
    /// Migration, target: the participant continues a packed session. The reply has the peer for data, and all peers to import; `None` if the
    /// session cannot be continued.
    ImportSession {
        session: Box<SessionTransfer>,
        tracks: Arc<BTreeMap<TrackKey, TrackKey>>,
        reply: RpcReplyPort<Option<(PeerId, Vec<ImportedPeer>)>>,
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
    CheckpointStored { serial: u64, candidates: Vec<Candidate> },
    /// Returns the ticket with which the client's WebSocket attaches, and the number of its handled requests. The signal node asks
    /// for them after the former host was lost.
    Ticket { reply: RpcReplyPort<Option<(u64, u64)>> },
    /// Another node has taken over the connections while this one was silent. The reply is whether the WebSocket follows them to
    /// `successor`; otherwise the client has to resume.
    TakenOver { successor: Box<Successor>, reply: RpcReplyPort<bool> },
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
