//! Maps a track's timestamps to the composer's clock, from the past alone.
//!
//! The packets with the shortest delay give the offset. A participant's video follows the sound, to which sender reports relate it.

/// The shortest delay is that of the last one or two windows, so that the offset follows a drifting clock, and a
/// microphone that has lost samples.
const WINDOW_US: i64 = 1_000_000;
/// Packets that arrive so much later than expected, for so long, have paused timestamps or a slower path.
const LATE_US: i64 = 250_000;
/// Largest difference between the delays of one participant's tracks that sender reports are believed about.
const SKEW_US_MAX: i64 = 250_000;
/// Smaller changes of the offset are not applied, because each one is a click in the sound.
const STEP_US_MIN: i64 = 20_000;

#[derive(Debug, Default)]
pub(crate) struct TrackClock {
    /// Least arrival time minus timestamp in the previous and the present window.
    fastest_us: Option<[i64; 2]>,
    window_ends_us: i64,
    last_arrival_us: i64,
    late_since_us: Option<i64>,
    /// The sender's clock minus the timestamp, in the last report.
    reported_us: Option<i64>,
    applied_us: Option<i64>,
}

impl TrackClock {
    pub(crate) fn packet(&mut self, timestamp_us: i64, now_us: i64) {
        let offset = now_us - timestamp_us;
        let is_late = self.offset_us().is_some_and(|known| offset - known > LATE_US);

        // After a silence, late timestamps have stood still.
        self.late_since_us = is_late.then(|| self.late_since_us.unwrap_or(self.last_arrival_us));
        self.last_arrival_us = now_us;
        if self.late_since_us.take_if(|since| now_us - *since > LATE_US).is_some() {
            self.fastest_us = None;
            self.reported_us = None;
        }

        let [previous, present] = self.fastest_us.get_or_insert([offset; 2]);
        if now_us >= self.window_ends_us {
            *previous = *present;
            *present = offset;
            self.window_ends_us = now_us + WINDOW_US;
        }

        *present = offset.min(*present);
    }

    /// `ntp` is the sender's time at the timestamp, in 32.32 seconds.
    pub(crate) fn report(&mut self, ntp: u64, timestamp_us: i64) {
        let sender_us = (u128::from(ntp) * 1_000_000) >> 32;
        self.reported_us = Some(sender_us as i64 - timestamp_us);
    }

    pub(crate) fn has_report(&self) -> bool {
        self.reported_us.is_some()
    }

    fn offset_us(&self) -> Option<i64> {
        self.fastest_us.map(|[previous, present]| previous.min(present))
    }

    /// Time of the next sound. It keeps its offset until that is off by a step.
    pub(crate) fn sound_at_us(&mut self, timestamp_us: i64) -> i64 {
        let wanted = self.offset_us().unwrap_or(0);
        let applied = self.applied_us.filter(|applied| (applied - wanted).abs() < STEP_US_MIN).unwrap_or(wanted);
        self.applied_us = Some(applied);
        timestamp_us + applied
    }

    /// Time at which the sound is played, minus that of its capture on the sender's clock.
    pub(crate) fn sound_transit_us(&self) -> Option<i64> {
        Some(self.applied_us? - self.reported_us?)
    }

    /// Time of a picture: with the sound that was captured at the same moment, if that is plausible.
    pub(crate) fn picture_at_us(&self, timestamp_us: i64, sound_transit_us: Option<i64>) -> i64 {
        let own = self.offset_us().unwrap_or(0);
        let with_sound = self.reported_us.zip(sound_transit_us).map(|(reported, transit)| reported + transit);
        timestamp_us + with_sound.filter(|offset| (offset - own).abs() <= SKEW_US_MAX).unwrap_or(own)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: i64 = 1_000;

    #[test]
    fn jitter_does_not_move_the_frames_and_drift_is_followed_in_steps() {
        let mut clock = TrackClock::default();
        let offsets: Vec<i64> = (0..30_000)
            .map(|number| {
                let timestamp = number * 20 * MS;
                let jitter = number * 7 % 80 * MS;
                let drift = number * 2;
                clock.packet(timestamp, timestamp + 100 * MS + jitter + drift);
                clock.sound_at_us(timestamp) - timestamp
            })
            .collect();
        assert_eq!((offsets[0], offsets.windows(2).filter(|pair| pair[0] != pair[1]).count()), (100 * MS, 3));
        assert!(offsets[29_999] > 140 * MS);
    }

    #[test]
    fn timestamps_that_stood_still_continue_at_once() {
        let mut clock = TrackClock::default();
        clock.packet(0, 0);
        clock.packet(20 * MS, 9_000 * MS);
        assert_eq!(clock.sound_at_us(20 * MS), 9_000 * MS);
    }

    #[test]
    fn slower_video_is_shown_with_its_sound_unless_its_reports_are_absurd() {
        let mut audio = TrackClock::default();
        let mut video = TrackClock::default();
        audio.packet(0, 30 * MS);
        audio.report(5 << 32, 0);
        audio.sound_at_us(0);
        video.packet(777 * MS, 130 * MS);
        video.report(5 << 32, 777 * MS);
        assert_eq!(video.picture_at_us(777 * MS, audio.sound_transit_us()), 30 * MS);

        video.report(1 << 32, 777 * MS);
        assert_eq!(video.picture_at_us(777 * MS, audio.sound_transit_us()), 130 * MS);
    }
}
