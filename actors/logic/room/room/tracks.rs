//! Published tracks, and the microphones among them that automatic subscription covers.

use crate::endpoint::message::ToEndpoint;
use crate::permission;
use crate::room::RoomState;
use crate::state::member::{Member, RoomTrack};
use crate::subjects::microphones::{Places, is_microphone};
use crate::subjects::privacy::is_camera;
use crate::track::TrackFacts;
use starling_media_types::measurement::SpeakerLevel;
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
            self.limit_cameras(sid, &facts);
        }

        if is_new {
            self.count_participants(now);
            if let Some(publisher) = self.members.get(sid).map(|member| member.info.clone()) {
                self.report_track("track_published", &publisher, facts.info, now);
            }
            let is_first = self.members.get(sid).is_some_and(|member| member.tracks().len() == 1);
            self.start_auto_egress(sid, &track_sid, is_first, now);
            self.create_jobs(sid, now);
            self.reconcile_track(sid, &track_sid);
        } else {
            self.update_subscribers(&facts);
        }
    }

    /// Turns off a camera that exceeds the meeting's limit.
    fn limit_cameras(&mut self, sid: &str, opened: &TrackFacts) {
        let is_on = |track: &&TrackFacts| is_camera(&track.info) && !track.info.muted;
        let tracks = || self.members.publishers().flat_map(|it| it.tracks().values()).map(|it| &it.facts);
        if is_on(&opened) && self.meeting.cameras_max().is_some_and(|max| tracks().filter(is_on).count() > max) {
            self.to(sid, ToEndpoint::MuteTrack { track_sid: opened.info.sid.clone(), muted: true });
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

    /// Handles the current speakers of the whole room.
    pub(crate) fn speakers(&mut self, levels: &[SpeakerLevel], now: Instant) {
        if self.part.decides() {
            for track_sid in self.microphones.spoke(&self.members, levels, now) {
                self.cover_microphone(&track_sid, now);
            }
        }
        let outgoing = self.speakers.measured(&mut self.members, levels);
        self.send_all(outgoing);
    }

    /// Handles a track that was published or unmuted, before its subscriptions are updated.
    pub(super) fn microphone_opened(&mut self, track: &TrackFacts, is_new: bool, now: Instant) {
        if !is_microphone(track) {
            return;
        }

        let track_sid = &track.info.sid;
        let decides = self.part.decides();
        self.microphones.opened(track_sid, now);

        if is_new && !self.free_microphone_place(track_sid, decides && !track.info.muted, now) {
            self.room.idle_microphones.insert(track_sid.clone());
        } else if decides {
            self.cover_microphone(track_sid, now);
        }
    }

    fn microphone_ended(&mut self, track_sid: &str) {
        self.microphones.ended(track_sid);
        if !self.closed
            && !self.room.idle_microphones.is_empty()
            && !self.room.idle_microphones.remove(track_sid)
            && self.part.decides()
            && let Some(next) = self.microphones.successor(&self.places(), track_sid)
        {
            self.set_microphone_idle(&next, false);
        }
    }

    fn cover_microphone(&mut self, track_sid: &str, now: Instant) {
        if self.room.idle_microphones.contains(track_sid) && self.free_microphone_place(track_sid, true, now) {
            self.set_microphone_idle(track_sid, false);
        }
    }

    /// Whether this microphone can be covered; with `displaces`, if necessary in place of another one.
    fn free_microphone_place(&mut self, track_sid: &str, displaces: bool, now: Instant) -> bool {
        if self.places().has_one_for(track_sid) {
            return true;
        }
        let displaced =
            displaces.then(|| self.microphones.displaced_by(track_sid, &self.places(), &self.speakers, now));
        displaced.flatten().inspect(|displaced| self.set_microphone_idle(displaced, true)).is_some()
    }

    fn places(&self) -> Places<'_> {
        Places { members: &self.members, idle: &self.room.idle_microphones, limit: self.config.room.microphones_max }
    }

    pub(super) fn set_microphone_idle(&mut self, track_sid: &str, is_idle: bool) {
        if is_idle {
            self.room.idle_microphones.insert(track_sid.into());
        } else {
            self.room.idle_microphones.remove(track_sid);
        }
        if let Some(owner) = self.members.publisher_of(track_sid).cloned() {
            self.reconcile_track(&owner, track_sid);
            self.part.touch([&owner]);
        }
    }
}
