//! Checkpoints of a session for the room's standby, made again whenever the session has changed.

use crate::continuity::checkpoint::wire::SessionCheckpoint;
use crate::continuity::migration::migrate_out::EXPORT_TIMEOUT;
use crate::participant::actor::RunningParticipant;
use crate::room::message::{CheckpointStep, RoomMessage};
use starling_media::codec::Candidate;
use starling_media::command::MediaCommand;
use starling_media::id::PeerId;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// A checkpoint is made when nothing has been negotiated for this long.
pub(crate) const CHECKPOINT_DELAY: Duration = Duration::from_millis(300);
/// Least interval between two checkpoints, plus a second for each [`CHECKPOINT_BYTES_PER_SECOND`] of the last one.
pub(crate) const CHECKPOINT_INTERVAL_MIN: Duration = Duration::from_millis(500);
/// Bandwidth limit of one session's checkpoints.
pub(crate) const CHECKPOINT_BYTES_PER_SECOND: usize = 64 << 10;
/// Estimated bytes of a checkpoint for each track that the session sends or receives.
pub(crate) const CHECKPOINT_TRACK_BYTES: usize = 4 << 10;
/// Without an acknowledgement for this long, a new checkpoint is made. A late acknowledgement of the first is then ignored, so
/// no working link may take as long.
pub(crate) const CHECKPOINT_ACK_TIMEOUT: Duration = Duration::from_secs(5);

/// Schedule of a session's checkpoints. A state machine without I/O.
#[derive(Debug, Default)]
pub(crate) struct CheckpointSchedule {
    /// The fencing term for whose standby checkpoints are made.
    term: Option<u64>,
    /// Number of the last checkpoint. It comes from the node, so that it also rises for a session that is rebuilt with its sid.
    serial: u64,
    due_at: Option<Instant>,
    rests_until: Option<Instant>,
    /// Until when the last checkpoint may be acknowledged.
    ack_by: Option<Instant>,
    /// Number of negotiated descriptions when a checkpoint was last scheduled.
    negotiations: u32,
    /// The same at the last checkpoint that the standby has acknowledged.
    stored_negotiations: Option<u32>,
    /// The same at the checkpoint that waits for its acknowledgement.
    sent_negotiations: u32,
}

impl CheckpointSchedule {
    /// Sets the fencing term. `None`: no checkpoints are needed. Until the first one is stored, a failure of the host costs the
    /// client its connections.
    fn set_term(&mut self, term: Option<u64>, now: Instant) {
        self.term = term;
        self.ack_by = None;
        self.rests_until = None;
        self.due_at = term.map(|_| now);
    }

    /// The last checkpoint is outdated, or its reserved indices run out.
    pub(crate) fn mark_stale(&mut self, now: Instant) {
        self.due_at = self.term.map(|_| now + CHECKPOINT_DELAY);
    }

    /// Schedules a checkpoint if descriptions were negotiated since the last one.
    fn note_negotiations(&mut self, negotiations: u32, now: Instant) {
        if self.negotiations != negotiations {
            self.negotiations = negotiations;
            self.mark_stale(now);
        }
    }

    /// When to make the next checkpoint: once the last one is acknowledged, or counts as lost.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let due = self.due_at.or(self.ack_by)?;
        Some([self.rests_until, self.ack_by].into_iter().flatten().fold(due, Instant::max))
    }

    fn begin(&mut self, serial: u64, now: Instant) -> u64 {
        self.serial = serial;
        self.sent_negotiations = self.negotiations;
        self.due_at = None;
        self.ack_by = Some(now + CHECKPOINT_ACK_TIMEOUT);
        self.serial
    }

    /// Records the size of the last checkpoint.
    fn packed(&mut self, bytes: usize, now: Instant) {
        let seconds = bytes as f64 / CHECKPOINT_BYTES_PER_SECOND as f64;
        self.rests_until = Some(now + CHECKPOINT_INTERVAL_MIN + Duration::from_secs_f64(seconds));
    }

    /// The standby has stored this checkpoint. Returns whether it is the latest.
    fn stored(&mut self, serial: u64) -> bool {
        let is_last = self.ack_by.is_some() && self.serial == serial;
        if is_last {
            self.ack_by = None;
            self.stored_negotiations = Some(self.sent_negotiations);
        }
        is_last
    }

    /// Whether the standby has acknowledged a checkpoint after this number of descriptions.
    pub(crate) fn has_negotiations(&self, negotiations: u32) -> bool {
        self.stored_negotiations == Some(negotiations)
    }
}

