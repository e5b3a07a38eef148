//! The packets of one track in one epoch, assembled into frames that a decoder can use.

use crate::clock::TrackClock;
use starling_recording::Codec;
use starling_recording::depacketize::{Depacketizer, Frame};
use starling_recording::reorder_buffer::{BufferOutput, ReorderBuffer};
use starling_recording::rtp::{RtpPacket, Unwrapper};

/// Longest wait for a retransmission. The rest of the composer's delay is left for decoding.
const REORDER_US: i64 = 250_000;

#[derive(Debug)]
pub(crate) struct Receiver {
    pub(crate) codec: Codec,
    pub(crate) clock: TrackClock,
    /// Whether frames are dropped until the next key frame, because they cannot be decoded.
    pub(crate) awaits_key: bool,
    unwrapper: Unwrapper,
    reorder_buffer: ReorderBuffer,
    depacketizer: Depacketizer,
}

impl Receiver {
    pub(crate) fn new(codec: Codec) -> Self {
        Self {
            codec,
            clock: TrackClock::default(),
            awaits_key: codec.is_video(),
            unwrapper: Unwrapper::new(codec.clock_rate()),
            reorder_buffer: ReorderBuffer::new(REORDER_US).starting_at_once(),
            depacketizer: Depacketizer::new(codec),
        }
    }

    pub(crate) fn packet(&mut self, packet: &[u8], now_us: i64) {
        let Ok(packet) = RtpPacket::parse(packet) else { return };
        let (sequence, timestamp) = self.unwrapper.packet(&packet, now_us);
        if !packet.payload.is_empty() {
            self.clock.packet(self.to_us(timestamp), now_us);
        }
        self.reorder_buffer.packet(sequence, timestamp, &packet, now_us);
    }

    pub(crate) fn report(&mut self, ntp: u64, timestamp: u32, now_us: i64) {
        if let Some(timestamp) = self.unwrapper.report(timestamp, now_us) {
            self.clock.report(ntp, self.to_us(timestamp));
        }
    }

    /// The frames that are complete and decodable.
    pub(crate) fn take_frames(&mut self, now_us: i64) -> Vec<Frame> {
        let (mut decodable, mut frames) = (Vec::new(), Vec::new());
        self.reorder_buffer.advance(now_us);
        while let Some(next) = self.reorder_buffer.pop() {
            let is_damaged = match next {
                BufferOutput::Missing(_) => {
                    self.depacketizer.lost();
                    true
                }
                BufferOutput::Packet(packet) if packet.payload.is_empty() => false,
                BufferOutput::Packet(packet) => {
                    self.depacketizer.packet(packet.timestamp, packet.marker, &packet.payload, &mut frames).is_err()
                }
            };
            for frame in frames.drain(..) {
                self.awaits_key &= !frame.key;
                decodable.extend((!self.awaits_key).then_some(frame));
            }
            self.awaits_key |= is_damaged && self.codec.is_video();
        }
        decodable
    }

    pub(crate) fn to_us(&self, timestamp: i64) -> i64 {
        timestamp * 1_000 / i64::from(self.codec.clock_rate() / 1_000)
    }
}
