//! The room actor: feeds messages to [`RoomState`] and executes its effects.

use crate::agents::{AgentCommand, AgentEvent};
use crate::calls::wire::{HostReply, RoomAnswer};
use crate::error::JoinError;
use crate::migration::migrate_out::OutgoingMigration;
use crate::node_context::{BreakoutCommand, NodeContext, RoomEntry, WantedRoom};
use crate::participant::{ParticipantMessage, ToParticipant};
use crate::placement::PlacementMessage;
use crate::recording::EgressCommand;
use crate::replication::{Document, ReplicaStoreMessage};
use crate::room::checkpoints::Connections;
use crate::room::forward::{ForwardMessage, ForwardedParticipant};
use crate::room::message::{FromParticipant, RoomMessage};
use crate::room::replica::Replica;
use crate::room::state::{RoomEffect, RoomState};
use crate::room::worker_assignment;
use crate::session::{Join, Session};
use crate::webhook::WebhookMessage;
use ractor::{Actor, ActorCell, ActorProcessingErr, ActorRef, RpcReplyPort};
use starling_media::id::RoomKey;
use starling_placement::Epoch;
use starling_protocol::id::NodeId;
use starling_runtime::alarm::Alarm;
use starling_runtime::calls::respond;
use starling_runtime::ids::Ids;
use starling_runtime::{clock, span};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;
use tracing::{Instrument, Span};

/// Actor that runs one [`RoomState`].
#[derive(Debug)]
pub(crate) struct RoomActor;

/// Start arguments of a room actor.
#[derive(Debug)]
pub(crate) struct RoomArguments {
    pub context: Arc<NodeContext>,
    pub key: RoomKey,
    pub name: String,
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
    /// Whether the previous host failed while this node was its standby.
    pub is_rescued: bool,
}

/// Actor of one participant.
#[derive(Debug)]
pub(crate) struct ParticipantHandle {
    pub actor: ActorRef<ParticipantMessage>,
    /// Signal node of the participant: the node where its WebSocket ends, or ended last.
    pub signal_node: NodeId,
}

/// State of a room actor.
#[derive(Debug)]
pub(crate) struct RunningRoom {
    pub state: RoomState,
    pub context: Arc<NodeContext>,
    pub supervisor: ActorCell,
    pub placement: ActorRef<PlacementMessage>,
    pub replica_store: ActorRef<ReplicaStoreMessage>,
    reported_participants: usize,
    pub worker: usize,
    pub participants: BTreeMap<String, ParticipantHandle>,
    pub replica: Replica,
    /// Sessions that are moving to another node with their connections.
    pub outgoing: Option<OutgoingMigration>,
    pub connections: Connections,
    /// Callers of the server API that wait for a participant's response, by the call's id.
    pub rpc_replies: BTreeMap<String, RpcReplyPort<HostReply>>,
    /// Number of tracks, shared with [`NodeContext`] for the node's limit.
    tracks: Arc<AtomicUsize>,
    alarm: Alarm,
    /// The room has closed. The actor ends after the messages that arrived before.
    is_closed: bool,
    /// Tracing span of everything that the room logs.
    span: Span,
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
        } = arguments;
        let (config, numbers) = (Arc::clone(&context.config), context.numbers.clone());
        let (calendar, seed) = (clock::calendar(), Ids::random().seed());
        let (state, restored) = match document {
            Some(document) => RoomState::restore(config, key, &name, *document, numbers, calendar, seed),
            None => {
                let mut state = RoomState::new(config, key, &name, None, numbers, calendar, seed);
                state.start_is_unreported = true;
                (state, Vec::new())
            }
        };
        let tracks = Arc::new(AtomicUsize::new(0));
        let entry = RoomEntry {
            name: name.clone(),
            actor: myself.clone(),
            data_waiting: Arc::default(),
            tracks: Arc::clone(&tracks),
            replicates: Arc::default(),
        };
        let replica = Replica::new(epoch, Arc::clone(&entry.replicates));
        context.rooms.insert(key, entry);
        let mut room = RunningRoom {
            state,
            context,
            supervisor,
            placement,
            replica_store,
            reported_participants: 0,
            worker,
            participants: BTreeMap::new(),
            replica,
            outgoing: None,
            connections: Connections::default(),
            rpc_replies: BTreeMap::new(),
            tracks,
            alarm: Alarm::default(),
            is_closed: false,
            span: span::room(&name),
        };
        let view = Arc::clone(&room.context.cluster.view().borrow());
        room.update_standby(&view, clock::now());
        room.update_fencing_nodes(&view, &myself, clock::now());
        let kinds = Arc::clone(&room.context.agent_kinds.borrow());
        room.state.set_agent_kinds(kinds, clock::now());
        room.start_participants(restored, &myself).await;
        if is_rescued {
            room.claim_connections(&myself);
        }
        room.flush(&myself);
        Ok(room)
    }

    async fn handle(
        &self,
        myself: ActorRef<RoomMessage>,
        message: RoomMessage,
        room: &mut RunningRoom,
    ) -> Result<(), ActorProcessingErr> {
        if room.is_closed {
            room.handle_after_close(message);
            return Ok(());
        }
        let span = room.span.clone();
        room.handle(message, &myself).instrument(span).await;
        Ok(())
    }
}

