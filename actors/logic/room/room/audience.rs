//! The audience: viewers beyond `room.listed_max`, who are counted but not listed to other clients.
//!
//! LiveKit's clients cannot name the sender of a message unless it is listed. So a member of the audience is listed when it sends
//! data or changes its attributes, until the place is needed for another one.

use crate::continuity::document::Listing;
use crate::room::RoomState;
use crate::state::updates::Update;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::participant_info::State;
use std::time::{Duration, Instant};

/// Members that are listed for their messages. As many are listed for their attributes, so that reactions displace no raised hand.
pub(crate) const ACTIVE_LISTED_MAX: usize = 500;
/// Time after its last activity for which such a member keeps its place.
pub(crate) const ACTIVE_LISTED_KEPT: Duration = Duration::from_secs(10);
/// Head start of an update over the messages of the member that it lists: clients receive them on different connections.
pub(crate) const UPDATE_HEAD_START: Duration = Duration::from_millis(250);

impl RoomState {
    /// Adapts a member's listing to its role and visibility. The caller announces the change.
    pub(super) fn revise_listing(&mut self, sid: &str) {
        let Some(member) = self.members.get(sid) else { return };
        let before = member.listing;
        let is_visible = member.visible();
        let listing = match before {
            _ if member.has_role() => Listing::Role,
            _ if !is_visible => Listing::Unlisted,
            Listing::Unlisted | Listing::Role if self.has_viewer_place() => Listing::Viewer,
            Listing::Role => Listing::Unlisted,
            kept => kept,
        };

        if listing != before {
            self.set_listing(sid, listing, None);
        }
    }

    /// Gives the places of viewers who have left or got a role to the members of the audience who joined first.
    pub(super) fn fill_viewer_places(&mut self, now: Instant) {
        while !self.closed && self.part.decides() && self.has_viewer_place() {
            let Some(sid) = self.members.with_listing(Listing::Unlisted).1.cloned() else { return };
            self.set_listing(&sid, Listing::Viewer, None);
            if self.members.get(&sid).is_some_and(|member| member.remote().is_some()) {
                self.list_remote(&sid, now);
            } else {
                self.introduce(&sid, now);
            }
        }
    }

    /// Lists a member of the audience that has sent a message or changed its attributes, or renews its place.
    pub(super) fn list_active(&mut self, sid: &str, reason: Listing, now: Instant) {
        let Some(before) = self.members.get(sid).filter(|member| member.visible()).map(|member| member.listing) else {
            return;
        };

        match (before, reason) {
            (Listing::Viewer | Listing::Role, _) => {}
            (Listing::Unlisted, _) if self.free_active_place(reason, now) => {
                self.set_listing(sid, reason, Some(now));
                self.introduce(sid, now);
            }
            (Listing::Unlisted, _) => metrics::counter!("starling_rooms_listings_refused_total").increment(1),
            (Listing::Message, Listing::Attributes) if self.free_active_place(reason, now) => {
                self.set_listing(sid, reason, Some(now));
            }
            (kept, _) => self.set_listing(sid, kept, Some(now)),
        }
    }

    /// Has clients remove a member that has returned to the audience.
    pub(super) fn announce_unlisted(&mut self, sid: &str, is_urgent: bool, now: Instant) {
        let Some(member) = self.members.get_mut(sid) else { return };
        member.info.version += 1;
        let gone = lk::ParticipantInfo { state: State::Disconnected as i32, ..member.info.clone() };
        self.broadcast_participant(Update::of(&gone), is_urgent, now);
    }

    /// Sends the listings and the messages that are waiting, before the room moves.
    pub(crate) fn flush_audience(&mut self, now: Instant) {
        if !self.updates.waiting.is_empty() {
            self.send_batch(now);
        }
        self.send_delayed_data();
    }

    /// Whether one more member can be listed for this reason, if necessary in place of the one that was active longest ago.
    fn free_active_place(&mut self, reason: Listing, now: Instant) -> bool {
        let limit = self.active_listed_max();
        let (count, first) = self.members.with_listing(reason);
        if count < limit {
            return true;
        }
        let Some(sid) = first.cloned() else { return true };
        let active_at = self.members.get(&sid).and_then(|member| member.active_at);
        if active_at.is_some_and(|at| now < at + ACTIVE_LISTED_KEPT) {
            return false;
        }

        self.set_listing(&sid, Listing::Unlisted, None);
        self.announce_unlisted(&sid, false, now);
        true
    }

    pub(super) fn set_listing(&mut self, sid: &str, listing: Listing, active_at: Option<Instant>) {
        if let Some(member) = self.members.get_mut(sid) {
            member.listing = listing;
            member.active_at = active_at;
        }
    }

    /// Announces a member that has left the audience with an early batch.
    pub(super) fn introduce(&mut self, sid: &str, now: Instant) {
        let Some(member) = self.members.get_mut(sid) else { return };
        member.info.version += 1;
        let update = Update::of(&member.info);
        self.broadcast_participant(update, false, now);
        let sent_at = self.updates.hasten(now).unwrap_or(now);
        self.delay_messages(sid, sent_at);
    }

    /// Has a member's messages follow the update that lists it at `sent_at`.
    pub(super) fn delay_messages(&mut self, sid: &str, sent_at: Instant) {
        if let Some(member) = self.members.get_mut(sid) {
            member.known_at = member.known_at.max(Some(sent_at + UPDATE_HEAD_START));
        }
    }
}
