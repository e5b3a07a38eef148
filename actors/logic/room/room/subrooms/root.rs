//! The root's side: subrooms that attach, detach and end, and the state of the room that it sends them.

use super::speaker_levels;
use super::state::{Branch, Role, Sharing};
use crate::effect::RoomEffect;
use crate::room::RoomState;
use crate::room::audience::ACTIVE_LISTED_MAX;
use crate::subrooms::link::{HEARTBEAT_INTERVAL, Link};
use crate::subrooms::record::SubroomRecord;
use crate::subrooms::wire::{ANY_ATTACHMENT, Item, Origin, SharedRoom, SubroomMessage, Terms};
use starling_actor_types::blob::Blob;
use starling_cluster_types::member::MemberId;
use starling_media_types::id::TrackKey;
use starling_meeting::Record;
use starling_protocol::subroom::name;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Subrooms of one room. Further participants join the root.
pub(super) const SUBROOMS_MAX: usize = 400;
/// Shortest interval of changes for the subrooms: one message with many costs little more than one with a single change.
const FLUSH_INTERVAL: Duration = Duration::from_millis(10);
/// Shortest interval at which the speakers of all parts are merged.
const MERGE_INTERVAL: Duration = Duration::from_millis(200);
/// Speakers of the whole room; the quietest are left out.
const SPEAKERS_MAX: usize = 64;
/// Smallest share of a part in [`ACTIVE_LISTED_MAX`].
const ACTIVE_LISTED_SHARE_MIN: usize = 25;

impl RoomState {
    /// Adds a subroom, which the root has just named or has not known.
    pub(super) fn add_subroom(&mut self, id: &str, region: String, now: Instant) {
        self.become_root(now);
        if let Some(root) = self.part.role.root_mut() {
            root.subrooms.insert(id.into(), Branch::new(true, now));
        }
        self.room.parts.has_grown = true;
        self.room.parts.subrooms.insert(id.into(), SubroomRecord { region, ..SubroomRecord::default() });
    }

    /// Replaces the link to a subroom, unless a later host of the subroom has it.
    pub(super) fn begin_attachment(
        &mut self,
        id: &str,
        from: &MemberId,
        first: &SubroomMessage,
        origin: Origin,
        now: Instant,
    ) {
        let subrooms = &self.room.parts.subrooms;
        // Two roots of a partition may have filled the room.
        if !subrooms.contains_key(id) && subrooms.len() < 2 * SUBROOMS_MAX {
            self.add_subroom(id, origin.region, now);
        }

        let Some(branch) = self.part.role.root_mut().and_then(|root| root.subrooms.get_mut(id)) else { return };
        if branch.link.is_some() && branch.epoch.as_ref() > Some(&origin.epoch) {
            return;
        }

        let link = Link::new(from.clone(), first.subroom.clone(), first.attachment, None, now);
        branch.link = Some(link);
        branch.epoch = Some(origin.epoch);

        if let Some(record) = self.room.parts.subrooms.get_mut(id) {
            branch.was_lost |= record.node.is_some() && record.instance != origin.instance;
            record.node = Some(from.clone());
            record.instance = origin.instance;
        }
    }

    pub(super) fn handle_subroom_item(&mut self, id: &str, item: Item, now: Instant) {
        match item {
            Item::Member(record) => self.member_reported(id, *record, now),
            Item::Complete => self.complete_attachment(id, now),
            Item::Speakers(levels) => self.set_levels(id, levels),
            Item::LastKnown { room, rules } => self.adopt_lost_room(&room, rules, now),
            Item::Closed { .. } => self.remove_subroom(id, false, now),
            _ => {}
        }
    }