impl RunningRoom {
    async fn handle(&mut self, message: RoomMessage, myself: &ActorRef<RoomMessage>) {
        let mut due = VecDeque::from([message]);
        while let Some(message) = due.pop_front() {
            match self.connections.hold_back(message).and_then(|message| self.hold_back(message)) {
                Some(RoomMessage::Thaw { epoch }) => due.extend(self.thaw(&epoch)),
                Some(message) => self.dispatch(message, myself).await,
                None => {}
            }
            due.extend(self.flush(myself));
            due.extend(self.connections.release());
        }
    }

    /// Keeps webhook events, which outlast the room. Callers notice the end of the room when their message is dropped.
    fn handle_after_close(&self, message: RoomMessage) {
        match message {
            RoomMessage::RecordingWebhook { recording, event } => {
                let room = (!self.state.retired).then_some(self.state.key);
                self.context.keep_recording_webhook(&recording, room, *event);
            }
            RoomMessage::WebhookDelivered { id, url } => self.context.webhook_delivered(self.state.key, &id, &url),
            _ => {}
        }
    }

    async fn dispatch(&mut self, message: RoomMessage, myself: &ActorRef<RoomMessage>) {
        let now = clock::now();
        match message {
            RoomMessage::Join { join, signal_node, reply } => {
                let session = self.join_or_resume(&join, signal_node, myself, now).await;
                // A caller that timed out drops the session. For the participant, that is a closed WebSocket.
                self.answer(reply, session);
            }
            RoomMessage::Validate { join, reply } => respond(reply, self.state.validate(&join)),
            RoomMessage::From { sid, message } => self.handle_participant(&sid, *message, now),
            RoomMessage::Data { sid, channel, payload, credit, admission } => {
                drop(admission);
                self.state.data_from(&sid, channel, &payload, now);
                self.state.attach_credit(credit);
            }
            RoomMessage::ChannelOpened { sid, channel } => self.state.channel_opened(&sid, channel, now),
            RoomMessage::Speakers { levels } => self.state.speakers(&levels),
            RoomMessage::Api(command) => self.command(*command, myself, now),
            RoomMessage::Relocate { worker, reply } => respond(reply, self.relocate(worker).await),
            RoomMessage::Document { from, message, admission } => {
                drop(admission);
                self.handle_replica_message(&from, *message, now);
            }
            RoomMessage::Merge { document, source, reply } => {
                let restored = self.state.merge_from(source, *document, now);
                self.start_participants(restored, myself).await;
                // The losing host drops its sessions after this answer. If this node failed before the standby has
                // them, they would be lost.
                self.answer(reply, true);
            }
            RoomMessage::View(view) => {
                self.update_standby(&view, now);
                self.update_fencing_nodes(&view, myself, now);
            }
            RoomMessage::Checkpoint(step) => self.checkpoint_step(step, myself).await,
            RoomMessage::Lost(member) => self.replica.lost(&member, now),
            RoomMessage::Adopt { epoch } => self.replica.adopt(epoch, now),
            RoomMessage::Freeze { to, epoch } => self.pause_participants(to, epoch, myself),
            RoomMessage::ParticipantsPaused { to, epoch } => self.freeze(to, epoch, now),
            RoomMessage::Migration(step) => self.migration_step(step, myself).await,
            RoomMessage::ExportBarrier => self.export_barrier_reached().await,
            RoomMessage::ImportSessions { from, batch, reply } => {
                // A source that has stopped waiting has its clients resume.
                respond(reply, self.import_sessions(&from, *batch).await);
            }
            RoomMessage::AttachWebSocket { sid, ticket, signal_node, reply } => {
                let session = self.attach_websocket(&sid, ticket, signal_node).await;
                respond(reply, session);
            }
            RoomMessage::ServedElsewhere { winner, epoch } => self.served_elsewhere(winner, epoch, myself),
            RoomMessage::Merged => self.send_clients_away(now),
            RoomMessage::WebhookDelivered { id, url } => self.state.webhook_delivered(&id, &url),
            RoomMessage::Forward(message) => self.state.handle_forward(message, now),
            RoomMessage::Agent(event) => self.handle_agent_event(event, now),
            RoomMessage::Recording { info } => self.state.recording_updated(*info, now),
            // The next host's replicas do not have the events of a retired room.
            RoomMessage::RecordingWebhook { recording, event } if self.state.retired => {
                self.context.keep_recording_webhook(&recording, None, *event);
            }
            RoomMessage::RecordingWebhook { event, .. } => self.state.push_webhook(*event),
            RoomMessage::Inspect { reply } => respond(reply, self.snapshot()),
            RoomMessage::Describe { reply } => respond(reply, self.describe(now)),
            RoomMessage::Wake => self.handle_timeout(myself, now),
            RoomMessage::Crash => {
                assert!(!self.context.config.test_faults, "a test requested this failure");
            }
            // The room was not frozen, but its participants may be paused.
            RoomMessage::Thaw { .. } => self.continue_participants(),
        }
    }

