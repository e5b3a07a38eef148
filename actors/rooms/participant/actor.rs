//! Participant actor: performs the effects of [`ParticipantState`].

use crate::migration::session_migration::SessionMigration;
use crate::migration::{is_safari, supports_migration};
use crate::node_context::{NodeContext, ParticipantEntry, PeerEntry};
use crate::participant::checkpoint::CheckpointSchedule;
use crate::participant::message::{ParticipantMessage, Restored, Resume, ToParticipant};
use crate::participant::output_commit::OutputCommit;
use crate::participant::restore::WorkerEndpoint;
use crate::participant::state::{ParticipantEffect, ParticipantState, Start};
use crate::replication::ParticipantRecord;
use crate::room::client_codecs::DisabledCodecs;
use crate::room::info::negotiates_channels;
use crate::room::{FromParticipant, Joined, RoomMessage};
use crate::session::{Join, SessionOutput};
use crate::signal::{self, Message};
use ractor::{Actor, ActorProcessingErr, ActorRef};
use starling_media::command::{MediaCommand, MediaEvent};
use starling_media::id::PeerId;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_runtime::alarm::Alarm;
use starling_runtime::ids::Ids;
use starling_runtime::{clock, span};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use tokio::sync::mpsc;
use tracing::Span;

/// Media commands that are queued while peers move to another worker, which takes milliseconds. Beyond this the session ends.
const HELD_COMMANDS_MAX: usize = 256;

/// Actor around [`ParticipantState`].
#[derive(Debug)]
pub(crate) struct ParticipantActor;

/// Arguments of a participant actor.
#[derive(Debug)]
pub(crate) struct ParticipantArguments {
    pub context: Arc<NodeContext>,
    pub room: ActorRef<RoomMessage>,
    pub worker: usize,
    pub start: ParticipantStart,
}

/// Origin of a participant's session.
#[derive(Debug)]
pub(crate) enum ParticipantStart {
    /// The client joins.
    Joined { joined: Joined, join: Box<Join>, websocket: u64, output: mpsc::Sender<SessionOutput> },
    /// The session was restored from its record. Its client has to return.
    Restored(Box<Restored>),
}

/// State of a running participant actor.
#[derive(Debug)]
pub(crate) struct RunningParticipant {
    pub state: ParticipantState,
    pub context: Arc<NodeContext>,
    pub room: ActorRef<RoomMessage>,
    pub worker: usize,
    /// Media commands that are queued while the peers move to another worker.
    pub held_commands: Option<VecDeque<MediaCommand>>,
    pub websocket: Option<(u64, mpsc::Sender<SessionOutput>)>,
    alarm: Alarm,
    /// The last record that the room was sent.
    pub recorded: ParticipantRecord,
    /// Number of that record. The room confirms it once the standby has the record.
    number: u64,
    pub output_commit: OutputCommit<SessionOutput>,
    /// Whether another node replicates the room.
    replicates: Arc<AtomicBool>,
    pub migration: SessionMigration,
    pub checkpoints: CheckpointSchedule,
    /// Log lines of this participant are in this span.
    span: Span,
}

impl Actor for ParticipantActor {
    type Msg = ParticipantMessage;
    type State = RunningParticipant;
    type Arguments = ParticipantArguments;

