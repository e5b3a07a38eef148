//! Cuts the sound of one microphone into utterances. Recognisers invent words for silence, so they must receive only speech.

use serde::{Deserialize, Serialize};

/// All sound here is mono at 16 kHz.
pub const SAMPLES_PER_MS: usize = 16;
/// The detector's frame.
const FRAME_MS: usize = 16;
const FRAME: usize = FRAME_MS * SAMPLES_PER_MS;
/// Frames that are kept before and after speech, since the detector misses soft consonants.
const MARGIN: usize = 300 / FRAME_MS;
/// Frames without speech that end an utterance.
const PAUSE: usize = 600 / FRAME_MS;
/// Frames of speech below which an utterance is dropped as a click or a cough.
const SPEECH_MIN: usize = 250 / FRAME_MS;
/// Frames over which the quietest place of a long utterance is measured. A shorter silence may be a stop consonant.
const QUIET_WINDOW: usize = 8;
/// Peak up to which a frame is silent without a look by the detector: -60 dBFS.
const SILENT_PEAK: u16 = 32;
const SPEECH_SCORE: f32 = 0.5;

/// A time in a track or a recording.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Interval {
    /// Start.
    pub start_ms: i64,
    /// End, exclusive.
    pub end_ms: i64,
}

impl Interval {
    pub(crate) fn length_ms(self) -> i64 {
        self.end_ms - self.start_ms
    }
}

/// Speech between two pauses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Utterance {
    /// The time of the speech since the cutter's first sample.
    pub time: Interval,
    /// The speech with its margins.
    pub samples: Vec<i16>,
}

#[derive(Clone, Copy, Debug)]
struct Frame {
    is_speech: bool,
    peak: u16,
}

/// The state of one microphone.
pub(crate) struct Cutter {
    detector: Box<earshot::Detector>,
    frames_max: usize,
    /// Number of the frames before `frames`.
    passed: usize,
    frames: Vec<Frame>,
    /// The samples of `frames`, and those of an incomplete frame.
    samples: Vec<i16>,
}

impl std::fmt::Debug for Cutter {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Cutter").field("passed", &self.passed).finish_non_exhaustive()
    }
}

impl Cutter {
    /// A cutter whose utterances have at most this length.
    pub(crate) fn new(length_ms_max: usize) -> Self {
        let detector = earshot::Detector::default_boxed();
        let frames_max = (length_ms_max / FRAME_MS).max(2 * PAUSE);
        Self { detector, frames_max, passed: 0, frames: Vec::new(), samples: Vec::new() }
    }

    /// Takes the next samples, and returns the utterances that they end.
    pub(crate) fn push(&mut self, samples: &[i16]) -> Vec<Utterance> {
        let mut ended = Vec::new();
        for chunk in samples.chunks(FRAME) {
            self.samples.extend_from_slice(chunk);
            let Some(frame) = self.samples[self.frames.len() * FRAME..].first_chunk::<FRAME>() else { continue };
            let peak = frame.iter().map(|sample| sample.unsigned_abs()).max().unwrap_or(0);
            let is_speech = peak > SILENT_PEAK && self.detector.predict_i16(frame) >= SPEECH_SCORE;
            self.frames.push(Frame { is_speech, peak });

            let count = self.frames.len();
            ended.extend(match self.frames.iter().rposition(|frame| frame.is_speech) {
                None => self.cut(count.saturating_sub(MARGIN)),
                Some(last) if count - last > PAUSE => self.cut(last + 1 + MARGIN),
                Some(_) if count >= self.frames_max => self.cut(self.quietest()),
                Some(_) => None,
            });
        }

        ended
    }

    /// Ends the current utterance, because the sound has stopped.
    pub(crate) fn flush(&mut self) -> Option<Utterance> {
        self.cut(self.frames.len())
    }

    /// The frame in the second half at which a cut is least likely to split a word.
    fn quietest(&self) -> usize {
        let loudness = |frames: &[Frame]| frames.iter().map(|frame| u32::from(frame.peak)).sum::<u32>();
        let windows = self.frames.windows(QUIET_WINDOW).enumerate().skip(self.frames.len() / 2);
        windows.min_by_key(|(_, frames)| loudness(frames)).map_or(self.frames.len(), |(at, _)| at + QUIET_WINDOW / 2)
    }

    /// Removes the first frames, and returns them if they have enough speech.
    fn cut(&mut self, count: usize) -> Option<Utterance> {
        let frames = self.frames.drain(..count);
        let samples = self.samples.drain(..count * FRAME);
        let speech = Vec::from_iter((self.passed..).zip(frames).filter(|it| it.1.is_speech).map(|it| it.0));
        self.passed += count;
        let to_ms = |frame: usize| (frame * FRAME_MS) as i64;
        let time = Interval { start_ms: to_ms(*speech.first()?), end_ms: to_ms(speech.last()? + 1) };
        (speech.len() >= SPEECH_MIN).then(|| Utterance { time, samples: samples.collect() })
    }
}
