//! Participants that subrooms report to the root. Each report is checked against the root's state, so that a lost command is repeated.

use crate::continuity::document::Listing;
use crate::room::RoomState;
use crate::state::member::Member;
use crate::subrooms::record::RemoteRecord;
use crate::subrooms::wire::{Command, Item};
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::livekit::participant_info::State;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

impl RoomState {
    pub(super) fn member_reported(&mut self, id: &str, mut record: RemoteRecord, now: Instant) {
        let Ok(info) = record.info.read::<lk::ParticipantInfo>() else { return };
        let sid = info.sid.clone();
        let identity = info.identity.clone();
        let Some(link) = self.link(id) else { return };
        if sid.is_empty() || identity.is_empty() {
            return;
        }

        let is_attaching = link.named.as_mut().map(|named| named.insert(sid.clone())).is_some();
        record.home = id.into();
        record.node = (!record.tracks.is_empty()).then(|| link.node.clone());

        let is_new = !self.is_behind(id, &sid);
        let has_joined = is_new && self.end_admission(id, ParticipantIdentity::from_ref(&identity));
        if is_new {
            // A subroom that attaches may bring a session from long before the ticket.
            if !self.yields_to_report(id, &info, has_joined && !is_attaching, now) {
                return;
            }
            self.insert_remote(&info, &record.token, BTreeMap::new());
        }

        let Some(before) = self.members.get(&sid) else { return };
        let had_entered = !is_new && !before.waits;
        let was_active = before.info.state() == State::Active;

        // One report can bring several tracks.
        let is_first = before.tracks().is_empty();
        let is_visible = !record.is_concealed && !info.permission.as_ref().is_some_and(|permission| permission.hidden);
        if before.listing == Listing::Viewer && is_visible && !matches!(record.listing, Listing::Viewer | Listing::Role)
        {
            record.listing = Listing::Viewer;
            self.command(&sid, Command::List);
        }

        let waits = record.waits;
        let is_active = info.state() == State::Active;

        for (track, is_published) in self.update_remote(record, info, now) {
            self.microphone_opened(&track, is_published, now);
            if is_published {
                self.start_auto_egress(&sid, &track.info.sid, is_first, now);
                self.create_jobs(&sid, now);
                self.reconcile_track(&sid, &track.info.sid);
            }
        }

        if is_attaching {
            self.repeat_quality_requests(&sid);
        }

        // The removal may have crossed the participant's ticket, or its command was lost.
        if (is_new || is_attaching) && self.evict_if_excluded(&sid, now) {
            return;
        }

        self.settle_entry(&sid, is_new || is_attaching, has_joined, now);
        if !waits && !had_entered {
            self.entered(&sid, now);
        }

        if !waits
            && is_active
            && !was_active
            && let Some(member) = self.members.get(&sid)
        {
            self.meeting.connected(&member.caller(), self.calendar.unix_ms(now));
        }

        self.apply_meeting_effects(now);
        self.count_participants(now);
        self.update_forwards(&sid);
    }

    /// Settles which of two sessions with one identity stays: the one that joined later. Returns whether it is the reported one.
    fn yields_to_report(&mut self, id: &str, info: &lk::ParticipantInfo, has_joined: bool, now: Instant) -> bool {
        let Some(other) = self
            .members
            .get(&info.sid)
            .or_else(|| self.members.by_identity(ParticipantIdentity::from_ref(&info.identity)))
        else {
            return true;
        };

        let other_sid = other.info.sid.clone();
        if self.is_behind(id, &other_sid) {
            // The subroom decides between its own sessions. After a merge with its second host, a command could hit the connected one.
            self.remove(&other_sid, DisconnectReason::DuplicateIdentity, now);
            return true;
        }

        // A root that could not reach the subroom has rebuilt the session. Its client may be at either, and can resume at the other.
        let is_same = other_sid == info.sid;
        // A root that was paused has handled joins whose clients have given up.
        let is_abandoned = other.is_disconnected() && other.info.state() != State::Active;
        let is_later = has_joined || is_abandoned || info.joined_at_ms > other.info.joined_at_ms;
        let reason = DisconnectReason::DuplicateIdentity;
        let action = if is_same { Action::Resume } else { Action::Disconnect };

        if (is_same && other.is_disconnected()) || (!is_same && is_later) {
            self.disconnect(&other_sid, reason, action, now);
            return true;
        }

        let command = Command::Disconnect { reason: reason as i32, action: action as i32 };
        self.send_item(id, &Item::Command { sid: info.sid.clone(), command });

        // The subroom has skipped the other session, because it had one with this identity.
        if let Some((item, link)) = self.part.sharing.records.get(&other_sid).cloned().zip(self.link(id)) {
            link.push(item);
        }
        false
    }

    /// Makes the meeting's records and a participant agree on whether it waits and is a co-host.
    fn settle_entry(&mut self, sid: &str, is_first_report: bool, has_joined: bool, now: Instant) {
        let Some(member) = self.members.get(sid) else { return };
        let who = member.caller();
        let waits = member.waits;
        let now_ms = self.calendar.unix_ms(now);
        if is_first_report && (has_joined || waits || who.is_host) {
            if who.is_host && self.meeting.awaits_host() {
                self.meeting.set_people(self.people());
            }
            match self.meeting.enter(&who, now_ms) {
                Ok(false) if waits => self.command(sid, Command::Admit),
                Err(_) if waits => return self.disconnect(sid, DisconnectReason::JoinFailure, Action::Disconnect, now),
                _ => {}
            }
        }

        if !waits && self.meeting.is_waiting(&who.identity) {
            self.meeting.admit_by_api(&who.identity, now_ms);
        }

        if is_first_report
            && !who.is_host
            && let Some(role) = self.meeting.cohost(&who)
        {
            self.command(sid, Command::MakeHost { may_record: role.may_record });
        }
    }

    /// Gives a participant of a subroom a viewer's place.
    pub(crate) fn list_remote(&mut self, sid: &str, now: Instant) {
        self.command(sid, Command::List);
        self.announce_remote(sid, false, false, false, now);
    }

    /// Removes a subroom's participants but the `named` ones. If it `was_lost`, nobody else sends the webhooks about them.
    pub(super) fn remove_members_of(&mut self, id: &str, named: &BTreeSet<String>, was_lost: bool, now: Instant) {
        let is_gone =
            |it: &&Member| it.remote().is_some_and(|remote| remote.home == id) && !named.contains(&it.info.sid);
        let gone: Vec<lk::ParticipantInfo> =
            self.members.everybody().filter(is_gone).map(|it| it.info.clone()).collect();
        let reason = if was_lost { DisconnectReason::ConnectionTimeout } else { DisconnectReason::UnknownReason };

        for info in gone {
            self.remove(&info.sid, reason, now);
            if was_lost {
                self.report_departure(&info, crate::room::leave::departed(&info, reason), now);
            }
        }
    }
}
