//! Participant actor: performs the effects of [`ParticipantState`].

use crate::continuity::migration::session_migration::SessionMigration;
use crate::local_rooms::{LocalRooms, ParticipantEntry};
use crate::participant::checkpoint::CheckpointSchedule;
use crate::participant::message::ParticipantMessage;
use crate::participant::state::{ParticipantEffect, ParticipantState, SessionPlace};
use crate::peers::PeerEntry;
use crate::room::message::RoomMessage;
use crate::session::SessionOutput;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use starling_media::command::{MediaCommand, MediaEvent};
use starling_media::id::{PeerId, RoomKey};
use starling_media::transport::Certificate;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_room_logic::signal::Message;
use starling_room_logic::{
    FromEndpoint, OutputCommit, ParticipantRecord, Resume, RoomInput, SessionOrigin, SessionStart, ToEndpoint,
};
use starling_runtime::alarm::Alarm;
use starling_runtime::calls::respond;
use starling_runtime::{clock, span};
use std::collections::{BTreeSet, VecDeque};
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
    pub context: Arc<LocalRooms>,
    pub room: ActorRef<RoomMessage>,
    pub room_key: RoomKey,
    pub worker: usize,
    pub start: SessionStart,
    /// A certificate that the client has not seen.
    pub certificate: Arc<Certificate>,
    /// The WebSocket of a client that joins.
    pub websocket: Option<(u64, mpsc::Sender<SessionOutput>)>,
}

/// State of a running participant actor.
#[derive(Debug)]
pub(crate) struct RunningParticipant {
    pub state: ParticipantState,
    pub context: Arc<LocalRooms>,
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
        let ParticipantArguments { context, room, room_key, worker, start, certificate, websocket } = arguments;
        let sid = start.info.sid.clone();
        let identity = start.info.identity.clone();
        let is_joining = matches!(start.origin, SessionOrigin::Joined { .. });
        let room_name = context.rooms.get(&room_key).map(|room| room.name.clone()).unwrap_or_default();
        let span = span::participant(&room_name, ParticipantIdentity::from_ref(&identity));
        span.record("pid", &sid);
        span.in_scope(|| match is_joining {
            true => tracing::info!("participant joined"),
            false => tracing::debug!("participant restored from its record"),
        });

        let entry = ParticipantEntry {
            actor: myself.clone(),
            room: room_key,
            sid,
            identity: identity.into(),
            peers: BTreeSet::new(),
        };
        context.participants.insert(myself.get_id(), entry);

        // Without a room nothing is replicated, and the supervisor ends this session.
        let replicates = context.rooms.get(&room_key).map(|entry| Arc::clone(&entry.replicates)).unwrap_or_default();
        // The record that the room has already. The record of a restored session differs from it, because its candidates have a
        // higher priority, so the room is sent the new one.
        let recorded = start.record.clone();
        let migration = if is_joining {
            SessionMigration::joining(clock::now())
        } else {
            SessionMigration::awaiting_client(&start)
        };
        let state = initial_state(&context, room_key, worker, start, certificate);

