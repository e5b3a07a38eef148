//! Merges two hosts of one room after a network partition, and retires the losing one.

use crate::continuity::document::{Document, RoomRecord, SessionRecord, record_nonce};
use crate::continuity::position::Cursor;
use crate::continuity::reliable_message::ReliableMessage;
use crate::effect::RoomEffect;
use crate::endpoint::message::{FromEndpoint, SessionOrigin, ToEndpoint};
use crate::input::MergeSource;
use crate::room::RoomState;
use crate::room::entry::is_waiting;
use crate::state::room_data::RoomData;
use crate::subjects::recordings::Recordings;
use crate::track::TrackFacts;
use starling_actor_types::blob::Blob;
use starling_media_types::codec::Channel;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

impl RoomState {
    /// Merges a document. A former host's room metadata is later than this room's, unless it was changed here since the start. After
    /// a conflict, the metadata of the winner, this host, stays.
    pub(crate) fn merge_from(&mut self, source: MergeSource, mut document: Document, now: Instant) {
        if source != MergeSource::LosingHost {
            // Sessions that it lacks have joined after its messages.
            let end = document.complete_cursors();
            let later = self.members.sids().into_iter().filter(|sid| !document.sessions.contains_key(sid));
            later.for_each(|sid| self.skip_messages(&sid, &end));
        }

        if source == MergeSource::FormerHost
            && !self.metadata_changed
            && let Ok(theirs) = document.room.room.read::<lk::Room>()
            && theirs.metadata != self.room.settings.metadata
        {
            self.room.settings.metadata = theirs.metadata;
            self.broadcast_room();
        }

        self.merge(document, now);
    }

    /// Merges the document of the losing host: its sessions as disconnected, its messages, removals and recordings, and the stricter
    /// permissions. Other sessions that are connected here stay as they are. Repeating the merge changes nothing.
    pub(super) fn merge(&mut self, mut document: Document, now: Instant) {
        let end = document.complete_cursors();
        let Document { room, sessions, reliable_messages, attendances, meeting, calls, .. } = document;
        let recordings = Recordings::restore(&room);
        let other_start = self.other_start(&room, now);
        self.room.is_configured |= room.is_settled;
        self.open_for(room.realm);
        self.merge_webhooks(room.webhooks);

        // Both hosts must count durations up to the same moment before the longer one is chosen.
        self.record_attendances(now, true);
        self.attendances.merge(attendances);
        self.meeting.merge(meeting);

        for (sids, reason) in
            [(&room.removed, DisconnectReason::ParticipantRemoved), (&room.left, DisconnectReason::ClientInitiated)]
        {
            for sid in sids {
                if self.members.get(sid).is_some_and(|member| member.session().is_some()) {
                    self.disconnect(sid, reason, Action::Disconnect, now);
                }
            }
        }

        let mut theirs = BTreeMap::new();
        // The other parts of a large room report their members themselves.
        for (sid, record) in sessions.into_iter().filter(|(_, record)| record.remote.is_none()) {
            self.merge_cursor(&record, &end);
            if self.members.contains(&sid) {
                self.merge_session(&sid, record, now);
            } else if !self.room.has_ended(&sid) && self.yields_identity(&record, now) {
                theirs.insert(sid, record);
            }
        }

        let restored = self.restore_sessions(theirs, now);
        restored.iter().for_each(|sid| self.announce(sid, true, now));
        restored.iter().for_each(|sid| self.subscribe_restored(sid));
        // A document of 0.3.0 has no realm, which then follows from its sessions.
        self.open_for(None);
        self.with_recordings(now, |it, cx| it.merge(recordings, cx));
        if let Some(theirs) = other_start {
            self.complete_from(theirs, now);
        }

        let missing = self.deliver_missing(reliable_messages, now);
        self.share_merged(&missing, now);
        self.log.merge(missing, calls, self.calendar.unix_ms(now));
        self.forward_unblocked(now);
        self.server_calls.restore(&self.log, now);
        self.settle_entries(now);
        self.apply_rules(now);
        self.count_participants(now);
        self.update_closing_time(now);
        self.record_attendances(now, true);
        self.check();
    }

    /// The other host's room, if one of the two has started without the document of the other.
    fn other_start(&self, record: &RoomRecord, now: Instant) -> Option<RoomData> {
        let sid = record.room.read::<lk::Room>().ok()?.sid;
        if sid == self.room.sid || !self.part.decides() {
            return None;
        }
        RoomData::restore(&self.room.name, record.clone(), now)
    }

