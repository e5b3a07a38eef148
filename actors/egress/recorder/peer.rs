//! A peer in a media worker that has no client: packets for it are captured instead of sent.

use crate::dependencies::Dependencies;
use ractor::ActorProcessingErr;
use starling_media::codec::{ExtensionIds, SendSection};
use starling_media::command::{MediaCommand, Preference};
use starling_media::id::{PeerId, RoomKey, TrackKey};
use starling_media::worker::Capture;
use starling_recording::rotation;
use std::sync::Arc;
use std::time::Instant;

/// Closed on drop, so that a failed recorder leaves none behind.
#[derive(Debug)]
pub(crate) struct Peer {
    pub shared: Arc<Dependencies>,
    pub worker: usize,
    pub id: PeerId,
    pub capture: Capture,
}

impl Peer {
    pub(crate) fn open(
        shared: Arc<Dependencies>,
        worker: usize,
        room: RoomKey,
        now: Instant,
    ) -> Result<Self, ActorProcessingErr> {
        let (id, capture) = shared.rooms.open_recorder(worker, room, now)?;
        Ok(Self { shared, worker, id, capture })
    }

    /// Replaces the subscriptions. `send` counts a refused command; each change sends the complete table, so the next one repairs it.
    pub(crate) fn subscribe(&self, sections: Vec<SendSection>) {
        let extensions = ExtensionIds { video_orientation: Some(rotation::EXTENSION_ID), ..ExtensionIds::default() };
        let _ = self.shared.rooms.send(self.worker, MediaCommand::SetSenders { peer: self.id, extensions, sections });
    }

    /// Limits each of these tracks to a spatial layer.
    pub(crate) fn select_layers(&self, layers: impl Iterator<Item = (TrackKey, u8)>) {
        for (track, spatial_max) in layers {
            let preference = Preference { spatial_max, ..Preference::default() };
            let _ =
                self.shared.rooms.send(self.worker, MediaCommand::SetPreference { peer: self.id, track, preference });
        }
    }

    pub(crate) fn request_key_frames(&self, ssrcs: Vec<u32>) {
        for ssrc in ssrcs {
            let _ = self.shared.rooms.send(self.worker, MediaCommand::RequestKeyFrame { peer: self.id, ssrc });
        }
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        // `send` counts a refused command.
        let _ = self.shared.rooms.send(self.worker, MediaCommand::ClosePeer { peer: self.id });
    }
}
