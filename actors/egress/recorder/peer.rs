//! A peer in a media worker that has no client: packets for it are captured instead of sent.

use ractor::ActorProcessingErr;
use starling_media::command::MediaCommand;
use starling_media::id::{PeerId, RoomKey};
use starling_media::worker::Capture;
use starling_rooms::NodeContext;
use std::sync::Arc;
use std::time::Instant;

/// Closed on drop, so that a failed recorder leaves none behind.
#[derive(Debug)]
pub(crate) struct Peer {
    pub shared: Arc<NodeContext>,
    pub worker: usize,
    pub id: PeerId,
    pub capture: Capture,
}

impl Peer {
    pub(crate) fn open(
        shared: Arc<NodeContext>,
        worker: usize,
        room: RoomKey,
        now: Instant,
    ) -> Result<Self, ActorProcessingErr> {
        let id = shared.numbers.peer();
        let capture = shared.media.record(worker, id, room, now)?;
        Ok(Self { shared, worker, id, capture })
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        // `send` counts a refused command.
        let _ = self.shared.send(self.worker, MediaCommand::ClosePeer { peer: self.id });
    }
}