    /// Takes the settings that nobody has chosen here, and the dispatches and forwards. Applications know this room's sid, so it stays.
    fn complete_from(&mut self, theirs: RoomData, now: Instant) {
        let before = self.info();
        let ours = self.room.settings.clone();
        let mut settings = theirs.settings.except_chosen(&ours, &self.config.room.defaults);
        if self.metadata_changed {
            settings.metadata.clear();
        }
        self.room.settings = settings.or(ours);
        if self.info() != before {
            self.broadcast_room();
        }

        self.with_agents(now, |it, cx| it.add_missing(theirs.agents, cx));
        for (identity, rooms) in theirs.forwards {
            for room in rooms {
                // A participant who has left is not forwarded.
                let _ = self.forward_participant(&identity, room);
            }
        }
    }

    /// Keeps the other host's messages, which end at `end`, from a participant who was not owed them there: it joined after them,
    /// waited outside, or received them in an earlier session.
    fn merge_cursor(&mut self, theirs: &SessionRecord, end: &Cursor) {
        let Ok(info) = theirs.info.read::<lk::ParticipantInfo>() else { return };
        let Some(sid) = self.members.sid_of(ParticipantIdentity::from_ref(&info.identity)).cloned() else { return };
        let cursor = if is_waiting(&info, &theirs.permission.read().unwrap_or_default()) {
            end
        } else if sid == info.sid {
            &theirs.admitted
        } else {
            theirs.held.as_ref().unwrap_or(end)
        };
        self.skip_messages(&sid, cursor);
    }

    /// Makes room for a session of the other host if its identity exists here. Returns whether the session can enter. A
    /// connected session stays. Otherwise the one that joined later wins: a client that had moved to the other host must
    /// not be refused because of its own older session.
    fn yields_identity(&mut self, record: &SessionRecord, now: Instant) -> bool {
        let Ok(info) = record.info.read::<lk::ParticipantInfo>() else { return false };
        let Some(ours) = self.members.by_identity(ParticipantIdentity::from_ref(&info.identity)) else { return true };
        if !ours.is_disconnected() || ours.info.joined_at_ms >= info.joined_at_ms {
            return false;
        }
        self.disconnect(&ours.info.sid.clone(), DisconnectReason::DuplicateIdentity, Action::Disconnect, now);
        true
    }

    /// Merges a session that both hosts have.
    fn merge_session(&mut self, sid: &str, theirs: SessionRecord, now: Instant) {
        let Some(ours) = self.members.get(sid).filter(|ours| ours.remote().is_none()) else { return };
        let permission = theirs.permission.read().unwrap_or_default();
        let permission = stricter(&ours.permission, &permission);

        // A disconnected session does not change here, but the other host may have served its client.
        if ours.awaits_resume() && self.differs(sid, &theirs) {
            self.replace_session(sid, theirs, permission, now);
            return;
        }
        let Some(ours) = self.members.get_mut(sid) else { return };

        let is_lost = ours.session().is_some_and(|session| session.is_websocket_closed);
        ours.reliable_sequence = ours.reliable_sequence.max(theirs.reliable_sequence);
        for nonce in &theirs.nonces {
            record_nonce(&mut ours.nonces, nonce);
        }

        if permission != ours.permission {
            let identity = ours.info.identity.clone();
            self.grant(ParticipantIdentity::from_ref(&identity), permission, now);
        }

        if is_lost {
            self.to(sid, ToEndpoint::ClientReturning);
        }
    }

    /// Whether the other host's record of a session differs, apart from version, tracks and permission.
    fn differs(&self, sid: &str, theirs: &SessionRecord) -> bool {
        let Some((ours, info)) = self.members.get(sid).zip(theirs.info.read::<lk::ParticipantInfo>().ok()) else {
            return false;
        };

        // Tracks are compared in the session's own record.
        let bare = |info: &lk::ParticipantInfo| lk::ParticipantInfo {
            version: 0,
            permission: None,
            tracks: Vec::new(),
            is_publisher: false,
            ..info.clone()
        };
        ours.session().is_none_or(|session| session.record != theirs.own) || bare(&ours.info) != bare(&info)
    }