    async fn pre_start(
        &self,
        myself: ActorRef<ParticipantMessage>,
        arguments: ParticipantArguments,
    ) -> Result<RunningParticipant, ActorProcessingErr> {
        let ParticipantArguments { context, room, worker, start } = arguments;
        let (room_key, sid, identity) = match &start {
            ParticipantStart::Joined { joined, join, .. } => {
                (joined.room_key, joined.sid.clone(), join.claims.sub.clone())
            }
            ParticipantStart::Restored(restored) => {
                (restored.room_key, restored.sid.clone(), restored.info.identity.clone())
            }
        };
        let room_name = context.rooms.get(&room_key).map(|room| room.name.clone()).unwrap_or_default();
        let span = span::participant(&room_name, &identity);
        span.record("pid", &sid);
        span.in_scope(|| match &start {
            ParticipantStart::Joined { .. } => tracing::info!("participant joined"),
            ParticipantStart::Restored(_) => tracing::info!("participant restored from its record"),
        });
        let entry = ParticipantEntry { actor: myself.clone(), room: room_key, sid, identity };
        context.participants.insert(myself.get_id(), entry);
        // Without a room nothing is replicated, and the supervisor ends this session.
        let replicates = context.rooms.get(&room_key).map(|entry| Arc::clone(&entry.replicates)).unwrap_or_default();
        // The record that the room has already. The record of a restored session differs from it, because its candidates have a
        // higher priority, so the room is sent the new one.
        let known = match &start {
            ParticipantStart::Joined { .. } => None,
            ParticipantStart::Restored(restored) => Some(restored.record.clone()),
        };
        let migration = match &start {
            ParticipantStart::Joined { .. } => SessionMigration::default(),
            ParticipantStart::Restored(restored) => SessionMigration::awaiting_client(restored),
        };
        let (state, websocket) = initial_state(&context, worker, start, clock::now());
        let mut participant = RunningParticipant {
            recorded: known.unwrap_or_else(|| state.record()),
            number: 0,
            output_commit: OutputCommit::default(),
            replicates,
            state,
            context,
            room,
            worker,
            held_commands: None,
            websocket,
            alarm: Alarm::default(),
            migration,
            checkpoints: CheckpointSchedule::default(),
            span,
        };
        participant.perform(&myself);
        participant.set_alarm(&myself);
        Ok(participant)
    }

    async fn handle(
        &self,
        myself: ActorRef<ParticipantMessage>,
        message: ParticipantMessage,
        participant: &mut RunningParticipant,
    ) -> Result<(), ActorProcessingErr> {
        let span = participant.span.clone();
        span.in_scope(|| {
            let now = clock::now();
            if let Some(message) = participant.hold_back(message, now) {
                participant.handle(message, &myself, now);
            }
            participant.publish_changes(now);
            participant.perform(&myself);
            participant.pack_checkpoint(now);
            participant.set_alarm(&myself);
        });
        Ok(())
    }

    async fn post_stop(
        &self,
        myself: ActorRef<ParticipantMessage>,
        participant: &mut RunningParticipant,
    ) -> Result<(), ActorProcessingErr> {
        // After a migration the next host uses the same relay, so its worker ends it.
        let ended = participant.state.relayed_connections().filter(|_| !participant.migration.is_packed());
        for connection in ended {
            // An overloaded worker ends the relay when the process ends.
            let _ = participant.context.send(participant.worker, MediaCommand::EndRelay { connection });
        }
        participant.context.forget_participant(myself.get_id());
        participant.span.in_scope(|| tracing::info!("participant left"));
        Ok(())
    }
}

