//! Published tracks.

use crate::endpoint::message::ToEndpoint;
use crate::permission;
use crate::room::RoomState;
use crate::state::member::{Member, RoomTrack};
use crate::track::TrackFacts;
use std::time::Instant;

impl RoomState {
    /// Adds or changes a track. Participants receive the update before the media.
    pub(crate) fn track_changed(&mut self, sid: &str, facts: TrackFacts, now: Instant) {
        let track_sid = facts.info.sid.clone();
        // A rebuilt session can claim any sid, so that one of another participant's track is refused.
        if self.members.publisher_of(&track_sid).is_some_and(|publisher| publisher != sid) {
            metrics::counter!("starling_rooms_track_sids_refused_total").increment(1);
            return;
        }
        let Some(member) = self.members.get_mut(sid) else { return };
        // The participant's actor sent this before it received the new permission or lock.
        let is_forbidden = !permission::may_publish(&member.permission, facts.info.source)
            || permission::is_track_locked(&member.info, facts.info.r#type, facts.info.source);
        if member.session().is_some() && is_forbidden {
            return;
        }
        let known = self.members.remove_track(sid, &track_sid);
        let is_new = known.is_none();
        let is_unmuted = known.as_ref().is_some_and(|known| known.facts.info.muted && !facts.info.muted);
        let track =
            known.unwrap_or_else(|| RoomTrack::new(facts.clone(), false, self.config.dynacast_pause_delay, now));
        self.members.insert_track(sid, RoomTrack { facts: facts.clone(), ..track });
        self.announce(sid, false, now);
        if is_new || is_unmuted {
            self.microphone_opened(&facts, is_new, now);
        }
        if is_new {
            self.count_participants(now);
            if let Some(publisher) = self.members.get(sid).map(|member| member.info.clone()) {
                self.report_track("track_published", &publisher, facts.info, now);
            }
            let is_first = self.members.get(sid).is_some_and(|member| member.tracks().len() == 1);
            self.start_auto_egress(sid, &track_sid, is_first, now);
            self.create_jobs(Some(sid), now);
            self.reconcile_track(sid, &track_sid);
        } else {
            self.update_subscribers(&facts);
        }
    }

    /// Removes a track.
    pub(crate) fn track_unpublished(&mut self, sid: &str, track_sid: &str, now: Instant) {
        if self.members.get(sid).is_some_and(|member| member.tracks().contains_key(track_sid)) {
            self.unpublish_tracks(sid, &[track_sid.to_owned()], now);
            self.announce(sid, false, now);
        }
    }

    /// Removes tracks and their subscriptions. The caller announces the participant.
    pub(crate) fn unpublish_tracks(&mut self, sid: &str, track_sids: &[String], now: Instant) {
        for track_sid in track_sids {
            let Some(publisher) = self.members.get(sid).map(|member| member.info.clone()) else { return };
            let Some(track) = self.members.remove_track(sid, track_sid) else { continue };
            self.report_track("track_unpublished", &publisher, track.facts.info, now);

            self.drop_subscribers(track_sid);
        }
    }

    /// Sends the subscribers of a track its new description.
    pub(super) fn update_subscribers(&mut self, facts: &TrackFacts) {
        for subscriber in self.members.select(|member| member.subscribed.contains_key(&facts.info.sid)) {
            self.to(&subscriber, ToEndpoint::TrackChanged(Box::new(facts.clone())));
        }
    }

    /// Ends all subscriptions to a removed track.
    pub(crate) fn drop_subscribers(&mut self, track_sid: &str) {
        let knows = |member: &Member| {
            let is_waiting = member.refused.contains(track_sid) || member.crowded_out.contains(track_sid);
            is_waiting || member.subscribed.contains_key(track_sid) || member.choices.contains_key(track_sid)
        };
        for sid in self.members.select(knows) {
            let Some(member) = self.members.get_mut(&sid) else { continue };
            member.refused.remove(track_sid);
            member.crowded_out.remove(track_sid);
            member.choices.remove(track_sid);
            if member.subscribed.remove(track_sid).is_some() {
                self.to(&sid, ToEndpoint::Unsubscribe { track_sid: track_sid.into() });
                self.retry_crowded_out(&sid);
            }
        }
        self.microphone_ended(track_sid);
    }
}
