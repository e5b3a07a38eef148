//! Checkpoints of a room's sessions at its standby. They allow the standby to continue the connections when this host
//! fails.

use crate::continuity::awaited_connections::AwaitedConnections;
use crate::continuity::checkpoint;
use crate::continuity::checkpoint::serve::Claim;
use crate::continuity::checkpoint::wire::{Cast, SessionCheckpoint};
use crate::continuity::migration::migrate_out::PACK_TIMEOUT;
use crate::local_rooms::LocalRooms;
use crate::participant::message::ParticipantMessage;
use crate::room::message::{CheckpointStep, RoomMessage};
use crate::room::state::RunningRoom;
use crate::session::{Successor, SuccessorAnswer};
use futures_util::future::join_all;
use starling_cluster::View;
use starling_placement::witness;
use starling_room_logic::{Fencing, FencingEffect};
use starling_runtime::calls::ask_within;
use starling_runtime::calls::respond;
use starling_runtime::clock;
use starling_runtime::encoding::encode;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Time for a room to move to the node that took over its connections. After it, clients resume here with new
/// connections.
pub(crate) const TAKEOVER_GRACE: Duration = Duration::from_secs(10);

/// Checkpoints of the room's connections, and connections taken over from the previous host.
#[derive(Debug, Default)]
pub(crate) struct Connections {
    pub fencing: Fencing,
    /// Whether the claim for the previous host's connections is pending.
    pub is_claiming: bool,
    /// The standby has taken over the connections. The room should move there by this time.
    must_move_by: Option<Instant>,
    /// Placement has confirmed this host since the present fencing term began, so the room will not follow its connections.
    is_confirmed: bool,
}

impl Connections {
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        [self.fencing.next_deadline(), self.must_move_by].into_iter().flatten().min()
    }
}

impl LocalRooms {
    /// Has the clients of all rooms resume, because other nodes may have taken over their connections.
    pub fn replace_all_connections(&self) {
        for participant in &self.participants {
            let _ = participant.actor.cast(ParticipantMessage::ReplaceConnections { all: true });
        }
    }
}

impl RunningRoom {
    /// Updates standby and witness after a change of the cluster.
    pub(crate) fn update_fencing_nodes(&mut self, view: &View, now: Instant) {
        if !(self.context.config.handover && self.context.config.takeover && self.core.is_serving())
            || self.core.room().is_retired()
        {
            return;
        }

        let standby = self.core.standby().filter(|standby| view.alive(standby).is_some()).cloned();
        let wanted = standby.and_then(|standby| {
            let witness = witness(view, &self.entry.name, [&self.context.me, &standby])?;
            Some((standby, witness))
        });
        let effect = self.connections.fencing.set_candidates(wanted, self.context.numbers.next(), now);

        self.apply_fencing(effect);
    }

    fn apply_fencing(&mut self, effect: Option<FencingEffect>) {
        match effect {
            None => {}
            Some(FencingEffect::Begin(term)) => {
                self.connections.is_confirmed = false;
                self.set_checkpoint_term(Some(term.number));
            }
            Some(FencingEffect::Revoke(term)) => {
                let context = Arc::clone(&self.context);
                let room = self.name();
                let myself = self.myself.clone();
                tokio::spawn(async move {
                    let outcome = checkpoint::revoke(&context, room, &term).await;
                    let _ = myself
                        .cast(RoomMessage::Checkpoint(CheckpointStep::RevokeFinished { term: term.number, outcome }));
                });
            }
            Some(FencingEffect::Revoked) => {
                self.set_checkpoint_term(None);
                let next = self.connections.fencing.begin(self.context.numbers.next());
                self.apply_fencing(next);
            }
            Some(FencingEffect::TakenOver) => {
                tracing::info!(room = %self.entry.name, "another node has taken over the connections");
                let grace = if self.connections.is_confirmed { Duration::ZERO } else { TAKEOVER_GRACE };
                self.connections.must_move_by = Some(clock::now() + grace);
                self.replace_connections(false);
            }
        }
    }

    /// The room stays here under a new epoch, usually after a conflict. The other host may have claimed the connections, and
    /// clients that have switched to it hear nothing until they resume. The end of the fencing term shows whether it has.
    pub(crate) fn host_confirmed(&mut self) {
        self.connections.is_confirmed = true;
        self.connections.must_move_by = self.connections.must_move_by.map(|_| clock::now());

        if let Some(term) = self.connections.fencing.active() {
            self.renew_term(term.number);
        }
    }

    fn set_checkpoint_term(&self, term: Option<u64>) {
        self.send_to_all(|| ParticipantMessage::SetCheckpointTerm { term });
    }

    /// Ends all checkpoints. The room migrates with the connections themselves.
    pub(crate) fn end_checkpoints(&mut self) {
        self.connections.fencing = Fencing::default();
        self.set_checkpoint_term(None);
    }

    /// Deletes the checkpoint, with its keys, of a participant that left.
    pub(crate) fn forget_checkpoint(&self, sid: &str) {
        if let Some(term) = self.connections.fencing.active() {
            let room = self.name();
            let sid = sid.to_owned();
            // If this message is lost, the standby deletes the checkpoint together with the room's.
            let _ = checkpoint::send(&self.context, &term.standby, &Cast::Forget { room, term: term.number, sid });
        }
    }

    pub(crate) fn checkpoints_due(&mut self, now: Instant) {
        let effect = self.connections.fencing.tick(now);
        self.apply_fencing(effect);
        if self.connections.must_move_by.take_if(|at| *at <= now).is_some() && self.core.is_serving() {
            tracing::info!(room = %self.entry.name, "another node has the connections but not the room: clients get new connections");
            self.replace_connections(true);
            self.connections.fencing = Fencing::default();
            let view = Arc::clone(&self.context.cluster.view().borrow());
            self.update_fencing_nodes(&view, now);
        }
    }

