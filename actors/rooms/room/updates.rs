//! Updates about participants. Changes of publishers are sent at once. In a large room, changes of other participants
//! are batched, because each would be a message to every client.

use crate::participant::ToParticipant;
use crate::room::state::RoomState;
use crate::signal;
use starling_protocol::livekit as lk;
use std::time::Instant;

/// Number of participants above which changes of those without tracks are batched.
pub(crate) const LARGE_ROOM_PARTICIPANTS: usize = 50;
/// Participants in a batch. A full batch is sent at once.
pub(crate) const UPDATE_BATCH_MAX: usize = 1_024;

impl RoomState {
    /// Sends the current info of a participant, with a higher version, to itself and, unless it is hidden, to the
    /// others.
    pub(crate) fn announce(&mut self, sid: &str, is_join: bool, now: Instant) {
        let Some(member) = self.members.get_mut(sid) else { return };
        self.changes.mark_session(sid);
        self.attendances.mark_stale();
        self.roster_changed = true;
        let had_tracks = !member.info.tracks.is_empty();
        if !is_join {
            member.info.version += 1;
        }
        member.info.tracks = member.tracks.values().map(|track| track.facts.info.clone()).collect();
        // As in LiveKit, a participant stays a publisher after its last track, until it loses the permission.
        member.info.is_publisher |= !member.tracks.is_empty();
        let info = member.info.clone();
        let visible = member.visible();
        if !is_join {
            self.to(sid, ToParticipant::Signal(signal::update(vec![info.clone()])));
        }
        if visible {
            let urgent = had_tracks || info.is_publisher;
            self.broadcast_participant(info, urgent, now);
        }
        self.update_forwards(sid);
    }

    /// Sends an update to the other participants, at once or with the next batch.
    pub(crate) fn broadcast_participant(&mut self, info: lk::ParticipantInfo, urgent: bool, now: Instant) {
        if !urgent && self.members.len() > LARGE_ROOM_PARTICIPANTS {
            self.updates.add(info, now);
            if self.updates.waiting.len() >= UPDATE_BATCH_MAX {
                self.send_batch();
            }
            return;
        }
        let mut infos = self.updates.take_earlier_sessions(&info);
        let sid = info.sid.clone();
        infos.push(info);
        self.broadcast(&signal::update(infos), Some(&sid));
    }

    /// Sends the batch if its time has come.
    pub(crate) fn send_due_batch(&mut self, now: Instant) {
        if self.updates.due.is_some_and(|at| at <= now) {
            self.send_batch();
        }
    }

    /// Sends the batch. Participants receive no updates about their own identity: their own changes were sent at once,
    /// and clients would mistake the end of an earlier session for their own.
    fn send_batch(&mut self) {
        self.updates.due = None;
        let infos = std::mem::take(&mut self.updates.waiting);
        let receivers: Vec<(String, String)> = self
            .members
            .iter()
            .filter(|(_, member)| !member.waits)
            .map(|(sid, member)| (sid.clone(), member.info.identity.clone()))
            .collect();
        for (sid, identity) in receivers {
            let others = infos.iter().filter(|info| info.identity != identity).cloned().collect();
            for message in signal::updates(others) {
                self.to(&sid, ToParticipant::Signal(message));
            }
        }
    }
}