    async fn join_or_resume(
        &mut self,
        join: &Join,
        signal_node: NodeId,
        myself: &ActorRef<RoomMessage>,
        now: Instant,
    ) -> Result<Session, JoinError> {
        match join.parameters.reconnect {
            true => Ok(self.resume(join, signal_node, myself, now).await),
            false => self.join(join, signal_node, myself, now).await,
        }
    }

    fn handle_agent_event(&mut self, event: AgentEvent, now: Instant) {
        match event {
            AgentEvent::Kinds(kinds) => self.state.set_agent_kinds(kinds, now),
            AgentEvent::Accepted { job_id, worker_id, identity, reply } => {
                let is_waiting = self.state.job_accepted(&job_id, worker_id, identity, now);
                self.answer(reply, is_waiting);
            }
            AgentEvent::Report(report) => self.state.job_reported(report, now),
        }
    }

    fn handle_participant(&mut self, sid: &str, message: FromParticipant, now: Instant) {
        let record = match &message {
            FromParticipant::Record { number, .. } => Some(*number),
            _ => None,
        };
        self.state.handle_participant(sid, message, now);
        if let Some(number) = record {
            self.acknowledge_record(sid, number);
        }
    }

    fn handle_timeout(&mut self, myself: &ActorRef<RoomMessage>, now: Instant) {
        self.alarm.clear();
        if self.replica.is_serving() {
            self.state.handle_timeout(now);
        }
        self.replicas_due(now);
        self.checkpoints_due(myself, now);
    }

    /// Executes effects, replicates changes to the followers, and sets the alarm. Returns queued messages that can be
    /// handled now.
    fn flush(&mut self, myself: &ActorRef<RoomMessage>) -> VecDeque<RoomMessage> {
        self.perform(myself);
        let due = self.replicate(myself);
        let state = self.replica.is_serving().then(|| self.state.poll_timeout()).flatten();
        let next = [state, self.replica.next_deadline(), self.connections.next_deadline()].into_iter().flatten().min();
        self.alarm.set(next, myself, || RoomMessage::Wake);
        due
    }

