//! Target of a migration, room actor: imports the sessions that the source transfers. Steps 8 and 9 of the list in `mod.rs`.

use crate::migration::ReturnPaths;
use crate::migration::migrate_out::{EXPORT_TIMEOUT, PACK_TIMEOUT};
use crate::migration::wire::{SessionTransfer, TransferBatch};
use crate::participant::{ImportedPeer, ParticipantMessage, ToParticipant};
use crate::replication::wire::CHANNELS;
use crate::replication::wire::LateMessage;
use crate::room::actor::RunningRoom;
use crate::session::{SESSION_RESPONSES_MAX, Session, SessionInput};
use crate::signal;
use futures_util::future::join_all;
use starling_cluster::member::MemberId;
use starling_media::command::{ImportContext, MediaCommand};
use starling_media::id::{PeerId, TrackKey};
use starling_protocol::id::NodeId;
use starling_runtime::calls::ask_within;
use starling_runtime::clock;
use starling_runtime::clock::millis;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Reliable messages up to this age are sent again after an import, because some may have been in flight. Clients drop
/// duplicates by their sequence numbers.
pub(crate) const IN_FLIGHT_REPLAY_AGE: Duration = Duration::from_secs(1);

/// A session whose peers the workers are importing.
struct ImportingSession {
    sid: String,
    open_channels: Vec<u8>,
    peers: Vec<ImportingPeer>,
    /// The session continues from a checkpoint, because its host was lost.
    is_rescued: bool,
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
    /// continue here.
    pub(crate) async fn import_sessions(&mut self, from: &MemberId, batch: TransferBatch) -> Vec<String> {
        if !self.replica.is_serving() || self.state.retired {
            return Vec::new();
        }
        let TransferBatch { tracks, sessions, late } = batch;
        let keys = Arc::new(self.track_keys(&tracks, &sessions));
        let (mut importing, mut commands) = (Vec::new(), BTreeMap::<usize, Vec<MediaCommand>>::new());
        let (mut results, mut return_paths) = (Vec::new(), ReturnPaths::default());
        for session in sessions {
            let (sid, age) = (session.sid.clone(), session.checkpoint_age);
            let open_channels = session.open_channels.clone();
            let states: Vec<_> = session.peers().map(|peer| (peer.state.bytes(), peer.connected)).collect();
            let Some(imported) = self.import_session(session, &keys).await else { continue };
            let Some(actor) = self.participants.get(&sid).map(|present| present.actor.clone()) else { continue };
            let mut peers = Vec::new();
            for (peer, (state, connected)) in imported.into_iter().zip(states) {
                let ImportedPeer { theirs, ours, worker, generation } = peer;
                // A peer without a connection has no datagrams to relay, and a lost host cannot relay any.
                let is_relayed = connected && age.is_none();
                let relay = is_relayed.then(|| return_paths.open(theirs, ours, actor.clone()));
                let (tracks, age) = ((*keys).clone(), age.unwrap_or_default());
                let context = Some(Box::new(ImportContext { tracks, relay, generation, age }));
                let (reply, result) = oneshot::channel();
                let (peer, room, state) = (ours, self.state.key, state.to_vec());
                let import = MediaCommand::ImportPeer { peer, room, state, context, reply };
                commands.entry(worker).or_default().push(import);
                results.push((sid.clone(), result));
                peers.push(ImportingPeer { theirs, ours, worker, is_relayed });
            }
            importing.push(ImportingSession { sid, open_channels, peers, is_rescued: age.is_some() });
        }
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
        let mut imported = Vec::new();
        for session in importing {
            if failed.contains(&session.sid) {
                self.close_peers(from, &session);
            } else {
                self.session_imported(&session);
                imported.push(session.sid);
            }
        }
        self.deliver_in_flight(&imported, late);
        imported
    }

    fn session_imported(&mut self, session: &ImportingSession) {
        self.mark_connected(session);
        if session.is_rescued {
            // The lost host may have sent updates that the client never received.
            for message in self.state.resume_updates(&session.sid) {
                self.state.to(&session.sid, ToParticipant::Signal(message));
            }
        }
        self.report_import(session, true);
    }