    /// The whole state of a subroom has arrived: answers with that of the room.
    fn complete_attachment(&mut self, id: &str, now: Instant) {
        let Some(named) = self.link(id).and_then(|link| link.named.clone()) else { return };
        let branch = self.part.role.root_mut().and_then(|root| root.subrooms.get_mut(id));
        let was_lost = branch.is_some_and(|branch| std::mem::take(&mut branch.was_lost));
        self.remove_members_of(id, &named, was_lost, now);

        for sid in std::mem::take(&mut self.part.sharing.touched) {
            self.share_member(&sid);
        }

        let changes = self.meeting.rules().into_iter().map(|(key, record)| (key, Some(record))).collect();
        // The subroom may have missed an announcement.
        let mut items = vec![self.room_item(true).encoded(), Item::Rules { changes, is_whole: true }.encoded()];
        let is_needed =
            |sid: &String| !self.is_behind(id, sid) || self.members.get(sid).is_some_and(|it| !it.tracks().is_empty());
        items.extend(self.part.sharing.records.iter().filter(|(sid, _)| is_needed(sid)).map(|(_, item)| item.clone()));
        items.push(Item::Complete.encoded());
        items.extend(self.recent_messages(id, now));

        let Some(root) = self.part.role.root_mut() else { return };
        root.has_new_levels = true;
        let Some(Branch { link: Some(link), is_known, .. }) = root.subrooms.get_mut(id) else { return };

        link.named = None;
        *is_known = true;
        items.into_iter().for_each(|item| link.push(item));
        link.flush(&mut self.effects);
    }

    /// Continues the room that a subroom belonged to, if this root has started without a document.
    fn adopt_lost_room(&mut self, room: &SharedRoom, rules: BTreeMap<String, Record>, now: Instant) {
        let metadata = self.room.settings.metadata.clone();
        if self.room.is_configured || !self.take_over_room(room) {
            return;
        }

        // This metadata was set after the loss.
        if self.metadata_changed || !metadata.is_empty() {
            self.room.settings.metadata = metadata;
        }

        tracing::warn!("the room was lost with its standby, and continues with what a subroom knows of it");
        self.room.is_configured = true;
        self.room.start_is_unreported = false;

        // The room is as old as the lost one now, but lacks its log of calls.
        self.log.forget_calls(self.calendar.unix_ms(now));
        self.meeting.merge(rules);
        self.apply_rules(now);
        self.broadcast_room();
    }

    /// The subroom's participants stay until it attaches again or its time is over.
    pub(super) fn detach_subroom(&mut self, id: &str, now: Instant) {
        if let Some(branch) = self.part.role.root_mut().and_then(|root| root.subrooms.get_mut(id)) {
            branch.link = None;
            branch.detached_at = now;
        }
        self.set_levels(id, Vec::new());
    }

    fn remove_subroom(&mut self, id: &str, was_lost: bool, now: Instant) {
        self.detach_subroom(id, now);
        self.remove_members_of(id, &BTreeSet::new(), was_lost, now);
        let tracks = self.members.publishers().flat_map(|publisher| publisher.tracks().values());
        let requests: Vec<_> = tracks.map(|track| (track.facts.info.sid.clone(), track.facts.codec_names())).collect();
        for (track_sid, codecs) in requests {
            for codec in codecs {
                self.request_quality(&format!("{id}/{codec}"), &track_sid, codec, None, now);
            }
        }

        self.room.parts.subrooms.remove(id);
        if let Some(root) = self.part.role.root_mut() {
            root.subrooms.remove(id);
            root.admissions.retain(|_, admission| admission.subroom != id);
        }
    }

    fn set_levels(&mut self, id: &str, levels: Vec<(TrackKey, f32)>) {
        let Some(root) = self.part.role.root_mut() else { return };
        root.has_new_levels = true;
        if levels.is_empty() {
            root.levels.remove(id)
        } else {
            root.levels.insert(id.into(), levels)
        };
    }

    fn merge_speakers(&mut self, now: Instant) {
        let Some(root) = self.part.role.root_mut().filter(|root| root.has_new_levels && root.merge_from <= now) else {
            return;
        };

        root.has_new_levels = false;
        root.merge_from = now + MERGE_INTERVAL;
        let mut levels: Vec<(TrackKey, f32)> = root.levels.values().flatten().copied().collect();
        levels.sort_by(|one, other| other.1.total_cmp(&one.1));
        levels.truncate(SPEAKERS_MAX);
        self.speakers(&speaker_levels(&levels), now);
        self.share_item(None, &Item::Speakers(levels));
    }

    /// This part's share of the members that are listed for one kind of activity.
    pub(crate) fn active_listed_max(&self) -> usize {
        let share =
            self.part.role.subroom().map_or(ACTIVE_LISTED_MAX / (self.room.parts.subrooms.len() + 1), |subroom| {
                subroom.terms.active_listed_max
            });
        share.max(ACTIVE_LISTED_SHARE_MIN)
    }