impl RunningParticipant {
    fn handle(&mut self, message: ParticipantMessage, myself: &ActorRef<ParticipantMessage>, now: Instant) {
        match message {
            ParticipantMessage::Request { websocket, request, admission } => {
                drop(admission);
                self.handle_request(websocket, *request, now);
            }
            ParticipantMessage::WebSocketClosed { websocket } => {
                self.websocket.take_if(|(current, _)| *current == websocket);
                self.state.websocket_closed(websocket, now);
            }
            ParticipantMessage::Bundled { add_tracks, offer } => {
                for request in add_tracks {
                    self.state.add_track(request, now);
                }
                if let Some(offer) = offer.filter(|offer| !offer.sdp.is_empty()) {
                    self.state.client_offered_in_join(offer, now);
                }
            }
            ParticipantMessage::Resumed { websocket, output, resume } => self.resume(websocket, output, *resume, now),
            ParticipantMessage::Room(message) => self.handle_room(*message, now),
            ParticipantMessage::Media(event) if matches!(*event, MediaEvent::CheckpointDue { .. }) => {
                self.checkpoints.mark_stale(now)
            }
            ParticipantMessage::Media(event) => self.state.handle_media(*event, now),
            ParticipantMessage::SetCheckpointTerm { term } => self.set_checkpoint_term(term, now),
            ParticipantMessage::ReplaceConnections { all } => self.state.replace_connections(all, now),
            ParticipantMessage::CheckpointStored { serial } => self.checkpoint_stored(serial),
            ParticipantMessage::Ticket { reply } => {
                let _ = reply.send(self.migration.ticket());
            }
            ParticipantMessage::ImportSession { session, tracks, reply } => {
                // The room may have stopped waiting; then it restores the session from its record.
                let _ = reply.send(self.import_session(*session, &tracks, myself, now));
            }
            ParticipantMessage::ImportFinished { is_complete, is_rescued } => {
                self.import_finished(is_complete, is_rescued, now)
            }
            ParticipantMessage::AttachWebSocket { websocket, output, ticket, reply } => {
                let _ = reply.send(self.attach_websocket(websocket, output, ticket, now));
            }
            ParticipantMessage::RelayLost { peer } => self.state.relay_lost(peer, now),
            // Handled by `hold_back`.
            ParticipantMessage::PauseRequests { .. }
            | ParticipantMessage::ContinueRequests
            | ParticipantMessage::PackSession { .. }
            | ParticipantMessage::DetachWebSocket { .. }
            | ParticipantMessage::MigrationFinished { .. } => {}
            ParticipantMessage::HoldMediaCommands { reply } => {
                self.held_commands.get_or_insert_default();
                // The room may have stopped waiting; `Relocated` follows in any case.
                let _ = reply.send(());
            }
            ParticipantMessage::Relocated { worker } => self.relocated(worker),
            ParticipantMessage::Barrier { reply } => {
                let _ = reply.send(());
            }
            ParticipantMessage::Describe { reply } => {
                let _ = reply.send(self.describe());
            }
            ParticipantMessage::Wake => {
                self.alarm.clear();
                self.end_detached(now);
                self.state.handle_timeout(now);
                let released = self.output_commit.handle_timeout(now);
                self.release(released);
            }
            ParticipantMessage::RoomFailed => {
                self.state.end(DisconnectReason::StateMismatch, Some(Action::Reconnect), false);
            }
        }
    }

    fn resume(&mut self, websocket: u64, output: mpsc::Sender<SessionOutput>, resume: Resume, now: Instant) {
        self.migration.client_resumed(now);
        let held = self.output_commit.flush();
        self.release(held);
        if let Some((_, old)) = self.websocket.replace((websocket, output)) {
            // If the queue is full, dropping the sender closes the WebSocket as well.
            let _ = old.try_send(SessionOutput::Close);
        }
        // The node's addresses may have changed, which is a reason to resume.
        self.state.set_candidates(&self.context.media.candidates(self.worker));
        self.state.resume(websocket, resume, now);
    }

    fn handle_room(&mut self, message: ToParticipant, now: Instant) {
        match message {
            ToParticipant::Recorded { number } => {
                let released = self.output_commit.recorded(number);
                self.release(released);
            }
            ToParticipant::ReplaceRecord(restored) if self.websocket.is_none() => {
                let start = ParticipantStart::Restored(restored);
                (self.state, _) = initial_state(&self.context, self.worker, start, now);
            }
            message => {
                // The room's answer to a client's request depends on the room's changes, which have to be replicated first.
                if matches!(&message, ToParticipant::Signal(Message::RequestResponse(_))) {
                    self.await_ack(now);
                }
                self.state.handle_room(message, now);
            }
        }
    }

    /// Sends the room the session's record if it has changed. Later outputs wait until the standby has the record.
    fn publish_changes(&mut self, now: Instant) {
        if self.state.ended {
            return;
        }
        let mut record = self.state.record();
        // The number of handled requests alone is no change: after a host failure such requests may be handled twice.
        record.handled_requests = self.recorded.handled_requests;
        if record == self.recorded {
            return;
        }
        record.handled_requests = self.migration.handled_requests();
        self.recorded = record;
        self.publish_record();
        if self.replicates.load(Ordering::Relaxed) {
            self.output_commit.wait_for(self.number, now);
        }
    }

