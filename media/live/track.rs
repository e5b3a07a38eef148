//! The packets of one track, assembled into frames that a decoder can use.

use crate::clock::TrackClock;
use starling_recording::depacketize::{Depacketizer, Frame};
use starling_recording::reorder_buffer::{BufferOutput, ReorderBuffer};
use starling_recording::rtp::{RtpPacket, Unwrapper};
use starling_recording::{Codec, Rotation};

/// Longest wait for a retransmission, and for the sender reports that relate a new video to its sound. The rest of the composer's delay is left for decoding.
const REORDER_US: i64 = 250_000;
/// Wait for the first packets of a sound. The very first one may be slow, and the pictures would keep its delay after the sound has left it.
const SETTLE_US: i64 = 100_000;

#[derive(Debug)]
pub(crate) struct Receiver {
    pub(crate) codec: Codec,
    pub(crate) clock: TrackClock,
    /// Whether frames are dropped until the next key frame, because they cannot be decoded.
    pub(crate) awaits_key: bool,
    /// The rotation of the latest frames.
    pub(crate) rotation: Rotation,
    unwrapper: Unwrapper,
    reorder_buffer: ReorderBuffer,
    depacketizer: Depacketizer,
    first_packet_at_us: Option<i64>,
    frames: Vec<Frame>,
}

impl Receiver {
    pub(crate) fn new(codec: Codec) -> Self {
        Self {
            codec,
            clock: TrackClock::default(),
            awaits_key: codec.is_video(),
            rotation: Rotation::None,
            unwrapper: Unwrapper::new(codec.clock_rate()),
            reorder_buffer: ReorderBuffer::new(REORDER_US).starting_at_once(),
            depacketizer: Depacketizer::new(codec),
            first_packet_at_us: None,
            frames: Vec::new(),
        }
    }

    /// Continues with the packets of another recorder. They have new sequence numbers but the publisher's timestamps, so the
    /// clock stays valid. A new host needs seconds for its first sender reports, without which picture and sound come apart.
    pub(crate) fn continued(self) -> Self {
        let Self { codec, clock, rotation, unwrapper, first_packet_at_us, .. } = self;
        Self { clock, rotation, unwrapper, first_packet_at_us, ..Self::new(codec) }
    }

    pub(crate) fn packet(&mut self, packet: &[u8], now_us: i64) {
        let Ok(packet) = RtpPacket::parse(packet) else { return };
        let (sequence, timestamp) = self.unwrapper.packet(&packet, now_us);
        if !packet.payload.is_empty() {
            self.clock.packet(self.to_us(timestamp), now_us);
            self.first_packet_at_us.get_or_insert(now_us);
        }
        self.reorder_buffer.packet(sequence, timestamp, &packet, now_us);
    }

    pub(crate) fn report(&mut self, ntp: u64, timestamp: u32, now_us: i64) {
        if let Some(timestamp) = self.unwrapper.report(timestamp, now_us) {
            self.clock.report(ntp, self.to_us(timestamp));
        }
    }

    /// Whether decodable pictures wait for the first sender reports.
    pub(crate) fn holds_frames(&self) -> bool {
        !self.frames.is_empty()
    }

    /// The frames that are complete and decodable. `has_sound`: the publisher's sound is placed, and has a sender report.
    pub(crate) fn take_frames(&mut self, now_us: i64, has_sound: bool) -> Vec<Frame> {
        let mut frames = Vec::new();
        self.reorder_buffer.advance(now_us);
        while let Some(next) = self.reorder_buffer.pop() {
            let is_damaged = match next {
                BufferOutput::Missing(_) => {
                    self.depacketizer.lost();
                    true
                }
                BufferOutput::Packet(packet) if packet.payload.is_empty() => false,
                BufferOutput::Packet(packet) => {
                    self.rotation = packet.rotation.unwrap_or(self.rotation);
                    self.depacketizer.packet(packet.timestamp, packet.marker, &packet.payload, &mut frames).is_err()
                }
            };

            for frame in frames.drain(..) {
                self.awaits_key &= !frame.key;
                self.frames.extend((!self.awaits_key).then_some(frame));
            }
            self.awaits_key |= is_damaged && self.codec.is_video();
        }

        let wait_us = match self.codec.is_video() {
            true if has_sound && self.clock.has_report() => 0,
            true => REORDER_US,
            false => SETTLE_US,
        };
        let waits = self.first_packet_at_us.is_some_and(|first| now_us < first + wait_us);

        if waits { Vec::new() } else { std::mem::take(&mut self.frames) }
    }

    pub(crate) fn to_us(&self, timestamp: i64) -> i64 {
        timestamp * 1_000 / i64::from(self.codec.clock_rate() / 1_000)
    }
}
