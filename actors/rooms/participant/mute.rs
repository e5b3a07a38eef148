//! Muting of the participant's tracks: by its client, by the server API, and while a host forbids unmuting.

use crate::participant::state::ParticipantState;
use starling_media::codec::Kind;
use starling_media::command::MediaCommand;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::request_response::{Reason, Request};
use starling_protocol::livekit::signal_response::Message;
use starling_room_logic::permission::MUTED_ATTRIBUTE;
use std::time::Instant;

impl ParticipantState {
    /// Whether a host forbids unmuting this track. The rule is for all audio, because clients choose the sources of their tracks.
    pub(crate) fn must_stay_muted(&self, track_sid: &str) -> bool {
        self.info.attributes.contains_key(MUTED_ATTRIBUTE)
            && self.tracks.get(track_sid).is_some_and(|track| track.published.kind == Kind::Audio)
    }

    pub(crate) fn mute_forbidden_tracks(&mut self, now: Instant) {
        let forbidden = self.tracks.iter().filter(|(sid, track)| !track.info.muted && self.must_stay_muted(sid));
        for track_sid in forbidden.map(|(sid, _)| sid.clone()).collect::<Vec<_>>() {
            self.mute_by_server(&track_sid, true, now);
        }
    }

    pub(crate) fn mute_by_client(&mut self, track_sid: &str, muted: bool, now: Instant) {
        if !self.tracks.contains_key(track_sid) {
            let request = Request::Mute(lk::MuteTrackRequest { sid: track_sid.into(), muted });
            self.refuse(Reason::NotFound, "no such track", Some(request));
        } else if !muted && self.must_stay_muted(track_sid) {
            // Without an announcement, to which livekit-client could respond with the same request.
            self.send(Message::Mute(lk::MuteTrackRequest { sid: track_sid.into(), muted: true }));
        } else {
            self.set_muted(track_sid, muted, now);
        }
    }

    /// Mutes or unmutes a track, and has the client do the same.
    pub(crate) fn mute_by_server(&mut self, track_sid: &str, muted: bool, now: Instant) {
        if self.tracks.contains_key(track_sid) {
            let muted = muted || self.must_stay_muted(track_sid);
            self.send(Message::Mute(lk::MuteTrackRequest { sid: track_sid.into(), muted }));
            self.set_muted(track_sid, muted, now);
        }
    }

    fn set_muted(&mut self, track_sid: &str, muted: bool, now: Instant) {
        let Some(track) = self.tracks.get_mut(track_sid) else { return };
        track.info.muted = muted;
        let key = track.key;
        self.media(MediaCommand::SetMuted { peer: self.publisher.peer, track: key, muted });
        self.announce_track(track_sid, now);
    }
}
