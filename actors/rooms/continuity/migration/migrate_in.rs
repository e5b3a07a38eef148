//! Target of a migration, room actor: imports the sessions that the source transfers. Steps 8 and 9 of the list in `mod.rs`.

use crate::continuity::migration::datagram_relay::ReturnPaths;
use crate::continuity::migration::migrate_out::{EXPORT_TIMEOUT, PACK_TIMEOUT};
use crate::continuity::migration::wire::{SessionTransfer, TRANSFER_TIMEOUT, TransferBatch};
use crate::participant::message::{ImportedPeer, ParticipantMessage};
use crate::room::state::RunningRoom;
use crate::session::{SESSION_RESPONSES_MAX, Session, SessionInput};
use futures_util::future::join_all;
use starling_cluster::member::MemberId;
use starling_media::command::{ImportContext, MediaCommand};
use starling_media::id::{PeerId, TrackKey};
use starling_protocol::id::NodeId;
use starling_room_logic::{ImportedSession, RoomInput, WebSocket, signal};
use starling_runtime::calls::ask_within;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};

/// A session whose peers the workers are importing.
struct ImportingSession {
    session: ImportedSession,
    peers: Vec<ImportingPeer>,
}

struct ImportingPeer {
    /// The peer id at the source, and the one here.
    theirs: PeerId,
    ours: PeerId,
    worker: usize,
    /// The source relays datagrams of this peer.
    is_relayed: bool,
}

impl RunningRoom {
    /// Step 8: continues transferred sessions whose clients have not resumed by themselves. Returns the sids of those that
    /// continue here, or `None` if the room takes nothing of the batch, not even its messages.
    pub(crate) async fn import_sessions(&mut self, from: &MemberId, batch: TransferBatch) -> Option<Vec<String>> {
        if !self.core.is_serving() || self.core.room().is_retired() {
            return None;
        }

        let TransferBatch { tracks, sessions, late } = batch;
        let keys = Arc::new(self.track_keys(&tracks, &sessions));
        let mut importing = Vec::new();
        let mut commands = BTreeMap::<usize, Vec<MediaCommand>>::new();
        let mut results = Vec::new();
        let mut return_paths = ReturnPaths::default();

        // A client that has resumed has new peers.
        let awaited = sessions.into_iter().filter(|session| self.core.room().awaits_resume(&session.sid));
        let asked = awaited.filter_map(|session| {
            let actor = self.participants.get(&session.sid)?.clone();
            let tracks = Arc::clone(&keys);
            let states: Vec<_> = session.peers().map(|peer| (peer.state.bytes(), peer.connected)).collect();
            let known = (session.sid.clone(), session.checkpoint_age, session.open_channels.clone(), states);
            let message = |reply| ParticipantMessage::ImportSession { session: Box::new(session), tracks, reply };
            Some(async move { Some((ask_within(&actor, TRANSFER_TIMEOUT, message).await??, actor, known)) })
        });

        let asked: Vec<_> = asked.collect();
        for ((data_peer, imported), actor, (sid, age, open_channels, states)) in
            join_all(asked).await.into_iter().flatten()
        {
            let mut peers = Vec::new();
            for (peer, (state, connected)) in imported.into_iter().zip(states) {
                let ImportedPeer { theirs, ours, worker, generation } = peer;
                // A peer without a connection has no datagrams to relay, and a lost host cannot relay any.
                let is_relayed = connected && age.is_none();
                let relay = is_relayed.then(|| return_paths.open(theirs, ours, actor.clone()));
                let tracks = (*keys).clone();
                let age = age.unwrap_or_default();
                let context = Some(Box::new(ImportContext { tracks, relay, generation, age }));
                let (reply, result) = oneshot::channel();
                let peer = ours;
                let room = self.key();
                let state = state.to_vec();
                let import = MediaCommand::ImportPeer { peer, room, state, context, reply };

                commands.entry(worker).or_default().push(import);
                results.push((sid.clone(), result));
                peers.push(ImportingPeer { theirs, ours, worker, is_relayed });
            }

            importing.push(ImportingSession {
                session: ImportedSession { sid, data_peer, open_channels, is_rescued: age.is_some() },
                peers,
            });
        }

        // A former peer at another worker would keep the client's paths.
        let name = self.name();
        let dropped = importing.iter().flat_map(|it| self.context.drop_former_peers(&name, &it.session.sid)).collect();
        self.context.await_workers(dropped).await;

        return_paths.start(&self.context, from);
        for (worker, commands) in commands {
            // An overloaded worker refuses the batch. Then its imports count as failed.
            let _ = self.context.send(worker, MediaCommand::Batch(commands));
        }

        for peer in importing.iter().flat_map(|session| &session.peers).filter(|peer| peer.is_relayed) {
            let ImportingPeer { theirs, ours, worker, .. } = *peer;
            self.context.datagram_relays.peer_imported(&self.context, from, theirs, ours, worker);
        }

        let failed = failed_imports(results).await;
        let mut sessions = Vec::new();
        for ImportingSession { session, peers } in importing {
            let is_complete = !failed.contains(&session.sid);
            let is_rescued = session.is_rescued;
            if !is_complete {
                self.close_peers(from, &peers);
            }
            self.send_to(&session.sid, ParticipantMessage::ImportFinished { is_complete, is_rescued });
            sessions.extend(is_complete.then_some(session));
        }

        let imported: Vec<String> = sessions.iter().map(|session| session.sid.clone()).collect();
        if let Some(arrival) = self.awaited.arrival() {
            arrival.sessions_imported(&imported);
        }

        self.input(RoomInput::SessionsImported { sessions, late });
        Some(imported)
    }

