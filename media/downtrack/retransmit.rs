//! Retransmissions over RTX: requested by NACK, or reported as lost by transport-wide feedback.

use super::header::Header;
use super::numbering::Numbers;
use super::packetize::{OutgoingPacket, PictureIds, body, write_packet};
use super::peer_sender::PeerSender;
use super::sequence_window::PositionState;
use super::sink::PacketSink;
use super::subscription::Subscription;
use crate::bwe::PacketId;
use crate::packet::{EncryptRtp, SourcePacket};
use std::time::Instant;

/// Loss from which each requested retransmission is sent twice. A receiver that cannot measure the round-trip time
/// (libwebrtc without outgoing media) repeats its NACK only after 100 ms, and the video freezes if the first
/// retransmission is lost too.
const LOSSY_PATH: f64 = 0.02;
/// Share of the retransmission budget that repairs without a NACK leave to requested retransmissions.
const RESERVED_FOR_NACKS: f64 = 0.5;

/// Number of the newest packets that a probe sends again in turn.
const PROBED_PACKETS: u64 = 8;
/// Payload of a probe's packet if there is nothing to send again: padding, whose last byte is its length (RFC 3550 §5.1).
const PADDING: [u8; 224] = {
    let mut padding = [0; 224];
    padding[223] = 224;
    padding
};

/// Reason for a retransmission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reason {
    /// The receiver requested the packet.
    Requested,
    /// The second copy of a requested packet on a lossy path.
    SecondCopy,
    /// Feedback reported this copy of the packet as lost.
    Lost(u8),
    /// The packet probes the bandwidth.
    Probe,
}

impl Reason {
    /// Whether a packet is retransmitted at most once per round trip for this reason.
    fn is_limited(self) -> bool {
        matches!(self, Self::Requested | Self::Lost(_))
    }

    /// Returns the number of the new copy.
    fn copy(self) -> u8 {
        match self {
            Self::Requested | Self::SecondCopy | Self::Probe => 1,
            Self::Lost(copy) => copy.saturating_add(1),
        }
    }
}

