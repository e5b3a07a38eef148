//! Source of a migration, room actor: pauses participants, then exports their sessions and transfers them to the target. Steps
//! 2 and 5 to 7 of the list in `mod.rs`; the steps between them are in `actors/logic/room/host/stage.rs`.

use crate::continuity::migration::wire::{
    AWAIT_ROOM_TIMEOUT, AwaitRoom, ImportSessions, SessionTransfer, TRANSFER_TIMEOUT, TransferBatch,
};
use crate::continuity::{checkpoint, migration};
use crate::participant::message::ParticipantMessage;
use crate::room::message::{MigrationStep, RoomMessage};
use crate::room::state::RunningRoom;
use crate::session::Successor;
use futures_util::future::join_all;
use starling_cluster::member::MemberId;
use starling_media::command::MediaCommand;
use starling_media::id::PeerId;
use starling_placement::Epoch;
use starling_room_logic::continuity::wire::LateMessage;
use starling_room_logic::{RevokeOutcome, RoomInput};
use starling_runtime::calls::ask_within;
use starling_runtime::clock;
use starling_runtime::node_calls::call_node;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// Bytes of sessions in one batch. The session that would exceed it begins the next batch. It is half of the largest message,
/// because the size of a session is only estimated.
pub(crate) const TRANSFER_BATCH_BYTES_MAX: usize = starling_cluster::limits::BODY_BYTES_MAX / 2;
/// Timeout for participants to pause their clients' requests. Then the room freezes without waiting for the others.
pub(crate) const PAUSE_TIMEOUT: Duration = Duration::from_millis(50);
/// Timeout for a participant to pack or import its session, or to attach a WebSocket. Otherwise its client resumes.
pub(crate) const PACK_TIMEOUT: Duration = Duration::from_millis(500);
/// Timeout for the workers to export peers and deliver all earlier events, and to import peers. Otherwise their clients resume.
pub(crate) const EXPORT_TIMEOUT: Duration = Duration::from_millis(1_000);

/// Sessions that are exported and not yet transferred.
#[derive(Debug)]
pub(crate) struct OutgoingMigration {
    sessions: Vec<SessionTransfer>,
    /// Number of workers that have not reached their export barrier. Earlier events of their peers may still arrive.
    open_barriers: usize,
    /// The exported states of the peers; `None` until the export is done.
    states: Option<BTreeMap<PeerId, Vec<u8>>>,
    /// From this time on this host sends nothing to these clients.
    exporting_since: Instant,
}

impl RunningRoom {
    /// Step 2: asks all participants to queue their clients' requests. Changes from earlier requests reach the room before
    /// [`RoomInput::Freeze`].
    pub(crate) fn pause_participants(&self, to: MemberId, epoch: Epoch) {
        let actors: Vec<_> = self.participants.values().cloned().collect();
        let myself = self.myself.clone();
        tokio::spawn(async move {
            let asked = actors
                .iter()
                .map(|actor| ask_within(actor, PAUSE_TIMEOUT, |reply| ParticipantMessage::PauseRequests { reply }));
            // A participant that does not answer within `PAUSE_TIMEOUT` does not delay the others.
            join_all(asked).await;
            // The room may have ended.
            let _ = myself.cast(RoomMessage::Input(RoomInput::Freeze { to, epoch }));
        });
    }

    /// Step 5: asks the target whether it runs the room, and ends the standby's right to use checkpoints of the connections.
    pub(crate) fn ask_target(&mut self, winner: MemberId, epoch: Epoch) {
        if !self.context.config.handover {
            return self.depart(BTreeSet::new());
        }

        let cluster = Arc::clone(&self.context.cluster);
        let myself = self.myself.clone();
        let room = self.name();
        let context = Arc::clone(&self.context);
        let term = self.connections.fencing.unrevoked().cloned();
        let is_lost = self.connections.fencing.is_lost();

        tokio::spawn(async move {
            let is_fencing_over = async {
                match &term {
                    // The target uses all indices of the connections, so the standby must not use any of them.
                    Some(term) => checkpoint::revoke(&context, room.clone(), term).await == RevokeOutcome::Revoked,
                    None => !is_lost,
                }
            };

            let is_room_running = async {
                let request = AwaitRoom { room: room.clone(), epoch };
                call_node(&*cluster, &winner, &request, AWAIT_ROOM_TIMEOUT).await.unwrap_or_else(|error| {
                    tracing::info!(%room, %winner, %error, "room migrates without its connections, clients resume");
                    false
                })
            };

            let (is_fencing_over, is_room_running) = tokio::join!(is_fencing_over, is_room_running);
            let _ =
                myself.cast(RoomMessage::Migration(MigrationStep::TargetAnswered(is_room_running && is_fencing_over)));
        });
    }

