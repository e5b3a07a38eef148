//! The effects of a room, which its actor or a simulation performs in their order.
#![expect(missing_docs, reason = "the documentation of a variant explains its fields")]

use crate::agents::AgentCommand;
use crate::calls::wire::{HostReply, RoomAnswer};
use crate::continuity::document::Document;
use crate::continuity::replicas::DepartedRoom;
use crate::continuity::wire::Message;
use crate::endpoint::message::{ForwardMessage, ForwardedParticipant, Resume, SessionStart, ToEndpoint};
use crate::error::JoinError;
use crate::recording::{RecordingControl, Roster};
use crate::subjects::recovery::RecoveryReport;
use crate::subrooms::routing::Ticket;
use crate::subrooms::wire::SubroomMessage;
use crate::webhook::PendingWebhook;
use bytes::Bytes;
use starling_actor_types::report::Report;
use starling_cluster_types::member::MemberId;
use starling_media_types::codec::Channel;
use starling_media_types::id::{PeerId, RoomKey, TrackKey};
use starling_meeting::{BreakoutEffect, EndedTokens};
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_protocol::response::EncodedResponse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Number by which the shell finds the caller of an input. Each request gets exactly one [`RoomEffect::Reply`], unless the room ends.
pub type RequestId = u64;

/// An action for the shell.
#[derive(Debug)]
pub enum RoomEffect {
    /// Start the actor of a session. If that fails, report `FromEndpoint::Left`.
    StartSession(Box<SessionStart>),
    /// Pass the WebSocket of a resuming client to its session's actor.
    ResumeSession { sid: String, websocket: u64, resume: Box<Resume> },
    /// Send a message to a session's actor.
    To { sid: String, message: Box<ToEndpoint> },
    /// The session has left the room: drop the handle of its actor.
    SessionEnded { sid: String },
    /// Send a data message to these peers.
    SendData { peers: Vec<PeerId>, channel: Channel, payload: Bytes },
    /// Answer a request. `is_replicated`: the standby has the changes on which the reply depends.
    Reply { request: RequestId, reply: RoomReply, is_replicated: bool },
    /// Send [`ToEndpoint::Recorded`] to a session's actor.
    Recorded { sid: String, number: u64, is_replicated: bool },
    /// Wait until the session's actor has handled the room's messages, then pass the call back as `RoomInput::Applied`.
    AwaitSession { sid: String, request: RequestId, id: String, answer: RoomAnswer },
    /// The number of connected participants has changed, or whether a move would end a session.
    Load { participants: u32, is_pinned: bool },

    /// Start a recording, or continue one whose recorders had epochs up to `last_epoch`.
    Record { info: Box<lk::EgressInfo>, is_paused: bool, last_epoch: u32 },
    /// Control a recording.
    OrderRecording { id: String, order: RecordingControl },
    /// Send the participants and their tracks to the recorders.
    Roster(Arc<Roster>),
    /// Make captions of these microphones, or end the captions.
    Captions(Option<Arc<Roster>>),
    /// Send the current speakers to the recorders, loudest first.
    Speaking(Arc<Vec<String>>),
    /// Send a participant to another room, which moves to this node if it is elsewhere.
    Forward { room: RoomName, participant: Box<ForwardedParticipant> },
    /// Send a message to the room that forwards a participant here.
    ToForwardingRoom { source: RoomKey, message: ForwardMessage },
    /// Send a message to the root or to a subroom. If that fails, pass its refusal back as a message from `to`.
    ToPart { to: MemberId, message: Box<SubroomMessage> },
    /// Find the host of this subroom's root, and report `SubroomEvent::RootLocated`. With `create`, a missing root is placed.
    LocateRoot { failed_host: Option<MemberId>, create: bool },
    /// Tell placement whether the room has subrooms.
    HasSubrooms(bool),
    /// Tell the media plane which node receives each track of a large room.
    TrackSources(BTreeMap<TrackKey, MemberId>),
    /// Act in another room of the meeting.
    Breakout(BreakoutEffect),
    /// Send a command to the agent service.
    Agent(AgentCommand),
    /// Send a webhook event.
    Webhook(Arc<PendingWebhook>),
    /// Stop sending these webhook events: the room takes them to another node.
    StopWebhooks { ids: BTreeSet<String> },
    /// Send and back up a recording's webhook event that the room's next host does not have.
    KeepRecordingWebhook(Box<PendingWebhook>),

    /// Send a message to another node's replica store. If that fails, report `RoomInput::SendFailed`.
    Replicate { to: MemberId, message: Box<Message> },
    /// Migration: the target has the last version of the frozen room.
    TargetCaughtUp { epoch: Epoch },
    /// Migration: the room cannot freeze, or cannot stay frozen.
    FreezeFailed { epoch: Epoch },
    /// Migration: the room stays, so its sessions handle the requests that they have queued.
    ContinueRequests,
    /// Have the replica store keep the document, in case the new host is lost before other nodes have a replica.
    KeepDeparted(Box<DepartedRoom>),
    /// Migration: transfer the sessions with their connections to `winner`. `RoomInput::Depart` follows in any case.
    TransferSessions { winner: MemberId, epoch: Epoch },
    /// Have `winner` merge this document. `RoomInput::Depart` follows in any case.
    MergeInto { winner: MemberId, epoch: Epoch, document: Box<Document> },
    /// All clients were sent to `winner`.
    Departed { winner: MemberId, epoch: Epoch },

    /// Record for operators how the participants of the former host came back.
    Recovered(RecoveryReport),
    /// Have all nodes refuse these tokens, because the meeting has ended.
    EndTokens(EndedTokens),
    /// The room has closed here. It has no report if it continues elsewhere.
    Closed { is_elsewhere: bool, report: Option<Report> },
    /// Answer the calls of a closed room once the standby has dropped its replica.
    AnswerAfterDrop { standby: Option<MemberId>, answers: Vec<(RequestId, RoomAnswer)> },
    /// The departed room has waited long enough for its clients to leave: end it.
    Stop,
}

/// The reply to a request.
#[derive(Debug)]
pub enum RoomReply {
    /// The first message for a client that joins or resumes: `join`, `reconnect`, or the `leave` that refuses a resume.
    Session(Result<EncodedResponse, JoinError>),
    /// The client belongs in a subroom.
    Subroom(Ticket),
    /// The reply to a call of the server API.
    Call(HostReply),
    /// Whether the worker gets the job, or the document was merged.
    Done(bool),
    /// The room has left. The caller repeats its request at the new host.
    Dropped,
}