    fn close_peers(&self, from: &MemberId, session: &ImportingSession) {
        for peer in &session.peers {
            if peer.is_relayed {
                self.context.datagram_relays.remove_peer(from, peer.theirs);
            }
            // An overloaded worker ends the peer when its consent expires (RFC 7675).
            let _ = self.context.send(peer.worker, MediaCommand::ClosePeer { peer: peer.ours });
        }
        self.report_import(session, false);
    }

    fn report_import(&self, session: &ImportingSession, is_complete: bool) {
        if let Some(present) = self.participants.get(&session.sid) {
            let is_rescued = session.is_rescued;
            // The participant may have ended.
            let _ = present.actor.cast(ParticipantMessage::ImportFinished { is_complete, is_rescued });
        }
    }

    /// Maps the source's track keys to this room's keys: by sid for announced tracks, to new keys for the others.
    fn track_keys(
        &self,
        tracks: &BTreeMap<String, TrackKey>,
        sessions: &[SessionTransfer],
    ) -> BTreeMap<TrackKey, TrackKey> {
        let announced = self.state.members.values().flat_map(|member| &member.tracks);
        let here: BTreeMap<&String, TrackKey> = announced.map(|(sid, track)| (sid, track.facts.key)).collect();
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

    #[expect(clippy::needless_pass_by_ref_mut, reason = "a context room does not cross threads while it waits")]
    async fn import_session(
        &mut self,
        session: SessionTransfer,
        keys: &Arc<BTreeMap<TrackKey, TrackKey>>,
    ) -> Option<Vec<ImportedPeer>> {
        // A client that has resumed has new peers.
        self.state.members.get(&session.sid).filter(|member| member.awaits_resume)?;
        let present = self.participants.get(&session.sid)?;
        let (session, tracks) = (Box::new(session), Arc::clone(keys));
        let message = |reply| ParticipantMessage::ImportSession { session, tracks, reply };
        ask_within(&present.actor, PACK_TIMEOUT, message).await.flatten()
    }

    fn mark_connected(&mut self, session: &ImportingSession) {
        let Some(member) = self.state.members.get_mut(&session.sid) else { return };
        (member.awaits_resume, member.websocket_closed) = (false, false);
        let channels = session.open_channels.iter().filter_map(|index| CHANNELS.get(usize::from(*index)));
        member.open = channels.copied().collect();
        self.state.schedule_speaker_resync(&session.sid, clock::now());
    }

    /// Delivers messages that were in flight during the migration. Clients drop duplicates by their sequence numbers.
    fn deliver_in_flight(&mut self, imported: &[String], late: Vec<LateMessage>) {
        let now = clock::now();
        let since_ms = self.state.calendar.unix_ms(now).saturating_sub(millis(IN_FLIGHT_REPLAY_AGE));
        for sid in imported {
            // Messages of the server have no sequence number. The client lacks those that were sent here before its import.
            let restored_at = self.state.members.get_mut(sid).and_then(|member| member.restored_at.take());
            let restored_ms = restored_at.map_or(i64::MAX, |at| self.state.calendar.unix_ms(at));
            self.state
                .replay(sid, |message| message.at_ms >= if message.sequence > 0 { since_ms } else { restored_ms });
        }
        for LateMessage { sid, channel, payload } in late {
            if let Some(channel) = CHANNELS.get(usize::from(channel)) {
                self.state.data_from(&sid, *channel, &payload.bytes(), now);
            }
        }
    }

    /// Attaches the client's WebSocket, which ends at node `signal_node`, to a session that migrated here.
    pub(crate) async fn attach_websocket(&mut self, sid: &str, ticket: u64, signal_node: NodeId) -> Option<Session> {
        let present = self.participants.get_mut(sid)?;
        let (output, responses) = mpsc::channel(SESSION_RESPONSES_MAX);
        let websocket = self.context.numbers.next();
        let message = |reply| ParticipantMessage::AttachWebSocket { websocket, output, ticket, reply };
        let is_attached = ask_within(&present.actor, PACK_TIMEOUT, message).await.unwrap_or(false);
        if !is_attached {
            return None;
        }
        present.signal_node = signal_node.clone();
        let actor = present.actor.clone();
        self.state.set_signal_node(sid, signal_node, websocket);
        // A [`Session`] needs a first message; this one is not sent to the client.
        let first = signal::response(signal::Message::Pong(0));
        Some(Session { first, requests: SessionInput::new(actor, websocket), responses })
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