impl Subscription {
    /// Answers one NACKed sequence number over RTX; for audio without RTX, with the original packet. Video without RTX is
    /// not repeated. Returns whether a packet was sent.
    pub fn retransmit<'h, S: EncryptRtp, K: PacketSink>(
        &mut self,
        now: Instant,
        sequence: u16,
        history: impl Fn(u8, u64) -> Option<SourcePacket<'h>>,
        peer_sender: &mut PeerSender<S, K::Destination>,
        sink: &mut K,
    ) -> bool {
        self.counters.nacks += 1;
        if self.repeats_originals() {
            let sent = self.repeat_original(now, sequence, peer_sender, sink).is_some();
            self.counters.retransmissions += u64::from(sent);
            return sent;
        }

        let sent = self.retransmit_packet(now, sequence, Reason::Requested, &history, peer_sender, sink).is_some();
        let twice = sent
            && peer_sender.bwe.loss() >= LOSSY_PATH
            && self.retransmit_packet(now, sequence, Reason::SecondCopy, &history, peer_sender, sink).is_some();
        self.counters.retransmissions += u64::from(sent) + u64::from(twice);
        sent
    }

    /// Retransmits a packet that feedback reported as lost, without waiting for a NACK, which may be lost too. A packet
    /// is sent at most once per round trip for a repair or a NACK. Returns whether it was sent.
    pub fn repair<'h, S: EncryptRtp, K: PacketSink>(
        &mut self,
        now: Instant,
        lost: PacketId,
        history: impl Fn(u8, u64) -> Option<SourcePacket<'h>>,
        peer_sender: &mut PeerSender<S, K::Destination>,
        sink: &mut K,
    ) -> bool {
        let sent =
            self.retransmit_packet(now, lost.sequence, Reason::Lost(lost.copy), &history, peer_sender, sink).is_some();
        self.counters.retransmissions += u64::from(sent);
        sent
    }

    /// Sends a recent packet again, or padding, to probe the bandwidth. Returns the number of bytes; 0 without RTX.
    pub fn probe<'h, S: EncryptRtp, K: PacketSink>(
        &mut self,
        now: Instant,
        history: impl Fn(u8, u64) -> Option<SourcePacket<'h>>,
        peer_sender: &mut PeerSender<S, K::Destination>,
        sink: &mut K,
    ) -> usize {
        let back = 1 + self.numbering.next_rtx % PROBED_PACKETS;
        let sequence = self.numbering.next_output().wrapping_sub(back) as u16;
        self.retransmit_packet(now, sequence, Reason::Probe, &history, peer_sender, sink)
            .or_else(|| self.send_padding(now, peer_sender, sink))
            .unwrap_or(0)
    }

    fn send_padding<S: EncryptRtp, K: PacketSink>(
        &mut self,
        now: Instant,
        peer_sender: &mut PeerSender<S, K::Destination>,
        sink: &mut K,
    ) -> Option<usize> {
        let payload_type = self.payloads.rtx(self.codec?)?;
        if !self.reserved.allows_rtx(self.numbering.next_rtx) {
            return None;
        }

        self.repeat_mid();
        let header = Header {
            payload_type,
            marker: false,
            padding: true,
            sequence: self.numbering.next_rtx as u16,
            timestamp: self.numbering.last_timestamp,
            ssrc: self.rtx_ssrc,
            mid: self.due_mid(),
            transport_cc: None,
            playout_delay: None,
            abs_send_time: 0,
            frame_number: None,
            forwarded: None,
        };

        let index = self.numbering.next_rtx;
        let outgoing = OutgoingPacket {
            header,
            index,
            original_sequence: None,
            transport_cc: self.payloads.transport_cc,
            packet_id: None,
            body: &PADDING,
            picture_ids: None,
            copy: None,
        };
        write_packet(now, outgoing, peer_sender, sink);
        self.numbering.next_rtx += 1;

        Some(PADDING.len())
    }

    /// Sends a packet over RTX and returns its bytes. Returns `None` if the packet is not available or a limit is
    /// reached.
    fn retransmit_packet<'h, S: EncryptRtp, K: PacketSink>(
        &mut self,
        now: Instant,
        sequence: u16,
        reason: Reason,
        history: impl Fn(u8, u64) -> Option<SourcePacket<'h>>,
        peer_sender: &mut PeerSender<S, K::Destination>,
        sink: &mut K,
    ) -> Option<usize> {
        let origin = self.numbering.origin(sequence)?;
        if !self.reserved.allows_rtx(self.numbering.next_rtx) {
            return None;
        }
        if reason.is_limited() && !self.limiter.allows(origin.output, peer_sender.rtt_or_default(), now) {
            return None;
        }

        // The key frame of the new layer replaces the old layer's packets, for which a congested path has no bandwidth.
        let is_replaced = self.numbering.current() != Some(origin.segment.layer);
        if is_replaced && peer_sender.bwe.is_congested(now) {
            return None;
        }

        let packet = history(origin.segment.layer, origin.source)?;
        let codec = self.payloads.outgoing(packet.codec)?;
        let payload_type = self.payloads.rtx(codec)?;

        let mut body = body(&packet, codec, self.payloads.strips_trailers)?;
        let mut ids = None;
        if origin.state == PositionState::Padded {
            body = &[];
        } else {
            ids = Some(self.numbering.picture_ids_of(&origin.segment, &packet)?);
        }

        let kept = if matches!(reason, Reason::Lost(_)) { RESERVED_FOR_NACKS } else { 0.0 };
        let is_probe = reason == Reason::Probe;
        if !is_probe
            && !peer_sender.spend_retransmission_budget(body.len() + 14 + peer_sender.encryptor.overhead(), kept, now)
        {
            return None;
        }

        let numbers = Numbers {
            index: self.numbering.next_rtx,
            timestamp: packet.timestamp.wrapping_add(origin.segment.timestamp_offset),
            picture_id: None,
            tl0: None,
            frame_number: origin.segment.frame_number(&packet),
            marker: self.numbering.ends_picture(&packet),
        };

        self.repeat_mid();
        let mut header = self.header(payload_type, &packet, &numbers, false);
        header.ssrc = self.rtx_ssrc;

        let outgoing = OutgoingPacket {
            header,
            index: numbers.index,
            original_sequence: Some(sequence),
            transport_cc: self.payloads.transport_cc,
            packet_id: (!is_probe).then_some(PacketId { ssrc: self.ssrc, sequence, copy: reason.copy() }),
            body,
            picture_ids: ids.map(|(picture_id, tl0)| PictureIds { codec, picture_id, tl0 }),
            copy: None,
        };

        let bytes = outgoing.body.len();
        write_packet(now, outgoing, peer_sender, sink);
        self.numbering.next_rtx += 1;
        if reason.is_limited() {
            self.limiter.sent(origin.output, now);
        }

        Some(bytes)
    }
}
