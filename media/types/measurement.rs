//! Measurements of a media worker that rooms pass on to clients.

use crate::id::TrackKey;

/// The audio level of one active speaker.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct SpeakerLevel {
    /// The audio track.
    pub track: TrackKey,
    /// 0.0 (silence) to 1.0, LiveKit's scale.
    pub level: f32,
}

/// Connection quality of a peer, on LiveKit's scale.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum Quality {
    /// Nothing arrives although packets are expected.
    Lost,
    /// Heavy loss, or far too little bandwidth.
    Poor,
    /// Some loss.
    Good,
    /// No noticeable loss.
    Excellent,
}