    /// Replaces connections that another node may use now. Disconnected clients get new ones when they resume. With `all`,
    /// connected clients have to resume as well; without it, their connections continue within the reserved SRTP indices.
    fn replace_connections(&self, all: bool) {
        self.send_to_all(|| ParticipantMessage::ReplaceConnections { all });
    }

    /// Asks whether the connections of the failed previous host continue on this node.
    pub(crate) fn claim_connections(&mut self, claim: Claim) {
        self.connections.is_claiming = true;
        let context = Arc::clone(&self.context);
        let room = self.name();
        let myself = self.myself.clone();
        tokio::spawn(async move {
            let claimed =
                checkpoint::claim(&context, &room, claim).await.map(|(host, handed)| (host, Box::new(handed)));
            let _ = myself.cast(RoomMessage::Checkpoint(match claim {
                Claim::IfHostEnded => CheckpointStep::Claimed(claimed),
                Claim::EvenIfSilent => CheckpointStep::ClaimedFromSilentHost(claimed),
            }));
        });
    }

    pub(crate) async fn checkpoint_step(&mut self, step: CheckpointStep) {
        match step {
            CheckpointStep::Packed { term, serial, checkpoint } => self.send_checkpoint(term, serial, *checkpoint),
            CheckpointStep::Stored { term, sid, serial, candidates } => {
                if self.connections.fencing.active().is_some_and(|standing| standing.number == term) {
                    self.send_to(&sid, ParticipantMessage::CheckpointStored { serial, candidates });
                }
            }
            CheckpointStep::RevokeFinished { term, outcome } => {
                let effect = self.connections.fencing.revoke_finished(term, outcome);
                self.apply_fencing(effect);
            }
            CheckpointStep::Claimed(claimed) => {
                self.connections.is_claiming = false;
                if let Some((host, handed)) = claimed {
                    let room = self.name();
                    let sessions = handed.sessions.len();
                    let taken = self.import_sessions(&host, *handed).await.map_or(0, |sids| sids.len());
                    metrics::counter!("starling_spares_used_total").increment(taken as u64);
                    tracing::info!(%room, %host, sessions, taken, "connections of a failed host continue here");
                } else {
                    self.awaited = AwaitedConnections::unclaimed(clock::now());
                }
            }
            CheckpointStep::ClaimedFromSilentHost(claimed) => {
                self.connections.is_claiming = false;
                if let Some((host, batch)) = claimed {
                    self.awaited = AwaitedConnections::Claimed { host, batch, at: clock::now() };
                }
            }
            CheckpointStep::Refused { term } => self.renew_term(term),
            CheckpointStep::Successor { sid, reply } => respond(reply, self.successor(sid).await),
        }
    }

    /// Revokes a term that the standby may have claimed while this host was silent, and begins the next one. Without acknowledged checkpoints, the connections
    /// would stop at the end of their reserved indices.
    fn renew_term(&mut self, term: u64) {
        if self.connections.fencing.active().is_some_and(|standing| standing.number == term) {
            let effect = self.connections.fencing.set_candidates(None, self.context.numbers.next(), clock::now());
            self.apply_fencing(effect);
            let view = Arc::clone(&self.context.cluster.view().borrow());
            self.update_fencing_nodes(&view, clock::now());
        }
    }

    /// Sends a checkpoint to the standby. One that was packed under an earlier fencing term is dropped: this host uses
    /// its SRTP indices again.
    fn send_checkpoint(&self, term: u64, serial: u64, mut checkpoint: SessionCheckpoint) {
        let sid = checkpoint.session.sid.clone();
        let standing = self.connections.fencing.active().filter(|standing| standing.number == term);
        let Some(term) = standing else { return };
        if !self.participants.contains_key(&sid) {
            return;
        }

        let room = self.name();
        let standby = term.standby.clone();
        checkpoint.session.open_channels = self.core.room().open_channels(&sid);

        let ice = checkpoint.session.peers().map(|peer| peer.local.ice.clone()).collect();
        let Ok(checkpoint) = encode(&checkpoint) else { return };
        let keep = Cast::Store { room, term: term.clone(), sid, serial, checkpoint: checkpoint.into(), ice };
        if let Ok(bytes) = checkpoint::send(&self.context, &standby, &keep) {
            metrics::counter!("starling_spares_sent_total").increment(1);
            metrics::counter!("starling_spares_sent_bytes_total").increment(bytes as u64);
        }
    }

    async fn successor(&mut self, sid: String) -> SuccessorAnswer {
        if self.connections.is_claiming {
            return SuccessorAnswer::Wait;
        }
        let successor = self.successors(vec![sid]).await.pop();
        successor.map_or(SuccessorAnswer::Nowhere, |successor| SuccessorAnswer::Here(Box::new(successor)))
    }

    /// Those of the sessions that wait for their WebSockets.
    #[expect(clippy::needless_pass_by_ref_mut, reason = "a shared reference to the room is not Send")]
    pub(crate) async fn successors(&mut self, sids: Vec<String>) -> Vec<Successor> {
        let mut asked = Vec::new();
        for sid in sids {
            let Some(actor) = self.participants.get(&sid).cloned() else { continue };
            let host = self.context.me.clone();
            let room = self.name();
            asked.push(async move {
                let (ticket, taken) =
                    ask_within(&actor, PACK_TIMEOUT, |reply| ParticipantMessage::Ticket { reply }).await??;
                Some(Successor { host, room, sid, ticket, taken })
            });
        }

        join_all(asked).await.into_iter().flatten().collect()
    }
}
