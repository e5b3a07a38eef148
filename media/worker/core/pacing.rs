//! Paced video and bandwidth probes of subscribers on thin paths. Other subscribers have no pacer: their packets leave at
//! once.

use super::pacers::PacedPacket;
use super::state::WorkerCore;
use super::track::{PACKET_OVERHEAD, Source};
use crate::bwe::{PACING_INTERVAL, Pacer};
use crate::codec::Kind;
use crate::worker::arena::SendArena;
use std::time::Instant;

impl WorkerCore {
    /// Starts or ends pacing of a peer, and starts its probe, as its bandwidth estimator requires.
    pub(super) fn update_pacing(&mut self, now: Instant, index: usize) {
        if !self.config.congestion_control {
            return;
        }
        let Some(peer_sender) = self.peer_senders.get(index).and_then(Option::as_ref) else { return };
        let is_paced = peer_sender.extensions.transport_cc.is_some() && peer_sender.bwe.pacing_bps().is_some();
        if is_paced != self.pacing.is_paced(index) || peer_sender.bwe.is_probing() {
            self.pacing.activate(now, index, is_paced);
        }
    }

    /// Sends the packets and probes that are due.
    pub(super) fn send_paced(&mut self, now: Instant, arena: &mut SendArena) {
        if self.pacing.due.is_none_or(|due| due > now) {
            return;
        }

        let mut active = std::mem::take(&mut self.pacing.active);
        let mut is_busy = false;
        active.retain(|&index| {
            let Some(peer_sender) = self.peer_senders.get(index).and_then(Option::as_ref) else { return false };
            let rate = peer_sender.bwe.pacing_bps();
            self.send_waiting(now, index, rate, arena);
            self.send_probe(now, index, arena);

            let is_probing = self.peer_senders[index].as_ref().is_some_and(|peer_sender| peer_sender.bwe.is_probing());
            let is_waiting = self.pacing.pacer(index).is_some_and(|pacer| !pacer.is_empty());
            is_busy |= is_probing || is_waiting;

            if rate.is_none()
                && !is_waiting
                && let Some(pacer) = self.pacing.pacers.get_mut(index)
            {
                *pacer = None;
            }

            is_probing || self.pacing.is_paced(index)
        });

        self.pacing.active = active;
        self.pacing.due = is_busy.then_some(now + PACING_INTERVAL);
    }

    /// Sends waiting packets at `rate_bps`, or all of them without a rate.
    pub(super) fn send_waiting(&mut self, now: Instant, index: usize, rate_bps: Option<u64>, arena: &mut SendArena) {
        if let Some(pacer) = self.pacing.pacer(index) {
            pacer.refill(rate_bps, now);
        }
        while let Some(waiting) = self.pacing.pacer(index).and_then(Pacer::pop) {
            self.forward_paced(now, index, waiting, arena);
        }
        arena.flush_if_full();
    }

    fn forward_paced(&mut self, now: Instant, index: usize, waiting: PacedPacket, arena: &mut SendArena) {
        let Some(peer_sender) = self.peer_senders.get_mut(index).and_then(Option::as_mut) else { return };
        let Some(track) = self.tracks.get_mut(waiting.track).filter(|track| track.key == waiting.key) else { return };
        let Ok(place) = track.place_of(index, waiting.ssrc) else { return };
        let sources = &track.sources;
        let subscriber = &mut track.subscribers[place];
        let Some(source) = sources.get(usize::from(waiting.source)) else { return };
        let Some(packet) = source.history.get(waiting.sequence) else { return };
        let forwarded = subscriber.subscription.forward(now, source.layer, &packet, peer_sender, arena);
        self.counters.packets_forwarded += u64::from(forwarded.sent);
    }

    /// Sends retransmissions or padding for a running probe, on the video with the highest layer.
    fn send_probe(&mut self, now: Instant, index: usize, arena: &mut SendArena) {
        let Some(peer_sender) = self.peer_senders.get_mut(index).and_then(Option::as_mut) else { return };
        let mut left = peer_sender.bwe.probe_bytes(now);
        if left == 0 {
            return;
        }

        let videos = self.peers[index].subscriptions.iter().filter_map(|reference| {
            let track = self.tracks.get(reference.track).filter(|track| track.kind == Kind::Video)?;
            let layer = track.subscriber(index, reference.ssrc)?.subscription.newest_source()?.0;
            Some((layer, *reference))
        });
        let Some((_, reference)) = videos.max_by_key(|(layer, _)| *layer) else { return };
        let track = &mut self.tracks[reference.track];
        let Ok(place) = track.place_of(index, reference.ssrc) else { return };

        let sources = &track.sources;
        let subscriber = &mut track.subscribers[place];
        let codec = subscriber.codec;
        while left > 0 {
            let history = |layer: u8, sequence: u64| {
                let fits = |source: &&Source| source.layer == layer && codec.is_none_or(|codec| codec == source.codec);
                sources.iter().find(fits)?.history.get(sequence)
            };
            let sent = subscriber.subscription.probe(now, history, peer_sender, arena);
            if sent == 0 {
                return;
            }
            left = left.saturating_sub(sent + PACKET_OVERHEAD);
        }
    }
}
