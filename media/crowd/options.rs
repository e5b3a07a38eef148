//! The tracks that a person publishes and receives.

use serde::Serialize;
use starling_client::sdp::RIDS;
use starling_client::{ClientOptions, Codec, Feedback, Publication};
use starling_protocol::livekit as proto;
use std::sync::Arc;
use std::time::Duration;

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

/// A person and its devices.
#[derive(Clone, Debug)]
pub struct Equipment {
    /// Participant identity.
    pub identity: String,
    /// The microphone, if the client publishes one.
    pub microphone: Option<Microphone>,
    /// At most three layers, from the lowest; none without a camera.
    pub camera: &'static [Layer],
}

impl Equipment {
    /// Options of a client that behaves like a browser.
    #[must_use]
    pub fn client(&self) -> ClientOptions {
        let audio = proto::AddTrackRequest {
            name: "audio".into(),
            r#type: proto::TrackType::Audio as i32,
            source: proto::TrackSource::Microphone as i32,
            disable_red: !self.microphone.is_some_and(|microphone| microphone.has_red),
            ..Default::default()
        };

        let simulcast = if self.camera.len() > 1 { self.camera } else { &[] };
        let layers = simulcast.iter().zip(RIDS).zip(0..).map(|((layer, rid), index)| proto::VideoLayer {
            quality: index,
            width: layer.width.into(),
            height: layer.height.into(),
            bitrate: layer.bitrate,
            spatial_layer: index,
            rid: rid.into(),
            ..Default::default()
        });

        let video = self.camera.last().map(|highest| proto::AddTrackRequest {
            name: "video".into(),
            r#type: proto::TrackType::Video as i32,
            source: proto::TrackSource::Camera as i32,
            width: highest.width.into(),
            height: highest.height.into(),
            layers: layers.collect(),
            ..audio.clone()
        });

        let audio = self.microphone.map(|_| Publication { codec: Codec::Opus, request: audio });
        let tracks = audio.into_iter().chain(video.map(|request| Publication { codec: Codec::Vp8, request })).collect();
        let identity = self.identity.clone();
        ClientOptions { identity, tracks, subscribes: true, feedback: Feedback::Browser, is_migratable: true }
    }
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
