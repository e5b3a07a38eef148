//! Enforces a host's locks of the camera and of screen sharing. Clients choose the sources of their tracks, so a participant with one of
//! these locks may publish a single video: a second one would be the locked source under the name of the other.

use crate::participant::state::ParticipantState;
use starling_media::codec::Kind;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::signal_response::Message;
use starling_room_logic::permission::{has_video_lock, is_track_locked, lacks_encryption};

impl ParticipantState {
    /// Whether a lock forbids this new track.
    pub(crate) fn is_locked(&self, request: &lk::AddTrackRequest) -> bool {
        let mut others = self.tracks.values().filter(|track| track.request.cid != request.cid);
        let is_second_video =
            request.r#type() == lk::TrackType::Video && others.any(|track| track.published.kind == Kind::Video);
        is_track_locked(&self.info, request.r#type, request.source) || (is_second_video && has_video_lock(&self.info))
    }

    /// Ends the tracks that a new lock, or the meeting's encryption, forbids.
    pub(crate) fn unpublish_locked_tracks(&mut self) {
        let is_forbidden = |track: &lk::TrackInfo| {
            is_track_locked(&self.info, track.r#type, track.source) || lacks_encryption(&self.info, track.encryption)
        };
        let (mut locked, allowed): (Vec<_>, Vec<_>) = self.tracks.values().partition(|track| is_forbidden(&track.info));
        if has_video_lock(&self.info) {
            locked.extend(allowed.into_iter().filter(|track| track.published.kind == Kind::Video).skip(1));
        }
        let locked = locked.into_iter().map(|track| track.info.sid.clone()).collect();
        self.unpublish_by_server(locked);
    }

    /// Ends tracks, and has the client do the same.
    pub(crate) fn unpublish_by_server(&mut self, track_sids: Vec<String>) {
        for track_sid in track_sids {
            self.unpublish(&track_sid);
            self.send(Message::TrackUnpublished(lk::TrackUnpublishedResponse { track_sid }));
        }
    }
}
