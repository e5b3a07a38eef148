//! Answers to NACKs for audio without RTX, as browsers negotiate it. A packet with the same SRTP index must be the same
//! packet, so that the encrypted bytes are kept and sent again.

use super::peer_sender::PeerSender;
use super::sink::PacketSink;
use super::subscription::Subscription;
use crate::packet::EncryptRtp;
use std::time::{Duration, Instant};

/// Packets kept: 0.6 s of 20 ms frames. Later the receiver has concealed the loss.
const PACKETS: usize = 32;
/// Time for which packets are kept after the last NACK.
const LIFETIME: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, Default)]
struct SentPacket {
    index: u64,
    transport_number: Option<u16>,
    bytes: Vec<u8>,
}

/// The newest packets of one subscription. They are kept only for receivers that send NACKs; others have no cost. The
/// buffers are reused.
#[derive(Debug)]
pub(super) struct SentAudio {
    until: Instant,
    packets: Vec<SentPacket>,
}

impl SentAudio {
    /// Whether the receiver has sent a NACK recently.
    pub(super) fn is_wanted(&self, now: Instant) -> bool {
        now < self.until
    }

    /// Returns the buffer for the packet with this index.
    pub(super) fn buffer(&mut self, index: u64) -> &mut Vec<u8> {
        let packet = &mut self.packets[index as usize % PACKETS];
        packet.index = index;
        &mut packet.bytes
    }

    /// Records the transport-wide number of the packet with this index.
    pub(super) fn set_transport_number(&mut self, index: u64, number: Option<u16>) {
        self.packets[index as usize % PACKETS].transport_number = number;
    }
}

impl Subscription {
    /// Whether a NACK is answered with the original packet instead of RTX.
    pub(super) fn repeats_originals(&self) -> bool {
        self.codec.is_some_and(|codec| codec.kind() == crate::codec::Kind::Audio && self.payloads.rtx(codec).is_none())
    }

    /// Sends a packet again, byte for byte. The first NACK is not answered, but starts the record of sent packets.
    pub(super) fn repeat_original<S: EncryptRtp, K: PacketSink>(
        &mut self,
        now: Instant,
        sequence: u16,
        peer_sender: &mut PeerSender<S, K::Destination>,
        sink: &mut K,
    ) -> Option<()> {
        let output = self.numbering.origin(sequence)?.output;
        let new = || Box::new(SentAudio { until: now, packets: vec![SentPacket::default(); PACKETS] });
        let sent = self.sent_audio.get_or_insert_with(new);
        sent.until = now + LIFETIME;

        let packet = &sent.packets[output as usize % PACKETS];
        let length = packet.bytes.len();
        if packet.index != output
            || length == 0
            || !self.limiter.allows(output, peer_sender.rtt_or_default(), now)
            || !peer_sender.spend_retransmission_budget(length, 0.0, now)
        {
            return None;
        }

        sink.slot(length)[..length].copy_from_slice(&packet.bytes);
        sink.commit(&peer_sender.destination, length);
        if let Some(number) = packet.transport_number {
            peer_sender.bwe.forget(number);
        }
        self.limiter.sent(output, now);

        Some(())
    }
}
