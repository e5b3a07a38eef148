//! State of a room actor: the core, and the handles that its effects need.

use crate::continuity::awaited_connections::AwaitedConnections;
use crate::continuity::checkpoint::host::Connections;
use crate::continuity::migration::migrate_out::OutgoingMigration;
use crate::continuity::replication::message::ReplicaStoreMessage;
use crate::local_rooms::{LocalRooms, RoomEntry};
use crate::participant::message::ParticipantMessage;
use crate::placement::message::PlacementMessage;
use crate::room::message::RoomMessage;
use crate::session::{Opened, SessionInput, SessionOutput};
use ractor::{ActorCell, ActorRef, RpcReplyPort};
use starling_media::id::RoomKey;
use starling_protocol::RoomName;
use starling_room_logic::{HostReply, HostedRoom, JoinError, RequestId, RoomInput};
use starling_runtime::alarm::Alarm;
use starling_runtime::clock;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tokio::sync::mpsc;
use tracing::Span;

/// State of a room actor.
#[derive(Debug)]
pub(crate) struct RunningRoom {
    pub core: HostedRoom,
    pub myself: ActorRef<RoomMessage>,
    pub context: Arc<LocalRooms>,
    pub entry: RoomEntry,
    pub supervisor: ActorCell,
    pub placement: ActorRef<PlacementMessage>,
    pub replica_store: ActorRef<ReplicaStoreMessage>,
    pub worker: usize,
    /// Actors of the sessions, by sid.
    pub participants: BTreeMap<String, ActorRef<ParticipantMessage>>,
    /// Callers that wait for a reply of the core.
    pub callers: BTreeMap<RequestId, Caller>,
    /// Messages that wait until the room neither migrates nor expects the connections of its previous host.
    pub postponed: VecDeque<RoomMessage>,
    /// Sessions that are moving to another node with their connections.
    pub outgoing: Option<OutgoingMigration>,
    pub connections: Connections,
    pub awaited: AwaitedConnections,
    pub alarm: Alarm,
    /// Tracing span of everything that the room logs.
    pub span: Span,
}

/// A caller that waits for a reply.
#[derive(Debug)]
pub(crate) enum Caller {
    /// A client that joins or resumes. Its session takes `output`, and provides `requests`.
    Client {
        reply: RpcReplyPort<Result<Opened, JoinError>>,
        output: Option<mpsc::Sender<SessionOutput>>,
        responses: mpsc::Receiver<SessionOutput>,
        requests: SessionInput,
    },
    Call(RpcReplyPort<HostReply>),
    Done(RpcReplyPort<bool>),
}

impl RunningRoom {
    /// Passes an input to the core. The actor performs its effects after the current message.
    pub(crate) fn input(&mut self, input: RoomInput) {
        self.core.handle(input, clock::now());
    }

    pub(crate) fn name(&self) -> RoomName {
        self.entry.name.clone()
    }

    pub(crate) fn key(&self) -> RoomKey {
        self.core.room().key()
    }

    /// Sends a message to a session's actor. One that is ending reports so with `Left`.
    pub(crate) fn send_to(&self, sid: &str, message: ParticipantMessage) {
        if let Some(actor) = self.participants.get(sid) {
            let _ = actor.cast(message);
        }
    }

    pub(crate) fn send_to_all(&self, message: impl Fn() -> ParticipantMessage) {
        self.participants.values().for_each(|actor| drop(actor.cast(message())));
    }
}
