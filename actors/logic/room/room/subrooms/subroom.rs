//! A subroom's side: it finds its root, attaches, and applies what the root sends.

use super::{ROOT, speaker_levels};
use crate::continuity::document::Listing;
use crate::effect::RoomEffect;
use crate::room::RoomState;
use crate::settings::RoomSettings;
use crate::subrooms::link::{HEARTBEAT_INTERVAL, Link};
use crate::subrooms::record::RemoteRecord;
use crate::subrooms::wire::{ANY_ATTACHMENT, Command, Item, Origin, SharedRoom, SubroomMessage};
use starling_backoff::Backoff;
use starling_cluster_types::member::MemberId;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use std::collections::BTreeMap;
use std::time::Instant;

/// Pauses before the root is located again.
const LOCATE_BACKOFF: Backoff = Backoff::from_millis(15, 1_000);

impl RoomState {
    pub(super) fn root_located(&mut self, host: Option<MemberId>, now: Instant) {
        let host = if self.closed || self.retired { None } else { host };
        let Some(((_, epoch), node)) = self.part.host.clone().zip(host) else {
            return self.detach_from_root(false, now);
        };

        for sid in self.members.sids() {
            self.share_member(&sid);
        }

        let origin = Origin { instance: self.room.parts.instance, epoch, region: self.config.node.region.clone() };
        let attachment = self.ids.seed().max(ANY_ATTACHMENT + 1);
        let mut link = Link::new(node, self.room.name.clone(), attachment, Some(origin), now);
        if self.room.is_configured {
            link.push(Item::LastKnown { room: self.shared_room(false), rules: self.meeting.rules() }.encoded());
        }

        self.part.sharing.records.values().for_each(|item| link.push(item.clone()));
        link.push(Item::Complete.encoded());
        self.recent_messages(ROOT, now).into_iter().for_each(|item| link.push(item));

        if let Some(subroom) = self.part.role.subroom_mut() {
            subroom.link = Some(link);
            subroom.locate = None;
            subroom.tick_at = now + HEARTBEAT_INTERVAL;
        }
    }

    /// The subroom goes on with the participants that it knows, and their media.
    pub(super) fn detach_from_root(&mut self, suspects_node: bool, now: Instant) {
        let Some(subroom) = self.part.role.subroom_mut() else { return };
        let pause = LOCATE_BACKOFF.pause(subroom.failures);
        let link = subroom.link.take();
        let failed_host = if suspects_node { link.map(|link| link.node) } else { None };
        subroom.locate = Some((now + pause, failed_host));
        subroom.failures = subroom.failures.saturating_add(1);
    }

    /// Handles a message from outside the attachment, with which a root may announce its new host.
    pub(super) fn root_has_moved(&mut self, from: &MemberId, message: &SubroomMessage, now: Instant) {
        let Some(subroom) = self.part.role.subroom_mut() else { return };
        if message.attachment != ANY_ATTACHMENT {
            return;
        }
        if subroom.link.as_ref().map_or(subroom.locate.is_some(), |link| link.node != *from) {
            subroom.failures = 0;
            self.detach_from_root(false, now);
        }
    }

    pub(super) fn handle_subroom_timeout(&mut self, now: Instant) {
        let Some(subroom) = self.part.role.subroom_mut() else { return };
        subroom.awaits_until.take_if(|until| *until <= now);
        match &mut subroom.link {
            Some(link) if link.is_silent(now) => self.detach(ROOT, true, now),
            Some(link) if subroom.tick_at <= now => {
                subroom.tick_at = now + HEARTBEAT_INTERVAL;
                link.flush(&mut self.effects);
            }
            _ => {}
        }
    }

    /// Changes go to the root at once, so that they are there before the answer to the call that has made them.
    pub(super) fn sync_subroom(&mut self, now: Instant) {
        let Some(subroom) = self.part.role.subroom_mut() else { return };
        if let Some(link) = subroom.link.as_mut().filter(|link| link.has_items()) {
            link.flush(&mut self.effects);
        }
        if let Some((_, failed_host)) = subroom.locate.take_if(|(at, _)| *at <= now)
            && !self.closed
        {
            self.effects.push_back(RoomEffect::LocateRoot { failed_host, create: self.members.counts().sessions > 0 });
        }
    }

    pub(super) fn handle_root_item(&mut self, item: Item, now: Instant) {
        match item {
            Item::Member(record) => self.mirror_member(*record, now),
            Item::Complete => self.root_state_complete(now),
            Item::Speakers(levels) => self.speakers(&speaker_levels(&levels), now),
            Item::Room(room) => self.mirror_room(&room),
            Item::Rules { changes, is_whole } => {
                let reason = self.meeting.waiting_reason();
                if self.meeting.mirror_rules(changes, is_whole) {
                    self.apply_rules(now);
                }
                if self.meeting.waiting_reason() != reason {
                    self.announce_entry_mode(now);
                }
            }
            Item::Cursor { sid, cursor } if self.members.get(&sid).is_some_and(|member| member.waits) => {
                self.skip_messages(&sid, &cursor)
            }
            Item::Command { sid, command } => self.obey(&sid, command, now),
            Item::Closed { reason, action } => {
                let (reason, action) = leave_request(reason, action);
                self.close(reason, action, now);
            }
            _ => {}
        }
    }

