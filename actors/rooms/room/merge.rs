//! Merges two hosts of one room after a network partition, and retires the losing one.

use crate::participant::ToParticipant;
use crate::participant::message::Restored;
use crate::replication;
use crate::replication::{Document, ReliableMessage, SessionRecord};
use crate::room::message::{FromParticipant, MergeSource};
use crate::room::state::{Member, RoomEffect, RoomState};
use starling_media::codec::Channel;
use starling_media::id::TrackKey;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_runtime::blob::Blob;
use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

impl RoomState {
    /// Merges a document. A former host's room metadata is later than this room's, unless it was changed here since the start. After
    /// a conflict, the metadata of the winner, this host, stays.
    pub(crate) fn merge_from(&mut self, source: MergeSource, document: Document, now: Instant) -> Vec<Restored> {
        if source == MergeSource::FormerHost
            && !self.metadata_changed
            && let Ok(theirs) = document.room.room.read::<lk::Room>()
            && theirs.metadata != self.room.metadata
        {
            self.room.metadata = theirs.metadata;
            self.broadcast_room();
        }
        self.merge(document, now)
    }

    /// Merges the document of the losing host: its sessions as disconnected, its messages, and the stricter
    /// permissions. Sessions that are connected here stay as they are. Start actors for the returned sessions before
    /// executing the effects. Repeating the merge changes nothing.
    pub(crate) fn merge(&mut self, document: Document, now: Instant) -> Vec<Restored> {
        let Document { room, sessions, reliable_messages, attendances, meeting, calls, .. } = document;
        self.unconfigured &= !room.is_settled;
        self.merge_webhooks(room.webhooks);
        self.merge_attendances_of(attendances, now);
        self.meeting.merge(meeting);
        self.calls.merge(calls, self.calendar.unix_ms(now));
        let mut theirs = BTreeMap::new();
        for (sid, record) in sessions {
            if self.members.contains_key(&sid) {
                self.merge_session(&sid, record, now);
            } else if self.yields_identity(&record, now) {
                theirs.insert(sid, record);
            }
        }
        let restored = self.restore_sessions(theirs, now);
        for restored in &restored {
            self.announce(&restored.sid, true, now);
        }
        self.subscribe_restored(&restored);
        self.merge_messages(reliable_messages);
        self.settle_entries(now);
        self.apply_microphone_rules(now);
        self.count_participants(now);
        if !self.is_deserted() {
            self.closes_at = None;
        }
        self.record_attendances(now, true);
        self.changes.mark_everything();
        self.check();
        restored
    }

    /// Makes room for a session of the other host if its identity exists here. Returns whether the session can enter. A
    /// connected session stays. Otherwise the one that joined later wins: a client that had moved to the other host must
    /// not be refused because of its own older session.
    fn yields_identity(&mut self, record: &SessionRecord, now: Instant) -> bool {
        let Ok(info) = record.info.read::<lk::ParticipantInfo>() else { return false };
        let Some(ours) = self.identities.get(&info.identity).cloned() else { return true };
        let is_older = |state: &Self| {
            let member = state.members.get(&ours);
            let is_older = |member: &Member| member.info.joined_at_ms < info.joined_at_ms;
            member.is_none_or(|member| (member.awaits_resume || member.websocket_closed) && is_older(member))
        };
        if !is_older(self) {
            return false;
        }
        self.disconnect(&ours, DisconnectReason::DuplicateIdentity, Action::Disconnect, now);
        true
    }

