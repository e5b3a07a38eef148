//! Members that leave, and the end of the room.

use crate::effect::RoomEffect;
use crate::endpoint::message::ToEndpoint;
use crate::room::RoomState;
use crate::state::updates::Update;
use crate::subrooms::state::EMPTY_SUBROOM_KEPT;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::livekit::participant_info::State;
use starling_protocol::token::Claims;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

impl RoomState {
    /// Disconnects a participant with a reason and informs the others.
    pub(crate) fn disconnect(&mut self, sid: &str, reason: DisconnectReason, action: Action, now: Instant) {
        self.to(sid, ToEndpoint::Leave { reason, action });
        self.remove(sid, reason, now);
    }

    /// Asks the clients to resume at the room's next host, except those of these sessions. The room stays open until they have left.
    pub(crate) fn resume_elsewhere(&mut self, reason: DisconnectReason, except: &BTreeSet<String>) {
        for sid in self.members.select(|member| !except.contains(&member.info.sid)) {
            self.to(&sid, ToEndpoint::ResumeElsewhere { reason });
        }
    }

    /// Closes the room.
    pub(crate) fn close(&mut self, reason: DisconnectReason, action: Action, now: Instant) {
        if reason == DisconnectReason::RoomDeleted {
            self.meeting.end();
            self.apply_meeting_effects(now);
        }
        self.terminate_jobs();
        let sids: Vec<String> = self.members.everybody().map(|member| member.info.sid.clone()).collect();
        for sid in &sids {
            self.flush_reorder_buffer(sid, now);
        }
        self.send_delayed_data();
        for sid in &self.members.sids() {
            self.to(sid, ToEndpoint::Leave { reason, action });
        }
        if self.root.is_some() {
            self.share_closing(reason, action);
        }
        // From here on participants receive nothing, so that each departure is not sent to all the others.
        self.closed = true;
        if self.retired {
            // The next host continues them.
            self.room.forwards.clear();
        }
        for sid in &sids {
            self.remove(sid, reason, now);
        }
        if self.subroom.is_some() {
            self.share_closing(reason, action);
        } else {
            self.report_finish(now);
        }
        self.closes_at = None;
        self.report_closed(now);
    }

    /// Ends the room at this host. A retired room leaves its report and its webhook events to the next one.
    pub(super) fn report_closed(&mut self, now: Instant) {
        let report = if self.retired { None } else { self.report(now) };
        self.effects.push_back(RoomEffect::Closed { is_elsewhere: self.retired, report });
    }

    pub(crate) fn remove(&mut self, sid: &str, reason: DisconnectReason, now: Instant) {
        self.flush_reorder_buffer(sid, now);
        let Some(member) = self.members.remove(sid) else { return };
        let info = member.info.clone();
        self.forwarding_ended(&member, reason);
        let home = member.remote().map(|remote| remote.home.as_str());
        if self.subroom.is_some() || !self.closed {
            self.share_departure(sid, home, reason);
        }
        if home.is_some() && self.root.is_some() {
            self.keep_omitted_values(&info, &Claims::default(), now);
        }
        if let Some(session) = member.session() {
            self.keep_omitted_values(&member.info, &session.record.claims, now);
            self.effects.push_back(RoomEffect::SessionEnded { sid: sid.into() });
        }
        // The same participant has joined again.
        if reason != DisconnectReason::DuplicateIdentity && self.subroom.is_none() {
            let is_removed = reason == DisconnectReason::ParticipantRemoved;
            self.meeting.leave(&info.identity, is_removed, self.calendar.unix_ms(now));
            self.apply_meeting_effects(now);
        }
        self.auto_egress.started.remove(sid);
        member.tracks().keys().for_each(|track_sid| self.drop_subscribers(track_sid));
        self.drop_data_subscribers(&info.data_tracks);
        self.expire_server_calls(now);
        self.remove_quality_requests(sid, now);
        self.forget_speaker(sid);
        let departed = departed(&info, reason);
        // Clients that saw a concealed participant on the former host must receive its end.
        if member.is_listed() || member.concealed {
            self.broadcast_participant(Update::of(&departed), departed.is_publisher, now);
        }
        self.count_participants(now);
        if home.is_none() {
            self.uncount(&member);
            self.report_departure(&info, departed, now);
        }
        self.update_closing_time(now);
        self.update_jobs_after_leave(&info, reason, now);
        if self.members.counts().participants == 0 && !self.is_large() {
            self.log.clear_messages();
        }
    }

    /// Starts the departure timeout when the last participant who keeps the room open has gone, and stops it when one is back.
    pub(crate) fn update_closing_time(&mut self, now: Instant) {
        let timeout = self.departure_timeout();
        self.closes_at = self.is_deserted().then(|| self.closes_at.unwrap_or(now + timeout));
    }

    pub(super) fn departure_timeout(&self) -> Duration {
        if self.subroom.is_some() {
            EMPTY_SUBROOM_KEPT
        } else {
            Duration::from_secs(self.room.settings.departure_timeout_s.into())
        }
    }

    /// Whether only agents and recorders are left; of a subroom, whether it has no session.
    pub(crate) fn is_deserted(&self) -> bool {
        let counts = self.members.counts();
        if self.subroom.is_some() { counts.sessions == 0 } else { counts.independent == 0 && !self.expects_members() }
    }
}

/// The last info of a participant who has left.
pub(super) fn departed(info: &lk::ParticipantInfo, reason: DisconnectReason) -> lk::ParticipantInfo {
    lk::ParticipantInfo {
        state: State::Disconnected as i32,
        disconnect_reason: reason as i32,
        version: info.version + 1,
        tracks: Vec::new(),
        data_tracks: Vec::new(),
        ..info.clone()
    }
}
