//! Adds decoded audio at its time, and returns the sum in steps.

use starling_recording::compose::Channel;
use std::collections::VecDeque;

/// Samples per second and channel.
pub(crate) const SAMPLE_RATE: i64 = 48_000;
/// Samples further ahead are dropped.
const AHEAD_MAX: i64 = 2 * SAMPLE_RATE;
/// Level above which the sum is compressed instead of clipped.
const KNEE: i32 = 24_576;

#[derive(Debug, Default)]
pub(crate) struct Mixer {
    /// Number of the first sample of `sums`.
    position: i64,
    sums: VecDeque<[i32; 2]>,
    /// Samples of the mix for which something came too late, and the number after the last of them.
    late: i64,
    late_until: i64,
}

impl Mixer {
    /// Adds little-endian stereo samples, the first of which has the number `from`. Those that are too late are dropped.
    pub(crate) fn add(&mut self, from: i64, pcm: &[u8], channel: Channel) {
        let late_until = (from + pcm.len() as i64 / 4).min(self.position);
        let late = late_until - from.max(self.late_until);
        if late > 0 {
            self.late += late;
            self.late_until = late_until;
        }

        let samples = (from - self.position..).zip(pcm.as_chunks::<4>().0);
        for (index, [a, b, c, d]) in samples.filter(|(index, _)| (0..AHEAD_MAX).contains(index)) {
            let left = i32::from(i16::from_le_bytes([*a, *b]));
            let right = i32::from(i16::from_le_bytes([*c, *d]));
            let [left, right] = match channel {
                Channel::Both => [left, right],
                Channel::Left => [i32::midpoint(left, right), 0],
                Channel::Right => [0, i32::midpoint(left, right)],
            };

            let index = index as usize;
            if index >= self.sums.len() {
                self.sums.resize(index + 1, [0; 2]);
            }
            let sum = &mut self.sums[index];
            *sum = [sum[0].saturating_add(left), sum[1].saturating_add(right)];
        }
    }

    /// Whole seconds of the mix for which sound came too late.
    pub(crate) fn late_s(&self) -> u32 {
        u32::try_from(self.late / SAMPLE_RATE).unwrap_or(u32::MAX)
    }

    /// The mix up to the sample `until`, with silence where there was nothing.
    pub(crate) fn take(&mut self, until: i64) -> Vec<u8> {
        let count = until - std::mem::replace(&mut self.position, until);
        let sums = (0..count).flat_map(|_| self.sums.pop_front().unwrap_or_default());
        sums.flat_map(|sum| limit(sum).to_le_bytes()).collect()
    }
}

/// Maps the range above the knee into the remaining headroom.
#[inline]
#[must_use]
pub fn limit(sum: i32) -> i16 {
    let level = i64::from(sum).abs();
    let headroom = i64::from(i32::from(i16::MAX) - KNEE);
    let excess = (level - i64::from(KNEE)).max(0);
    ((level - excess + excess * headroom / (excess + headroom)) * i64::from(sum.signum())) as i16
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pcm(samples: &[i16]) -> Vec<u8> {
        samples.iter().flat_map(|sample| sample.to_le_bytes()).collect()
    }

    #[test]
    fn tracks_add_up_at_their_time_and_on_their_channels() {
        let mut mixer = Mixer::default();
        mixer.add(1, &pcm(&[10, 20, 30, 40]), Channel::Both);
        mixer.add(2, &pcm(&[100, 300]), Channel::Right);
        assert_eq!(mixer.take(2), pcm(&[0, 0, 10, 20]));
        mixer.add(1, &pcm(&[7, 7, 1, 1]), Channel::Left);
        mixer.add(AHEAD_MAX + 2, &pcm(&[7, 7]), Channel::Both);
        assert_eq!((mixer.take(4), mixer.sums.len()), (pcm(&[31, 240, 0, 0]), 0));
    }

    #[test]
    fn late_sound_counts_once_for_all_tracks() {
        let seconds = |count: usize| vec![0; count * 4 * SAMPLE_RATE as usize];
        let mut mixer = Mixer::default();
        mixer.add(0, &seconds(1), Channel::Both);
        mixer.take(4 * SAMPLE_RATE);
        assert_eq!(mixer.late_s(), 0);

        mixer.add(2 * SAMPLE_RATE, &seconds(3), Channel::Left);
        mixer.add(2 * SAMPLE_RATE, &seconds(3), Channel::Right);
        assert_eq!(mixer.late_s(), 2);
    }

    #[test]
    fn loud_sums_stay_in_range_and_in_order() {
        let limited = [i32::MIN, -40_000, -KNEE, 5, 30_000, 40_000, i32::MAX].map(limit);
        assert!(limited.is_sorted() && limited[2..4] == [-24_576, 5], "{limited:?}");
    }
}
