//! Codec and source of a recorded track.

use serde::{Deserialize, Serialize};

/// The format of a track's RTP payloads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Codec {
    /// Opus.
    Opus,
    /// Opus with redundant blocks (RFC 2198).
    Red,
    /// VP8.
    Vp8,
    /// VP9.
    Vp9,
    /// H.264.
    H264,
    /// AV1.
    Av1,
    /// H.265.
    H265,
    /// G.711 with μ-law.
    Pcmu,
    /// G.711 with A-law.
    Pcma,
}

impl Codec {
    /// All codecs that can be recorded.
    pub const ALL: [Self; 9] =
        [Self::Opus, Self::Red, Self::Vp8, Self::Vp9, Self::H264, Self::Av1, Self::H265, Self::Pcmu, Self::Pcma];

    /// Ticks of the RTP clock per second.
    #[must_use]
    pub const fn clock_rate(self) -> u32 {
        match self {
            Self::Opus | Self::Red => 48_000,
            Self::Pcmu | Self::Pcma => 8_000,
            _ => 90_000,
        }
    }

    /// Whether this is a video codec.
    #[must_use]
    pub const fn is_video(self) -> bool {
        !matches!(self, Self::Opus | Self::Red | Self::Pcmu | Self::Pcma)
    }

    /// Whether WebM allows it. The others need Matroska.
    #[must_use]
    pub const fn fits_webm(self) -> bool {
        !matches!(self, Self::H264 | Self::H265 | Self::Pcmu | Self::Pcma)
    }
}

/// Source of a track, with the names of LiveKit's `TrackSource`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Source {
    /// A camera.
    Camera,
    /// A microphone.
    Microphone,
    /// A shared screen.
    ScreenShare,
    /// The audio of a shared screen.
    ScreenShareAudio,
    /// Anything else.
    Unknown,
}
