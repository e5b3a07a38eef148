//! Members whose sessions are in another part of the room. Their own part owns their info and its version, and sends their webhooks.

use super::ROOT;
use crate::continuity::document::{Listing, SessionRecord};
use crate::endpoint::message::ToEndpoint;
use crate::endpoint::{Endpoint, Remote};
use crate::room::RoomState;
use crate::signal::Message;
use crate::state::member::{Member, RoomTrack};
use crate::state::updates::Update;
use crate::subrooms::record::{RemoteRecord, RemoteTrack};
use crate::subrooms::wire::{Command, Item};
use crate::track::TrackFacts;
use starling_actor_types::blob::Blob;
use starling_media_types::measurement::Quality;
use starling_meeting::TokenFacts;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::participant_info::State;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A track that was published or unmuted, and whether it is new.
pub(super) type OpenedTrack = (TrackFacts, bool);

impl RoomState {
    /// Sends a member to the other parts if it has changed. A subroom reports all of its own; the root sends the shared ones.
    pub(super) fn share_member(&mut self, sid: &str) {
        let Some(member) = self.members.get(sid).filter(|member| member.endpoint.is_participant()) else { return };
        if !self.part.decides() && member.remote().is_some() {
            return;
        }

        let home = member.remote().map(|remote| remote.home.clone());
        if self.has_subrooms() && !member.is_shared() {
            return self.share_departure(sid, home.as_deref(), DisconnectReason::UnknownReason);
        }

        let mut record = member.remote_record();
        let has_tracks = !record.tracks.is_empty();
        record.is_arriving = has_tracks && self.is_arriving(member);

        if self.has_subrooms() {
            record.tracks.iter_mut().for_each(|track| track.is_idle = self.room.idle_microphones.contains(&track.sid));
            // Clients receive the quality of publishers only.
            if !has_tracks {
                record.quality = None;
            }
            if home.is_none() && has_tracks {
                record.node = self.part.host.as_ref().and_then(|(me, _)| member.media_node(me)).cloned();
            }
        }

        let item = Item::Member(Box::new(record)).encoded();
        if self.part.sharing.records.get(sid) != Some(&item) {
            if has_tracks {
                self.part.sharing.sources_of = None;
            }
            // The member's own subroom needs to know which of its microphones are idle.
            let receivers = self.links().filter(|(id, _)| has_tracks || Some(*id) != home.as_deref());
            receivers.for_each(|(_, link)| link.push(item.clone()));
            self.part.sharing.records.insert(sid.into(), item);
        }
    }

    /// Whether the former host of this part still receives a member's media. A node that switched to this one earlier would miss packets.
    pub(super) fn is_arriving(&self, member: &Member) -> bool {
        self.has_migrated && member.awaits_resume()
    }

    /// Has the other parts remove a member, if they have it.
    pub(super) fn share_departure(&mut self, sid: &str, home: Option<&str>, reason: DisconnectReason) {
        if self.part.sharing.records.remove(sid).is_some() {
            self.share_item(home, &Item::Left { sid: sid.into(), reason: reason as i32 });
        }
    }

    /// Passes on a message for a member of another part, if it concerns that part.
    pub(crate) fn pass_to_remote(&mut self, sid: &str, message: ToEndpoint) {
        match message {
            ToEndpoint::Signal(Message::SubscribedQualityUpdate(update)) => {
                self.send_home(sid, &Item::Qualities(Blob::of(&update)));
            }
            ToEndpoint::Signal(Message::TrackSubscribed(lk::TrackSubscribed { track_sid })) => {
                self.send_home(sid, &Item::Subscribed { track_sid });
            }
            ToEndpoint::HostGranted { may_record } => self.command(sid, Command::MakeHost { may_record }),
            ToEndpoint::Leave { reason, action } => {
                self.command(sid, Command::Disconnect { reason: reason as i32, action: action as i32 });
            }
            _ => {}
        }
    }

    /// Sends a decision of the root to a member's subroom.
    pub(super) fn command(&mut self, sid: &str, command: Command) {
        if self.has_subrooms() {
            if command == Command::Admit {
                self.send_home(sid, &Item::Cursor { sid: sid.into(), cursor: self.log.end() });
            }
            self.send_home(sid, &Item::Command { sid: sid.into(), command });
        }
    }

