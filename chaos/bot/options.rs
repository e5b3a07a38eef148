//! Options of a bot.

use starling_client::{ClientOptions, Feedback, MediaKind};
use starling_crowd::{Equipment, Layer, Microphone};

/// Options of a bot.
#[derive(Clone, Debug)]
pub struct BotOptions {
    /// Participant identity.
    pub identity: String,
    /// Room name.
    pub room: String,
    /// Published tracks.
    pub tracks: &'static [MediaKind],
    /// Identifies the bot as the Rust SDK, whose peer connections are migrated with a room; otherwise as the Go SDK,
    /// which has to resume.
    pub is_migratable: bool,
}

impl BotOptions {
    /// The tracks that `media` writes. A bot sends no feedback.
    pub(super) fn client(&self, subscribes: bool) -> ClientOptions {
        const CAMERA: &[Layer] = &[Layer { width: 320, height: 180, bitrate: 16_000, fps: 10 }];
        let microphone = Microphone { bitrate: 4_800, has_red: false, speaks: true };
        let equipment = Equipment {
            identity: self.identity.clone(),
            microphone: self.tracks.contains(&MediaKind::Audio).then_some(microphone),
            camera: if self.tracks.contains(&MediaKind::Video) { CAMERA } else { &[] },
        };
        ClientOptions { feedback: Feedback::None, is_migratable: self.is_migratable, subscribes, ..equipment.client() }
    }
}
