//! Migration of one session, participant actor: the source queues requests and packs the session, the target imports it and
//! attaches the client's WebSocket. A WebSocket also detaches and attaches when the node where it ends restarts.

use crate::continuity::migration::wire::SessionTransfer;
use crate::participant::actor::{RunningParticipant, initial_state};
use crate::participant::message::{ImportedPeer, ParticipantMessage};
use crate::participant::state::Transport;
use crate::session::{Admission, SessionOutput, Successor};
use ractor::ActorRef;
use rand::RngExt;
use starling_media::id::{PeerId, TrackKey};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::livekit::signal_request::Message as Request;
use starling_room_logic::{SessionStart, ToEndpoint, signal};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// Peers of a client that was sent to another host stay until the client closes them, and for this time at most.
pub(crate) const RESUME_ELSEWHERE_GRACE: Duration = Duration::from_secs(10);
/// Longest pause of a client's requests. It is longer than steps 2 to 5 of a migration with all their timeouts, because a
/// participant that has handled its queue cannot migrate any more.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(4);
/// A session does not migrate within this time after a resume, because the client may still be restarting ICE. A resume of
/// livekit-client takes at least 2 s.
pub(crate) const RESUME_SETTLE: Duration = Duration::from_secs(3);
/// Time after a join or resume in which the WebSocket's node holds back a prompt to resume (`src/http/rtc/resume_prompt.rs`).
const PROMPT_HELD_MAX: Duration = Duration::from_secs(6);
/// Stands for the WebSocket of a session that is packed while it has none.
const NO_WEBSOCKET: u64 = u64::MAX;
/// Requests that are queued during a pause. If there are more, the pause ends.
pub(crate) const PAUSED_REQUESTS_MAX: usize = 256;
/// A detached session waits this long for the next process of its WebSocket's node. No client waits longer for a pong, neither
/// with LiveKit's default timeout nor with this server's shorter one.
pub const DETACHED_MAX: Duration = Duration::from_secs(15);
/// Outputs that are queued until the WebSocket is attached. If there are more, the client resumes.
pub(crate) const PENDING_OUTPUTS_MAX: usize = 256;

/// Requests that are queued while the room may leave.
#[derive(Debug)]
struct PausedRequests {
    requests: VecDeque<(u64, Box<lk::SignalRequest>, Admission)>,
    /// The participant handles the requests at this time even if the room never answers.
    until: Instant,
    /// The WebSocket to detach if the room stays.
    detach_client: Option<u64>,
}

/// Progress of a session that leaves this node or has arrived at it.
#[derive(Debug, Default)]
pub(crate) struct SessionMigration {
    /// Source: `Some` while requests are queued.
    paused: Option<PausedRequests>,
    /// Number of handled requests from the current WebSocket.
    handled_requests: u64,
    /// Source: the WebSocket whose session is packed. The session does not change any more.
    packed_websocket: Option<u64>,
    /// Time of the last resume. Soon after it the client may still be negotiating, so the session cannot migrate.
    resumed_at: Option<Instant>,
    /// Time of the last join or resume.
    arrived_at: Option<Instant>,
    /// Source: the room has left, and the session serves its client until this time.
    serves_until: Option<Instant>,
    /// The detached WebSocket, and how long the session waits for the next one.
    detached: Option<(u64, Instant)>,
    /// Secret by which a WebSocket attaches to the packed, imported or detached session; 0 if none may.
    ticket: u64,
    /// Target: the record from which the session was restored, until its client is back.
    restored: Option<Box<SessionStart>>,
    /// Outputs for the client until its WebSocket is attached.
    pending_outputs: Option<VecDeque<SessionOutput>>,
}

impl SessionMigration {
    /// The session of a client that joins.
    pub(crate) fn joining(now: Instant) -> Self {
        Self { arrived_at: Some(now), ..Self::default() }
    }

    /// A session restored from its record. Its connections may follow by import.
    pub(crate) fn awaiting_client(restored: &SessionStart) -> Self {
        Self { restored: Some(Box::new(restored.clone())), pending_outputs: Some(VecDeque::new()), ..Self::default() }
    }

    /// Whether the session has neither its client nor its connections yet.
    pub(crate) fn awaits_client(&self) -> bool {
        self.restored.is_some()
    }

    /// Whether the session is packed for a target.
    pub(crate) fn is_packed(&self) -> bool {
        self.packed_websocket.is_some()
    }

