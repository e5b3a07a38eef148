//! Muting of the participant's tracks: by its client, by the server API, and while a host forbids unmuting.
//!
//! A client that was offline has missed the server's request to mute. On its return it would unmute the track, or publish it again
//! in a new session. The request is therefore repeated until the client has sent a mute or unmute of its own.

use crate::participant::state::{OwnTrack, ParticipantState};
use starling_media::codec::Kind;
use starling_media::command::MediaCommand;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::request_response::{Reason, Request};
use starling_protocol::livekit::signal_response::Message;
use starling_room_logic::TrackLabel;
use starling_room_logic::permission::MUTED_ATTRIBUTE;
use std::time::{Duration, Instant};

/// Time after a repeated request in which an unmute counts as outdated. livekit-client queues its requests until it has reconnected.
/// The time is limited because some SDKs never confirm a mute.
pub(crate) const OUTDATED_UNMUTE_WINDOW: Duration = Duration::from_secs(5);
/// Time after a join in which a client publishes the tracks of its former session again.
pub(crate) const REPUBLISH_WINDOW: Duration = Duration::from_secs(30);

impl ParticipantState {
    /// Whether a host forbids unmuting this track. The rule is for all audio, because clients choose the sources of their tracks.
    fn must_stay_muted(&self, track_sid: &str) -> bool {
        self.info.attributes.contains_key(MUTED_ATTRIBUTE)
            && self.tracks.get(track_sid).is_some_and(|track| track.published.kind == Kind::Audio)
    }

    fn has_unconfirmed_mute(&self, track: &OwnTrack) -> bool {
        track.info.muted && self.unconfirmed_mutes.contains(&TrackLabel::of(&track.info))
    }

    pub(crate) fn mute_forbidden_tracks(&mut self, now: Instant) {
        let forbidden = self.tracks.iter().filter(|(sid, track)| !track.info.muted && self.must_stay_muted(sid));
        for track_sid in forbidden.map(|(sid, _)| sid.clone()).collect::<Vec<_>>() {
            self.mute_by_server(&track_sid, true, now);
        }
    }

    /// Mutes a new track that continues one whose mute the client has missed in its former session.
    pub(crate) fn inherit_mute(&mut self, track_sid: &str, now: Instant) {
        let Some(track) = self.tracks.get(track_sid) else { return };
        let was_muted = self.unconfirmed_mutes.remove(&TrackLabel::of(&track.info));

        if was_muted && !track.info.muted && now < self.started_at + REPUBLISH_WINDOW {
            self.mute_by_server(track_sid, true, now);
            self.unmutes_outdated_until = Some(now + OUTDATED_UNMUTE_WINDOW);
        }
    }

    /// Repeats the request to mute a track at its first packet. Clients ignore it until they have finished publishing the track.
    pub(crate) fn repeat_early_mute(&mut self, track_sid: &str, now: Instant) {
        if self.must_stay_muted(track_sid) {
            self.mute_by_server(track_sid, true, now);
        } else if self.tracks.get(track_sid).is_some_and(|track| self.has_unconfirmed_mute(track)) {
            self.repeat_mute(track_sid, now);
        }
    }

    /// Repeats the requests that may have been lost with the former WebSocket or host.
    pub(crate) fn repeat_unconfirmed_mutes(&mut self, now: Instant) {
        let unconfirmed = self.tracks.iter().filter(|(_, track)| self.has_unconfirmed_mute(track));
        for track_sid in unconfirmed.map(|(sid, _)| sid.clone()).collect::<Vec<_>>() {
            self.repeat_mute(&track_sid, now);
        }
    }

    fn repeat_mute(&mut self, track_sid: &str, now: Instant) {
        self.request_mute(track_sid, true);
        self.unmutes_outdated_until = Some(now + OUTDATED_UNMUTE_WINDOW);
    }

    pub(crate) fn mute_by_client(&mut self, track_sid: &str, muted: bool, now: Instant) {
        let Some(track) = self.tracks.get(track_sid) else {
            let request = Request::Mute(lk::MuteTrackRequest { sid: track_sid.into(), muted });
            return self.refuse(Reason::NotFound, "no such track", Some(request));
        };

        let is_in_window = self.unmutes_outdated_until.is_some_and(|until| now < until);
        let is_outdated = is_in_window && self.has_unconfirmed_mute(track);
        if !muted && (is_outdated || self.must_stay_muted(track_sid)) {
            // Without an announcement, to which livekit-client could respond with the same request.
            return self.request_mute(track_sid, true);
        }

        self.unconfirmed_mutes.remove(&TrackLabel::of(&track.info));
        self.set_muted(track_sid, muted, now);
    }

    /// Mutes or unmutes a track, and has the client do the same.
    pub(crate) fn mute_by_server(&mut self, track_sid: &str, muted: bool, now: Instant) {
        let Some(track) = self.tracks.get(track_sid) else { return };
        let muted = muted || self.must_stay_muted(track_sid);

        let label = TrackLabel::of(&track.info);
        if !muted {
            self.unconfirmed_mutes.remove(&label);
        } else if !track.info.muted {
            self.unconfirmed_mutes.insert(label);
        }

        self.request_mute(track_sid, muted);
        self.set_muted(track_sid, muted, now);
    }

    fn request_mute(&mut self, track_sid: &str, muted: bool) {
        self.send(Message::Mute(lk::MuteTrackRequest { sid: track_sid.into(), muted }));
    }

    fn set_muted(&mut self, track_sid: &str, muted: bool, now: Instant) {
        let Some(track) = self.tracks.get_mut(track_sid) else { return };
        track.info.muted = muted;
        let key = track.key;
        self.media(MediaCommand::SetMuted { peer: self.publisher.peer, track: key, muted });
        self.announce_track(track_sid, now);
    }
}
