//! RTCP from clients: sender reports of publishers, and feedback of subscribers.

use super::peer::SubscriptionRef;
use super::state::WorkerCore;
use super::track::{PACKET_OVERHEAD, SourceReport};
use crate::bwe::PacketId;
use crate::id::PeerId;
use crate::packet::rtcp::{self, ReportBlock, RtcpItem};
use crate::worker::arena::SendArena;
use std::cell::Cell;
use std::time::Instant;

/// NACKed sequence numbers answered per RTCP datagram. The client repeats the rest.
const NACKS_PER_DATAGRAM_MAX: usize = 512;
/// Transport-wide feedback packets processed per RTCP datagram. Clients send one; further ones are ignored.
const FEEDBACKS_PER_DATAGRAM_MAX: usize = 8;
/// Report blocks processed per RTCP datagram. The rest is ignored; the next report repeats it.
const BLOCKS_PER_DATAGRAM_MAX: usize = 64;

/// Remaining limits of one RTCP datagram.
struct DatagramLimits {
    nacks: usize,
    feedbacks: usize,
    blocks: usize,
}

/// A packet to retransmit.
#[derive(Clone, Copy)]
enum Retransmission {
    /// A sequence number from a NACK.
    Requested(u16),
    /// A packet that transport-wide feedback reported as lost.
    Lost(PacketId),
}

/// Decrements a limit. Returns `false` if it was zero.
fn decrement(left: &mut usize) -> bool {
    let rest = left.checked_sub(1);
    *left = rest.unwrap_or(0);
    rest.is_some()
}

impl WorkerCore {
    /// Decrypts and processes one SRTCP compound packet.
    pub(super) fn handle_rtcp(&mut self, now: Instant, index: usize, datagram: &mut [u8], arena: &mut SendArena) {
        let Ok(length) = self.peers[index].transport.decrypt_rtcp(datagram) else {
            self.counters.datagrams_refused += 1;
            return;
        };

        let compound = &datagram[..length];
        let mut limits = DatagramLimits {
            nacks: NACKS_PER_DATAGRAM_MAX,
            feedbacks: FEEDBACKS_PER_DATAGRAM_MAX,
            blocks: BLOCKS_PER_DATAGRAM_MAX,
        };

        let visited = rtcp::visit(compound, |item| self.handle_rtcp_item(now, index, item, &mut limits, arena));
        if visited.is_err() {
            self.counters.datagrams_refused += 1;
        }
        arena.flush_if_full();
    }

    fn handle_rtcp_item(
        &mut self,
        now: Instant,
        index: usize,
        item: RtcpItem<'_>,
        limits: &mut DatagramLimits,
        arena: &mut SendArena,
    ) {
        match item {
            RtcpItem::SenderReport { ssrc, ntp, rtp, .. } => self.handle_sender_report(now, index, ssrc, ntp, rtp),
            RtcpItem::Bye { ssrc } => self.peers[index].uptracks.handle_bye(ssrc),
            RtcpItem::Nack { media_ssrc, lost } => {
                if let Some(subscription) = self.subscription(index, media_ssrc) {
                    for sequence in lost.take(limits.nacks) {
                        limits.nacks -= 1;
                        self.counters.from_subscribers.nacks += 1;
                        self.retransmit(now, index, subscription, Retransmission::Requested(sequence), arena);
                    }
                }
            }
            RtcpItem::Pli { media_ssrc } => {
                self.counters.from_subscribers.plis += 1;
                self.handle_key_frame_request(now, index, media_ssrc);
                self.replay_if_ignored(now, index, media_ssrc);
            }
            RtcpItem::Fir { ssrc, .. } => {
                self.counters.from_subscribers.firs += 1;
                self.handle_key_frame_request(now, index, ssrc);
            }
            RtcpItem::ReportBlock { block, .. } => {
                if decrement(&mut limits.blocks) {
                    self.handle_report_block(now, index, &block);
                }
            }
            RtcpItem::TransportFeedback(feedback) => {
                if decrement(&mut limits.feedbacks)
                    && let Some(peer_sender) = self.peer_senders.get_mut(index).and_then(Option::as_mut)
                {
                    peer_sender.bwe.on_feedback(feedback.statuses(), now);
                    let is_overloaded = peer_sender.bwe.is_overloaded();
                    self.repair_lost(now, index, arena);
                    self.update_pacing(now, index);
                    if is_overloaded {
                        self.allocate(now, index);
                    }
                }
            }
            RtcpItem::Remb { bitrate_bps } => {
                if let Some(peer_sender) = self.peer_senders.get_mut(index).and_then(Option::as_mut) {
                    peer_sender.bwe.on_remb(bitrate_bps, now);
                }
            }
            RtcpItem::Rrtr { ssrc, ntp } => {
                if let Some(peer_sender) = self.peer_senders.get_mut(index).and_then(Option::as_mut) {
                    peer_sender.handle_rrtr(ssrc, ntp, now);
                }
            }
            RtcpItem::Dlrr { last_rr, delay, .. } => self.peers[index].uptracks.handle_dlrr(now, last_rr, delay),
            RtcpItem::Other => {}
        }
    }