    /// Merges a session that both hosts have.
    fn merge_session(&mut self, sid: &str, theirs: SessionRecord, now: Instant) {
        let Some(ours) = self.members.get(sid) else { return };
        let permission = theirs.permission.read().unwrap_or_default();
        let permission = stricter(&ours.permission, &permission);
        // A disconnected session does not change here, but the other host may have served its client.
        if ours.awaits_resume && self.differs(sid, &theirs) {
            self.replace_session(sid, theirs, permission, now);
            return;
        }
        let Some(ours) = self.members.get_mut(sid) else { return };
        let is_lost = ours.websocket_closed;
        ours.reliable_sequence = ours.reliable_sequence.max(theirs.reliable_sequence);
        for nonce in &theirs.nonces {
            replication::record_nonce(&mut ours.nonces, nonce);
        }
        if permission != ours.permission {
            let identity = ours.info.identity.clone();
            self.update_participant(&identity, None, None, Vec::new(), Some(permission), now);
        }
        if is_lost {
            self.to(sid, ToParticipant::ClientReturning);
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
        ours.own != theirs.own || bare(&ours.info) != bare(&info)
    }

    /// Replaces a disconnected session with the other host's record of it.
    fn replace_session(
        &mut self,
        sid: &str,
        record: SessionRecord,
        permission: lk::ParticipantPermission,
        now: Instant,
    ) {
        let Some(old) = self.members.remove(sid) else { return };
        self.identities.remove(&old.info.identity);
        let keys: BTreeMap<String, TrackKey> =
            old.tracks.iter().map(|(track, it)| (track.clone(), it.facts.key)).collect();
        let record = SessionRecord { permission: Blob::of(&permission), ..record };
        let Some(mut member) = self.member_from_record(sid, record, &keys, now) else {
            self.identities.insert(old.info.identity.clone(), sid.into());
            self.members.insert(sid.into(), old);
            return;
        };
        member.info.permission = Some(permission);
        member.info.version = member.info.version.max(old.info.version);
        member.reliable_sequence = member.reliable_sequence.max(old.reliable_sequence);
        member.restored_at = old.restored_at;
        let ended: Vec<String> = keys.keys().filter(|track| !member.tracks.contains_key(*track)).cloned().collect();
        let kept: Vec<String> = keys.keys().filter(|track| member.tracks.contains_key(*track)).cloned().collect();
        for key in keys.values() {
            self.track_owners.remove(key);
        }
        for track_sid in ended {
            self.drop_subscribers(&track_sid);
        }
        let renewed = self.insert_restored(sid, member);
        self.to(sid, ToParticipant::ReplaceRecord(Box::new(renewed.clone())));
        self.announce(sid, false, now);
        for track_sid in kept {
            let facts = self.members.get(sid).and_then(|member| member.tracks.get(&track_sid));
            let Some(facts) = facts.map(|track| track.facts.clone()) else { continue };
            for subscriber in self.subscribers_of(&track_sid) {
                self.to(&subscriber, ToParticipant::TrackChanged(Box::new(facts.clone())));
            }
        }
        self.subscribe_restored(&[renewed]);
    }

    /// Delivers messages that only the other host has, each once.
    fn merge_messages(&mut self, theirs: VecDeque<ReliableMessage>) {
        let is_same = |ours: &ReliableMessage, theirs: &ReliableMessage| {
            let has_name = theirs.sequence > 0 || !theirs.nonce.is_empty();
            ours.sender == theirs.sender
                && if has_name {
                    (ours.sequence, &ours.nonce) == (theirs.sequence, &theirs.nonce)
                } else {
                    ours == theirs
                }
        };
        let missing = |message: &ReliableMessage| {
            !self.data.may_have_expired(message) && !self.data.messages().iter().any(|ours| is_same(ours, message))
        };
        let new_messages: Vec<ReliableMessage> = theirs.into_iter().filter(missing).collect();
        if new_messages.is_empty() {
            return;
        }
        for message in &new_messages {
            if let Some(sender) = self.members.get_mut(&message.sender) {
                sender.reliable_sequence = sender.reliable_sequence.max(message.sequence);
            }
            // Participants that joined later may have received the message from the other host, in an earlier session.
            self.deliver(message, Channel::Reliable, |member| member.info.joined_at_ms <= message.at_ms);
        }
        self.data.insert(new_messages);
    }

    /// Marks the room as served by another node. It sends nothing to participants from here on, and their leaving
    /// changes nothing.
    pub(crate) fn retire(&mut self) {
        self.retire_forwards();
        self.retired = true;
    }

    /// Handles only the end of participants. The retired room closes with the last one.
    pub(crate) fn handle_retired(&mut self, sid: &str, message: &FromParticipant) {
        if !matches!(message, FromParticipant::Left { .. }) {
            return;
        }
        if let Some(member) = self.members.remove(sid) {
            self.identities.remove(&member.info.identity);
        }
        self.effects.push_back(RoomEffect::Forget { sid: sid.into() });
        if self.members.is_empty() && !std::mem::replace(&mut self.closed, true) {
            self.effects.push_back(RoomEffect::Closed);
        }
    }
}

/// The permission that both sides grant.
fn stricter(ours: &lk::ParticipantPermission, theirs: &lk::ParticipantPermission) -> lk::ParticipantPermission {
    let (few, more) = (&ours.can_publish_sources, &theirs.can_publish_sources);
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