impl RunningParticipant {
    /// Begins or ends the session's checkpoints. Without any, the peers may use all indices.
    pub(crate) fn set_checkpoint_term(&mut self, term: Option<u64>, now: Instant) {
        // Other clients get new connections after a host failure, with or without a checkpoint.
        let term = if self.state.has_movable_connections() { term } else { None };
        if term != self.checkpoints.term {
            self.state.forget_standby();
        }

        self.checkpoints.set_term(term, now);
        if term.is_none() {
            self.send_to_peers(|peer| MediaCommand::ClearReservation { peer });
        }
    }

    /// The peers may use the indices up to the latest checkpoint, and the client may check the standby's `candidates`.
    pub(crate) fn checkpoint_stored(&mut self, serial: u64, candidates: &[Candidate], now: Instant) {
        if self.checkpoints.stored(serial)
            && let Some(term) = self.checkpoints.term
        {
            self.send_to_peers(|peer| MediaCommand::ExtendReservation { peer });
            self.state.announce_standby(term, candidates, now);
        }
    }

    /// Makes a checkpoint if one is due. A session that cannot migrate at the moment is checked again later.
    pub(crate) fn pack_checkpoint(&mut self, now: Instant) {
        self.checkpoints.note_negotiations(self.state.negotiations, now);
        if self.migration.is_packed() || self.checkpoints.poll_timeout().is_none_or(|at| at > now) {
            return;
        }

        let mut session = match self.state.checkpoint() {
            Some(session) if self.held_commands.is_none() && !self.migration.awaits_client() => session,
            _ => {
                self.checkpoints.packed(0, now);
                return;
            }
        };

        let Some(term) = self.checkpoints.term else { return };
        let serial = self.checkpoints.begin(self.context.numbers.next(), now);
        let received = self.state.subscriptions.iter().map(|(sid, subscription)| (sid.clone(), subscription.facts.key));
        let own = self.state.tracks.iter().map(|(sid, track)| (sid.clone(), track.key));
        let tracks: BTreeMap<_, _> = received.chain(own).collect();

        let mut states = Vec::new();
        for peer in session.peers() {
            if self.state.takes_ice_control() {
                // Without this the client soon gives up checking the standby, until the next checkpoint.
                let _ = self.context.send(self.worker, MediaCommand::TakeIceControl { peer: peer.peer });
            }
            let (reply, state) = oneshot::channel();
            // An overloaded worker does not answer. Then a new checkpoint is made later.
            let _ = self.context.send(self.worker, MediaCommand::CheckpointPeer { peer: peer.peer, reply });
            states.push(state);
        }

        self.checkpoints.packed(CHECKPOINT_TRACK_BYTES * (1 + tracks.len()), now);
        let room = self.room.clone();
        tokio::spawn(async move {
            for (peer, state) in session.peers_mut().zip(states) {
                let Ok(Ok(Some(state))) = tokio::time::timeout(EXPORT_TIMEOUT, state).await else { return };
                peer.state = state.into();
            }
            let checkpoint = Box::new(SessionCheckpoint { session, tracks });
            // The room may have ended.
            let _ = room.cast(RoomMessage::Checkpoint(CheckpointStep::Packed { term, serial, checkpoint }));
        });
    }

    fn send_to_peers(&mut self, command: impl Fn(PeerId) -> MediaCommand) {
        for peer in self.state.peers() {
            self.command(command(peer));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::participant::checkpoint::*;

    #[test]
    fn a_checkpoint_follows_each_negotiation_and_the_last_acknowledgement() {
        let mut schedule = CheckpointSchedule::default();
        let now = starling_runtime::clock::now();
        schedule.note_negotiations(1, now);
        assert_eq!(schedule.poll_timeout(), None, "there is no fencing term");

        schedule.set_term(Some(1), now);
        assert_eq!(schedule.poll_timeout(), Some(now), "a new standby has no checkpoint yet");
        let first = schedule.begin(1, now);
        schedule.packed(CHECKPOINT_BYTES_PER_SECOND, now);

        assert_eq!(
            schedule.poll_timeout(),
            Some(now + CHECKPOINT_ACK_TIMEOUT),
            "the next checkpoint waits for the acknowledgement"
        );

        schedule.note_negotiations(2, now);
        assert_eq!(schedule.poll_timeout(), Some(now + CHECKPOINT_ACK_TIMEOUT));
        assert!(!schedule.stored(first + 1) && schedule.stored(first) && !schedule.stored(first));
        assert_eq!(schedule.poll_timeout(), Some(now + CHECKPOINT_INTERVAL_MIN + Duration::from_secs(1)));

        let second = schedule.begin(2, now);
        assert!(schedule.stored(second) && schedule.poll_timeout().is_none(), "the standby has the latest");
        schedule.set_term(None, now);
        schedule.mark_stale(now);
        assert_eq!(schedule.poll_timeout(), None);
    }
}
