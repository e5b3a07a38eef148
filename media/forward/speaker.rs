//! Active speaker detection: RFC 6464 levels, smoothed with LiveKit's algorithm and the constants of its
//! `config-sample.yaml`. The defaults in LiveKit's code differ: 35 −dBov, 400 ms and 2 intervals.

use crate::command::{SpeakerLevel, SpeechThreshold};
use crate::id::TrackKey;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Length of a measurement interval, and interval of the reports.
pub const UPDATE_INTERVAL: Duration = Duration::from_millis(500);
/// Intervals covered by the exponential smoothing.
const SMOOTH_INTERVALS: f64 = 4.0;
/// Reported levels are rounded up to multiples of 1/8, so that small changes cause no update.
const LEVEL_STEPS: f64 = 8.0;
/// Silence in RFC 6464.
const SILENCE: u8 = 127;
/// Longest audio in one packet in milliseconds (RFC 7587 §4.2).
const PACKET_MILLIS_MAX: u32 = 120;

/// Audio level of one track.
#[derive(Clone, Copy, Debug)]
pub struct SpeakerMeter {
    threshold: SpeechThreshold,
    /// Loudest level of the current interval, its duration of speech, and its duration so far.
    loudest: u8,
    active_millis: u32,
    observed_millis: u32,
    /// Linear level, 0.0 to 1.0.
    smoothed: f64,
    observed_at: Instant,
}

impl SpeakerMeter {
    /// Starts silent.
    #[must_use]
    pub fn new(now: Instant) -> Self {
        Self::with_threshold(SpeechThreshold::default(), now)
    }

    /// Starts silent, with another threshold than the default one.
    #[must_use]
    pub fn with_threshold(threshold: SpeechThreshold, now: Instant) -> Self {
        Self { threshold, loudest: SILENCE, active_millis: 0, observed_millis: 0, smoothed: 0.0, observed_at: now }
    }

    /// Records the level of one packet (−dBov: 0 loudest, 127 silent) and its duration in milliseconds.
    ///
    /// With DTX (RFC 7587 §3.1.3) one packet arrives every 400 ms; the gaps are silence.
    pub fn observe(&mut self, level: u8, millis: u32, now: Instant) {
        let gap = now.saturating_duration_since(std::mem::replace(&mut self.observed_at, now)).min(UPDATE_INTERVAL);
        let gap = gap.as_millis() as u32;
        if gap > PACKET_MILLIS_MAX {
            self.advance(gap);
        }

        let millis = millis.min(PACKET_MILLIS_MAX);
        if level <= self.threshold.active_level {
            self.active_millis += millis;
            self.loudest = self.loudest.min(level);
        }
        self.advance(millis);
    }

    /// Advances the measured time. The level is updated at the end of an interval.
    fn advance(&mut self, millis: u32) {
        self.observed_millis += millis;
        let interval = UPDATE_INTERVAL.as_millis() as u32;
        if self.observed_millis < interval {
            return;
        }

        let linear = if self.active_millis >= (interval * u32::from(self.threshold.min_percentile) / 100).max(1) {
            let weight = 20.0 * (f64::from(self.active_millis) / f64::from(interval)).log10();
            linear(f64::from(self.loudest) - weight)
        } else {
            0.0
        };
        self.smooth(linear);

        self.loudest = SILENCE;
        self.active_millis = 0;
        self.observed_millis -= interval;
    }

    /// Returns the smoothed level if the track is speaking.
    #[must_use]
    pub fn speaking(&self) -> Option<f64> {
        (self.smoothed >= linear(f64::from(self.threshold.active_level))).then_some(self.smoothed)
    }

    /// Lowers the level if no packet arrives: a muted track sends no levels.
    fn decay(&mut self, now: Instant) {
        if now.saturating_duration_since(self.observed_at) >= UPDATE_INTERVAL {
            self.smooth(0.0);
            self.loudest = SILENCE;
            self.active_millis = 0;
            self.observed_millis = 0;
        }
    }

    fn smooth(&mut self, linear: f64) {
        self.smoothed += (linear - self.smoothed) * 2.0 / (SMOOTH_INTERVALS + 1.0);
    }
}

