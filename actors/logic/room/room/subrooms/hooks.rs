//! Steps of an ordinary room whose result depends on its role.

use super::state::EMPTY_SUBROOM_KEPT;
use crate::client::Join;
use crate::continuity::document::{Listing, TrackLabel};
use crate::room::RoomState;
use crate::state::member::Member;
use crate::subrooms::wire::{Command, Item};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::token::Claims;
use std::time::{Duration, Instant};

impl RoomState {
    /// The room is about to remove its members. Subrooms close with their root.
    pub(crate) fn announce_closing(&mut self, reason: DisconnectReason, action: Action) {
        if self.has_subrooms() {
            self.share_item(None, &Item::Closed { reason: reason as i32, action: action as i32 });
        }
    }

    /// The room has removed its members. Only the root learns of a subroom's end.
    pub(crate) fn announce_closed(&mut self, reason: DisconnectReason, action: Action, now: Instant) {
        if self.part.decides() {
            self.report_finish(now);
        } else {
            self.share_item(None, &Item::Closed { reason: reason as i32, action: action as i32 });
        }
    }

    pub(crate) fn share_removal(&mut self, member: &Member, reason: DisconnectReason, now: Instant) {
        let home = member.remote().map(|remote| remote.home.as_str());
        if !self.part.decides() || !self.closed {
            self.share_departure(&member.info.sid, home, reason);
        }
        if home.is_some() && self.has_subrooms() {
            let now_ms = self.calendar.unix_ms(now);
            self.room.omitted_values.keep(&member.info, &Claims::default(), now_ms);

            // The client may return to another part. Only its own knows which mutes it has confirmed, so all of them stay.
            if reason != DisconnectReason::ClientInitiated {
                let muted = member.tracks().values().map(|track| &track.facts.info).filter(|track| track.muted);
                self.room.omitted_values.keep_mutes(
                    &member.info.identity,
                    &muted.map(TrackLabel::of).collect(),
                    now_ms,
                );
            }
        }
    }

    pub(crate) fn admit_remote(&mut self, sid: &str) {
        self.command(sid, Command::Admit);
    }

    pub(crate) fn departure_timeout(&self) -> Duration {
        if !self.part.decides() {
            EMPTY_SUBROOM_KEPT
        } else {
            Duration::from_secs(self.room.settings.departure_timeout_s.into())
        }
    }

    /// Whether only agents and recorders are left; of a subroom, whether it has no session.
    pub(crate) fn is_deserted(&self) -> bool {
        let counts = self.members.counts();
        if !self.part.decides() { counts.sessions == 0 } else { counts.independent == 0 && !self.expects_members() }
    }

    /// Takes a session that has left a subroom out of the numbers, which its webhook needs before the root's arrive.
    pub(crate) fn uncount(&mut self, member: &Member) {
        if !self.part.decides() && member.visible() {
            self.counted.0 = self.counted.0.saturating_sub((!member.dependent).into());
            self.counted.1 = self.counted.1.saturating_sub(member.info.is_publisher.into());
        }
    }

    pub(crate) fn has_viewer_place(&mut self) -> bool {
        if let Some(subroom) = self.part.role.subroom() {
            return subroom.terms.has_viewer_place;
        }
        self.members.with_listing(Listing::Viewer).0 < self.config.room.listed_max
    }

    /// Whether another part of the room may still have events of an earlier session with the identity of a join.
    pub(super) fn may_have_events_elsewhere(&self, join: &Join) -> bool {
        let was_here = || self.room.parts.has_grown && self.attendances.participants().contains_key(&join.claims.sub);
        self.part.role.subroom().and(join.routing.ticket.as_ref()).map_or_else(was_here, |ticket| ticket.returns)
    }

    /// Has the first webhook event of a new session follow those of its earlier ones.
    pub(crate) fn order_events_of(&mut self, sid: &str, join: &Join) {
        if self.may_have_events_elsewhere(join) {
            self.part.sharing.returned.insert(sid.into());
        }
    }

    /// Whether a new webhook event has to wait for those of the other parts.
    pub(crate) fn follows_other_parts(&mut self, event: &str, participant: Option<&lk::ParticipantInfo>) -> bool {
        let has_returned = participant.is_some_and(|info| self.part.sharing.returned.remove(&info.sid));
        let is_first_or_last = match self.part.role.subroom_mut() {
            Some(subroom) => !std::mem::replace(&mut subroom.has_reported, true),
            None => event == "room_finished" && self.room.parts.has_grown,
        };
        has_returned || is_first_or_last
    }
}
