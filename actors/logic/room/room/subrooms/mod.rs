//! Decisions of a room on several nodes. The root has a member for everybody, and decides for the whole room. A subroom has members for
//! its own sessions and for the *shared* participants of the other parts: those that are listed or have tracks.
//!
//! This file has the steps that root and subroom have in common. A room without subrooms leaves each of them at its first line.

mod calls;
mod hooks;
mod joins;
mod messages;
mod remote_members;
mod root;
mod root_members;
pub(super) mod state;
mod subroom;

use crate::effect::RoomEffect;
use crate::room::RoomState;
use crate::subrooms::link::Link;
use crate::subrooms::wire::{Item, SubroomEvent, SubroomMessage};
use starling_actor_types::encoding::decode;
use starling_cluster_types::member::MemberId;
use starling_media_types::id::TrackKey;
use starling_media_types::measurement::SpeakerLevel;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::subroom::{name, root_of};
use state::{Role, Root, Subroom};
use std::collections::BTreeMap;
use std::time::Instant;

/// The root in place of a subroom's id.
const ROOT: &str = "";

/// The id in a subroom's name.
fn id_of(subroom: &RoomName) -> Option<&str> {
    subroom.get(root_of(subroom)?.len() + 1..)
}

fn speaker_levels(levels: &[(TrackKey, f32)]) -> Vec<SpeakerLevel> {
    levels.iter().map(|(track, level)| SpeakerLevel { track: *track, level: *level }).collect()
}

impl RoomState {
    /// Whether this is a root with subrooms, or a subroom.
    #[must_use]
    pub fn is_large(&self) -> bool {
        !matches!(self.part.role, Role::Alone)
    }

    pub(crate) fn has_subrooms(&self) -> bool {
        matches!(self.part.role, Role::Root(_))
    }

    /// Names of the room's subrooms.
    #[must_use]
    pub fn subrooms(&self) -> Vec<RoomName> {
        self.room.parts.subrooms.keys().map(|id| name(&self.room.name, id)).collect()
    }

    pub(crate) fn set_host(&mut self, me: MemberId, epoch: Epoch) {
        self.part.host = Some((me, epoch));
    }

    /// Makes a new room a subroom if it has such a name.
    pub(super) fn choose_role(&mut self) {
        let Some(id) = id_of(&self.room.name) else { return };
        self.part.role = Role::Subroom(Box::new(Subroom::new(id.into(), self.calendar.at)));
        self.room.parts.instance = self.ids.seed();
        self.room.start_is_unreported = false;
        self.room.settings = crate::RoomSettings::default();
        self.members.keep_track_keys();
        self.closes_at = Some(self.calendar.at + self.departure_timeout());
    }

    /// Continues as the root or subroom that the room's record describes.
    pub(super) fn restore_parts(&mut self, now: Instant) {
        if let Some(subroom) = self.part.role.subroom_mut() {
            if self.room.is_configured {
                subroom.awaits_until = None;
            }
            self.counted = self.room.parts.counted;
        } else if !self.room.parts.subrooms.is_empty() {
            self.become_root(now);
        }
    }

    fn become_root(&mut self, now: Instant) {
        if !self.is_large() {
            self.members.keep_track_keys();
            self.part.sharing.touched.extend(self.members.sids());
            self.part.role = Role::Root(Box::new(Root::new(self.room.parts.subrooms.keys(), now)));
        }
    }

    pub(crate) fn handle_subroom_event(&mut self, event: SubroomEvent, now: Instant) {
        match event {
            SubroomEvent::RootLocated(host) => self.root_located(host, now),
            SubroomEvent::Message { from, message } if self.closed || self.retired => self.refuse(from, &message),
            SubroomEvent::Message { from, message } => self.part_message(from, *message, now),
        }
    }

    /// Tells the sender of a message that this room does not have its attachment.
    pub(crate) fn refuse(&mut self, from: MemberId, message: &SubroomMessage) {
        self.effects.extend(message.refusal().map(|it| RoomEffect::ToPart { to: from, message: Box::new(it) }));
    }

    fn part_message(&mut self, from: MemberId, mut message: SubroomMessage, now: Instant) {
        let Some(id) = id_of(&message.subroom) else { return };
        if message.is_for_root != self.part.decides() {
            return;
        }

        let id = if message.is_for_root { id.to_owned() } else { ROOT.to_owned() };
        if let Some(origin) = message.origin.take()
            && message.is_for_root
        {
            self.begin_attachment(&id, &from, &message, origin, now);
        }

        let Some(link) = self.link(&id).filter(|link| link.node == from && link.attachment == message.attachment)
        else {
            self.root_has_moved(&from, &message, now);
            return self.refuse(from, &message);
        };
        if message.detaches || !link.accept(message.number, now) {
            self.refuse(from, &message);
            return self.detach(&id, false, now);
        }

        let items: Vec<Item> = message.items.iter().filter_map(|item| decode(&item.bytes()).ok()).collect();
        let has_data = items.iter().any(|item| matches!(item, Item::Message(shared) if shared.channel == 0));
        let credit = has_data.then(|| link.watch(message.number, now));

        for item in items {
            if !self.closed && self.link(&id).is_some() {
                self.handle_item(&id, item, now);
            }
        }

        self.attach_credit(credit);
    }

