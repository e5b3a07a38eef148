//! The time of a sender's tags. Its own timestamps may start again, jump or stand still, in one track or in both.

use starling_rtmp::MediaKind;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Distance from the expected time beyond which a timestamp has jumped. Tracks may be this far apart, too.
const JUMP_MS_MIN: i64 = 1_500;
/// A sender that is further ahead of the clock, such as ffmpeg without `-re`, is slowed down.
const AHEAD_MS_MAX: i64 = 300;
/// Backlog of a sender that is taken at once.
const BEHIND_MS_MAX: i64 = 5_000;
/// How much faster than this node's clock a sender may be, in parts per thousand. It lets a backlog drain, and covers drift.
const CATCH_UP: i64 = 50;
/// Longest gap in a track that ffmpeg may fill with silence or with copies of a picture.
const FILLED_MS_MAX: u32 = 500;
/// Gaps whose end ffmpeg may not have reached yet.
const GAPS_MAX: usize = 32;

/// Maps timestamps to times that rise in each track, and that keep the tracks aligned.
#[derive(Debug, Default)]
pub(super) struct Timeline {
    began: Option<Instant>,
    /// Of audio and video: what was added to the latest timestamp, and the result.
    tracks: [Option<(i64, i64)>; 2],
    /// The greatest time so far, and this node's clock when it was due.
    newest: Option<(i64, i64)>,
    /// Distance of the timeline from this node's clock at which a tag is on time.
    lead_ms: i64,
}

impl Timeline {
    /// Returns the time of a tag, and the moment at which it is due.
    pub(super) fn place(&mut self, kind: MediaKind, timestamp: u32, now: Instant) -> (u32, Instant) {
        let index = usize::from(kind == MediaKind::Video);
        let timestamp = i64::from(timestamp);
        let clock_ms = now.saturating_duration_since(*self.began.get_or_insert(now)).as_millis() as i64;
        let (newest_ms, seen_ms) = self.newest.unwrap_or_default();
        let expected_ms = newest_ms + (clock_ms - seen_ms).max(1);
        let earliest_ms = self.tracks[index].map_or(i64::MIN, |(_, last_ms)| last_ms + 1).max(newest_ms - JUMP_MS_MIN);

        // If both tracks jump, the second one takes the offset of the first.
        let candidates = self.tracks.iter().flatten().map(|(offset, _)| timestamp + offset);
        let at_ms = candidates
            .filter(|at_ms| (earliest_ms..=expected_ms + JUMP_MS_MIN).contains(at_ms))
            .min()
            .unwrap_or(expected_ms);
        self.tracks[index] = Some((at_ms - timestamp, at_ms));

        let ahead_ms = at_ms - self.lead_ms - clock_ms * (1_000 + CATCH_UP) / 1_000;
        self.lead_ms += (ahead_ms + BEHIND_MS_MAX).min(0);
        let wait_ms = (ahead_ms - AHEAD_MS_MAX).max(0);
        if at_ms > newest_ms {
            self.newest = Some((at_ms, clock_ms + wait_ms));
        }

        ((at_ms + JUMP_MS_MIN) as u32, now + Duration::from_millis(wait_ms.unsigned_abs()))
    }

    /// Length of the stream so far.
    pub(super) fn length_ms(&self) -> u64 {
        self.newest.map_or(0, |(newest_ms, _)| newest_ms.unsigned_abs())
    }
}

/// The times of one track for ffmpeg, which begin at 0 and have no long gap. ffmpeg would build the whole filling in memory.
#[derive(Debug)]
pub(super) struct GaplessTime {
    last_ms: u32,
    /// From which time of ffmpeg on it is how far behind the timeline; the latest first.
    offsets: VecDeque<(u32, u32)>,
}

impl GaplessTime {
    pub(super) fn new(start_ms: u32) -> Self {
        Self { last_ms: 0, offsets: [(0, start_ms)].into() }
    }

    pub(super) fn shorten(&mut self, at_ms: u32) -> u32 {
        let step_ms = at_ms.wrapping_sub(self.restore(self.last_ms));
        self.last_ms = self.last_ms.wrapping_add(step_ms.min(FILLED_MS_MAX));
        if step_ms > FILLED_MS_MAX {
            self.offsets.truncate(GAPS_MAX);
            // The filling leaves ffmpeg only now, so it belongs to the end of the gap.
            self.offsets.push_front((self.last_ms.saturating_sub(FILLED_MS_MAX - 1), at_ms.wrapping_sub(self.last_ms)));
        }
        self.last_ms
    }

    pub(super) fn restore(&self, shortened_ms: u32) -> u32 {
        let found = self.offsets.iter().find(|(from_ms, _)| *from_ms <= shortened_ms).or(self.offsets.back());
        shortened_ms.wrapping_add(found.map_or(0, |(_, offset_ms)| *offset_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::prelude::*;
    use starling_runtime::clock;

    #[test]
    fn a_sender_ahead_of_the_clock_waits() {
        let mut timeline = Timeline::default();
        let now = clock::now();
        let waits =
            [7_000, 7_299, 7_399].map(|at_ms| (timeline.place(MediaKind::Video, at_ms, now).1 - now).as_millis());
        assert_eq!(waits, [0, 0, 100]);
    }

    #[test]
    fn times_rise_and_follow_the_clock_whatever_the_timestamps_do() {
        for seed in 0..300 {
            let mut random = StdRng::seed_from_u64(seed);
            let mut timeline = Timeline::default();
            let start = clock::now();

            let mut bases = [u32::MAX - 5_000; 2];
            let mut last = [0; 2];
            let mut is_stuck = false;
            for clock_ms in (0..60_000).step_by(20) {
                match random.random_range(0..1_000) {
                    0 => bases = [0_u32.wrapping_sub(clock_ms); 2],
                    1 => bases = bases.map(|base| base.wrapping_add(1_800_000)),
                    2 => bases[random.random_range(0..2)] = random.random(),
                    3 => {
                        is_stuck = !is_stuck;
                        bases = [random.random(); 2];
                    }
                    _ => {}
                }

                for (index, kind) in [MediaKind::Audio, MediaKind::Video].into_iter().enumerate() {
                    let now = start + Duration::from_millis(clock_ms.into());
                    let (at_ms, due) =
                        timeline.place(kind, bases[index].wrapping_add(if is_stuck { 0 } else { clock_ms }), now);
                    assert!(
                        at_ms > std::mem::replace(&mut last[index], at_ms) && due == now,
                        "seed {seed} at {clock_ms}"
                    );
                }

                assert!(last[0].abs_diff(last[1]) <= 40, "seed {seed} at {clock_ms}: {last:?}");
            }

            assert!(timeline.length_ms().abs_diff(60_000) <= 3_000, "seed {seed}");
        }
    }

    #[test]
    fn ffmpeg_sees_half_a_second_of_a_gap_of_half_an_hour() {
        let mut time = GaplessTime::new(9_000);
        let times = [9_000, 9_020, 1_809_000, 1_809_020];
        let shortened = times.map(|at_ms| time.shorten(at_ms));
        assert_eq!((shortened, shortened.map(|it| time.restore(it))), ([0, 20, 520, 540], times));
    }
}
