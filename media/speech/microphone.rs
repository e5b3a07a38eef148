//! Turns the RTP packets of one microphone into utterances, while it is live.

use crate::cutter::{Cutter, SAMPLES_PER_MS, Utterance};
use crate::decoder::Decoder;
use starling_recording::Codec;
use starling_recording::reorder_buffer::{BufferOutput, ReorderBuffer};
use starling_recording::rtp::{RtpPacket, Unwrapper};

/// Longest utterance. The caption of its first word is at least this late.
const UTTERANCE_MS_MAX: usize = 8_000;
/// Longest wait for a retransmission.
const REORDER_US: i64 = 200_000;
/// Time without packets that ends an utterance: a muted microphone sends none.
const STOPPED_MS: i64 = 700;
/// Sound by which a sender may be ahead of the clock. Further packets are dropped, so that a flood costs no CPU.
const AHEAD_MS_MAX: i64 = 5_000;

#[derive(Debug)]
pub(crate) struct Microphone {
    pub(crate) codec: Codec,
    pub(crate) last_packet_ms: i64,
    unwrapper: Unwrapper,
    reorder_buffer: ReorderBuffer,
    decoder: Decoder,
    cutter: Cutter,
    /// End of the last packet, by the sender's timestamps.
    decoded_until_ms: Option<i64>,
    /// Time at which the decoded sound would have been played.
    played_at_ms: i64,
}

impl Microphone {
    pub(crate) fn new(codec: Codec, now_ms: i64) -> Self {
        Self {
            codec,
            last_packet_ms: now_ms,
            unwrapper: Unwrapper::new(codec.clock_rate()),
            reorder_buffer: ReorderBuffer::new(REORDER_US).starting_at_once(),
            decoder: Decoder::default(),
            cutter: Cutter::new(UTTERANCE_MS_MAX),
            decoded_until_ms: None,
            played_at_ms: now_ms,
        }
    }

    pub(crate) fn packet(&mut self, packet: &[u8], now_ms: i64) {
        let Ok(packet) = RtpPacket::parse(packet) else { return };
        let (sequence, timestamp) = self.unwrapper.packet(&packet, now_ms * 1_000);
        self.reorder_buffer.packet(sequence, timestamp, &packet, now_ms * 1_000);
        self.last_packet_ms = now_ms;
    }

    /// Decodes the packets that are due. Missing ones count as silence.
    pub(crate) fn take_utterances(&mut self, now_ms: i64) -> Vec<Utterance> {
        let mut ended = Vec::new();
        self.reorder_buffer.advance(now_ms * 1_000);
        while let Some(next) = self.reorder_buffer.pop() {
            let BufferOutput::Packet(packet) = next else { continue };
            if self.played_at_ms > now_ms + AHEAD_MS_MAX {
                continue;
            }

            let at_ms = packet.timestamp / i64::from(self.codec.clock_rate() / 1_000);
            let gap_ms = self.decoded_until_ms.map_or(0, |until| (at_ms - until).clamp(0, STOPPED_MS));
            let samples = self.decoder.decode(self.codec, &packet.payload);
            let length_ms = samples.len().div_ceil(SAMPLES_PER_MS) as i64;
            ended.extend(self.cutter.push(&vec![0; gap_ms as usize * SAMPLES_PER_MS]));
            ended.extend(self.cutter.push(&samples));
            self.decoded_until_ms = Some(at_ms + length_ms);
            self.played_at_ms = (self.played_at_ms + gap_ms + length_ms).max(now_ms);
        }

        if now_ms - self.last_packet_ms >= STOPPED_MS {
            ended.extend(self.cutter.flush());
        }
        ended
    }
}