    /// Handles an item of the subroom with this id, or of the [`ROOT`].
    fn handle_item(&mut self, from: &str, item: Item, now: Instant) {
        match item {
            Item::Message(shared) => self.message_arrived(from, shared, now),
            Item::Frame { sid, packet } => self.frame_arrived(&sid, &packet),
            Item::Consumed(number) => self.link(from).into_iter().for_each(|link| link.consumed(number)),
            Item::Qualities(update) => {
                if let Ok(update) = update.read() {
                    self.request_forwarded_quality(from, &update, now);
                }
            }
            Item::Subscribed { track_sid } => self.report_first_subscriber(&track_sid),
            Item::Left { sid, reason } => {
                if self.is_behind(from, &sid) {
                    self.remove(&sid, DisconnectReason::try_from(reason).unwrap_or_default(), now);
                }
            }
            item if from == ROOT => self.handle_root_item(item, now),
            item => self.handle_subroom_item(from, item, now),
        }
    }

    /// Whether a member's session is reached through the subroom with this id, or through the [`ROOT`].
    fn is_behind(&self, id: &str, sid: &str) -> bool {
        self.members.get(sid).and_then(|member| member.remote()).is_some_and(|remote| id == ROOT || remote.home == id)
    }

    /// The link to the subroom with this id; in a subroom, the link to the root.
    fn link(&mut self, id: &str) -> Option<&mut Link> {
        match &mut self.part.role {
            Role::Alone => None,
            Role::Root(root) => root.link(id),
            Role::Subroom(subroom) => subroom.link.as_mut(),
        }
    }

    /// The links that carry changes, each with the id of its other end.
    fn links(&mut self) -> impl Iterator<Item = (&str, &mut Link)> {
        let (root, subroom) = self.part.role.either();
        let to_root = subroom.into_iter().filter_map(|subroom| Some((ROOT, subroom.link.as_mut()?)));
        to_root.chain(root.into_iter().flat_map(Root::attached).map(|(id, link)| (id.as_str(), link)))
    }

    /// Sends an item to the subroom with this id; in a subroom, to the root.
    fn send_item(&mut self, id: &str, item: &Item) {
        self.link(id).into_iter().for_each(|link| link.push(item.encoded()));
    }

    /// Sends an item to all attached parts but one.
    fn share_item(&mut self, except: Option<&str>, item: &Item) {
        let item = item.encoded();
        self.links().filter(|(id, _)| Some(*id) != except).for_each(|(_, link)| link.push(item.clone()));
    }

    fn detach(&mut self, id: &str, suspects_node: bool, now: Instant) {
        metrics::counter!("starling_rooms_subrooms_detached_total").increment(1);
        if id == ROOT { self.detach_from_root(suspects_node, now) } else { self.detach_subroom(id, now) }
    }

    /// Ends the attachments with a node whose link is lost.
    pub(crate) fn node_lost(&mut self, node: &MemberId, now: Instant) {
        let lost: Vec<String> = self.links().filter(|(_, link)| link.node == *node).map(|(id, _)| id.into()).collect();
        lost.iter().for_each(|id| self.detach(id, true, now));
    }

    /// Ends all attachments, because the room continues at another host.
    pub(super) fn retire_links(&mut self) {
        let (root, subroom) = self.part.role.either();
        let branches = root.into_iter().flat_map(|root| root.subrooms.values_mut()).map(|branch| &mut branch.link);
        let links = branches.chain(subroom.map(|subroom| &mut subroom.link));
        self.effects.extend(links.filter_map(Option::take).map(Link::end));
    }

    /// Handles the speakers among this part's own participants.
    pub(crate) fn levels_measured(&mut self, levels: &[SpeakerLevel], now: Instant) {
        let own = || levels.iter().map(|level| (level.track, level.level)).collect();
        if let Some(root) = self.part.role.root_mut() {
            root.levels.insert(ROOT.into(), own());
            root.has_new_levels = true;
        } else if let Some(link) = self.link(ROOT) {
            link.push(Item::Speakers(own()).encoded());
        } else {
            self.speakers(levels, now);
        }
    }

    pub(super) fn next_parts_deadline(&self) -> Option<Instant> {
        self.part.role.root().and_then(|root| root.poll_timeout()).or_else(|| self.part.role.subroom()?.poll_timeout())
    }

    pub(super) fn handle_parts_timeout(&mut self, now: Instant) {
        self.links().for_each(|(_, link)| link.handle_timeout(now));
        self.handle_root_timeout(now);
        self.handle_subroom_timeout(now);
    }

    /// Completes an input: sends its changes to the other parts, and the nodes of the tracks to the media plane.
    pub(super) fn sync_parts(&mut self, now: Instant) {
        if !self.is_large() {
            return;
        }
        for sid in std::mem::take(&mut self.part.sharing.touched) {
            self.share_member(&sid);
        }
        self.update_sources();
        self.sync_root(now);
        self.sync_subroom(now);
    }

    fn update_sources(&mut self) {
        let changes = Some(self.members.track_changes());
        let Some((me, _)) = self.part.host.as_ref() else { return };
        if self.part.sharing.sources_of == changes {
            return;
        }

        self.part.sharing.sources_of = changes;
        let mut sources = BTreeMap::new();
        for publisher in self.members.publishers().filter(|publisher| !self.is_arriving(publisher)) {
            let node = publisher.media_node(me);
            sources.extend(publisher.tracks().values().filter_map(|track| Some((track.facts.key, node?.clone()))));
        }

        if sources != self.part.sharing.sources {
            self.part.sharing.sources.clone_from(&sources);
            self.effects.push_back(RoomEffect::TrackSources(sources));
        }
    }
}