    pub(crate) fn publish_record(&mut self) {
        self.number += 1;
        let record = Box::new(self.recorded.clone());
        self.send_to_room(Box::new(FromParticipant::Record { number: self.number, record }));
    }

    /// Outputs from here on wait until the standby has all changes that the room has made so far.
    fn await_ack(&mut self, now: Instant) {
        if self.replicates.load(Ordering::Relaxed) {
            self.publish_record();
            self.output_commit.wait_for(self.number, now);
        }
    }

    fn set_alarm(&mut self, myself: &ActorRef<ParticipantMessage>) {
        let (state, packing) = (self.state.poll_timeout(), self.checkpoints.poll_timeout());
        let next = [state, packing, self.output_commit.poll_timeout(), self.migration.poll_timeout()]
            .into_iter()
            .flatten()
            .min();
        self.alarm.set(next, myself, || ParticipantMessage::Wake);
    }

    /// The peers are at another worker, whose addresses go into the next descriptions.
    fn relocated(&mut self, worker: usize) {
        if worker != self.worker {
            self.worker = worker;
            let ufrag_prefix = self.context.media.new_credentials(worker).ufrag.chars().next();
            self.state.relocated(&self.context.media.candidates(worker), ufrag_prefix);
            for mut entry in self.context.peers.iter_mut().filter(|entry| entry.sid == self.state.sid) {
                entry.worker = worker;
            }
            // Reservations moved with the peers, but not the notice that they run out, so a new checkpoint is due.
            self.checkpoints.mark_stale(clock::now());
        }
        for command in self.held_commands.take().unwrap_or_default() {
            self.command(command);
        }
    }

    fn perform(&mut self, myself: &ActorRef<ParticipantMessage>) {
        while let Some(effect) = self.state.poll_effect() {
            match effect {
                ParticipantEffect::Send(message) => {
                    self.commit_output(SessionOutput::Signal(signal::response(*message)))
                }
                ParticipantEffect::SendToken(claims) => {
                    let token = self.context.config.token_signer.sign(&claims);
                    if !token.is_empty() {
                        self.commit_output(SessionOutput::Signal(signal::response(Message::RefreshToken(token))));
                    }
                }
                ParticipantEffect::SendRoomMoved { claims, mut moved } => {
                    moved.token = self.context.config.token_signer.sign(&claims);
                    self.commit_output(SessionOutput::Signal(signal::response(Message::RoomMoved(*moved))));
                }
                ParticipantEffect::CloseWebSocket => {
                    self.commit_output(SessionOutput::Close);
                    // The client has to resume or rejoin, so these outputs need no acknowledgement.
                    let held = self.output_commit.flush();
                    self.release(held);
                    self.websocket = None;
                }
                ParticipantEffect::Room(message) => self.send_to_room(message),
                ParticipantEffect::ChannelOpened(channel) => {
                    self.checkpoints.mark_stale(clock::now());
                    let sid = self.state.sid.clone();
                    // The room may have ended.
                    let _ = self.room.cast(RoomMessage::ChannelOpened { sid, channel });
                }
                ParticipantEffect::Media(command) => {
                    if let MediaCommand::OpenPeer { peer, .. } = &*command {
                        self.register(*peer, myself);
                    }
                    self.command(*command);
                }
                ParticipantEffect::End => myself.stop(None),
            }
        }
    }

    /// If the room has ended, its supervisor ends this session.
    fn send_to_room(&self, message: Box<FromParticipant>) {
        let _ = self.room.cast(RoomMessage::From { sid: self.state.sid.clone(), message });
    }

