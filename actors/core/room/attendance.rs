//! Attendance of participants for the room's report. It is part of the room document, so that a room that changes its
//! host still has one report. Joins, leaves and new tracks are recorded at once, durations every ten seconds.

use crate::room::RoomState;
use serde_json::json;
use starling_actor_types::report::Report;
use starling_meeting::Reply;
use std::time::Instant;

/// Path of the request with which a host reads the attendance of a running room.
pub(super) const ATTENDANCE_STATE_PATH: &str = "attendance/state";

impl RoomState {
    /// The report up to now, and the identities of the participants who are in the room.
    pub(super) fn attendance_state(&mut self, now: Instant) -> Reply {
        let report = self.report(now);
        let present = self.members.everybody().filter(|member| !member.waits).map(|member| &member.info.identity);
        Reply::json(&json!({ "report": report, "present": present.collect::<Vec<_>>() }))
    }

    /// The report of an ended room; `None` if nobody joined.
    pub(crate) fn report(&mut self, now: Instant) -> Option<Report> {
        self.record_attendances(now, true);
        let participants = self.attendances.participants();
        let ended_ms = participants.values().map(|attendance| attendance.left_ms).max()?;
        Some(Report {
            sid: self.room.sid.clone(),
            room: self.room.name.clone(),
            started_ms: self.room.creation_time_ms,
            ended_ms,
            participants: participants.values().cloned().collect(),
        })
    }

    /// Counts the time of the participants that may have changed or are due; with `all`, of everybody.
    pub(super) fn record_attendances(&mut self, now: Instant, all: bool) {
        let mut sids = self.members.take_touched();
        if self.is_large() {
            self.sharing.touched.extend(sids.iter().cloned());
        }
        sids.append(&mut self.speakers.changed);
        // The root has the attendance of everybody.
        if self.subroom.is_some() {
            return;
        }
        self.attendances.record(sids, (&self.members, &self.speakers), (now, self.calendar.unix_ms(now)), all);
    }
}
