//! Peers of recorders: subscribers without a client, whose packets stay in this process.

use super::peer::{PeerSender, RtpEncryption};
use super::state::WorkerCore;
use super::subscriptions::REPORTER_SSRC;
use crate::codec::ExtensionIds;
use crate::id::PeerId;
use crate::worker::arena::{Destination, SendArena};
use crate::worker::capture::CaptureWriter;
use std::time::Instant;

impl WorkerCore {
    /// Turns a peer into a recorder's peer. No client will connect to it.
    pub(super) fn record(&mut self, now: Instant, peer: PeerId, capture: CaptureWriter, arena: &mut SendArena) {
        let Some(&index) = self.by_id.get(&peer) else { return };
        let peer = &mut self.peers[index];
        peer.transport.close();
        while peer.transport.poll_transmit().is_some() {}
        peer.is_recorder = true;
        arena.open_recorder(peer.id, capture);

        let destination = Destination::Recorder(peer.id);
        let peer_sender =
            PeerSender::new(RtpEncryption::Recorder, destination, ExtensionIds::default(), REPORTER_SSRC, now);
        self.peer_senders[index] = Some(peer_sender);

        let due = self.peers[index].wake_now(now);
        self.wake_by(due);
        self.allocate(now, index);
    }
}
