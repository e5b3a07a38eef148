//! Relocates peers from one worker of this process to another. The caller must hold back commands for them until it is
//! done.

use crate::command::{MediaCommand, RelayTarget};
use crate::id::{PeerId, RoomKey};
use crate::worker::handle::{MediaPlane, SendCommandError};
use tokio::sync::oneshot;

/// Result of a relocation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Relocation {
    /// Peers that the new worker has imported. One without a UDP address ends there at once, with a
    /// [`PeerEnded`](crate::command::MediaEvent::PeerEnded) event, because an ICE-TCP connection cannot change workers.
    pub moved: Vec<PeerId>,
    /// Peers that were unknown or still connecting, or whose import failed.
    pub lost: Vec<PeerId>,
}

impl MediaPlane {
    /// Relocates `peers` of a room from worker `from` to worker `to`. All are exported in one batch and imported in one
    /// batch, and the old worker keeps their datagrams in between, so that no packet arrives before its subscribers.
    ///
    /// # Errors
    /// [`SendCommandError`] if a worker's queue is full or the worker has ended. Peers exported by then are lost.
    pub async fn relocate(
        &self,
        room: RoomKey,
        peers: &[PeerId],
        from: usize,
        to: usize,
    ) -> Result<Relocation, SendCommandError> {
        if to >= self.worker_count() {
            return Err(SendCommandError::Ended { worker: to });
        }

        let mut exports = Vec::new();
        let mut commands = Vec::new();
        for peer in peers {
            let (reply, state) = oneshot::channel();
            commands.push(MediaCommand::ExportPeer { peer: *peer, reply });
            exports.push((*peer, state));
        }

        self.send(from, MediaCommand::Batch(commands))?;
        let mut states = Vec::new();
        let mut relocation = Relocation::default();
        for (peer, state) in exports {
            match state.await.ok().flatten() {
                Some(state) => states.push((peer, state)),
                None => relocation.lost.push(peer),
            }
        }

        let mut imports = Vec::new();
        let mut commands = Vec::new();
        for (peer, state) in states {
            let (reply, done) = oneshot::channel();
            commands.push(MediaCommand::ImportPeer { peer, room, state, context: None, reply });
            imports.push((peer, done));
        }

        self.send(to, MediaCommand::Batch(commands))?;
        for (peer, done) in imports {
            match done.await {
                Ok(Ok(())) => {
                    self.send(from, MediaCommand::RelayPeer { peer, to: RelayTarget::Worker(to) })?;
                    relocation.moved.push(peer);
                }
                Ok(Err(error)) => {
                    tracing::warn!(peer = peer.0, %error, "peer not relocated to another worker");
                    relocation.lost.push(peer);
                }
                Err(_) => relocation.lost.push(peer),
            }
        }

        Ok(relocation)
    }
}