    /// Continues the migration with the result of an earlier step.
    pub(crate) async fn migration_step(&mut self, step: MigrationStep) {
        if self.core.leaving_for().is_none() {
            return;
        }

        match step {
            MigrationStep::TargetAnswered(true) => {
                self.end_checkpoints();
                self.export_sessions().await;
            }
            MigrationStep::TargetAnswered(false) => self.depart(BTreeSet::new()),
            step => {
                match (step, &mut self.outgoing) {
                    (MigrationStep::Exported(states), Some(outgoing)) => outgoing.states = Some(states),
                    (MigrationStep::ExportBarrier, Some(outgoing)) => {
                        outgoing.open_barriers = outgoing.open_barriers.saturating_sub(1)
                    }
                    (MigrationStep::TimedOut, Some(outgoing)) => {
                        outgoing.open_barriers = 0;
                        outgoing.states.get_or_insert_default();
                    }
                    _ => {}
                }

                self.transfer_if_exported().await;
            }
        }
    }

    /// Step 6: participants pack their sessions, then the workers export all peers in one batch.
    async fn export_sessions(&mut self) {
        let asked = self.participants.iter().map(|(sid, actor)| async move {
            let packed = ask_within(actor, PACK_TIMEOUT, |reply| ParticipantMessage::PackSession { reply }).await;
            (sid.clone(), packed)
        });

        let mut sessions = Vec::new();
        for (sid, packed) in join_all(asked).await {
            let Some(mut session) = packed.flatten() else { continue };
            session.open_channels = self.core.room().open_channels(&sid);
            sessions.push(*session);
        }

        if sessions.is_empty() {
            return self.depart(BTreeSet::new());
        }

        let mut by_worker: BTreeMap<usize, Vec<PeerId>> = BTreeMap::new();
        for peer in sessions.iter().flat_map(SessionTransfer::peers) {
            if let Some(entry) = self.context.peers.get(&peer.peer) {
                by_worker.entry(entry.worker).or_default().push(peer.peer);
            }
        }

        let open_barriers = by_worker.len();
        let mut exports = Vec::new();
        for (worker, peers) in by_worker {
            let mut commands = Vec::new();
            for peer in peers {
                let (reply, state) = oneshot::channel();
                commands.push(MediaCommand::ExportPeer { peer, reply });
                exports.push((peer, state));
            }
            // If an overloaded worker refuses the batch, its clients resume.
            let _ = self.context.send(worker, MediaCommand::Batch(commands));
            let _ = self.context.send(worker, MediaCommand::Barrier { room: self.key() });
        }

        self.input(RoomInput::Exporting);
        self.outgoing =
            Some(OutgoingMigration { sessions, open_barriers, states: None, exporting_since: clock::now() });

        let myself = self.myself.clone();
        let late = self.myself.clone();
        tokio::spawn(async move {
            let states = exports.into_iter().map(|(peer, state)| async move { Some((peer, state.await.ok()??)) });
            let states = join_all(states).await.into_iter().flatten().collect();
            let _ = myself.cast(RoomMessage::Migration(MigrationStep::Exported(states)));
        });

        tokio::spawn(async move {
            tokio::time::sleep(EXPORT_TIMEOUT).await;
            let _ = late.cast(RoomMessage::Migration(MigrationStep::TimedOut));
        });
    }

    async fn transfer_if_exported(&mut self) {
        let is_ready = |outgoing: &mut OutgoingMigration| outgoing.open_barriers == 0 && outgoing.states.is_some();
        let Some(outgoing) = self.outgoing.take_if(is_ready) else { return };
        let transferred = self.transfer_sessions(outgoing).await;
        self.depart(transferred);
    }

