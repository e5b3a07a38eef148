//! Selection of the tracks that are recorded.

use crate::recording::RosterParticipant;
use crate::track::TrackFacts;
use starling_media_types::codec::Kind;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit::TrackSource;
use starling_recording::compose::AudioSource;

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
        identity: ParticipantIdentity,
        /// Record the shared screen.
        screen: bool,
    },
    /// Individual tracks, by sid.
    Tracks(Vec<String>),
    /// At most one video, and any audio.
    Media {
        /// The video.
        video: Option<VideoSource>,
        /// The audio; `None`: all.
        audio: Option<Vec<AudioSource>>,
    },
}

/// The one video of a recording.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VideoSource {
    /// The track with this sid.
    Track(String),
    /// The camera of a participant, or the shared screen.
    Participant {
        /// Identity of the participant.
        identity: ParticipantIdentity,
        /// Record the shared screen.
        screen: bool,
    },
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
            Self::Media { audio, .. } if track.kind == Kind::Audio => audio.as_ref().is_none_or(|sources| {
                sources.iter().any(|source| source.includes(&track.info.sid, &participant.identity, participant.kind))
            }),
            Self::Media { video: None, .. } => false,
            Self::Media { video: Some(VideoSource::Track(sid)), .. } => *sid == track.info.sid,
            Self::Media { video: Some(VideoSource::Participant { identity, screen }), .. } => {
                participant.identity == *identity && (track.info.source() == TrackSource::ScreenShare) == *screen
            }
        }
    }

    /// The tracks that are named by their sid, a video first.
    pub(crate) fn named_tracks(&self) -> Vec<&str> {
        match self {
            Self::Tracks(sids) => sids.iter().rev().map(String::as_str).collect(),
            Self::Media { video: Some(VideoSource::Track(sid)), .. } => vec![sid],
            _ => Vec::new(),
        }
    }

    /// Whether the participant or a track is in the room, with whom the recording ends; `None` if it ends only with the room.
    pub(crate) fn is_present(
        &self,
        has_identity: impl Fn(&ParticipantIdentity) -> bool,
        has_track: impl Fn(&str) -> bool,
    ) -> Option<bool> {
        match self {
            Self::Room { .. } | Self::Media { video: None, audio: None } => None,
            Self::Participant { identity, .. }
            | Self::Media { video: Some(VideoSource::Participant { identity, .. }), .. } => {
                Some(has_identity(identity))
            }
            Self::Tracks(sids) => Some(sids.iter().any(|sid| has_track(sid))),
            Self::Media { video: Some(VideoSource::Track(sid)), .. } => Some(has_track(sid)),
            Self::Media { video: None, audio: Some(sources) } => {
                sources.iter().try_fold(false, |any, source| match source {
                    AudioSource::Track(sid) => Some(any || has_track(sid)),
                    AudioSource::Identity(identity) => {
                        Some(any || has_identity(ParticipantIdentity::from_ref(identity)))
                    }
                    AudioSource::Kind(_) => None,
                })
            }
        }
    }

    /// Whether a participant appears in the recording, even without tracks.
    pub fn includes_participant(&self, participant: &RosterParticipant) -> bool {
        match self {
            Self::Room { .. } => true,
            Self::Participant { identity, .. } => participant.identity == *identity,
            Self::Tracks(_) | Self::Media { .. } => {
                participant.tracks.iter().any(|track| self.includes_track(participant, track))
            }
        }
    }
}