    /// Routes the events of a new peer to this participant.
    pub(crate) fn register(&self, peer: PeerId, myself: &ActorRef<ParticipantMessage>) {
        let entry = PeerEntry {
            participant: myself.clone(),
            owner: myself.get_id(),
            room: self.state.room_key,
            sid: self.state.sid.clone(),
            worker: self.worker,
        };
        self.context.peers.insert(peer, entry);
    }

    /// A refused command would leave the session inconsistent, so the client has to rejoin.
    pub(crate) fn command(&mut self, command: MediaCommand) {
        if let Some(held) = &mut self.held_commands {
            if held.len() < HELD_COMMANDS_MAX {
                held.push_back(command);
            } else {
                self.state.end(DisconnectReason::MediaFailure, Some(Action::Reconnect), true);
            }
            return;
        }
        if self.context.send(self.worker, command).is_err() {
            self.state.end(DisconnectReason::MediaFailure, Some(Action::Reconnect), true);
        }
    }

    fn commit_output(&mut self, output: SessionOutput) {
        let released = self.output_commit.push(output);
        self.release(released);
    }

    pub(crate) fn release(&mut self, outputs: Vec<SessionOutput>) {
        let unreplicated = self.output_commit.take_unreplicated();
        if unreplicated > 0 {
            metrics::counter!("starling_rooms_acknowledged_unreplicated_total").increment(unreplicated);
        }
        for output in outputs {
            self.send_to_client(output);
        }
    }

    /// Closes a WebSocket whose queue is full. Its client resumes.
    pub(crate) fn send_to_client(&mut self, output: SessionOutput) {
        let Some((websocket, sender)) = &self.websocket else {
            self.migration.queue_output(output);
            return;
        };
        if sender.try_send(output).is_err() {
            metrics::counter!("starling_actors_sinks_overflowed_total").increment(1);
            let websocket = *websocket;
            self.websocket = None;
            self.state.websocket_closed(websocket, clock::now());
        }
    }
}

/// Creates the initial state of a participant, and returns the WebSocket of one that joins.
pub(crate) fn initial_state(
    context: &NodeContext,
    worker: usize,
    start: ParticipantStart,
    now: Instant,
) -> (ParticipantState, Option<(u64, mpsc::Sender<SessionOutput>)>) {
    let (config, numbers) = (Arc::clone(&context.config), context.numbers.clone());
    let (calendar, seed) = (clock::calendar(), Ids::random().seed());
    let place = WorkerEndpoint {
        candidates: context.media.candidates(worker).to_vec(),
        certificate: context.media.new_certificate(),
        publisher_ice: context.media.new_credentials(worker),
        subscriber_ice: context.media.new_credentials(worker),
    };
    match start {
        ParticipantStart::Joined { joined, join, websocket, output } => {
            let start = Start {
                sid: joined.sid,
                room_key: joined.room_key,
                publisher: joined.publisher,
                subscriber: joined.subscriber,
                subscriber_primary: joined.subscriber_primary,
                info: joined.response.participant.clone().unwrap_or_default(),
                claims: join.claims,
                adaptive_stream: join.parameters.adaptive_stream,
                rejoins: join.rejoins,
                sdk: join.parameters.client.sdk,
                supports_migration: supports_migration(&join.parameters.client),
                is_safari: is_safari(&join.parameters.client),
                disabled_codecs: DisabledCodecs::of(&join.parameters.client),
                negotiates_channels: negotiates_channels(&join.parameters),
                media: joined.media,
                ice_lite: config.ice_lite && !join.parameters.disable_ice_lite,
                allow_pause: join.parameters.subscriber_allow_pause,
                candidates: place.candidates,
                certificate: place.certificate,
                publisher_ice: place.publisher_ice,
                subscriber_ice: place.subscriber_ice,
            };
            (ParticipantState::new(config, start, websocket, numbers, calendar, seed, now), Some((websocket, output)))
        }
        ParticipantStart::Restored(restored) => {
            (ParticipantState::restore(config, *restored, place, numbers, calendar, seed, now), None)
        }
    }
}