        let mut participant = RunningParticipant {
            recorded,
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
            // Most messages in a large room are updates, which change nothing here.
            let is_update = matches!(&message, ParticipantMessage::Room(it) if matches!(**it, ToEndpoint::Encoded(_)));
            if let Some(message) = participant.hold_back(message, now) {
                participant.handle(message, &myself, now);
            }
            if !is_update {
                participant.publish_changes(now);
            }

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
        // The peers close first, because their DTLS alerts may need the relays.
        participant.context.forget_participant(myself.get_id(), participant.state.may_resume_elsewhere);
        // After a migration the next host uses the same relay, so its worker ends it.
        if !participant.migration.is_packed() {
            for connection in participant.state.relayed_connections() {
                // An overloaded worker ends the relay when the process ends.
                let _ = participant.context.send(participant.worker, MediaCommand::EndRelay { connection });
            }
        }

        if participant.migration.is_packed() {
            participant.span.in_scope(|| tracing::info!("participant moved with its room"));
        } else {
            participant.span.in_scope(|| tracing::info!("participant left"));
        }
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

            ParticipantMessage::Resumed { websocket, output, resume } => self.resume(websocket, output, *resume, now),
            ParticipantMessage::Room(message) => self.handle_room(*message, now),
            ParticipantMessage::Media(event) => {
                if matches!(*event, MediaEvent::CheckpointDue { .. } | MediaEvent::PathChanged { .. }) {
                    self.checkpoints.mark_stale(now);
                }
                self.state.handle_media(*event, now);
            }
            ParticipantMessage::SetCheckpointTerm { term } => self.set_checkpoint_term(term, now),
            ParticipantMessage::ReplaceConnections { all } => {
                self.state.replace_connections(all, self.context.media.new_certificate(), now);
            }
            ParticipantMessage::CheckpointStored { serial, candidates } => {
                self.checkpoint_stored(serial, &candidates, now)
            }
            ParticipantMessage::Ticket { reply } => respond(reply, self.migration.ticket()),
            ParticipantMessage::ImportSession { session, tracks, reply } => {
                // The room may have stopped waiting; then it restores the session from its record.
                let _ = reply.send(self.import_session(*session, &tracks, myself, now));
            }
            ParticipantMessage::ImportFinished { is_complete, is_rescued } => {
                self.import_finished(is_complete, is_rescued, now)
            }
            ParticipantMessage::AttachWebSocket { websocket, output, ticket, reply } => {
                respond(reply, self.attach_websocket(websocket, output, ticket, now))
            }
            ParticipantMessage::TakenOver { successor, reply } => respond(reply, self.follow_takeover(successor, now)),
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
            ParticipantMessage::Barrier { reply } => respond(reply, ()),
            ParticipantMessage::Describe { reply } => respond(reply, self.describe()),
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

    fn handle_room(&mut self, message: ToEndpoint, now: Instant) {
        match message {
            ToEndpoint::Recorded { number } => {
                let released = self.output_commit.recorded(number);
                self.release(released);
            }
            ToEndpoint::ReplaceRecord(restored) if self.websocket.is_none() => {
                let certificate = self.context.media.new_certificate();
                self.state = initial_state(&self.context, self.state.room_key, self.worker, *restored, certificate);
            }
            message => {
                // The room's answer to a client's request depends on the room's changes, which have to be replicated first.
                if matches!(&message, ToEndpoint::Signal(Message::RequestResponse(_))) {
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
        self.send_to_room(Box::new(FromEndpoint::Record { number: self.number, record }));
    }

    /// Outputs from here on wait until the standby has all changes that the room has made so far.
    fn await_ack(&mut self, now: Instant) {
        if self.replicates.load(Ordering::Relaxed) {
            self.publish_record();
            self.output_commit.wait_for(self.number, now);
        }
    }

    fn set_alarm(&mut self, myself: &ActorRef<ParticipantMessage>) {
        let state = self.state.poll_timeout();
        let packing = self.checkpoints.poll_timeout();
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
            self.state.peers().for_each(|peer| self.context.peers.set_worker(peer, worker));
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
                ParticipantEffect::Send(message) => self.commit_output(SessionOutput::Signal((*message).into())),
                ParticipantEffect::Forward(response) => self.commit_output(SessionOutput::Signal(response)),
                ParticipantEffect::SendToken(claims) => {
                    let token = self.context.config.token_signer.sign(&claims);
                    if !token.is_empty() {
                        self.commit_output(SessionOutput::Signal(Message::RefreshToken(token).into()));
                    }
                }
                ParticipantEffect::SendRoomMoved { claims, mut moved } => {
                    moved.token = self.context.config.token_signer.sign(&claims);
                    self.commit_output(SessionOutput::Signal(Message::RoomMoved(*moved).into()));
                }
                ParticipantEffect::CloseWebSocket => {
                    self.commit_output(SessionOutput::Close);
                    // The client has to resume or rejoin, so these outputs need no acknowledgement.
                    let held = self.output_commit.flush();
                    self.release(held);
                    self.websocket = None;
                }
                ParticipantEffect::Room(message) => {
                    if matches!(*message, FromEndpoint::ChannelOpened { .. }) {
                        self.checkpoints.mark_stale(clock::now());
                    }
                    self.send_to_room(message);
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
    fn send_to_room(&self, message: Box<FromEndpoint>) {
        let _ = self.room.cast(RoomMessage::Input(RoomInput::From { sid: self.state.sid.clone(), message }));
    }

    /// Routes the events of a new peer to this participant.
    pub(crate) fn register(&self, peer: PeerId, myself: &ActorRef<ParticipantMessage>) {
        let entry = PeerEntry {
            participant: myself.clone(),

            room: self.state.room_key,
            sid: self.state.sid.clone(),
            worker: self.worker,
        };
        self.context.participants.get_mut(&myself.get_id()).map(|mut owner| owner.peers.insert(peer));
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

        // The end of a WebSocket arrives as a message, after the client's last requests.
        if let Err(mpsc::error::TrySendError::Full(_)) = sender.try_send(output) {
            metrics::counter!("starling_actors_sinks_overflowed_total").increment(1);
            let websocket = *websocket;
            self.websocket = None;
            self.state.websocket_closed(websocket, clock::now());
        }
    }
}

/// The first state of a session at this worker.
pub(crate) fn initial_state(
    context: &LocalRooms,
    room_key: RoomKey,
    worker: usize,
    start: SessionStart,
    certificate: Arc<Certificate>,
) -> ParticipantState {
    let place = SessionPlace {
        config: Arc::clone(&context.config),
        room_key,
        numbers: context.numbers.clone(),
        candidates: context.media.candidates(worker).to_vec(),
        certificate,
        peers: [(); 2].map(|()| (context.numbers.peer(), context.media.new_credentials(worker))),
    };
    ParticipantState::new(start, place, clock::calendar(), rand::random())
}
