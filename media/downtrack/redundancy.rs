//! Redundant audio (RFC 2198) for subscribers that lose packets: each packet repeats the two before it.

use super::subscription::Subscription;
use crate::bwe::BandwidthEstimator;
use crate::codec::Codec;
use crate::packet::{SourcePacket, red};
use std::time::{Duration, Instant};

/// Loss from which redundancy is added. Decoders conceal less without a noticeable difference.
const LOSSY_PATH: f64 = 0.02;
/// Time for which redundancy continues after the last measurement of loss. Without transport-wide feedback, libwebrtc
/// reports the loss of audio every 5 s.
const LIFETIME: Duration = Duration::from_secs(10);
/// Packets that each packet repeats. At 10 % random loss, one of 1,000 is lost then. A stream of 30 kbit/s becomes one of
/// 90 kbit/s.
const REPEATED: usize = 2;
/// Longest redundant payload in bytes. Opus frames of 20 ms have about 80 bytes, and at most 1,275.
const PAYLOAD_MAX: usize = 1_100;
/// Limits of the fields in a block header: 14 bits for the timestamp offset, 10 bits for the length (RFC 2198 §3).
const OFFSET_MAX: u32 = (1 << 14) - 1;
const LENGTH_MAX: usize = (1 << 10) - 1;

#[derive(Debug, Default)]
struct Frame {
    timestamp: u32,
    payload: Vec<u8>,
}

/// The newest packets of one subscription, while redundancy is active. The buffers are reused.
#[derive(Debug)]
pub(super) struct Redundancy {
    until: Instant,
    /// Oldest first.
    frames: [Frame; REPEATED],
    payload: Vec<u8>,
}

impl Redundancy {
    /// Builds the payload of a packet from its Opus frame and the frames before it, and keeps the frame. `None` if there
    /// is nothing to repeat.
    pub(super) fn build(&mut self, timestamp: u32, opus: u8, frame: &[u8]) -> Option<&[u8]> {
        self.payload.clear();
        let mut rest = PAYLOAD_MAX.saturating_sub(frame.len());
        let fits = |earlier: &&Frame| {
            let length = earlier.payload.len();
            let offset = timestamp.wrapping_sub(earlier.timestamp);
            let fits = (1..=LENGTH_MAX.min(rest)).contains(&length) && (1..=OFFSET_MAX).contains(&offset);
            rest -= if fits { length } else { 0 };
            fits
        };

        // The newest frames come first in the choice, and last in the payload.
        let mut chosen = [None; REPEATED];
        for (place, earlier) in chosen.iter_mut().rev().zip(self.frames.iter().rev().filter(fits)) {
            *place = Some(earlier);
        }

        for earlier in chosen.iter().flatten() {
            let header = timestamp.wrapping_sub(earlier.timestamp) << 10 | earlier.payload.len() as u32;
            self.payload.push(0x80 | opus);
            self.payload.extend_from_slice(&header.to_be_bytes()[1..]);
        }

        let is_redundant = !self.payload.is_empty();
        self.payload.push(opus);
        for earlier in chosen.iter().flatten() {
            self.payload.extend_from_slice(&earlier.payload);
        }

        self.payload.extend_from_slice(frame);
        self.keep(timestamp, frame);
        is_redundant.then_some(self.payload.as_slice())
    }

    /// Keeps a frame in place of the oldest one, unless it is late.
    fn keep(&mut self, timestamp: u32, frame: &[u8]) {
        let [.., newest] = &self.frames;
        if newest.payload.is_empty() || timestamp.wrapping_sub(newest.timestamp).cast_signed() > 0 {
            self.frames.rotate_left(1);
            let [.., oldest] = &mut self.frames;
            oldest.timestamp = timestamp;
            oldest.payload.clear();
            oldest.payload.extend_from_slice(frame);
        }
    }
}

impl Subscription {
    /// Returns the state for redundancy if the subscriber loses packets and supports RED. The caller puts it back.
    pub(super) fn take_redundancy(
        &mut self,
        now: Instant,
        packet: &SourcePacket<'_>,
        bwe: &BandwidthEstimator,
    ) -> Option<Box<Redundancy>> {
        let may_build = packet.codec == Codec::Red || (packet.codec == Codec::Opus && self.payloads.may_build_red);
        if !may_build || self.payloads.red().is_none() {
            return None;
        }

        let mut redundancy = self.redundancy.take();
        if bwe.loss() >= LOSSY_PATH {
            let new = || Box::new(Redundancy { until: now, frames: Default::default(), payload: Vec::new() });
            redundancy.get_or_insert_with(new).until = now + LIFETIME;
        }
        redundancy.filter(|redundancy| now < redundancy.until && bwe.allows_redundancy(now))
    }
}

/// Returns the Opus frame of an audio packet; `None` if it is empty or invalid.
pub(super) fn opus_frame<'a>(packet: &SourcePacket<'a>) -> Option<&'a [u8]> {
    let frame = if packet.codec == Codec::Red { red::primary(packet.payload).ok()? } else { packet.payload };
    (!frame.is_empty()).then_some(frame)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn redundancy() -> Redundancy {
        let until = crate::downtrack::testing::start();
        Redundancy { until, frames: Default::default(), payload: Vec::new() }
    }

    fn blocks(payload: &[u8]) -> Vec<(u16, Vec<u8>)> {
        red::blocks(payload).unwrap().map(|block| (block.timestamp_offset, block.payload.to_vec())).collect()
    }

    #[test]
    fn packet_repeats_the_two_before_it() {
        let mut redundancy = redundancy();
        assert_eq!(redundancy.build(u32::MAX - 959, 111, &[1]), None);
        assert_eq!(blocks(redundancy.build(0, 111, &[2]).unwrap()), [(960, vec![1]), (0, vec![2])]);
        let third = redundancy.build(960, 111, &[3]).unwrap();
        assert_eq!(blocks(third), [(1_920, vec![1]), (960, vec![2]), (0, vec![3])]);
        let late = redundancy.build(480, 111, &[9]).unwrap();
        assert_eq!(blocks(late), [(480, vec![2]), (0, vec![9])], "a late packet repeats only older ones");
        let next = redundancy.build(1_920, 111, &[4]).unwrap();
        assert_eq!(blocks(next), [(1_920, vec![2]), (960, vec![3]), (0, vec![4])]);
    }

    #[test]
    fn old_and_long_frames_are_not_repeated() {
        let mut redundancy = redundancy();
        redundancy.build(0, 111, &[1; 1_024]);
        assert_eq!(redundancy.build(960, 111, &[2; 600]), None);
        assert_eq!(blocks(redundancy.build(1_920, 111, &[3; 400]).unwrap()).len(), 2);
        assert_eq!(redundancy.build(40_000, 111, &[4]), None, "after a pause");
    }
}