    fn send_home(&mut self, sid: &str, item: &Item) {
        if let Some(home) = self.members.get(sid).and_then(Member::remote).map(|remote| remote.home.clone()) {
            self.send_item(if self.has_subrooms() { &home } else { ROOT }, item);
        }
    }

    /// Repeats the qualities that this part needs of a member's videos, for a receiver that may have lost them.
    pub(super) fn repeat_quality_requests(&mut self, sid: &str) {
        let tracks = self.members.get(sid).into_iter().flat_map(Member::tracks);
        let updates: Vec<Message> = tracks.filter_map(|(track_sid, track)| track.wanted_update(track_sid)).collect();
        updates.into_iter().for_each(|update| self.to(sid, ToEndpoint::Signal(update)));
    }

    /// Takes the members of other parts out of a document's sessions, and restores them.
    pub(crate) fn restore_remote_members(&mut self, sessions: &mut BTreeMap<String, SessionRecord>, now: Instant) {
        for (sid, session) in sessions.extract_if(.., |_, session| session.remote.is_some()) {
            let Some((record, Ok(info))) =
                session.remote.map(|it| (*it.clone(), it.info.read::<lk::ParticipantInfo>()))
            else {
                continue;
            };

            if self.is_large()
                && info.sid == sid
                && !self.members.has_identity(ParticipantIdentity::from_ref(&info.identity))
            {
                self.insert_remote(&info, &record.token, session.data.handles);
                if let Some(member) = self.members.get_mut(&sid) {
                    member.reliable_sequence = session.reliable_sequence;
                }
                self.update_remote(record, info, now);
                self.update_forwards(&sid);
            }
        }
    }

    /// Adds a member that [`RoomState::update_remote`] then completes. `handles` are those of its data tracks in this part.
    pub(super) fn insert_remote(
        &mut self,
        info: &lk::ParticipantInfo,
        token: &TokenFacts,
        handles: BTreeMap<u16, u16>,
    ) {
        let bare = lk::ParticipantInfo { sid: info.sid.clone(), identity: info.identity.clone(), ..Default::default() };
        let mut member = Member::new(bare, Endpoint::Remote(Remote { token: token.clone(), ..Remote::default() }));
        member.auto_subscribe = false;
        member.listing = Listing::Unlisted;
        member.data.handles = handles;
        self.members.insert(member);
    }

    /// Applies a record, and tells this part's clients. The caller subscribes them to the new tracks.
    pub(super) fn update_remote(
        &mut self,
        record: RemoteRecord,
        mut info: lk::ParticipantInfo,
        now: Instant,
    ) -> Vec<OpenedTrack> {
        let sid = info.sid.clone();
        let tracks = track_facts(record.tracks, &info);
        let Some(member) = self.members.get_mut(&sid) else { return Vec::new() };

        let was_visible = member.visible();
        let was_listed = member.is_listed();
        let had_tracks = !member.tracks().is_empty();
        let RemoteRecord { home, node, is_host, may_record, token, .. } = record;
        let token = TokenFacts { may_record, ..token };

        let node =
            if record.is_arriving { member.remote().and_then(|remote| remote.node.clone()).or(node) } else { node };
        if member.remote().is_some_and(|remote| remote.node != node) {
            self.part.sharing.sources_of = None;
        }

        let has_new_role = member.is_host() != is_host;
        member.endpoint = Endpoint::Remote(Remote { home, node, is_host, token });
        member.dependent = record.is_dependent;
        member.concealed = record.is_concealed;
        member.waits = record.waits;
        member.listing = record.listing;
        member.data.blobs = record.blobs;
        member.quality = record.quality.unwrap_or((Quality::Excellent, 5.0));
        member.permission = info.permission.clone().unwrap_or_default();

        let audience: lk::SubscriptionPermission = record.audience.read().unwrap_or_default();
        let has_new_audience = std::mem::replace(&mut member.audience, audience.clone()) != audience;

        // Of two hosts of its part, the one with the lower version may have won. Clients would ignore its updates.
        info.version = info.version.max(member.info.version);
        // An equal info would encode its attributes in another order, which looks like a change.
        let before = (member.info != info).then(|| std::mem::replace(&mut member.info, info));
        let is_visible = member.visible();

        self.announce_remote(&sid, was_listed, before.is_some(), had_tracks, now);
        let opened = self.update_remote_tracks(&sid, tracks, now);
        if was_listed && !is_visible {
            self.drop_client_subscribers(&sid);
        } else if had_tracks && (has_new_audience || has_new_role || (is_visible && !was_visible)) {
            self.reconcile_publisher(&sid);
        }

        self.update_remote_data_tracks(&sid, before.map(|info| info.data_tracks), has_new_audience);
        opened
    }

