//! Counters for tests, metrics and the admin API.

use super::peer::PeerSender;
use super::state::WorkerCore;
use super::track::Track;
use crate::codec::Kind;
use crate::command::{KindCounts, PeerSnapshot, WorkerLoad, WorkerSnapshot};
use crate::worker::arena::SendArena;
use std::time::Duration;

impl WorkerCore {
    /// Returns the load of this worker and resets its lag.
    pub(super) fn load(&mut self, arena: &SendArena) -> WorkerLoad {
        WorkerLoad {
            bytes_sent: arena.counters().bytes,
            packets_forwarded: self.counters.packets_forwarded,
            retransmissions: self.counters.retransmissions,
            bytes_received: self.counters.bytes_in,
            datagrams_received: self.counters.datagrams_in,
            datagrams_handed_over: self.counters.datagrams_handed_over,
            packets_received: self.counters.packets_in,
            to_publishers: self.counters.to_publishers,
            from_subscribers: self.counters.from_subscribers,
            tracks: self.published_by_kind(),
            subscriptions: self.subscribed_by_kind(),
            lag: std::mem::replace(&mut self.lag, Duration::ZERO),
        }
    }

    fn published_by_kind(&self) -> KindCounts {
        self.count_by_kind(|track| usize::from(track.publisher.is_some()))
    }

    pub(super) fn subscribed_by_kind(&self) -> KindCounts {
        self.count_by_kind(|track| track.subscribers.len())
    }

    fn count_by_kind(&self, count: impl Fn(&Track) -> usize) -> KindCounts {
        let mut counts = KindCounts::default();
        for (_, track) in &self.tracks {
            match track.kind {
                Kind::Audio => counts.audio += count(track),
                Kind::Video => counts.video += count(track),
            }
        }
        counts
    }

    /// Returns the counters and the state of every peer.
    pub(super) fn snapshot(&self, arena: &SendArena) -> WorkerSnapshot {
        WorkerSnapshot {
            peers: self.peers.len(),
            tracks: self.published_by_kind().total(),
            subscriptions: self.subscribed_by_kind().total(),
            paths: self.by_path.len(),
            datagrams_in: self.counters.datagrams_in,
            datagrams_handed_over: self.counters.datagrams_handed_over,
            packets_forwarded: self.counters.packets_forwarded,
            retransmissions: self.counters.retransmissions,
            key_frame_requests: self.counters.to_publishers.plis,
            packets_handed: self.cascade.counters.sent,
            handed_overflowed: self.cascade.counters.overflowed,
            handed_stale: self.cascade.counters.stale,
            datagrams_refused: self.counters.datagrams_refused
                + self.counters.handshakes_dropped
                + arena.counters().refused
                + arena.backlog.dropped(),
            peer_details: self.peers.iter().map(|(index, _)| self.peer_snapshot(index)).collect(),
        }
    }

    fn peer_snapshot(&self, index: usize) -> PeerSnapshot {
        let peer = &self.peers[index];
        let peer_sender = self.peer_senders[index].as_ref();
        let subscriptions = peer.subscriptions.iter().filter_map(|reference| {
            let track = self.tracks.get(reference.track)?;
            Some(track.subscriber(index, reference.ssrc)?.subscription.snapshot())
        });

        PeerSnapshot {
            peer: peer.id,
            connected: peer.transport.is_connected(),
            bandwidth_bps: peer_sender.map_or(0, |peer_sender| peer_sender.bwe.estimate_bps()),
            rtt_ms: peer_sender
                .and_then(PeerSender::rtt)
                .or_else(|| peer.uptracks.rtt())
                .map(|rtt| rtt.as_secs_f32() * 1000.0),
            layers: peer.uptracks.layers(),
            subscriptions: subscriptions.collect(),
        }
    }
}
