//! Starts the actors of sessions, and connects them to their clients' WebSockets.

use crate::participant::actor::{ParticipantActor, ParticipantArguments};
use crate::participant::message::ParticipantMessage;
use crate::room::state::{Caller, RunningRoom};
use crate::room::worker_assignment;
use crate::session::{Opened, Session, SessionInput, SessionOutput};
use ractor::{Actor, ActorRef};
use starling_media::command::MediaCommand;
use starling_media::transport::Certificate;
use starling_protocol::livekit::DisconnectReason;
use starling_room_logic::{FromEndpoint, JoinError, Resume, RoomInput, SessionOrigin, SessionStart};
use starling_runtime::calls::respond;
use std::sync::Arc;
use tokio::sync::mpsc;

impl RunningRoom {
    pub(super) async fn start_session(&mut self, start: SessionStart, certificate: Arc<Certificate>) {
        let sid = start.info.sid.clone();
        let websocket = if let SessionOrigin::Joined { websocket, .. } = start.origin { Some(websocket) } else { None };
        let output = websocket.and_then(|websocket| self.take_output(websocket));
        let context = Arc::clone(&self.context);
        let room = self.myself.clone();
        let worker = self.next_worker();

        let arguments = ParticipantArguments {
            context,
            room,
            room_key: self.key(),
            worker,
            start,
            certificate,
            websocket: websocket.zip(output),
        };

        let Ok((actor, _)) = Actor::spawn_linked(None, ParticipantActor, arguments, self.supervisor.clone()).await
        else {
            if let Some(Caller::Client { reply, .. }) = websocket.and_then(|websocket| self.callers.remove(&websocket))
            {
                respond(reply, Err(JoinError::Unavailable { reason: "participant cannot start".into() }));
            }
            let message = Box::new(FromEndpoint::Left { reason: DisconnectReason::JoinFailure });
            return self.input(RoomInput::From { sid, message });
        };

        if let Some(term) = self.connections.fencing.active() {
            // An actor that ended at once has no connections.
            let _ = actor.cast(ParticipantMessage::SetCheckpointTerm { term: Some(term.number) });
        }
        websocket.inspect(|websocket| self.connect_requests(*websocket, &actor));
        self.participants.insert(sid, actor);
    }

    /// Passes a new WebSocket to a session. If its actor has ended, the client has to join again.
    pub(super) fn resume_session(&mut self, sid: &str, websocket: u64, resume: Box<Resume>) {
        let actor = self.participants.get(sid).cloned();
        let output = self.take_output(websocket);
        let resumed = output.map(|output| ParticipantMessage::Resumed { websocket, output, resume });
        if let Some((actor, resumed)) = actor.zip(resumed)
            && actor.cast(resumed).is_ok()
        {
            self.connect_requests(websocket, &actor);
        } else if let Some(Caller::Client { reply, .. }) = self.callers.remove(&websocket) {
            respond(reply, Ok(Opened::Session(Session::refused_resume())));
        }
    }

    fn take_output(&mut self, websocket: u64) -> Option<mpsc::Sender<SessionOutput>> {
        let Caller::Client { output, .. } = self.callers.get_mut(&websocket)? else { return None };
        output.take()
    }

    fn connect_requests(&mut self, websocket: u64, actor: &ActorRef<ParticipantMessage>) {
        if let Some(Caller::Client { requests, .. }) = self.callers.get_mut(&websocket) {
            *requests = SessionInput::new(actor.clone(), websocket);
        }
    }

    /// The media worker for the next participant's peers. A worker other than the home worker receives the room's home.
    fn next_worker(&self) -> usize {
        let home = self.worker;
        let room = self.key();
        let peers = &self.context.peers;
        let of_node = peers.by_worker(self.context.media.worker_count());
        let worker =
            worker_assignment::choose_worker(home, self.context.config.spread_peers, peers.count(room, home), &of_node);
        if worker != home {
            // A worker that is too busy for this command refuses the peers as well.
            let _ = self.context.send(worker, MediaCommand::SetHomeWorker { room, worker: home });
        }

        worker
    }
}
