//! The room actor: turns messages into inputs of the core, and has `effects.rs` perform the results.

use crate::continuity::awaited_connections::AwaitedConnections;
use crate::continuity::checkpoint::host::Connections;
use crate::continuity::checkpoint::serve::Claim;
use crate::continuity::replication::message::ReplicaStoreMessage;
use crate::local_rooms::{LocalRooms, RoomEntry};
use crate::placement::message::PlacementMessage;
use crate::room::message::RoomMessage;
use crate::room::state::{Caller, RunningRoom};
use crate::session::{SESSION_RESPONSES_MAX, SessionInput};
use ractor::{Actor, ActorCell, ActorProcessingErr, ActorRef};
use starling_media::id::RoomKey;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::{
    AgentEvent, Document, HostLoss, HostedRoom, RecoveryCause, RequestId, RoomInput, RoomState, WebSocket,
};
use starling_runtime::alarm::Alarm;
use starling_runtime::calls::respond;
use starling_runtime::ids::Ids;
use starling_runtime::{clock, span};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tokio::sync::mpsc;
use tracing::Instrument;

/// Messages that may be postponed. Further ones are handled at once; a client that resumes then connects anew.
const POSTPONED_MAX: usize = 1_024;

/// Actor that runs one [`HostedRoom`].
#[derive(Debug)]
pub(crate) struct RoomActor;

/// Start arguments of a room actor.
#[derive(Debug)]
pub(crate) struct RoomArguments {
    pub context: Arc<LocalRooms>,
    pub key: RoomKey,
    pub name: RoomName,
    pub worker: usize,
    /// Parent of the participant actors. They outlive a failed room and can still send `Leave` to their clients.
    pub supervisor: ActorCell,
    /// Receives the number of connected participants.
    pub placement: ActorRef<PlacementMessage>,
    /// Stores the room's document when the room moves to another node.
    pub replica_store: ActorRef<ReplicaStoreMessage>,
    /// Epoch under which this node hosts the room.
    pub epoch: Epoch,
    /// Document of a room that was hosted before; `None` for a new room.
    pub document: Option<Box<Document>>,
    /// Whether the document is that of a lost host, and not of a migration.
    pub is_rescued: bool,
    /// The host of the document, if this node had its replica.
    pub loss: Option<HostLoss>,
}

impl Actor for RoomActor {
    type Msg = RoomMessage;
    type State = RunningRoom;
    type Arguments = RoomArguments;

    async fn pre_start(
        &self,
        myself: ActorRef<RoomMessage>,
        arguments: RoomArguments,
    ) -> Result<RunningRoom, ActorProcessingErr> {
        let RoomArguments {
            context,
            key,
            name,
            worker,
            supervisor,
            placement,
            replica_store,
            epoch,
            document,
            is_rescued,
            loss,
        } = arguments;

        let config = Arc::clone(&context.config);
        let numbers = context.numbers.clone();
        let mut state = RoomState::new(config, key, &name, numbers, clock::calendar(), Ids::random().seed());
        let awaited = match document.is_some() && !is_rescued {
            true => AwaitedConnections::from_source(clock::now()),
            false => AwaitedConnections::None,
        };

        let mut began = clock::now();
        let cause = match document {
            Some(document) if is_rescued => {
                state = state.restore(*document);
                began = loss.as_ref().map_or(began, |loss| loss.detected_at);
                RecoveryCause::Takeover { from: loss.map(|loss| loss.host.node_id) }
            }
            Some(document) => {
                state = state.arrive(*document);
                RecoveryCause::Move
            }
            None => RecoveryCause::Rebuild,
        };
        state.track_recovery(cause, &epoch, began);

        let span = span::room(&name);
        let actor = myself.clone();
        let entry = RoomEntry {
            name,
            actor,
            data_waiting: Arc::default(),
            tracks: Arc::default(),
            noticing: Arc::default(),
            movable: Arc::default(),
            replicates: Arc::default(),
        };
        context.rooms.insert(key, entry.clone());

        let view = Arc::clone(&context.cluster.view().borrow());
        let kinds = Arc::clone(&context.agent_kinds.borrow());
        let mut room = RunningRoom {
            core: HostedRoom::new(state, context.me.clone(), epoch),
            myself,
            context,
            entry,
            supervisor,
            placement,
            replica_store,
            worker,
            participants: BTreeMap::new(),
            callers: BTreeMap::new(),
            postponed: VecDeque::new(),
            outgoing: None,
            connections: Connections::default(),
            awaited,
            alarm: Alarm::default(),
            span,
        };

        if is_rescued {
            // Runs while the sessions start.
            room.claim_connections(Claim::IfHostEnded);
        }

        room.input(RoomInput::Agent(AgentEvent::Kinds(kinds)));
        room.handle(RoomMessage::View(view)).await;
        Ok(room)
    }

    async fn handle(
        &self,
        _: ActorRef<RoomMessage>,
        message: RoomMessage,
        room: &mut RunningRoom,
    ) -> Result<(), ActorProcessingErr> {
        if room.core.room().is_closed() {
            room.handle_after_close(message);
        } else {
            let span = room.span.clone();
            room.handle(message).instrument(span).await;
        }
        Ok(())
    }
}

impl RunningRoom {
    async fn handle(&mut self, message: RoomMessage) {
        let mut next = Some(message);
        while let Some(message) = next {
            if self.must_wait(&message) && self.postponed.len() < POSTPONED_MAX {
                self.postponed.push_back(message);
                break;
            }
            self.dispatch(message).await;
            self.perform_effects().await;
            let is_due = self.postponed.front().is_some_and(|message| !self.must_wait(message));
            next = self.postponed.pop_front_if(|_| is_due);
        }

        let deadlines = [self.core.poll_timeout(), self.connections.next_deadline(), self.awaited.deadline()];
        self.alarm.set(deadlines.into_iter().flatten().min(), &self.myself, || RoomMessage::Wake);
    }

