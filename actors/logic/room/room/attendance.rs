//! Attendance of participants for the room's report. It is part of the room document, so that a room that changes its
//! host still has one report. Joins, leaves and new tracks are recorded at once, durations every ten seconds.

use crate::room::RoomState;
use serde_json::json;
use starling_actor_types::report::Report;
use starling_meeting::application_rooms::id_of_room;
use starling_meeting::method::AttendanceMethod;
use starling_meeting::{Caller, Reply};
use starling_protocol::livekit as lk;
use std::time::Instant;

impl RoomState {
    /// The report up to now, and the identities of the participants who are in the room.
    pub(super) fn attendance_state(&mut self, caller: &Caller, method: AttendanceMethod, now: Instant) -> Reply {
        let mut report = match method {
            AttendanceMethod::State => self.report(now),
            AttendanceMethod::Recorded => Some(self.recorded_report()),
        };
        // Only nodes, which have no identity, receive the accounts.
        if let Some(report) = &mut report
            && !caller.identity.is_empty()
        {
            report.participants.iter_mut().for_each(|attendance| attendance.account.clear());
        }
        let present = self.members.everybody().filter(|member| !member.waits).map(|member| &member.info.identity);
        Reply::json(&json!({ "report": report, "present": present.collect::<Vec<_>>() }))
    }

    /// The report of an ended room; `None` if nobody joined.
    pub(crate) fn report(&mut self, now: Instant) -> Option<Report> {
        self.record_attendances(now, true);
        Some(self.recorded_report()).filter(|report| !report.participants.is_empty())
    }

    /// The room, if this part decides for it, and its report as last recorded.
    #[must_use]
    pub fn report_so_far(&self) -> (Option<lk::Room>, Report) {
        (self.part.decides().then(|| self.info()), self.with_content(self.recorded_report()))
    }

    pub(super) fn with_content(&self, report: Report) -> Report {
        let mut content = self.meeting.kept_content();
        // Only the player of its recording shows the content of an application's meeting, and it offers no files.
        if let Some(content) = &mut content
            && id_of_room(&report.room).is_some()
        {
            content.keep_only_text();
        }
        Report { content, ..report }
    }

    fn recorded_report(&self) -> Report {
        let participants = self.attendances.participants();
        let started_ms = self.room.creation_time_ms;
        Report {
            sid: self.room.sid.clone(),
            room: self.room.public_name().into(),
            started_ms,
            ended_ms: participants.values().map(|attendance| attendance.left_ms).max().unwrap_or(started_ms),
            participants: participants.values().cloned().collect(),
            connections: Vec::new(),
            content: None,
        }
    }

    /// Counts the time of the participants that may have changed or are due; with `all`, of everybody.
    pub(super) fn record_attendances(&mut self, now: Instant, all: bool) {
        let mut sids = self.members.take_touched();
        self.part.touch(&sids);
        sids.append(&mut self.speakers.take_changed());
        if self.part.decides() {
            self.attendances.record(sids, &self.members, &self.speakers, now, self.calendar.unix_ms(now), all);
        }
    }
}