    fn handle_sender_report(&mut self, now: Instant, index: usize, ssrc: u32, ntp: u64, rtp: u32) {
        self.peers[index].uptracks.handle_sender_report(now, ssrc, ntp, rtp);
        let Some((track, layer)) = self.peers[index].uptracks.layer_of(ssrc) else { return };
        let Some(track) = self.published_index(track) else { return };

        let entry = &mut self.tracks[track];
        for source in entry.sources.iter_mut().filter(|source| source.layer == layer) {
            source.report = Some(SourceReport { at: now, ntp, rtp });
        }
        for subscriber in &mut entry.subscribers {
            subscriber.subscription.handle_source_report(now, layer, ntp, rtp);
        }
    }

    /// Processes a report block. Blocks about RTX streams are ignored: they are sent in bursts, and their loss says
    /// little about the media.
    fn handle_report_block(&mut self, now: Instant, index: usize, block: &ReportBlock) {
        let subscription = self.subscription(index, block.ssrc).filter(|one| one.ssrc == block.ssrc);
        let Some(subscription) = subscription else { return };
        let Some(peer_sender) = self.peer_senders.get_mut(index).and_then(Option::as_mut) else { return };
        let Some(subscriber) = self.tracks[subscription.track].subscriber_mut(index, subscription.ssrc) else { return };

        let reported = subscriber.subscription.handle_report_block(now, block);
        subscriber.reported_loss = Some(reported.loss);
        if let Some(rtt) = reported.rtt {
            peer_sender.set_rtt(rtt);
            self.peers[index].uptracks.observe_rtt(rtt);
        }

        if reported.loss > 0.0 {
            peer_sender.request_feedback(now);
        }
        peer_sender.bwe.on_report_loss(f64::from(reported.loss), now);
    }

    fn subscription(&self, index: usize, ssrc: u32) -> Option<SubscriptionRef> {
        let subscriptions = &self.peers[index].subscriptions;
        subscriptions
            .iter()
            .find(|subscription| subscription.ssrc == ssrc || subscription.rtx_ssrc == ssrc)
            .copied()
            .filter(|subscription| self.tracks.contains(subscription.track))
    }

    /// Retransmits the packets that feedback has just reported as lost, without waiting for a NACK, which may be lost
    /// too.
    fn repair_lost(&mut self, now: Instant, index: usize, arena: &mut SendArena) {
        while let Some(lost) =
            self.peer_senders.get_mut(index).and_then(|peer_sender| peer_sender.as_mut()?.bwe.next_lost(now))
        {
            if let Some(subscription) = self.subscription(index, lost.ssrc) {
                self.retransmit(now, index, subscription, Retransmission::Lost(lost), arena);
            }
        }
    }

    fn retransmit(
        &mut self,
        now: Instant,
        index: usize,
        subscription: SubscriptionRef,
        retransmission: Retransmission,
        arena: &mut SendArena,
    ) {
        let Some(peer_sender) = self.peer_senders.get_mut(index).and_then(Option::as_mut) else { return };
        peer_sender.request_feedback(now);
        let track = &mut self.tracks[subscription.track];
        let Ok(place) = track.place_of(index, subscription.ssrc) else { return };

        let sources = &track.sources;
        let subscriber = &mut track.subscribers[place];
        if !subscriber.subscription.is_sending() {
            // The next key frame replaces what is missing.
            return;
        }

        let codec = subscriber.codec;
        let replay = subscriber.replay.as_deref();
        let missed = Cell::new(None);
        let size = Cell::new(0);
        let history = |layer: u8, source_sequence: u64| {
            let (place, source) = sources
                .iter()
                .enumerate()
                .find(|(_, source)| source.layer == layer && codec.is_none_or(|codec| codec == source.codec))?;
            let packet = source.history.get(source_sequence);
            size.set(packet.as_ref().map_or(0, |packet| packet.payload.len() + PACKET_OVERHEAD));

            if packet.is_none() {
                missed.set(Some((source.numbering_id, source_sequence)));
            }
            packet.map(|packet| replay.map_or(packet, |replay| replay.retime(place, packet)))
        };

        let sent = match retransmission {
            Retransmission::Requested(sequence) => {
                subscriber.subscription.retransmit(now, sequence, history, peer_sender, arena)
            }
            Retransmission::Lost(lost) => subscriber.subscription.repair(now, lost, history, peer_sender, arena),
        };
        self.counters.retransmissions += u64::from(sent);

        if sent {
            self.pacing.spend(index, size.get());
        }
        if let Some((numbering_id, sequence)) = missed.get() {
            self.request_resend(subscription.track, numbering_id, sequence);
        }
    }

    /// Requests a key frame of a subscription from the publisher, as the subscriber's PLI does.
    pub(super) fn request_key_frame(&mut self, now: Instant, peer: PeerId, ssrc: u32) {
        if let Some(&index) = self.by_id.get(&peer) {
            self.handle_key_frame_request(now, index, ssrc);
        }
    }

    fn replay_if_ignored(&mut self, now: Instant, index: usize, ssrc: u32) {
        let Some(subscription) = self.subscription(index, ssrc) else { return };
        let track = &mut self.tracks[subscription.track];
        if let Ok(place) = track.place_of(index, subscription.ssrc)
            && track.subscribers[place].picture_lost(now, &track.sources)
        {
            self.allocate(now, index);
        }
    }

    fn handle_key_frame_request(&mut self, now: Instant, index: usize, ssrc: u32) {
        let Some(subscription) = self.subscription(index, ssrc) else { return };
        let layer = self.tracks[subscription.track]
            .subscriber(index, subscription.ssrc)
            .and_then(|subscriber| subscriber.subscription.snapshot().layer);
        if let Some(layer) = layer {
            self.request_layers(now, subscription.track, 1 << u32::from(layer).min(31));
        }
    }
}
