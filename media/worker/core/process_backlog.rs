//! Work that may wait while media flows: data messages to many peers, and handshakes. Each turn does a limited part of
//! it.

use super::reliable_queue::ReliableQueue;
use super::state::{WorkerCore, count_dropped_data};
use crate::codec::Channel;
use crate::command::{MediaEvent, PeerEnd};
use crate::id::{Path, PeerId};
use crate::transport::Transport;
use crate::worker::arena::SendArena;
use bytes::Bytes;
use std::time::Instant;

/// Packets of data messages sent per turn; encrypting them takes a few milliseconds.
const PACKETS_PER_TURN: usize = 512;
/// Bytes of a message per packet.
const PACKET_BYTES: usize = 1_200;
/// Handshake datagrams processed per turn; a key exchange and a signature take up to a millisecond.
const HANDSHAKES_PER_TURN: usize = 8;
/// Handshake datagrams that may wait; further ones are dropped and counted, and clients repeat them.
const HANDSHAKES_MAX: usize = 4_096;
/// Handshake datagrams of one peer that may wait: several flights and their repeats. One peer cannot fill the queue.
const HANDSHAKES_PER_PEER_MAX: usize = 32;
/// Longest accepted handshake datagram in bytes; more than any path carries.
const HANDSHAKE_BYTES_MAX: usize = 2_048;

impl WorkerCore {
    /// Does one turn's part of the waiting work. Returns whether more is left.
    pub(crate) fn process_backlog(&mut self, now: Instant, arena: &mut SendArena) -> bool {
        let mut packets = 0;
        while packets < PACKETS_PER_TURN {
            let Some((peer, channel, payload)) = self.backlog.next_delivery() else { break };
            packets += payload.len().div_ceil(PACKET_BYTES).max(1);
            self.send_data(now, peer, channel, payload, arena);
            arena.flush_if_full();
        }

        let mut handshakes = 0;
        while handshakes < HANDSHAKES_PER_TURN {
            let Some((peer, path, datagram)) = self.backlog.handshakes.pop_front() else { break };
            // The peer may have ended. Such a datagram costs nothing and does not count.
            let Some(&index) = self.by_id.get(&peer) else { continue };
            handshakes += 1;
            let peer = &mut self.peers[index];
            peer.handshakes_waiting = peer.handshakes_waiting.saturating_sub(1);
            peer.transport.handle_dtls(now, path, &datagram);
            self.pump(now, index, arena);
        }

        !self.backlog.is_empty()
    }

    /// Queues a message for each of `peers`.
    pub(super) fn queue_data(&mut self, peers: Vec<PeerId>, channel: Channel, payload: Bytes) {
        let count = peers.len();
        if !self.backlog.push_message(peers, channel, payload) {
            count_dropped_data("overload", count);
        }
    }

    /// Sends the messages that wait for a peer, before the peer is exported.
    pub(super) fn send_queued_data(&mut self, now: Instant, peer: PeerId, arena: &mut SendArena) {
        for (channel, payload) in self.backlog.take_messages_for(peer) {
            self.send_data(now, peer, channel, payload, arena);
        }
        let Some(&index) = self.by_id.get(&peer) else { return };
        self.pump(now, index, arena);
    }

    /// Passes waiting reliable messages to a peer's transport. Returns the end of a peer whose queue has overflowed.
    pub(super) fn send_reliable(&mut self, now: Instant, index: usize) -> Option<PeerEnd> {
        let peer = &mut self.peers[index];
        let queue = peer.reliable.as_mut().filter(|queue| !queue.is_idle())?;
        let Some(buffered) = peer.transport.buffered_amount(Channel::Reliable) else {
            count_dropped_data("not_sent", queue.take_all().len());
            peer.reliable = None;
            return None;
        };

        queue.set_buffered(buffered, now);
        queue.drop_acknowledged(peer.transport.has_data_gaps());
        while let Some(message) = queue.poll_message(now) {
            write(&mut peer.transport, now, Channel::Reliable, &message);
        }
        if peer.transport.holds_data_messages() {
            queue.note_held();
        }

        count_dropped_data("slow_reader", queue.judge_rate(now));
        self.events.extend(queue.poll_lag(now).map(|is_behind| MediaEvent::ReaderLag { peer: peer.id, is_behind }));
        if !queue.has_overflowed() {
            return None;
        }

        tracing::info!(peer = peer.id.0, "closing connection: the client does not read its reliable messages");
        count_dropped_data("slow_reader", queue.take_all().len());
        Some(PeerEnd::Fault)
    }

    /// Queues a DTLS datagram of a peer that is still connecting.
    pub(super) fn queue_handshake(&mut self, index: usize, path: Path, datagram: &[u8]) {
        let peer = &mut self.peers[index];
        if self.backlog.handshakes.len() >= HANDSHAKES_MAX
            || peer.handshakes_waiting >= HANDSHAKES_PER_PEER_MAX
            || datagram.len() > HANDSHAKE_BYTES_MAX
        {
            self.counters.handshakes_dropped += 1;
            return;
        }

        peer.handshakes_waiting += 1;
        self.backlog.handshakes.push_back((peer.id, path, datagram.into()));
    }

    /// Returns the number of waiting handshake datagrams.
    #[cfg(test)]
    pub(super) fn handshakes_waiting(&self) -> usize {
        self.backlog.handshakes.len()
    }

    /// Sends one data message to one peer, if the peer still exists.
    fn send_data(&mut self, now: Instant, peer: PeerId, channel: Channel, payload: Bytes, arena: &mut SendArena) {
        let Some(&index) = self.by_id.get(&peer) else { return };
        let peer = &mut self.peers[index];
        let threshold = self.config.slow_reader_threshold;
        if channel == Channel::Reliable {
            peer.reliable
                .get_or_insert_with(|| Box::new(ReliableQueue::new(threshold, peer.has_migrated, now)))
                .push(payload);
        } else {
            write(&mut peer.transport, now, channel, &payload);
        }

        self.pump(now, index, arena);
    }
}

fn write(transport: &mut Transport, now: Instant, channel: Channel, message: &[u8]) {
    if transport.send_data(now, channel, message).is_err() {
        count_dropped_data("not_sent", 1);
    }
}