    /// Executes the effects of the state, and reports changed numbers to placement and the node's limits.
    pub(crate) fn perform(&mut self, myself: &ActorRef<RoomMessage>) {
        let participants = self.state.connected_count();
        if participants != self.reported_participants && !self.state.retired {
            self.reported_participants = participants;
            let room = self.state.room.name.clone();
            let participants = u32::try_from(participants).unwrap_or(u32::MAX);
            // Placement lives as long as the rooms.
            let _ = self.placement.cast(PlacementMessage::Load { room, participants });
        }
        if !self.state.retired {
            self.state.send_roster_to_recorders(clock::now());
            self.state.update_attendances(clock::now());
        }
        if self.context.config.limits.get().tracks > 0 {
            self.tracks.store(self.state.track_count(), Ordering::Relaxed);
        }
        while let Some(effect) = self.state.poll_effect() {
            match effect {
                RoomEffect::To { sid, message } => self.send_to_participant(&sid, message),
                RoomEffect::Media(command) => worker_assignment::send(&self.context, self.worker, command),
                RoomEffect::Forget { sid } => {
                    self.forget_checkpoint(&sid);
                    self.participants.remove(&sid);
                }
                RoomEffect::Record { info, is_paused } => {
                    let (room, worker) = (self.state.key, self.worker);
                    self.context.send_to_egress(EgressCommand::Record { room, worker, info, is_paused });
                }
                RoomEffect::OrderRecording { id, order } => {
                    self.context.send_to_egress(EgressCommand::Control { id, control: order });
                }
                RoomEffect::Roster(roster) => {
                    self.context.send_to_egress(EgressCommand::Roster { room: self.state.key, roster });
                }
                RoomEffect::Speaking(sids) => {
                    self.context.send_to_egress(EgressCommand::Speakers { room: self.state.key, sids });
                }
                RoomEffect::Forward { room, participant } => self.forward(room, participant),
                RoomEffect::Breakout(effect) => {
                    let command = BreakoutCommand { main: self.state.room.name.clone(), effect };
                    // Without a receiver, the node is stopping.
                    let _ = self.context.breakout_commands.send(command);
                }
                RoomEffect::ToForwardingRoom { source, message } => self.send_to_room(source, message),
                RoomEffect::Agent(command) => self.context.send_to_agents(command),
                RoomEffect::RpcFinished { call, response } => {
                    if let Some(reply) = self.rpc_replies.remove(&call) {
                        respond(reply, HostReply::Answered(RoomAnswer::of(Some(response))));
                    }
                }
                RoomEffect::Webhook(event) => {
                    self.context.webhook_queue.push(WebhookMessage::Send { room: self.state.key, event });
                }
                RoomEffect::Closed => {
                    let (room, is_elsewhere) = (self.state.key, self.state.retired);
                    if !is_elsewhere {
                        self.context.keep_webhooks(room, std::mem::take(&mut self.state.webhooks));
                    }
                    self.context.rooms.remove(&room);
                    if let Some(report) = self.state.report(clock::now()).filter(|_| !is_elsewhere) {
                        self.context.storage.write_report(report);
                    }
                    self.context.send_to_egress(EgressCommand::RoomClosed { room, is_elsewhere });
                    self.context.send_to_agents(AgentCommand::RoomClosed { room });
                    self.replica.end();
                    self.is_closed = true;
                    // An actor that is ending already handles no more messages.
                    let _ = myself.drain();
                }
            }
        }
    }

    fn send_to_participant(&self, sid: &str, message: Box<ToParticipant>) {
        if let Some(present) = self.participants.get(sid) {
            // An actor that is ending reports so with `Left`.
            let _ = present.actor.cast(ParticipantMessage::Room(message));
        } else if let Some((source, message)) = self.state.for_forwarding_room(sid, &message) {
            self.send_to_room(source, message);
        }
    }

    /// Sends a participant to another room of this node. A room on another node is requested from there.
    fn forward(&self, room: String, participant: Box<ForwardedParticipant>) {
        let actor = self.context.served.get(&room).map(|actor| actor.clone());
        match actor {
            Some(actor) => drop(actor.cast(RoomMessage::Forward(ForwardMessage::Participant(participant)))),
            // Without a receiver, the node is stopping.
            None => drop(self.context.wanted_rooms.send(WantedRoom { room, by: self.state.key })),
        }
    }

    fn send_to_room(&self, room: RoomKey, message: ForwardMessage) {
        if let Some(room) = self.context.rooms.get(&room) {
            // A room that has ended forwards nothing.
            let _ = room.actor.cast(RoomMessage::Forward(message));
        }
    }

    /// Signal node of a participant.
    pub(crate) fn signal_node(&self, sid: &str) -> NodeId {
        self.participants.get(sid).map_or(&self.context.me.node_id, |present| &present.signal_node).clone()
    }
}
