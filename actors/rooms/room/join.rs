//! Joins and resumes: participants get an actor, or their existing actor a new WebSocket. `roster.rs` decides whether they are
//! admitted, and makes the response.

use crate::error::JoinError;
use crate::participant::message::Restored;
use crate::participant::{ParticipantActor, ParticipantArguments, ParticipantMessage, ParticipantStart, Resume};
use crate::room::actor::{ParticipantHandle, RunningRoom};
use crate::room::message::{FromParticipant, RoomMessage};
use crate::room::preset;
use crate::room::worker_assignment;
use crate::session::{Join, SESSION_RESPONSES_MAX, Session, SessionInput};
use crate::signal::{self, Message};
use ractor::{Actor, ActorRef};
use starling_media::command::MediaCommand;
use starling_protocol::id::NodeId;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_runtime::clock;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::mpsc;

impl RunningRoom {
    /// Starts actors for sessions that were restored from a document.
    pub(crate) async fn start_participants(&mut self, restored: Vec<Restored>, myself: &ActorRef<RoomMessage>) {
        for restored in restored {
            let (sid, signal_node) = (restored.sid.clone(), restored.signal_node.clone());
            let signal_node = signal_node.unwrap_or_else(|| self.context.me.node_id.clone());
            if !self.spawn(&sid, signal_node, ParticipantStart::Restored(Box::new(restored)), myself).await {
                let message = FromParticipant::Left { reason: DisconnectReason::JoinFailure };
                self.state.handle_participant(&sid, message, clock::now());
            }
        }
    }

    /// Starts the actor of a participant. Returns `false` if that fails.
    async fn spawn(
        &mut self,
        sid: &str,
        signal_node: NodeId,
        start: ParticipantStart,
        myself: &ActorRef<RoomMessage>,
    ) -> bool {
        let (context, room, worker) = (Arc::clone(&self.context), myself.clone(), self.next_worker());
        let arguments = ParticipantArguments { context, room, worker, start };
        let spawned = Actor::spawn_linked(None, ParticipantActor, arguments, self.supervisor.clone()).await;
        let Ok((actor, _)) = spawned else { return false };
        if let Some(term) = self.connections.fencing.active() {
            // An actor that ended at once has no connections.
            let _ = actor.cast(ParticipantMessage::SetCheckpointTerm { term: Some(term.number) });
        }
        self.participants.insert(sid.to_owned(), ParticipantHandle { actor, signal_node });
        true
    }

    /// Admits a client and starts its session. The reply contains the join response and the session's queues.
    pub(crate) async fn join(
        &mut self,
        join: &Join,
        signal_node: NodeId,
        myself: &ActorRef<RoomMessage>,
        now: Instant,
    ) -> Result<Session, JoinError> {
        let settings = preset::of_token(&join.claims, &self.context.config.room.presets);
        self.state.configure(settings.as_deref(), now);
        self.state.report_start(now);
        let mut join = join.clone();
        self.state.restore_role(&mut join.claims);
        let joined = self.state.join(&join, now)?;
        let (output, responses) = mpsc::channel(SESSION_RESPONSES_MAX);
        let websocket = self.context.numbers.next();
        let sid = joined.sid.clone();
        let first = signal::response(Message::Join((*joined.response).clone()));
        let start = ParticipantStart::Joined { joined, join: Box::new(join.clone()), websocket, output };
        if !self.spawn(&sid, signal_node.clone(), start, myself).await {
            let message = FromParticipant::Left { reason: DisconnectReason::JoinFailure };
            self.state.handle_participant(&sid, message, now);
            return Err(JoinError::Unavailable { reason: "participant cannot start".into() });
        }
        self.state.set_signal_node(&sid, signal_node, websocket);
        // Send the subscriptions to existing tracks first, so that the answer to the bundled offer contains them.
        self.perform(myself);
        let (add_tracks, offer) = (join.parameters.add_tracks.clone(), join.parameters.publisher_offer.clone());
        let Some(actor) = self.participants.get(&sid).map(|present| present.actor.clone()) else {
            return Err(JoinError::Unavailable { reason: "participant ended at once".into() });
        };
        // If the actor has ended, the session has ended as well.
        let _ = actor.cast(ParticipantMessage::Bundled { add_tracks, offer });
        Ok(Session { first, requests: SessionInput::new(actor, websocket), responses })
    }

    /// Attaches a new WebSocket to the session. If that is impossible, the client has to join again.
    pub(crate) async fn resume(
        &mut self,
        join: &Join,
        signal_node: NodeId,
        myself: &ActorRef<RoomMessage>,
        now: Instant,
    ) -> Session {
        let (output, responses) = mpsc::channel(SESSION_RESPONSES_MAX);
        let mut resumable = self.state.resume(join, now);
        if resumable.is_none()
            && let Some(rebuilt) = self.state.rebuild(join, now)
        {
            self.start_participants(vec![rebuilt], myself).await;
            resumable = self.state.resume(join, now);
        }
        let found = resumable.and_then(|found| Some((self.participants.get_mut(&found.sid)?, found)));
        let Some((present, found)) = found else { return refused_resume() };
        let websocket = self.context.numbers.next();
        let resume =
            Resume { claims: join.claims.clone(), parameters: join.parameters.clone(), updates: found.updates };
        let message = ParticipantMessage::Resumed { websocket, output, resume: Box::new(resume) };
        if present.actor.cast(message).is_err() {
            return refused_resume();
        }
        present.signal_node = signal_node.clone();
        self.state.set_signal_node(&found.sid, signal_node, websocket);
        self.state.schedule_speaker_resync(&found.sid, now);
        let actor = present.actor.clone();
        let first = signal::response(Message::Reconnect(found.response));
        Session { first, requests: SessionInput::new(actor, websocket), responses }
    }

    /// The media worker for the next participant's peers. A worker other than the home worker receives the room's home.
    fn next_worker(&self) -> usize {
        let (home, share, room) = (self.worker, self.context.config.spread_peers, self.state.key);
        // Each participant has at most two peers, so that small rooms need no scan of the node's peers.
        if self.participants.len().saturating_mul(2) < share || self.context.media.worker_count() < 2 {
            return home;
        }
        let (of_room, of_node) = worker_assignment::peer_counts(&self.context, room);
        let worker = worker_assignment::choose_worker(home, share, &of_room, &of_node);
        if worker != home {
            // A worker that is too busy for this command refuses the peers as well.
            let _ = self.context.send(worker, MediaCommand::SetHomeWorker { room, worker: home });
        }
        worker
    }
}

/// A session that only asks the client to join again, because it cannot be resumed.
pub fn refused_resume() -> Session {
    let (_, responses) = mpsc::channel(1);
    let first = signal::response(signal::leave(DisconnectReason::StateMismatch, Action::Reconnect));
    Session { first, requests: SessionInput::ended(), responses }
}
