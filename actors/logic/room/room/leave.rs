//! Members that leave, and the end of the room.

use crate::effect::RoomEffect;
use crate::endpoint::message::ToEndpoint;
use crate::room::RoomState;
use crate::state::updates::Update;
use starling_meeting::application_rooms::id_of_room;
use starling_meeting::breakouts::main_room;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::livekit::participant_info::State;
use std::collections::BTreeSet;
use std::time::Instant;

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

        self.with_agents(now, |it, cx| it.terminate_jobs(cx));
        let sids: Vec<String> = self.members.everybody().map(|member| member.info.sid.clone()).collect();
        for sid in &sids {
            self.flush_reorder_buffer(sid, now);
        }

        self.send_delayed_data();
        for sid in &self.members.sids() {
            self.to(sid, ToEndpoint::Leave { reason, action });
        }

        self.announce_closing(reason, action);
        // From here on participants receive nothing, so that each departure is not sent to all the others.
        self.closed = true;
        if self.retired {
            // The next host continues them.
            self.room.forwards.clear();
        }

        for sid in &sids {
            self.remove(sid, reason, now);
        }

        self.announce_closed(reason, action, now);
        self.closes_at = None;
        self.report_closed(now);
    }

    /// Closes the room because everybody has gone, which ends its meeting.
    pub(super) fn close_deserted(&mut self, now: Instant) {
        let name = &self.room.name;
        let ends_meeting = self.part.decides() && main_room(name).is_none() && id_of_room(name).is_none();
        if ends_meeting {
            self.effects.extend(self.meeting.ended_tokens().into_iter().map(RoomEffect::EndTokens));
        }

        self.close(DisconnectReason::RoomClosed, Action::Disconnect, now);
    }

    /// Ends the room at this host. A retired room leaves its report and its webhook events to the next one.
    pub(super) fn report_closed(&mut self, now: Instant) {
        self.end_recovery(now);
        let report = if self.retired { None } else { self.report(now).map(|report| self.with_content(report)) };
        self.effects.push_back(RoomEffect::Closed { is_elsewhere: self.retired, report });
    }

    /// Takes a member out of the room. A removal by a host or the server API applies to its whole person.
    pub(crate) fn remove(&mut self, sid: &str, reason: DisconnectReason, now: Instant) {
        if reason == DisconnectReason::ParticipantRemoved && self.part.decides() {
            self.remove_person(sid, now);
        }
        self.remove_member(sid, reason, now);
    }

    pub(super) fn remove_member(&mut self, sid: &str, reason: DisconnectReason, now: Instant) {
        self.flush_reorder_buffer(sid, now);
        let Some(member) = self.members.remove(sid) else { return };
        let info = member.info.clone();
        self.private_lists.remove(sid);
        self.forwarding_ended(&member, reason);
        self.share_removal(&member, reason, now);

        let is_removed = reason == DisconnectReason::ParticipantRemoved;
        if let Some(session) = member.session() {
            if is_removed {
                self.room.remember_removal(sid);
            } else if reason == DisconnectReason::ClientInitiated && info.joined_at_ms <= self.calendar.unix_ms {
                self.room.remember_leave(sid);
            }
            let now_ms = self.calendar.unix_ms(now);
            self.room.omitted_values.keep(&member.info, &session.record.claims, now_ms);
            if reason != DisconnectReason::ClientInitiated {
                self.room.omitted_values.keep_mutes(&info.identity, &session.record.unconfirmed_mutes, now_ms);
            }
            self.effects.push_back(RoomEffect::SessionEnded { sid: sid.into() });
        }

        // The same participant has joined again.
        if reason != DisconnectReason::DuplicateIdentity && self.part.decides() {
            let now_ms = self.calendar.unix_ms(now);
            if !member.waits && !self.closed {
                self.meeting.note_departure(&member.caller(), reason == DisconnectReason::ClientInitiated, now_ms);
            }
            self.meeting.leave(ParticipantIdentity::from_ref(&info.identity), now_ms);
            self.apply_meeting_effects(now);
        }

        self.auto_egress.member_left(sid);
        self.meeting.remove_caption_reader(sid);
        member.tracks().keys().for_each(|track_sid| self.drop_subscribers(track_sid));
        self.drop_data_subscribers(&info.data_tracks);
        self.server_calls.expire(&mut self.log, &self.members, now);
        self.remove_quality_requests(sid, now);
        self.speakers.forget(&mut self.members, sid);

        let departed = departed(&info, reason);
        // Clients that saw a concealed participant on the former host must receive its end.
        if member.is_listed() || member.concealed {
            self.broadcast_participant(Update::of(&departed), departed.is_publisher, now);
            self.updates.add_departure(Update::of(&departed), self.calendar.unix_ms(now));
        }

        self.count_participants(now);
        if member.remote().is_none() {
            self.uncount(&member);
            self.report_departure(&info, departed, now);
        }

        self.update_closing_time(now);
        self.with_agents(now, |it, cx| it.member_left(&info, reason, cx));
        if self.members.counts().participants == 0 && !self.is_large() {
            self.log.clear_messages();
        }
    }

    /// Starts the departure timeout when the last participant who keeps the room open has gone, and stops it when one is back.
    pub(crate) fn update_closing_time(&mut self, now: Instant) {
        let timeout = self.departure_timeout();
        self.closes_at = self.is_deserted().then(|| self.closes_at.unwrap_or(now + timeout));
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
