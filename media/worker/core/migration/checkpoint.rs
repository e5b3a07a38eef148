//! Checkpoints of peers: the state with which another node continues if this node dies. Meanwhile this node continues
//! too, with the indices before the checkpoint.

use super::super::peer::CheckpointMark;
use super::super::state::WorkerCore;
use super::peer_state::{PeerState, PeerTransport};
use crate::command::MediaEvent;
use crate::downtrack::Subscription;
use crate::id::PeerId;
use crate::worker::arena::SendArena;
use std::time::Instant;

/// Received packets of a publisher, or transport-wide numbers of a subscriber, after which a checkpoint must be
/// renewed. An importer extends 16-bit numbers from the checkpoint's counters, which fails after larger steps.
const PACKETS_PER_CHECKPOINT: u64 = if cfg!(test) { 256 } else { 8_192 };
/// Transport-wide numbers that a checkpoint skips.
const TRANSPORT_NUMBERS: u16 = 1 << 14;

impl PeerState {
    /// Removes counters that will be outdated when the checkpoint is used.
    fn remove_outdated_counters(&mut self) {
        self.uptracks.reset_reception();
        self.layers.iter_mut().for_each(|layer| layer.numbering_id = 0);
        self.numbering_ids.clear();
        if let Some(peer_sender) = &mut self.peer_sender {
            peer_sender.transport_sequence = peer_sender.transport_sequence.wrapping_add(TRANSPORT_NUMBERS);
        }
    }
}

impl WorkerCore {
    /// Creates a checkpoint of a peer. Returns `None` for a peer that is unknown or still connecting.
    pub(in super::super) fn checkpoint_peer(&mut self, now: Instant, id: PeerId, arena: &SendArena) -> Option<Vec<u8>> {
        let index = *self.by_id.get(&id)?;
        let mut state = self.peer_state(now, index, arena)?;
        if let PeerTransport::Established(transport) = &mut state.transport {
            self.peers[index].transport.reserve_for_checkpoint(transport);
        }

        for checkpoint in &mut state.subscriptions {
            let ssrc = checkpoint.ssrc();
            self.with_subscription(index, ssrc, |subscription| subscription.reserve_for_checkpoint(checkpoint));
        }

        let mark = CheckpointMark {
            received: self.peers[index].transport.packets_decrypted(),
            transport_sequence: state.peer_sender.map_or(0, |peer_sender| peer_sender.transport_sequence),
            is_due: false,
        };
        self.peers[index].checkpoint = Some(mark);
        state.remove_outdated_counters();

        rmp_serde::to_vec_named(&state).ok()
    }

    /// Extends the reservations to the latest checkpoint, after the standby has dropped all earlier ones.
    pub(in super::super) fn extend_reservation(&mut self, peer: PeerId) {
        let Some(&index) = self.by_id.get(&peer) else { return };
        self.peers[index].transport.extend_reservation();
        self.with_subscriptions(index, Subscription::extend_reservation);
    }

    /// Removes the reservations: no node has a checkpoint of the peer any more.
    pub(in super::super) fn clear_reservation(&mut self, peer: PeerId) {
        let Some(&index) = self.by_id.get(&peer) else { return };
        self.peers[index].checkpoint = None;
        self.peers[index].transport.clear_reservation();
        self.with_subscriptions(index, Subscription::clear_reservation);
    }

    /// Requests a new checkpoint, once, well before the reserved indices are used up.
    pub(in super::super) fn request_checkpoint_if_due(&mut self, index: usize) {
        let Some(mark) = self.peers[index].checkpoint.filter(|mark| !mark.is_due) else { return };
        let sent = self
            .peer_senders
            .get(index)
            .and_then(Option::as_ref)
            .map(|peer_sender| peer_sender.export().transport_sequence);

        let sent = sent.map_or(0, |sequence| u64::from(sequence.wrapping_sub(mark.transport_sequence)));
        let received = self.peers[index].transport.packets_decrypted().saturating_sub(mark.received);
        let mut is_due = sent.max(received) >= PACKETS_PER_CHECKPOINT || self.peers[index].transport.needs_checkpoint();
        self.with_subscriptions(index, |subscription| is_due |= subscription.needs_checkpoint());

        if is_due {
            self.peers[index].checkpoint = Some(CheckpointMark { is_due, ..mark });
            self.events.push_back(MediaEvent::CheckpointDue { peer: self.peers[index].id });
        }
    }

    fn with_subscriptions(&mut self, index: usize, mut act: impl FnMut(&mut Subscription)) {
        for place in 0..self.peers[index].subscriptions.len() {
            let ssrc = self.peers[index].subscriptions[place].ssrc;
            self.with_subscription(index, ssrc, &mut act);
        }
    }

    fn with_subscription(&mut self, index: usize, ssrc: u32, act: impl FnOnce(&mut Subscription)) {
        let reference = self.peers[index].subscriptions.iter().find(|reference| reference.ssrc == ssrc).copied();
        let track = reference.and_then(|reference| self.tracks.get_mut(reference.track));
        if let Some(subscriber) = track.and_then(|track| track.subscriber_mut(index, ssrc)) {
            act(&mut subscriber.subscription);
        }
    }
}