    /// Replaces a disconnected session with the other host's record of it.
    fn replace_session(
        &mut self,
        sid: &str,
        record: SessionRecord,
        permission: lk::ParticipantPermission,
        now: Instant,
    ) {
        let Some(mut old) = self.members.remove(sid) else { return };
        let keys = old.tracks().iter().map(|(track_sid, track)| (track_sid.clone(), track.facts.key)).collect();
        if !self.restore_session(sid, SessionRecord { permission: Blob::of(&permission), ..record }, &keys, now) {
            return self.members.insert(old);
        }
        let Some(member) = self.members.get_mut(sid) else { return };

        member.info.permission = Some(permission);
        // The clients of this host have received this listing.
        member.listing = old.listing;
        member.known_at = old.known_at;
        member.reorder_buffer = std::mem::take(&mut old.reorder_buffer);
        member.info.version = member.info.version.max(old.info.version);
        member.reliable_sequence = member.reliable_sequence.max(old.reliable_sequence);

        if let Some((session, old)) = member.session_mut().zip(old.session()) {
            session.inbox.admitted.advance_to(&old.inbox.admitted);
            session.inbox.admitted_ms = session.inbox.admitted_ms.max(old.inbox.admitted_ms);
            if let Some((theirs, ours)) = session.inbox.held.as_mut().zip(old.inbox.held.as_ref()) {
                theirs.advance_to(ours);
            }
        }

        let (kept, ended): (Vec<_>, Vec<_>) = keys.keys().partition(|track| member.tracks().contains_key(*track));
        let kept: Vec<TrackFacts> = kept.into_iter().map(|track| member.tracks()[track].facts.clone()).collect();
        ended.into_iter().for_each(|track_sid| self.drop_subscribers(track_sid));
        if let Some(start) = self.session_start(sid, SessionOrigin::Restored) {
            self.to(sid, ToEndpoint::ReplaceRecord(start));
        }

        self.announce(sid, false, now);
        kept.iter().for_each(|facts| self.update_subscribers(facts));
        self.subscribe_restored(sid);
    }

    /// Delivers the messages that only the other host has, each once, and returns them.
    fn deliver_missing(&mut self, theirs: VecDeque<ReliableMessage>, now: Instant) -> Vec<ReliableMessage> {
        let new_messages: Vec<ReliableMessage> = theirs.into_iter().filter(|it| !self.log.has_seen(it)).collect();
        for message in &new_messages {
            self.skip_late_message(message);
            if let Some(sender) = self.members.get_mut(&message.sender) {
                sender.reliable_sequence = sender.reliable_sequence.max(message.sequence);
            }
            if !self.log.has_passed(message) {
                self.deliver_in_turn(message, Channel::Reliable, now);
            }
        }

        new_messages
    }

    /// Marks the room as served by another node. It sends nothing to participants from here on, and their leaving
    /// changes nothing.
    pub(crate) fn retire(&mut self) {
        self.retire_forwards();
        self.retire_links();
        self.send_delayed_data();
        self.retired = true;
    }

    /// Handles only the end of participants. The retired room closes with the last one.
    pub(crate) fn handle_retired(&mut self, sid: &str, message: &FromEndpoint, now: Instant) {
        if !matches!(message, FromEndpoint::Left { .. }) {
            return;
        }
        self.members.remove(sid);
        self.effects.push_back(RoomEffect::SessionEnded { sid: sid.into() });
        let counts = self.members.counts();
        if counts.participants == counts.remote && !std::mem::replace(&mut self.closed, true) {
            self.report_closed(now);
        }
    }
}

/// The permission that both sides grant.
fn stricter(ours: &lk::ParticipantPermission, theirs: &lk::ParticipantPermission) -> lk::ParticipantPermission {
    let few = &ours.can_publish_sources;
    let more = &theirs.can_publish_sources;

    // An empty list of sources permits all of them.
    let sources: Vec<i32> = match (few.is_empty(), more.is_empty()) {
        (true, _) => more.clone(),
        (_, true) => few.clone(),
        _ => few.iter().filter(|source| more.contains(source)).copied().collect(),
    };

    let is_any_source = !sources.is_empty() || (few.is_empty() && more.is_empty());
    lk::ParticipantPermission {
        can_subscribe: ours.can_subscribe && theirs.can_subscribe,
        can_publish: ours.can_publish && theirs.can_publish && is_any_source,
        can_publish_data: ours.can_publish_data && theirs.can_publish_data,
        can_update_metadata: ours.can_update_metadata && theirs.can_update_metadata,
        can_subscribe_metrics: ours.can_subscribe_metrics && theirs.can_subscribe_metrics,
        can_manage_agent_session: ours.can_manage_agent_session && theirs.can_manage_agent_session,
        hidden: ours.hidden || theirs.hidden,
        can_publish_sources: sources,
        ..ours.clone()
    }
}
