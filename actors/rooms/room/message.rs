//! Messages of the room actor.

use crate::continuity::checkpoint::wire::SessionCheckpoint;
use crate::continuity::migration::wire::TransferBatch;
use crate::error::RelocateError;
use crate::session::{Admission, Opened, Session, Successor, SuccessorAnswer};
use ractor::RpcReplyPort;
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_media::codec::Candidate;
use starling_media::id::PeerId;
use starling_media::worker::Relocation;
use starling_objects::Report;
use starling_placement::Epoch;
use starling_protocol::id::NodeId;
use starling_protocol::token::Claims;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_room_logic::{
    Attempt, Document, FromEndpoint, HostReply, JobAcceptance, Join, JoinError, MergeSource, RevokeOutcome, RoomAnswer,
    RoomCall, RoomInput, RoomSnapshot,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Messages of the room actor.
#[derive(Debug)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum RoomMessage {
    /// An input that needs no reply.
    Input(RoomInput),
    /// The same, from a bounded queue in front of the mailbox.
    Admitted(RoomInput, Admission),
    /// A client joins or resumes; `signal_node` is its signal node.
    Join { join: Box<Join>, signal_node: NodeId, reply: RpcReplyPort<Result<Opened, JoinError>> },
    /// A call of the server API.
    Call { attempt: Attempt, call: RoomCall, reply: RpcReplyPort<HostReply> },
    /// A participant's actor has applied the change of a call, and sent the room its new record.
    Applied { id: String, answer: RoomAnswer, reply: RpcReplyPort<HostReply> },
    /// A worker accepts a job. The reply is whether the job still waits for one.
    AcceptJob { acceptance: JobAcceptance, reply: RpcReplyPort<bool> },
    /// Merges another host's document. Replies after the standby has the result.
    Merge { document: Box<Document>, source: MergeSource, reply: RpcReplyPort<bool> },
    /// Checks whether a join would be refused.
    Validate { join: Box<Join>, reply: RpcReplyPort<Result<(), JoinError>> },
    /// Lists identity and token of one participant, or of all.
    Tokens { identity: Option<ParticipantIdentity>, reply: RpcReplyPort<Vec<(String, Claims)>> },
    /// Lists the names of the room's subrooms.
    Subrooms { reply: RpcReplyPort<Vec<RoomName>> },
    /// Moves the room's media to another worker.
    Relocate { worker: usize, reply: RpcReplyPort<Result<Relocation, RelocateError>> },
    /// The living nodes, or their ability to take rooms, changed.
    View(Arc<View>),
    /// Migration, source: pause the participants, then freeze the room. Placement receives the result.
    Freeze { to: MemberId, epoch: Epoch },
    /// Migration, source: the next step of moving the sessions with their connections.
    Migration(MigrationStep),
    /// Migration, target: continue these sessions. The reply lists the sids of the sessions that continue here.
    ImportSessions { from: MemberId, batch: Box<TransferBatch>, reply: RpcReplyPort<Option<Vec<String>>> },
    /// Migration, target: a client's WebSocket follows its session to this node.
    AttachWebSocket { sid: String, ticket: u64, signal_node: NodeId, reply: RpcReplyPort<Option<Session>> },
    /// An event of the session checkpoints.
    Checkpoint(CheckpointStep),
    /// Returns those of the sessions that have arrived by a takeover, and wait for their WebSockets.
    Successors { sids: Vec<String>, reply: RpcReplyPort<Vec<Successor>> },
    /// Returns a summary of the room.
    Inspect { reply: RpcReplyPort<RoomSnapshot> },
    /// Returns the room, unless it is a subroom, and its report so far.
    ReportSoFar { reply: RpcReplyPort<(Option<starling_protocol::livekit::Room>, Report)> },
    /// Returns the complete state for operators.
    Describe { reply: RpcReplyPort<serde_json::Value> },
    /// A deadline may have passed.
    Wake,
    /// Ends the actor with a panic; only with `test_faults`.
    Crash,
}

starling_runtime::message!(RoomMessage);

impl RoomMessage {
    /// The message of a member's endpoint.
    #[must_use]
    pub fn from_endpoint(sid: String, message: FromEndpoint) -> Self {
        Self::Input(RoomInput::From { sid, message: Box::new(message) })
    }
}

/// Results that move a migration's source to its next step, see `migration/mod.rs`.
#[derive(Debug)]
pub enum MigrationStep {
    /// Whether the target runs the room and can import sessions.
    TargetAnswered(bool),
    /// States of the exported peers.
    Exported(BTreeMap<PeerId, Vec<u8>>),
    /// A worker has delivered all events of its peers from before their export.
    ExportBarrier,
    /// The workers took too long: continue with the peers exported so far.
    TimedOut,
}

/// Events of session checkpoints.
#[derive(Debug)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum CheckpointStep {
    /// A participant has packed a checkpoint for the standby of this fencing term.
    Packed { term: u64, serial: u64, checkpoint: Box<SessionCheckpoint> },
    /// The standby has stored a checkpoint.
    Stored { term: u64, sid: String, serial: u64, candidates: Vec<Candidate> },
    /// The standby takes no more checkpoints of this fencing term.
    Refused { term: u64 },
    /// The standby or the witness answered the revocation of a fencing term.
    RevokeFinished { term: u64, outcome: RevokeOutcome },
    /// The previous host's connections, if they continue on this node.
    Claimed(Option<(MemberId, Box<TransferBatch>)>),
    /// The same for a host that is only silent: each connection continues when its client resumes.
    ClaimedFromSilentHost(Option<(MemberId, Box<TransferBatch>)>),
    /// A signal node asks where a session continues after its host failed.
    Successor { sid: String, reply: ractor::RpcReplyPort<SuccessorAnswer> },
}