    /// When queued requests have waited long enough, or a detached session for its WebSocket, or when a client has to resume.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let paused = self.paused.as_ref().map(|paused| paused.until);
        let detached = self.detached.map(|(_, until)| until);
        if self.packed_websocket.is_none() {
            [paused, detached, self.serves_until].into_iter().flatten().min()
        } else {
            None
        }
    }

    /// Whether this WebSocket is detached. The next one repeats the requests that arrive late from it.
    fn is_detached_from(&self, websocket: u64) -> bool {
        self.detached.is_some_and(|(detached, _)| detached == websocket)
    }

    /// Number of handled requests from the current WebSocket.
    pub(crate) fn handled_requests(&self) -> u64 {
        self.handled_requests
    }

    /// The ticket of an imported or detached session that waits for its WebSocket, and the number of handled requests.
    pub(crate) fn ticket(&self) -> Option<(u64, u64)> {
        let is_here = self.restored.is_none() && self.pending_outputs.is_some() && self.ticket != 0;
        is_here.then_some((self.ticket, self.handled_requests))
    }

    /// The client has resumed by itself, so no WebSocket attaches any more.
    pub(crate) fn client_resumed(&mut self, now: Instant) {
        self.resumed_at = Some(now);
        self.arrived_at = Some(now);
        self.restored = None;
        self.pending_outputs = None;
        self.handled_requests = 0;
        self.ticket = 0;
        self.detached = None;
    }

    /// Queues an output for a client whose WebSocket is not attached yet. If too many wait, the client has to resume.
    pub(crate) fn queue_output(&mut self, output: SessionOutput) {
        if let Some(outputs) = &mut self.pending_outputs {
            outputs.push_back(output);
            if outputs.len() > PENDING_OUTPUTS_MAX {
                self.pending_outputs = None;
            }
        }
    }
}

impl RunningParticipant {
    pub(crate) fn handle_request(&mut self, websocket: u64, request: lk::SignalRequest, now: Instant) {
        if self.websocket.as_ref().is_some_and(|(current, _)| *current == websocket) {
            self.migration.handled_requests += 1;
        }
        self.state.handle_request(websocket, request, now);
    }

    /// Handles the messages of a migration, and queues or drops others while the session may leave. Returns a message that is
    /// to be handled now.
    pub(crate) fn hold_back(&mut self, message: ParticipantMessage, now: Instant) -> Option<ParticipantMessage> {
        match message {
            ParticipantMessage::PauseRequests { reply } => {
                let until = now + PAUSE_MAX;
                self.migration
                    .paused
                    .get_or_insert_with(|| PausedRequests { requests: VecDeque::new(), until, detach_client: None })
                    .until = until;
                // The room may have stopped waiting.
                let _ = reply.send(());
            }
            ParticipantMessage::ContinueRequests => self.continue_requests(now),
            ParticipantMessage::PackSession { reply } => {
                let session = self.pack_session(now);
                let _ = reply.send(session);
            }
            ParticipantMessage::MigrationFinished { successor } => self.migration_finished(successor, now),
            ParticipantMessage::WebSocketClosed { websocket } if self.migration.packed_websocket == Some(websocket) => {
                self.websocket = None;
                self.state.end(DisconnectReason::Migration, None, true);
            }
            // These two end a packed session; the other messages must not change it.
            message @ (ParticipantMessage::Wake | ParticipantMessage::RoomFailed) => {
                if self.migration.poll_timeout().is_some_and(|at| at <= now) {
                    self.continue_requests(now);
                }
                if self.migration.serves_until.take_if(|until| *until <= now).is_some() {
                    self.state.resume_elsewhere(DisconnectReason::Migration, now);
                }
                return Some(message);
            }
            // The next host gets the requests of a packed session, unless the transfer fails. A client that has left cannot resume there.
            ParticipantMessage::Request { websocket, request, admission }
                if self.migration.packed_websocket.is_some() && matches!(request.message, Some(Request::Leave(_))) =>
            {
                if let Some(paused) = &mut self.migration.paused
                    && paused.requests.len() < PAUSED_REQUESTS_MAX
                {
                    paused.requests.push_back((websocket, request, admission));
                }
            }
            _ if self.migration.packed_websocket.is_some() => {}
            ParticipantMessage::Room(message)
                if matches!(*message, ToEndpoint::ResumeElsewhere { reason: DisconnectReason::Migration }) =>
            {
                self.stay_behind(now)
            }
            ParticipantMessage::WebSocketClosed { websocket } | ParticipantMessage::Request { websocket, .. }
                if self.migration.is_detached_from(websocket) => {}
            ParticipantMessage::DetachWebSocket { websocket } => match &mut self.migration.paused {
                Some(paused) => paused.detach_client = Some(websocket),
                None => self.detach_websocket(websocket, now),
            },
            ParticipantMessage::Request { websocket, request, admission } => match &mut self.migration.paused {
                Some(paused) if paused.requests.len() < PAUSED_REQUESTS_MAX => {
                    paused.requests.push_back((websocket, request, admission));
                }
                _ => {
                    self.continue_requests(now);
                    return Some(ParticipantMessage::Request { websocket, request, admission });
                }
            },
            message => return Some(message),
        }

        None
    }

