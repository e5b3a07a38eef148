//! The tracks that a client publishes and receives.

use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// Media type of a track.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum MediaKind {
    /// Opus.
    Audio,
    /// VP8.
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

    /// RTP payload type in all offers.
    #[must_use]
    pub const fn payload_type(self) -> u8 {
        match self {
            Self::Audio => 111,
            Self::Video => 96,
        }
    }

    /// RTP clock ticks per second.
    pub(crate) const fn clock_rate(self) -> u32 {
        match self {
            Self::Audio => 48_000,
            Self::Video => 90_000,
        }
    }
}

/// One encoding of a camera.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Layer {
    /// Width, pixels.
    pub width: u16,
    /// Height, pixels.
    pub height: u16,
    /// Bits per second.
    pub bitrate: u32,
    /// Frames per second.
    pub fps: u32,
}

/// Layers that livekit-client publishes for a camera of 720p.
pub const SIMULCAST: &[Layer] = &[
    Layer { width: 320, height: 180, bitrate: 160_000, fps: 20 },
    Layer { width: 640, height: 360, bitrate: 450_000, fps: 20 },
    Layer { width: 1_280, height: 720, bitrate: 1_700_000, fps: 30 },
];

/// A published microphone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Microphone {
    /// Bits per second of speech.
    pub bitrate: u32,
    /// Each packet repeats the one before it (RED, RFC 2198), if the server accepts that.
    pub has_red: bool,
    /// A silent microphone sends a packet every 400 ms (DTX).
    pub speaks: bool,
}

/// Options of a client.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// Participant identity.
    pub identity: String,
    /// The microphone, if the client publishes one.
    pub microphone: Option<Microphone>,
    /// At most three layers, from the lowest; none without a camera.
    pub camera: &'static [Layer],
    /// Offers RTX, RED, RTCP feedback and header extensions, and uses adaptive streams, as a browser does.
    pub has_feedback: bool,
    /// Identifies the client as the Rust SDK, whose peer connections are migrated with a room; otherwise as the Go SDK, which has to
    /// resume.
    pub is_migratable: bool,
}

/// Size in which a video is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Tile {
    /// Width, pixels.
    pub width: u16,
    /// Height, pixels.
    pub height: u16,
}

impl Tile {
    /// Index of the lowest layer that fills the tile. Servers accept one that is a tenth too small.
    pub(crate) fn layer(self, layers: &[Layer]) -> usize {
        let fills = |layer: &Layer| u32::from(layer.height) * 10 >= u32::from(self.height) * 9;
        layers.iter().position(fills).unwrap_or(layers.len().saturating_sub(1))
    }
}

/// Behaviour of a person besides publishing.
#[derive(Clone, Debug, Default)]
pub struct Behaviour {
    /// Position in the room, from 0. The others show the person's camera in the tile of this position.
    pub seat: u32,
    /// Tiles of the other people's cameras, in the order of their seats; the last one repeats.
    pub tiles: Arc<[Tile]>,
    /// Layers of the other people's cameras.
    pub layers: &'static [Layer],
    /// Time between two chat messages.
    pub chat_interval: Option<Duration>,
    /// Bits per second of a simulated line to the person, which delays the arrivals that the feedback reports.
    pub line_bps: Option<u32>,
}

impl Behaviour {
    /// Tile for the camera of a seat, or the last tile while the seat is unknown.
    pub(crate) fn tile(&self, seat: Option<u32>) -> Option<Tile> {
        let position = seat.map(|seat| (seat - u32::from(seat > self.seat)) as usize);
        position.and_then(|position| self.tiles.get(position)).or(self.tiles.last()).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tiles_follow_the_seats_of_the_others() {
        let tiles = [720, 360, 100].map(|height| Tile { width: height, height });
        let behaviour = Behaviour { seat: 1, tiles: tiles.into(), ..Behaviour::default() };
        let layer = |seat| behaviour.tile(seat).unwrap().layer(SIMULCAST);
        assert_eq!([Some(0), Some(2), Some(3), Some(9), None].map(layer), [2, 1, 0, 0, 0]);
        assert_eq!(Tile { width: 3_840, height: 2_160 }.layer(SIMULCAST), 2);
    }
}