    /// Resumes are faster if the previous host's connections continue here, and peers must not change their worker while they migrate.
    fn must_wait(&self, message: &RoomMessage) -> bool {
        match message {
            RoomMessage::Join { join, .. } => {
                join.parameters.reconnect && (self.connections.is_claiming || self.awaits_transfer(join))
            }
            RoomMessage::Successors { .. } => self.connections.is_claiming,
            RoomMessage::Freeze { .. } => self.expects_connections(),
            RoomMessage::Input(input) | RoomMessage::Admitted(input, _) => {
                self.begins_migration(input) && self.expects_connections()
            }
            RoomMessage::Relocate { .. } => !self.core.is_serving() && !self.core.room().is_retired(),
            _ => false,
        }
    }

    /// Keeps webhook events, which outlast the room. Callers notice the end of the room when their message is dropped.
    fn handle_after_close(&self, message: RoomMessage) {
        if let RoomMessage::Input(RoomInput::RecordingWebhook(event)) = message {
            self.context.webhooks.send([*event]);
        }
    }

    async fn dispatch(&mut self, message: RoomMessage) {
        match message {
            RoomMessage::Input(RoomInput::Thaw(cancelled)) => {
                // Participants need not pause for a migration that is cancelled.
                self.postponed.retain(|it| !matches!(it, RoomMessage::Freeze { epoch, .. } if *epoch == cancelled));
                self.input(RoomInput::Thaw(cancelled));
            }
            RoomMessage::Input(input @ RoomInput::Adopt(_)) => {
                self.input(input);
                self.host_confirmed();
            }
            RoomMessage::Input(input) | RoomMessage::Admitted(input, _) => {
                self.note_departure(&input);
                self.input(input);
            }
            RoomMessage::Join { join, signal_node, reply } => {
                self.context.join_notes.add(self.key(), &join);
                if self.postponed.len() < POSTPONED_MAX && self.claim_for(&join) {
                    return self.postponed.push_back(RoomMessage::Join { join, signal_node, reply });
                }
                self.import_for(&join).await;
                if let Some(arrival) = self.awaited.arrival() {
                    arrival.websocket_arrived(&join.parameters.participant_sid);
                }

                let (output, responses) = mpsc::channel(SESSION_RESPONSES_MAX);
                let client = Caller::Client { reply, output: Some(output), responses, requests: SessionInput::ended() };
                self.request(client, |number| RoomInput::Join { join, websocket: WebSocket { number, signal_node } });
            }
            RoomMessage::Call { attempt, call, reply } => {
                let is_node_full = self.context.full().is_some();
                self.request(Caller::Call(reply), |request| RoomInput::Call { request, attempt, call, is_node_full });
            }
            RoomMessage::Applied { id, answer, reply } => {
                self.request(Caller::Call(reply), |request| RoomInput::Applied { request, id, answer });
            }
            RoomMessage::AcceptJob { acceptance, reply } => {
                self.request(Caller::Done(reply), |request| RoomInput::AcceptJob { request, acceptance });
            }
            RoomMessage::Merge { document, source, reply } => {
                self.request(Caller::Done(reply), |request| RoomInput::Merge { request, document, source });
            }
            RoomMessage::Validate { join, reply } => respond(reply, self.core.room().validate(&join)),
            RoomMessage::Tokens { identity, reply } => respond(reply, self.core.room().tokens(identity.as_ref())),
            RoomMessage::Subrooms { reply } => respond(reply, self.core.room().subrooms()),
            RoomMessage::Relocate { worker, reply } => respond(reply, self.relocate(worker).await),
            RoomMessage::View(view) => {
                self.input(RoomInput::View(Arc::clone(&view)));
                self.update_fencing_nodes(&view, clock::now());
            }
            RoomMessage::Freeze { to, epoch } => self.pause_participants(to, epoch),
            RoomMessage::Migration(step) => self.migration_step(step).await,
            // A source that has stopped waiting has its clients resume.
            RoomMessage::ImportSessions { from, batch, reply } => {
                respond(reply, self.import_sessions(&from, *batch).await)
            }
            RoomMessage::AttachWebSocket { sid, ticket, signal_node, reply } => {
                respond(reply, self.attach_websocket(sid, ticket, signal_node).await);
            }
            RoomMessage::Checkpoint(step) => self.checkpoint_step(step).await,
            RoomMessage::Successors { sids, reply } => respond(reply, self.successors(sids).await),
            RoomMessage::Inspect { reply } => respond(reply, self.core.snapshot(self.worker)),
            RoomMessage::ReportSoFar { reply } => respond(reply, self.core.room().report_so_far()),
            RoomMessage::Describe { reply } => respond(reply, self.core.describe(self.worker, clock::now())),
            RoomMessage::Wake => {
                self.alarm.clear();
                self.input(RoomInput::Timeout);
                self.checkpoints_due(clock::now());
                self.awaited.expire(clock::now());
            }
            RoomMessage::Crash => assert!(!self.context.config.test_faults, "a test requested this failure"),
        }
    }

    /// Passes the core an input whose caller waits for a reply.
    fn request(&mut self, caller: Caller, input: impl FnOnce(RequestId) -> RoomInput) {
        let request = self.context.numbers.next();
        self.callers.insert(request, caller);
        self.input(input(request));
    }
}