    fn continue_requests(&mut self, now: Instant) {
        let Some(paused) = self.migration.paused.take() else { return };
        for (websocket, request, admission) in paused.requests {
            drop(admission);
            self.handle_request(websocket, *request, now);
        }
        if let Some(websocket) = paused.detach_client {
            self.detach_websocket(websocket, now);
        }
    }

    /// Step 10 for a session that was not packed. A client that is still connecting finishes that here before it resumes at the
    /// target: without answers its attempt would fail, and it would join again with new ids.
    fn stay_behind(&mut self, now: Instant) {
        let may_resume = self.websocket.is_some() && !self.state.keeps_dtls_session && !self.state.has_fixed_address;
        match self.migration.arrived_at.map(|at| at + PROMPT_HELD_MAX) {
            Some(until) if may_resume && now < until => {
                self.migration.serves_until = Some(until);
                self.continue_requests(now);
                self.state.send(signal::leave(DisconnectReason::Migration, Action::Resume));
            }
            _ => self.send_away(now),
        }
    }

    /// Has the client resume at the target, unless it has left during the pause.
    fn send_away(&mut self, now: Instant) {
        if let Some(paused) = &mut self.migration.paused {
            paused.requests.retain(|(_, request, _)| matches!(request.message, Some(Request::Leave(_))));
            paused.detach_client = None;
        }

        self.continue_requests(now);
        if !self.state.ended {
            self.state.resume_elsewhere(DisconnectReason::Migration, now);
        }
    }

    /// Detaches the WebSocket. The session waits for the next process of the WebSocket's node; other participants see no
    /// change.
    fn detach_websocket(&mut self, websocket: u64, now: Instant) {
        if self.websocket.as_ref().is_none_or(|(current, _)| *current != websocket) || self.state.ended {
            return;
        }
        let Some(room) = self.context.rooms.get(&self.state.room_key).map(|entry| entry.name.clone()) else { return };

        let host = self.context.me.clone();
        let sid = self.state.sid.clone();
        let ticket = rand::rng().random();
        let successor = Successor { host, room, sid, ticket, taken: self.migration.handled_requests };

        // Sent before the WebSocket is removed. Outputs that wait for an acknowledgement go to the next WebSocket.
        self.send_to_client(SessionOutput::HandedOver(Box::new(successor)));
        if self.websocket.take().is_some() {
            self.migration.detached = Some((websocket, now + DETACHED_MAX));
            self.migration.ticket = ticket;
            self.migration.pending_outputs = Some(VecDeque::new());
        }
    }

    /// Treats the client as disconnected if no WebSocket attached in time.
    pub(crate) fn end_detached(&mut self, now: Instant) {
        if let Some((websocket, _)) = self.migration.detached.take_if(|(_, until)| *until <= now) {
            self.migration.ticket = 0;
            self.migration.pending_outputs = None;
            self.state.websocket_closed(websocket, now);
        }
    }

    /// Step 6: packs the session, if it can migrate.
    fn pack_session(&mut self, now: Instant) -> Option<Box<SessionTransfer>> {
        // Such a client would lose its session with its connections, so they move even in the middle of a resume. The ICE restart
        // at the target replaces one that is unfinished.
        let must_move = self.state.keeps_dtls_session;
        let websocket =
            self.websocket.as_ref().map(|(websocket, _)| *websocket).or(must_move.then_some(NO_WEBSOCKET))?;

        // The next host repeats queued requests. Without the queue, answers to them could already be on their way.
        self.migration.paused.as_ref()?;
        let is_back = |at: Instant| now.saturating_duration_since(at) >= RESUME_SETTLE;
        if !(must_move || self.migration.resumed_at.is_none_or(is_back)) {
            return None;
        }

        let ticket = rand::rng().random();
        let session = self.state.pack(ticket)?;
        self.migration.packed_websocket = Some(websocket);
        self.migration.ticket = ticket;
        self.state.departs_at = Some(now + RESUME_ELSEWHERE_GRACE);
        Some(Box::new(session))
    }

    /// End of step 7: the target continues the packed session, or the client has to resume there (`None`).
    fn migration_finished(&mut self, successor: Option<Box<Successor>>, now: Instant) {
        let held = self.output_commit.flush();
        self.release(held);
        let Some(mut successor) = successor else {
            self.migration.packed_websocket = None;
            return self.send_away(now);
        };

        successor.taken = self.migration.handled_requests;
        successor.ticket = self.migration.ticket;

        // The source sends this prompt, because a target of an earlier release would not.
        if let Some(prompt) = self.state.ice_restart_prompt() {
            self.send_to_client(SessionOutput::Signal(prompt.into()));
        }
        self.send_to_client(SessionOutput::HandedOver(successor));
        self.websocket = None;
    }