    fn root_state_complete(&mut self, now: Instant) {
        let Some(subroom) = self.part.role.subroom_mut() else { return };
        let Some(named) = subroom.link.as_mut().and_then(|link| link.named.take()) else { return };
        subroom.failures = 0;
        subroom.awaits_until = None;
        self.room.is_configured = true;
        let gone = self.members.everybody().filter(|it| it.remote().is_some() && !named.contains(&it.info.sid));
        for sid in gone.map(|member| member.info.sid.clone()).collect::<Vec<_>>() {
            self.remove(&sid, DisconnectReason::UnknownReason, now);
        }
    }

    fn mirror_room(&mut self, room: &SharedRoom) {
        let without_numbers = |info: lk::Room| lk::Room { num_participants: 0, num_publishers: 0, ..info };
        let before = without_numbers(self.info());
        let Some(info) = room.info.read::<lk::Room>().ok() else { return };
        if !self.take_over_room(room) {
            return;
        }

        self.counted = (info.num_participants as usize, info.num_publishers as usize, info.active_recording);
        self.room.parts.counted = self.counted;

        // A replica that is found later must not replace the root's metadata.
        self.metadata_changed = true;
        if let Some(subroom) = self.part.role.subroom_mut() {
            subroom.terms = room.terms;
        }
        if room.is_announced || without_numbers(info) != before {
            self.broadcast_room();
        }
    }

    /// Takes the sid and the settings of a room. Returns `false` if they are unreadable.
    pub(super) fn take_over_room(&mut self, room: &SharedRoom) -> bool {
        let Ok(info) = room.info.read::<lk::Room>() else { return false };
        let own = &mut *self.room;
        own.settings = RoomSettings::of_room(&info, room.terms.media, lk::RoomEgress::default());
        own.sid = info.sid;
        own.creation_time_ms = info.creation_time_ms;
        own.codecs = info.enabled_codecs;
        own.sif_trailer = room.sif_trailer.bytes().to_vec();
        true
    }

    fn mirror_member(&mut self, record: RemoteRecord, now: Instant) {
        let (Ok(info), Some(subroom)) = (record.info.read::<lk::ParticipantInfo>(), self.part.role.subroom_mut())
        else {
            return;
        };

        let sid = info.sid.clone();
        let is_own = record.home == subroom.id;
        if let Some(named) = subroom.link.as_mut().and_then(|link| link.named.as_mut()) {
            named.insert(sid.clone());
        }

        let idle: Vec<(String, bool)> = record.tracks.iter().map(|track| (track.sid.clone(), track.is_idle)).collect();
        let mut opened = Vec::new();
        if !is_own {
            match self
                .members
                .get(&sid)
                .or_else(|| self.members.by_identity(ParticipantIdentity::from_ref(&info.identity)))
            {
                // The root has yet to decide between the two sessions.
                Some(other) if other.remote().is_none() => return,
                Some(other) if other.info.sid == sid => {}
                other => {
                    if let Some(other) = other.map(|other| other.info.sid.clone()) {
                        self.remove(&other, DisconnectReason::DuplicateIdentity, now);
                    }
                    self.insert_remote(&info, &record.token, BTreeMap::new());
                }
            }

            opened = self.update_remote(record, info, now);
            self.repeat_quality_requests(&sid);
        }

        for (track_sid, is_idle) in idle {
            let is_new = opened.iter().any(|(track, is_new)| *is_new && track.info.sid == track_sid);
            let is_published = self.members.publisher_of(&track_sid) == Some(&sid);
            if is_published && (is_new || self.room.idle_microphones.contains(&track_sid) != is_idle) {
                self.set_microphone_idle(&track_sid, is_idle);
            }
        }
    }

    fn obey(&mut self, sid: &str, command: Command, now: Instant) {
        let Some(member) = self.members.get(sid).filter(|member| member.session().is_some()) else { return };
        match command {
            Command::Admit if member.waits => self.admit(&member.identity().clone(), now),
            Command::List if member.visible() && !matches!(member.listing, Listing::Viewer | Listing::Role) => {
                self.set_listing(sid, Listing::Viewer, None);
                self.introduce(sid, now);
            }
            // The rules with the role follow, and set the attributes.
            Command::MakeHost { may_record } => self.grant_host(sid, may_record, now),
            Command::Disconnect { reason, action } => {
                let (reason, action) = leave_request(reason, action);
                self.disconnect(sid, reason, action, now);
            }
            Command::Admit | Command::List => {}
        }
    }
}

fn leave_request(reason: i32, action: i32) -> (DisconnectReason, Action) {
    (DisconnectReason::try_from(reason).unwrap_or_default(), Action::try_from(action).unwrap_or_default())
}