/// The level of a packet that names none, as with OBS and ffmpeg. Anything but digital silence counts as quiet speech: such a sender
/// then keeps its place wherever speakers are ranked, and a person who speaks up comes before it.
#[must_use]
pub fn assumed_level(payload: &[u8], threshold: SpeechThreshold) -> u8 {
    /// Opus encodes silence in a few bytes, and pads it with zeros for a constant bit rate.
    const SILENT_BYTES_MAX: usize = 20;
    const ABOVE_THRESHOLD_DB: u8 = 6;
    let has_sound = payload.iter().skip(SILENT_BYTES_MAX).any(|byte| *byte != 0);
    if has_sound { threshold.active_level.saturating_sub(ABOVE_THRESHOLD_DB) } else { SILENCE }
}

/// Converts −dBov to a linear level from 0.0 (silent) to 1.0.
fn linear(level: f64) -> f64 {
    10_f64.powf(-level / 20.0).min(1.0)
}

/// Silence after which another speaker becomes the active one. Shorter pauses would switch layers with each sentence.
const SPEECH_PAUSE_MAX: Duration = Duration::from_secs(3);

/// The latest speech of one participant, which includes pauses up to [`SPEECH_PAUSE_MAX`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Speech {
    since: Instant,
    last: Instant,
}

impl Speech {
    /// Records that the participant speaks now.
    #[must_use]
    pub fn extend(before: Option<Self>, now: Instant) -> Self {
        let since = before.filter(|speech| speech.is_current(now)).map_or(now, |speech| speech.since);
        Self { since, last: now }
    }

    /// Creates the speech that another node has reported.
    #[must_use]
    pub fn from_span(since: Instant, last: Instant) -> Self {
        Self { since, last }
    }

    /// Returns the start and the end.
    #[must_use]
    pub fn span(self) -> (Instant, Instant) {
        (self.since, self.last)
    }

    fn is_current(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.last) < SPEECH_PAUSE_MAX
    }

    /// Returns a value that is greatest for the active speaker: the participant who has spoken for the longest time, or
    /// who spoke last if all are silent.
    #[must_use]
    pub fn rank(&self, now: Instant) -> impl Ord + use<> {
        (self.is_current(now).then_some(Reverse(self.since)), self.last)
    }
}

/// Schedule of a room's speaker updates.
#[derive(Clone, Copy, Debug)]
pub struct SpeakerReporter {
    due: Instant,
    spoke: bool,
}

impl SpeakerReporter {
    /// Schedules the first update after one interval.
    #[must_use]
    pub fn new(now: Instant) -> Self {
        Self { due: now + UPDATE_INTERVAL, spoke: false }
    }

    /// Returns the time of the next [`SpeakerReporter::poll`].
    #[must_use]
    pub fn due(&self) -> Instant {
        self.due
    }

    /// Whether the last update had any speakers.
    #[must_use]
    pub fn spoke(&self) -> bool {
        self.spoke
    }

