//! Selection of the tracks that are recorded.

use crate::recording::RosterParticipant;
use crate::track::TrackFacts;
use starling_media_types::codec::Kind;
use starling_protocol::livekit::TrackSource;

/// Tracks of a recording.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Selection {
    /// All participants.
    Room {
        /// Record audio tracks.
        audio: bool,
        /// Record video tracks.
        video: bool,
    },
    /// One participant: either the shared screen, or camera and microphone.
    Participant {
        /// Identity of the participant.
        identity: String,
        /// Record the shared screen.
        screen: bool,
    },
    /// Individual tracks, by sid.
    Tracks(Vec<String>),
}

impl Selection {
    /// Whether a track of a participant is recorded.
    pub fn includes_track(&self, participant: &RosterParticipant, track: &TrackFacts) -> bool {
        match self {
            Self::Room { audio, video } => {
                if track.kind == Kind::Audio {
                    *audio
                } else {
                    *video
                }
            }
            Self::Participant { identity, screen } => {
                let of_screen = matches!(track.info.source(), TrackSource::ScreenShare | TrackSource::ScreenShareAudio);
                participant.identity == *identity && of_screen == *screen
            }
            Self::Tracks(sids) => sids.contains(&track.info.sid),
        }
    }

    /// Whether a participant appears in the recording, even without tracks.
    pub fn includes_participant(&self, participant: &RosterParticipant) -> bool {
        match self {
            Self::Room { .. } => true,
            Self::Participant { identity, .. } => participant.identity == *identity,
            Self::Tracks(_) => participant.tracks.iter().any(|track| self.includes_track(participant, track)),
        }
    }
}
