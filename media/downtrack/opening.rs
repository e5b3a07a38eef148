//! Padding at the start of a subscription that has no media yet, as LiveKit sends it. Clients based on Pion, such as LiveKit's
//! SDK for Go, report a track only after its first packet, so a muted or silent track would be missing until it sends.

use super::numbering::Numbers;
use super::packetize::{OutgoingPacket, write_packet};
use super::peer_sender::PeerSender;
use super::sink::PacketSink;
use super::subscription::{PADDING, Subscription};
use crate::codec::Codec;
use crate::packet::{EncryptRtp, PayloadInfo, SourcePacket};
use std::time::Instant;

/// Padding packets of one subscription. The first ones may be lost, or arrive before the client has the session description.
const PACKETS_MAX: u64 = 5;

impl Subscription {
    /// Sends a padding packet in `codec`, unless media or enough padding was sent before.
    pub fn send_opening<S: EncryptRtp, K: PacketSink>(
        &mut self,
        now: Instant,
        codec: Codec,
        peer_sender: &mut PeerSender<S, K::Destination>,
        sink: &mut K,
    ) {
        let is_open = self.numbering.segment().is_some() || self.counters.packets >= PACKETS_MAX;
        if is_open || !self.reserved.allows_media(self.numbering.next_output()) {
            return;
        }
        let Some(codec) = self.payloads.outgoing(codec) else { return };

        let elapsed = now.saturating_duration_since(self.last_at).as_secs_f64() * f64::from(codec.clock_rate());
        let timestamp = self.numbering.last_timestamp.wrapping_add(elapsed as u32);
        let index = self.numbering.take_index();
        self.numbering.last_timestamp = timestamp;
        self.last_at = now;

        let numbers = Numbers { index, timestamp, picture_id: None, tl0: None, frame_number: None, marker: false };
        let info = PayloadInfo::default();
        let source =
            SourcePacket { sequence: 0, timestamp, marker: false, codec, info, payload: &[], extension_bytes: &[] };
        let outgoing = OutgoingPacket {
            header: self.header(self.payloads.media[codec as usize], &source, &numbers, true),
            index,
            original_sequence: None,
            transport_cc: self.payloads.transport_cc,
            packet_id: None,
            body: PADDING,
            picture_ids: None,
            copy: None,
        };
        write_packet(now, outgoing, peer_sender, sink);
        self.counters.packets += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::Kind;
    use crate::downtrack::testing::{RecordingSink, audio, peer_sender, read, section, start};
    use std::time::Duration;

    #[test]
    fn padding_precedes_media_and_media_continue_its_numbers() {
        let mut now = start();
        let mut peer_sender = peer_sender(now);
        let mut sink = RecordingSink::default();
        let mut subscription = Subscription::new(&section(Kind::Audio), now);
        for _ in 0..PACKETS_MAX + 3 {
            subscription.send_opening(now, Codec::Opus, &mut peer_sender, &mut sink);
            now += Duration::from_secs(1);
        }
        assert!(subscription.forward(now, 0, &audio(65_536, b"one"), &mut peer_sender, &mut sink).sent);

        subscription.send_opening(now, Codec::Opus, &mut peer_sender, &mut sink);
        let sent: Vec<_> = sink.sent.iter().map(|packet| read(packet)).collect();
        assert_eq!(sent.len() as u64, PACKETS_MAX + 1);

        for (packet, next) in sent.iter().zip(&sent[1..]) {
            assert!(packet.padding && packet.payload_type == 111);
            assert_eq!(next.sequence, packet.sequence.wrapping_add(1));
        }
        let [.., last, media] = &*sent else { panic!("{sent:?}") };
        assert_eq!(media.timestamp.wrapping_sub(last.timestamp), 4 * 48_000, "timestamps follow the time");
    }
}