    /// Sends the WebSocket after the connections that another node has taken over, and ends the session here. Returns `false`
    /// if the session has changed since the state from which that node continues.
    pub(crate) fn follow_takeover(&mut self, successor: Box<Successor>, now: Instant) -> bool {
        let is_unchanged = successor.taken == self.recorded.handled_requests
            && self.checkpoints.has_negotiations(self.state.negotiations);
        if !is_unchanged || self.websocket.is_none() || self.state.ended {
            return false;
        }

        let held = self.output_commit.flush();
        self.release(held);
        self.send_to_client(SessionOutput::HandedOver(successor));
        self.websocket = None;

        self.state.departs_at = Some(now);
        self.state.end(DisconnectReason::Migration, None, true);
        true
    }

    /// Step 8: continues a packed session, unless the client has resumed by itself.
    pub(crate) fn import_session(
        &mut self,
        session: SessionTransfer,
        tracks: &Arc<BTreeMap<TrackKey, TrackKey>>,
        myself: &ActorRef<ParticipantMessage>,
        now: Instant,
    ) -> Option<(PeerId, Vec<ImportedPeer>)> {
        self.migration.restored.as_ref()?;
        if self.websocket.is_some() || self.state.ended {
            return None;
        }

        // The lost host could not announce its ticket, so any new one will do.
        let ticket = if session.checkpoint_age.is_some() { rand::rng().random() } else { session.ticket };
        let theirs: Vec<PeerId> = session.peers().map(|peer| peer.peer).collect();
        if let Err(error) = self.state.import(session, tracks, now) {
            tracing::warn!(sid = %self.state.sid, %error, "packed session not imported, its client resumes");
            self.restart_from_record(now);
            return None;
        }

        self.migration.ticket = ticket;
        let subscriber = self.state.subscriber.as_ref().map(|subscriber| &subscriber.transport);
        let ours = std::iter::once(&self.state.publisher).chain(subscriber);
        let taken = |(theirs, ours): (PeerId, &Transport)| ImportedPeer {
            theirs,
            ours: ours.peer,
            worker: self.worker,
            generation: ours.local.local_preference,
        };

        let peers: Vec<ImportedPeer> = theirs.into_iter().zip(ours).map(taken).collect();
        for peer in &peers {
            self.register(peer.ours, myself);
        }
        Some((self.state.data_peer(), peers))
    }

    /// End of step 8: all peers of the session run here, or the session starts again from its record.
    pub(crate) fn import_finished(&mut self, is_complete: bool, is_rescued: bool, now: Instant) {
        if is_complete {
            self.migration.handled_requests =
                self.migration.restored.take().map_or(0, |restored| restored.record.handled_requests);
            let was_here = self.context.datagram_relays.has_abandoned_address(&self.state.sid);
            self.state.peers_imported(is_rescued, was_here, now);
        } else {
            self.restart_from_record(now);
        }
    }

    fn restart_from_record(&mut self, now: Instant) {
        let Some(restored) = self.migration.restored.clone() else { return };
        self.migration.ticket = 0;
        let subscriptions = std::mem::take(&mut self.state.subscriptions);
        let certificate = self.context.media.new_certificate();
        self.state = initial_state(&self.context, self.state.room_key, self.worker, *restored, certificate);
        for subscription in subscriptions.into_values() {
            self.state.subscribe(subscription.facts, now);
        }
    }

    /// Step 9: the client's WebSocket has followed its session.
    pub(crate) fn attach_websocket(
        &mut self,
        websocket: u64,
        output: mpsc::Sender<SessionOutput>,
        ticket: u64,
        now: Instant,
    ) -> bool {
        let is_meant = self.websocket.is_none() && ticket != 0 && self.migration.ticket == ticket && !self.state.ended;
        let Some(outputs) = self.migration.pending_outputs.take() else { return false };
        if !is_meant {
            return false;
        }

        self.migration.ticket = 0;
        self.migration.handled_requests = 0;
        self.migration.detached = None;
        self.websocket = Some((websocket, output));
        self.state.websocket_attached(websocket, now);
        // The acknowledgement of the next checkpoint brings the standby's candidates, which need a WebSocket.
        self.checkpoints.mark_stale(now);
        // The record counts the requests since the last attachment.
        if std::mem::take(&mut self.recorded.handled_requests) > 0 {
            self.publish_record();
        }

        for output in outputs {
            self.send_to_client(output);
        }
        true
    }
}