    fn terms(&mut self) -> Terms {
        let has_viewer_place = self.has_viewer_place();
        let active_listed_max = self.active_listed_max();
        Terms { media: self.room.settings.media, has_viewer_place, active_listed_max }
    }

    pub(super) fn shared_room(&mut self, is_announced: bool) -> Box<SharedRoom> {
        let info = Blob::of(&self.info());
        let sif_trailer = self.room.sif_trailer.clone().into();
        Box::new(SharedRoom { info, sif_trailer, terms: self.terms(), is_announced })
    }

    fn room_item(&mut self, is_announced: bool) -> Item {
        Item::Room(self.shared_room(is_announced))
    }

    /// Has the subrooms send their clients the room's info.
    pub(crate) fn share_room(&mut self) {
        if self.has_subrooms() {
            let item = self.room_item(true);
            self.share_item(None, &item);
        }
    }

    fn share_rules(&mut self) {
        let version = Some(self.meeting.rules_version());
        let Some(root) = self.part.role.root_mut().filter(|root| root.rules.0 != version) else { return };
        let (_, before) = std::mem::replace(&mut root.rules, (version, self.meeting.rules()));
        let removed = before.keys().filter(|key| !root.rules.1.contains_key(*key)).map(|key| (key.clone(), None));
        let changed = root.rules.1.iter().filter(|(key, record)| before.get(*key) != Some(record));
        let changes = removed.chain(changed.map(|(key, record)| (key.clone(), Some(record.clone())))).collect();
        self.share_item(None, &Item::Rules { changes, is_whole: false });
    }

    pub(super) fn handle_root_timeout(&mut self, now: Instant) {
        let Some(root) = self.part.role.root_mut() else { return };
        root.awaits_until.take_if(|until| *until <= now);
        if now < root.tick_at {
            return;
        }

        root.tick_at = now + HEARTBEAT_INTERVAL;
        root.admissions.retain(|_, admission| now < admission.until);
        let grace = Duration::from_secs(self.config.reconnect_grace_s.into());

        let mut silent = Vec::new();
        let mut lost = Vec::new();
        for (id, branch) in &mut root.subrooms {
            match &mut branch.link {
                Some(link) if link.is_silent(now) => silent.push(id.clone()),
                Some(link) => link.flush(&mut self.effects),
                None if branch.detached_at + grace <= now => lost.push(id.clone()),
                None => {}
            }
        }

        silent.iter().for_each(|id| self.detach(id, true, now));
        lost.iter().for_each(|id| self.remove_subroom(id, true, now));
    }

    pub(super) fn sync_root(&mut self, now: Instant) {
        if !self.has_subrooms() {
            return;
        }

        self.announce_new_host();
        self.merge_speakers(now);
        self.share_rules();

        let terms = Some(self.terms());
        if self.part.role.root_mut().is_some_and(|root| std::mem::replace(&mut root.terms, terms) != terms) {
            let item = self.room_item(false);
            self.share_item(None, &item);
        }

        let Some(root) = self.part.role.root_mut() else { return };
        if !root.lacks_members() {
            root.awaits_until = None;
        }

        if root.flush_from <= now || self.closed {
            for link in root.subrooms.values_mut().filter_map(|it| it.link.as_mut()).filter(|link| link.has_items()) {
                link.flush(&mut self.effects);
                root.flush_from = now + FLUSH_INTERVAL;
            }
        }

        if root.subrooms.is_empty() {
            self.part.role = Role::Alone;
            self.part.sharing = Sharing::default();
            self.effects.push_back(RoomEffect::TrackSources(BTreeMap::new()));
        }

        if !self.closed {
            self.update_closing_time(now);
        }
    }

    /// Has the subrooms attach at once. They would not notice that a frozen host was replaced.
    fn announce_new_host(&mut self) {
        if self.part.role.root_mut().is_none_or(|root| std::mem::replace(&mut root.is_announced, true)) {
            return;
        }
        for (id, record) in &self.room.parts.subrooms {
            let message = Box::new(SubroomMessage::detach(name(&self.room.name, id), false, ANY_ATTACHMENT));
            self.effects.extend(record.node.clone().map(|to| RoomEffect::ToPart { to, message }));
        }
    }
}
