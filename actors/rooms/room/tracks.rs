//! Published tracks, and muting by the server API.

use crate::participant::ToParticipant;
use crate::permission;
use crate::room::state::dynacast::Dynacast;
use crate::room::state::{RoomState, RoomTrack};
use crate::track::TrackFacts;
use starling_protocol::livekit as lk;
use std::time::Instant;

impl RoomState {
    /// Adds or changes a track. Participants receive the update before the media.
    pub(crate) fn track_changed(&mut self, sid: &str, facts: TrackFacts, now: Instant) {
        let track_sid = facts.info.sid.clone();
        // A rebuilt session can claim any sid, so that one of another participant's track is refused.
        if self.members.iter().any(|(other, member)| other != sid && member.tracks.contains_key(&track_sid)) {
            metrics::counter!("starling_rooms_track_sids_refused_total").increment(1);
            return;
        }
        let Some(member) = self.members.get_mut(sid) else { return };
        // The participant's actor sent this before it received the new permission.
        if member.forwarded_by.is_none() && !permission::may_publish(&member.permission, facts.info.source) {
            return;
        }
        self.track_owners.insert(facts.key, (sid.into(), track_sid.clone()));
        let is_new = match member.tracks.get_mut(&track_sid) {
            Some(track) => {
                track.facts = facts.clone();
                false
            }
            None => {
                let dynacast = Dynacast::new(now, self.config.dynacast_pause_delay);
                member
                    .tracks
                    .insert(track_sid.clone(), RoomTrack { facts: facts.clone(), dynacast, subscribed_once: false });
                true
            }
        };
        self.announce(sid, false, now);
        if is_new {
            self.count_participants(now);
            if let Some(publisher) = self.members.get(sid).map(|member| member.info.clone()) {
                self.report_track("track_published", &publisher, facts.info, now);
            }
            self.start_auto_egress(sid, &track_sid, now);
            self.create_jobs(Some(sid), now);
            self.reconcile_track(sid, &track_sid);
        } else {
            for subscriber in self.subscribers_of(&track_sid) {
                self.to(&subscriber, ToParticipant::TrackChanged(Box::new(facts.clone())));
            }
        }
    }

    /// Removes a track.
    pub(crate) fn track_unpublished(&mut self, sid: &str, track_sid: &str, now: Instant) {
        if self.members.get(sid).is_some_and(|member| member.tracks.contains_key(track_sid)) {
            self.unpublish_tracks(sid, &[track_sid.to_owned()], now);
            self.announce(sid, false, now);
        }
    }

    /// Removes tracks and their subscriptions. The caller announces the participant.
    pub(crate) fn unpublish_tracks(&mut self, sid: &str, track_sids: &[String], now: Instant) {
        for track_sid in track_sids {
            let Some(member) = self.members.get_mut(sid) else { return };
            let Some(track) = member.tracks.remove(track_sid) else { continue };
            let publisher = member.info.clone();
            self.report_track("track_unpublished", &publisher, track.facts.info, now);
            self.track_owners.remove(&track.facts.key);
            self.drop_subscribers(track_sid);
        }
    }

    /// Mutes or unmutes a track for the server API. Returns `None` if the track is unknown or remote unmuting is
    /// disabled.
    pub(crate) fn mute_track(&mut self, identity: &str, track_sid: &str, muted: bool) -> Option<lk::TrackInfo> {
        let sid = self.identities.get(identity)?.clone();
        let track = self.members.get(&sid)?.tracks.get(track_sid)?;
        let mut info = track.facts.info.clone();
        if info.muted && !muted && !self.config.room.enable_remote_unmute {
            return None;
        }
        let is_forbidden = self.members.get(&sid)?.info.attributes.contains_key(permission::MUTED_ATTRIBUTE);
        info.muted = muted || (is_forbidden && info.r#type() == lk::TrackType::Audio);
        self.to(&sid, ToParticipant::MuteTrack { track_sid: track_sid.into(), muted });
        Some(info)
    }

    /// Sids of a track's subscribers.
    pub(crate) fn subscribers_of(&self, track_sid: &str) -> Vec<String> {
        let subscribers = self.members.iter().filter(|(_, member)| member.subscribed.contains_key(track_sid));
        subscribers.map(|(sid, _)| sid.clone()).collect()
    }

    /// Ends all subscriptions to a removed track.
    pub(crate) fn drop_subscribers(&mut self, track_sid: &str) {
        let subscribers = self.subscribers_of(track_sid);
        for subscriber in &subscribers {
            self.to(subscriber, ToParticipant::Unsubscribe { track_sid: track_sid.into() });
        }
        for (sid, member) in &mut self.members {
            member.subscribed.remove(track_sid);
            member.refused.remove(track_sid);
            member.crowded_out.remove(track_sid);
            if member.choices.remove(track_sid).is_some() {
                self.changes.mark_session(sid);
            }
        }
        for subscriber in &subscribers {
            self.retry_crowded_out(subscriber);
        }
    }
}