    /// Sends clients the update about a member that has changed or was not listed before, or has them remove it.
    pub(super) fn announce_remote(
        &mut self,
        sid: &str,
        was_listed: bool,
        is_changed: bool,
        had_tracks: bool,
        now: Instant,
    ) {
        let Some(member) = self.members.get(sid) else { return };
        if self.members.all().next().is_none() {
            return;
        }

        let is_urgent = had_tracks || member.info.is_publisher;
        if member.is_listed() && (is_changed || !was_listed) {
            let may_send = !was_listed && member.listing != Listing::Viewer;
            let identity = member.identity().clone();
            let info = member.encoded_info().clone();
            self.broadcast_participant(Update { sid: sid.into(), identity, info }, is_urgent, now);

            if may_send {
                let sent_at = match self.updates.hasten(now) {
                    Some(at) if !is_urgent => at,
                    _ => now,
                };
                self.delay_messages(sid, sent_at);
            }
        } else if was_listed && !member.is_listed() {
            let gone = lk::ParticipantInfo { state: State::Disconnected as i32, ..member.info.clone() };
            self.broadcast_participant(Update::of(&gone), is_urgent, now);
        }
    }

    fn update_remote_tracks(&mut self, sid: &str, mut tracks: Vec<TrackFacts>, now: Instant) -> Vec<OpenedTrack> {
        tracks.retain(|facts| self.members.publisher_of(&facts.info.sid).is_none_or(|publisher| publisher == sid));
        let known = self.members.get(sid).into_iter().flat_map(Member::tracks);
        let ended = known.filter(|(_, known)| tracks.iter().all(|facts| facts.key != known.facts.key));
        for track_sid in ended.map(|(track_sid, _)| track_sid.clone()).collect::<Vec<_>>() {
            self.members.remove_track(sid, &track_sid);
            self.drop_subscribers(&track_sid);
        }

        let mut opened = Vec::new();
        for facts in tracks {
            match self.members.get_mut(sid).and_then(|member| member.track_mut(&facts.info.sid)) {
                Some(known) if known.facts == facts => {}
                Some(known) => {
                    let was_muted = std::mem::replace(&mut known.facts, facts.clone()).info.muted;
                    self.update_subscribers(&facts);
                    opened.extend((was_muted && !facts.info.muted).then_some((facts, false)));
                }
                None => {
                    // The publisher's own part delays reductions of the quality.
                    self.members.insert_track(sid, RoomTrack::new(facts.clone(), false, Duration::ZERO, now));
                    opened.push((facts, true));
                }
            }
        }

        opened
    }

    /// Gives new data tracks a handle in this part, and ends those of `before` that are gone.
    fn update_remote_data_tracks(&mut self, sid: &str, before: Option<Vec<lk::DataTrackInfo>>, has_new_audience: bool) {
        let Some(member) = self.members.get_mut(sid) else { return };
        let is_changed = before.is_some();
        let mut ended = before.unwrap_or_default();
        let current = member.info.data_tracks.clone();
        ended.retain(|old| current.iter().all(|info| info.sid != old.sid));
        member.data.handles.retain(|published, _| ended.iter().all(|old| old.pub_handle != u32::from(*published)));

        let published = current.iter().filter_map(|info| u16::try_from(info.pub_handle).ok());
        let new: Vec<u16> = published.filter(|published| !member.data.handles.contains_key(published)).collect();
        self.drop_data_subscribers(&ended);

        for published in new {
            if let Some((handle, member)) = self.next_data_handle().zip(self.members.get_mut(sid)) {
                member.data.handles.insert(published, handle);
            }
        }

        if !current.is_empty() && (is_changed || has_new_audience) {
            self.reconcile_data_tracks();
        }
    }
}

fn track_facts(tracks: Vec<RemoteTrack>, publisher: &lk::ParticipantInfo) -> Vec<TrackFacts> {
    let facts = tracks.into_iter().filter_map(|RemoteTrack { sid, key, kind, codecs, .. }| {
        let info = publisher.tracks.iter().find(|info| info.sid == sid)?.clone();
        Some(TrackFacts { key, kind, publisher_sid: publisher.sid.clone(), info, codecs })
    });
    facts.collect()
}