    /// Returns the active speakers, loudest first, including those of other workers (`remote_speakers`). There is one
    /// update per interval while there are speakers, then one with an empty list.
    pub fn poll(
        &mut self,
        now: Instant,
        meters: &mut BTreeMap<TrackKey, SpeakerMeter>,
        remote_speakers: impl IntoIterator<Item = SpeakerLevel>,
    ) -> Option<Vec<SpeakerLevel>> {
        if now < self.due {
            return None;
        }

        self.due = now + UPDATE_INTERVAL;
        let mut speakers = Vec::new();
        for (track, meter) in meters {
            meter.decay(now);
            if let Some(level) = meter.speaking() {
                let level = (level * LEVEL_STEPS).ceil() / LEVEL_STEPS;
                speakers.push(SpeakerLevel { track: *track, level: level as f32 });
            }
        }

        speakers.extend(remote_speakers);
        speakers.sort_by(|a, b| b.level.total_cmp(&a.level).then(a.track.cmp(&b.track)));
        let spoke = std::mem::replace(&mut self.spoke, !speakers.is_empty());
        (spoke || self.spoke).then_some(speakers)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn speak(meter: &mut SpeakerMeter, level: u8, packets: u64, from: Instant) -> Instant {
        for packet in 1..=packets {
            meter.observe(level, 20, from + Duration::from_millis(20 * packet));
        }
        from + Duration::from_millis(20 * packets)
    }

    #[test]
    fn threshold_decides_whether_a_quiet_voice_is_speech() {
        let start = crate::downtrack::testing::start();
        for (active_level, speaks) in [(30, false), (45, true)] {
            let mut meter = SpeakerMeter::with_threshold(SpeechThreshold { active_level, min_percentile: 40 }, start);
            speak(&mut meter, 38, 200, start);
            assert_eq!(meter.speaking().is_some(), speaks);
        }
    }

    #[test]
    fn speakers_are_sorted_by_level_and_silence_is_reported_once() {
        let start = crate::downtrack::testing::start();
        let mut reporter = SpeakerReporter::new(start);
        let mut meters = BTreeMap::from([
            (TrackKey(1), SpeakerMeter::new(start)),
            (TrackKey(2), SpeakerMeter::new(start)),
            (TrackKey(3), SpeakerMeter::new(start)),
        ]);
        speak(meters.get_mut(&TrackKey(1)).unwrap(), 20, 50, start);
        speak(meters.get_mut(&TrackKey(2)).unwrap(), 5, 50, start);

        let mut now = speak(meters.get_mut(&TrackKey(3)).unwrap(), 60, 50, start);
        let speakers = reporter.poll(now, &mut meters, []).unwrap();
        assert_eq!(speakers.iter().map(|it| it.track.0).collect::<Vec<_>>(), [2, 1]);
        assert!(speakers.iter().all(|it| it.level > 0.0 && it.level <= 1.0 && it.level * 8.0 % 1.0 == 0.0));
        assert_eq!(reporter.poll(now, &mut meters, []), None, "not due");

        let mut reports = Vec::new();
        for _ in 0..20 {
            now += UPDATE_INTERVAL;
            reports.extend(reporter.poll(now, &mut meters, []));
        }
        assert_eq!(reports.last(), Some(&Vec::new()));
        assert_eq!(reports.iter().filter(|report| report.is_empty()).count(), 1);
    }

    #[test]
    fn speaker_with_dtx_becomes_silent_within_three_seconds() {
        let start = crate::downtrack::testing::start();
        let mut meter = SpeakerMeter::new(start);
        let silent = speak(&mut meter, 9, 100, start);
        assert!(meter.speaking().is_some());
        for packet in 1..=7 {
            meter.observe(127, 20, silent + Duration::from_millis(420 * packet));
        }
        assert_eq!(meter.speaking(), None);
    }

    #[test]
    fn a_lost_burst_does_not_end_speech() {
        let start = crate::downtrack::testing::start();
        let mut meter = SpeakerMeter::new(start);
        let mut now = speak(&mut meter, 10, 100, start);
        for _ in 0..20 {
            now = speak(&mut meter, 10, 15, now + Duration::from_millis(200));
            assert!(meter.speaking().is_some());
        }
    }

    #[test]
    fn active_speaker_changes_after_a_pause_and_not_by_an_interruption() {
        let start = crate::downtrack::testing::start();
        let at = |seconds: u64| start + Duration::from_secs(seconds);
        let mut speeches = [None; 2];
        let mut active = |second: u64, speaking: &[usize]| {
            for speaker in speaking {
                speeches[*speaker] = Some(Speech::extend(speeches[*speaker], at(second)));
            }
            let known = (0..2).filter_map(|speaker| Some((speaker, speeches[speaker]?)));
            known.max_by_key(|(_, speech)| speech.rank(at(second))).map(|(speaker, _)| speaker)
        };
        assert_eq!(active(0, &[]), None);
        assert_eq!(active(1, &[0]), Some(0));
        assert_eq!(active(2, &[0, 1]), Some(0));
        assert_eq!(active(4, &[1]), Some(0), "a pause");
        assert_eq!(active(6, &[1]), Some(1));
        assert_eq!(active(7, &[0, 1]), Some(1));
        assert_eq!(active(9, &[0]), Some(1));
        assert_eq!(active(60, &[]), Some(0), "all are silent");
    }

    #[test]
    fn short_noise_is_not_speech() {
        let start = crate::downtrack::testing::start();
        let mut meter = SpeakerMeter::new(start);
        let now = speak(&mut meter, 10, 8, start);
        speak(&mut meter, 127, 17, now);
        assert_eq!(meter.speaking(), None, "160 ms of 500 ms");
    }
}