    fn depart(&mut self, transferred: BTreeSet<String>) {
        self.input(RoomInput::Depart { transferred });
    }

    /// Step 7: transfers the sessions to the target. Returns the sids of all packed sessions: their clients are notified here.
    async fn transfer_sessions(&mut self, outgoing: OutgoingMigration) -> BTreeSet<String> {
        let OutgoingMigration { sessions, states, exporting_since, .. } = outgoing;
        let mut states = states.unwrap_or_default();
        let late = self.core.late_data();
        let Some((winner, epoch)) = self.core.leaving_for() else { return BTreeSet::new() };

        let mut exported = Vec::new();
        let mut packed = BTreeSet::new();
        for mut session in sessions {
            packed.insert(session.sid.clone());
            let is_complete = session.peers_mut().all(|peer| match states.remove(&peer.peer) {
                Some(state) => {
                    peer.state = state.into();
                    true
                }
                None => false,
            });
            exported.extend(is_complete.then_some(session));
        }

        let worker = |peer: PeerId| self.context.peers.get(&peer).map_or(self.worker, |entry| entry.worker);
        let connected = |session: &SessionTransfer| -> Vec<_> {
            session.peers().filter(|peer| peer.connected).map(|peer| (peer.peer, worker(peer.peer))).collect()
        };
        let (fixed, following): (Vec<_>, Vec<_>) = exported.iter().partition(|session| session.has_fixed_address);

        // Relays begin before the transfer, because clients may send to the target before the target answers.
        migration::relay_to(
            &self.context,
            &winner,
            &following.into_iter().flat_map(connected).collect::<Vec<_>>(),
            false,
        );

        fixed.into_iter().for_each(|session| migration::relay_to(&self.context, &winner, &connected(session), true));
        let mut imported = BTreeSet::new();
        for batch in self.batches(exported, late) {
            let room = self.name();
            let has_late_data = !batch.late.is_empty();
            let request = ImportSessions { room: room.clone(), epoch: epoch.clone(), batch: Box::new(batch) };

            // After a refusal, or without an answer, the messages stay queued and follow when the room departs.
            match call_node(&*self.context.cluster, &winner, &request, TRANSFER_TIMEOUT).await {
                Ok(None) => {}
                Ok(Some(sids)) => {
                    imported.extend(sids);
                    if has_late_data {
                        self.core.take_late_data();
                    }
                }
                Err(error) => tracing::warn!(%room, %winner, %error, "sessions not transferred, their clients resume"),
            }
        }

        imported.retain(|sid| packed.contains(sid));
        self.context.datagram_relays.record_departed(&imported);
        for sid in &packed {
            let successor = imported.contains(sid).then(|| {
                let room = self.name();
                let sid = sid.clone();
                Box::new(Successor { host: winner.clone(), room, sid, ticket: 0, taken: 0 })
            });
            self.send_to(sid, ParticipantMessage::MigrationFinished { successor });
        }

        tracing::info!(
            room = %self.entry.name, %winner, handed = imported.len(), packed = packed.len(),
            participants = self.participants.len(), within = ?clock::now().saturating_duration_since(exporting_since),
            "room migrated with its connections"
        );

        packed
    }

    /// Splits sessions into batches that fit into a message. Late data goes into the last batch, when all sessions are there.
    fn batches(&self, sessions: Vec<SessionTransfer>, late: Vec<LateMessage>) -> Vec<TransferBatch> {
        let tracks = self.core.room().track_keys();
        let mut batches = vec![TransferBatch { tracks: tracks.clone(), ..TransferBatch::default() }];
        let mut bytes = 0;
        for session in sessions {
            bytes += session.estimated_bytes();
            if bytes > TRANSFER_BATCH_BYTES_MAX {
                bytes = session.estimated_bytes();
                batches.push(TransferBatch { tracks: tracks.clone(), ..TransferBatch::default() });
            }
            if let Some(batch) = batches.last_mut() {
                batch.sessions.push(session);
            }
        }

        if let Some(batch) = batches.last_mut() {
            batch.late = late;
        }
        batches
    }
}
