//! Connects the members with the count of those who come back after a change of host.

use crate::effect::RoomEffect;
use crate::room::RoomState;
use crate::subjects::recovery::{Recovery, RecoveryCause, Way};
use starling_placement::Epoch;
use starling_protocol::livekit::participant_info::State;
use std::time::Instant;

impl RoomState {
    /// Counts how the participants of a room that has just started come back, for [`RoomEffect::Recovered`]. Their interruption
    /// is measured from `began`.
    pub fn track_recovery(&mut self, cause: RecoveryCause, epoch: &Epoch, began: Instant) {
        let mut recovery = Recovery::new(cause, epoch.counter, began);
        for member in self.members.everybody().filter(|member| member.awaits_resume()) {
            recovery.expect(&member.info.identity, member.info.state() == State::Active);
        }
        self.recovery = Some(recovery);
    }

    /// Passes the recovery an event of a member.
    fn note_for_recovery(&mut self, sid: &str, note: impl FnOnce(&mut Recovery, &str)) {
        if let Some(recovery) = &mut self.recovery
            && let Some(member) = self.members.get(sid)
        {
            note(recovery, &member.info.identity);
        }
    }

    pub(super) fn note_rebuilt(&mut self, sid: &str) {
        self.note_for_recovery(sid, |recovery, identity| recovery.expect(identity, true));
    }

    pub(super) fn note_return(&mut self, sid: &str, way: Way, now: Instant) {
        self.note_for_recovery(sid, |recovery, identity| recovery.session_opened(identity, way, now));
    }

    pub(super) fn note_media(&mut self, sid: &str, now: Instant) {
        self.note_for_recovery(sid, |recovery, identity| recovery.media_arrived(identity, now));
    }

    pub(super) fn end_complete_recovery(&mut self, now: Instant) {
        if self.recovery.as_ref().is_some_and(|recovery| recovery.is_complete(now)) {
            self.end_recovery(now);
        }
    }

    /// Reports the count so far.
    pub(crate) fn end_recovery(&mut self, now: Instant) {
        let report = self.recovery.take().and_then(|recovery| recovery.finish(now));
        self.effects.extend(report.map(RoomEffect::Recovered));
    }
}
