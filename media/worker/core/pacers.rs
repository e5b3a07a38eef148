//! Pacers of subscribers on thin paths: video that waits, so that a frame does not fill the path's queue at once.

use super::track::{PACKET_OVERHEAD, Subscriber};
use crate::bwe::{BandwidthEstimator, PACING_INTERVAL, Pacer};
use crate::id::TrackKey;
use crate::packet::SourcePacket;
use std::time::Instant;

/// The track and the source that a packet belongs to.
#[derive(Clone, Copy)]
pub(super) struct PacketOrigin {
    /// Index in the worker's tracks.
    pub(super) track: usize,
    pub(super) key: TrackKey,
    /// Index in the track's sources.
    pub(super) source: u8,
    pub(super) layer: u8,
}

/// One packet of a track that waits for a subscriber.
#[derive(Clone, Copy, Debug)]
pub(super) struct PacedPacket {
    pub(super) track: usize,
    pub(super) key: TrackKey,
    pub(super) ssrc: u32,
    pub(super) source: u8,
    starts_frame: bool,
    pub(super) sequence: u64,
}

/// The pacers of one worker.
#[derive(Debug, Default)]
pub(super) struct Pacers {
    /// Pacers by peer index.
    pub(super) pacers: Vec<Option<Box<Pacer<PacedPacket>>>>,
    /// Peers with a pacer or a probe.
    pub(super) active: Vec<usize>,
    pub(super) due: Option<Instant>,
}

impl Pacers {
    /// Returns the time at which waiting packets or probes are due.
    pub(super) fn due(&self) -> Option<Instant> {
        self.due
    }

    #[inline]
    pub(super) fn is_paced(&self, peer: usize) -> bool {
        self.pacers.get(peer).is_some_and(Option::is_some)
    }

    /// Whether the next video packet of a peer has to be queued.
    #[inline]
    pub(super) fn must_wait(&self, peer: usize, bwe: &BandwidthEstimator, now: Instant) -> bool {
        matches!(self.pacers.get(peer), Some(Some(pacer)) if !pacer.is_open(bwe.allows_bursts(now)))
    }

    pub(super) fn pacer(&mut self, peer: usize) -> Option<&mut Pacer<PacedPacket>> {
        self.pacers.get_mut(peer).and_then(Option::as_deref_mut)
    }

    /// Counts bytes that were sent without waiting.
    #[inline]
    pub(super) fn spend(&mut self, peer: usize, bytes: usize) {
        if let Some(pacer) = self.pacer(peer) {
            pacer.spend(bytes);
        }
    }

    /// Queues a packet if the subscriber may need it.
    pub(super) fn queue(
        &mut self,
        now: Instant,
        subscriber: &Subscriber,
        origin: PacketOrigin,
        packet: &SourcePacket<'_>,
    ) {
        let PacketOrigin { track, key, source, layer } = origin;
        let subscription = &subscriber.subscription;
        let peer = subscriber.peer;
        if !subscription.accepts(layer) || subscriber.codec.is_some_and(|codec| codec != packet.codec) {
            return;
        }

        let ssrc = subscription.ssrc();
        let Some(pacer) = self.pacer(peer) else { return };
        if subscription.switches_at(layer, packet) {
            // The key frame replaces the frames of the former layer that have not begun.
            let mut kept = true;
            pacer.retain(|waiting| {
                kept &= waiting.ssrc != ssrc || !waiting.starts_frame;
                kept || waiting.ssrc != ssrc
            });
        }

        let sequence = packet.sequence;
        let starts_frame = packet.info.frame_start;
        let waiting = PacedPacket { track, key, ssrc, source, starts_frame, sequence };
        pacer.push(waiting, packet.payload.len() + PACKET_OVERHEAD);
        self.due.get_or_insert(now + PACING_INTERVAL);
    }

    /// Drops the waiting packets of a subscription.
    pub(super) fn discard(&mut self, peer: usize, ssrc: u32) {
        if let Some(pacer) = self.pacer(peer) {
            pacer.retain(|waiting| waiting.ssrc != ssrc);
        }
    }

    /// Drops the pacer of a peer that has ended.
    pub(super) fn remove_peer(&mut self, peer: usize) {
        self.active.retain(|active| *active != peer);
        if let Some(pacer) = self.pacers.get_mut(peer) {
            *pacer = None;
        }
    }

    pub(super) fn activate(&mut self, now: Instant, peer: usize, with_pacer: bool) {
        if !self.active.contains(&peer) {
            self.active.push(peer);
        }

        if with_pacer && !self.is_paced(peer) {
            if self.pacers.len() <= peer {
                self.pacers.resize_with(peer + 1, || None);
            }
            self.pacers[peer] = Some(Box::default());
        }

        self.due.get_or_insert(now + PACING_INTERVAL);
    }
}