    fn close_peers(&self, from: &MemberId, peers: &[ImportingPeer]) {
        for peer in peers {
            if peer.is_relayed {
                self.context.datagram_relays.remove_peer(from, peer.theirs);
            }
            // An overloaded worker ends the peer when its consent expires (RFC 7675).
            let _ = self.context.send(peer.worker, MediaCommand::DropPeer { peer: peer.ours });
        }
    }

    /// Maps the source's track keys to this room's keys: by sid for announced tracks, to new keys for the others.
    fn track_keys(
        &self,
        tracks: &BTreeMap<String, TrackKey>,
        sessions: &[SessionTransfer],
    ) -> BTreeMap<TrackKey, TrackKey> {
        let here = self.core.room().track_keys();
        let known = tracks.iter().filter_map(|(sid, theirs)| Some((*theirs, *here.get(sid)?)));
        let mut keys: BTreeMap<TrackKey, TrackKey> = known.collect();
        for track in sessions.iter().flat_map(|session| &session.tracks) {
            keys.entry(track.key).or_insert_with(|| self.context.numbers.track());
        }

        // A peer may still have a section of a track that has just ended.
        for section in sessions.iter().flat_map(|session| &session.sections.1) {
            keys.entry(section.track).or_insert_with(|| self.context.numbers.track());
        }
        for track in tracks.values() {
            keys.entry(*track).or_insert_with(|| self.context.numbers.track());
        }

        keys
    }

    /// Attaches the client's WebSocket, which ends at node `signal_node`, to a session that migrated here.
    pub(crate) async fn attach_websocket(&mut self, sid: String, ticket: u64, signal_node: NodeId) -> Option<Session> {
        if let Some(arrival) = self.awaited.arrival() {
            arrival.websocket_arrived(&sid);
        }

        let actor = self.participants.get(&sid)?.clone();
        let (output, responses) = mpsc::channel(SESSION_RESPONSES_MAX);
        let websocket = self.context.numbers.next();

        // If the participant answers too late, dropping this closes the WebSocket.
        let requests = SessionInput::new(actor.clone(), websocket);
        let message = |reply| ParticipantMessage::AttachWebSocket { websocket, output, ticket, reply };
        ask_within(&actor, PACK_TIMEOUT, message).await.filter(|is_attached| *is_attached)?;
        self.input(RoomInput::WebSocketAttached { sid, websocket: WebSocket { number: websocket, signal_node } });

        // A [`Session`] needs a first message; this one is not sent to the client.
        Some(Session { first: signal::Message::Pong(0).into(), requests, responses })
    }
}

/// Waits for the workers. Returns the sids of sessions of which a peer was not imported.
async fn failed_imports(results: Vec<(String, oneshot::Receiver<Result<(), String>>)>) -> Vec<String> {
    let results = results.into_iter().map(|(sid, result)| async move {
        match tokio::time::timeout(EXPORT_TIMEOUT, result).await {
            Ok(Ok(Ok(()))) => return None,
            Ok(Ok(Err(error))) => tracing::warn!(%sid, %error, "peer not imported, its client resumes"),
            Ok(Err(_)) | Err(_) => {}
        }
        Some(sid)
    });
    join_all(results).await.into_iter().flatten().collect()
}
