//! Options of a client: its tracks, codecs and feedback.

use serde::{Deserialize, Serialize};
use starling_protocol::livekit::AddTrackRequest;

/// Media type of a track.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum MediaKind {
    /// Sound.
    Audio,
    /// Pictures.
    Video,
}

impl MediaKind {
    /// Name in SDP.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Audio => "audio",
            Self::Video => "video",
        }
    }

    /// Payload type of received tracks: Opus or VP8.
    #[must_use]
    pub const fn payload_type(self) -> u8 {
        match self {
            Self::Audio => Codec::Opus as u8,
            Self::Video => Codec::Vp8 as u8,
        }
    }

    /// RTP clock ticks per second.
    #[must_use]
    pub const fn clock_rate(self) -> u32 {
        match self {
            Self::Audio => 48_000,
            Self::Video => 90_000,
        }
    }
}

/// Codec of a track. Its value is its payload type in all offers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Codec {
    /// Opus.
    Opus = 111,
    /// VP8.
    Vp8 = 96,
    /// H.264, Constrained Baseline.
    H264 = 102,
}

impl Codec {
    pub(crate) fn kind(self) -> MediaKind {
        if self == Self::Opus { MediaKind::Audio } else { MediaKind::Video }
    }
}

/// A track to publish.
#[derive(Clone, Debug, PartialEq)]
pub struct Publication {
    /// Its codec.
    pub codec: Codec,
    /// Its announcement, with at most three layers. The client sets `cid`.
    pub request: AddTrackRequest,
}

/// The RTCP feedback that the caller handles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feedback {
    /// None, and no header extensions.
    None,
    /// Only NACKs: a sender that cannot change its bit rate or make a key frame.
    Nack,
    /// That of a browser, with RTX, RED and adaptive streams.
    Browser,
}

/// Options of a client.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// Participant identity.
    pub identity: String,
    /// The tracks with which it joins.
    pub tracks: Vec<Publication>,
    /// Whether it receives the tracks of the others.
    pub subscribes: bool,
    /// The feedback that it offers.
    pub feedback: Feedback,
    /// Identifies the client as the Rust SDK, whose peer connections are migrated with a room; otherwise as the Go SDK, which has to
    /// resume.
    pub is_migratable: bool,
}
