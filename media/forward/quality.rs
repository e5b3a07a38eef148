//! Connection quality of a peer: LiveKit's simplified E-model of loss, delay and missing layers, smoothed, and reported
//! only when it changes.

use crate::codec::Codec;
use crate::command::Quality;
use std::time::{Duration, Instant};

/// Interval of the evaluation.
pub const QUALITY_INTERVAL: Duration = Duration::from_secs(5);
const SCORE_MAX: f64 = 100.0;
/// Scores above which quality is excellent, good and poor.
const SCORE_EXCELLENT: f64 = 80.0;
const SCORE_GOOD: f64 = 40.0;
const SCORE_LOST: f64 = 20.0;
/// Lowest score of a stream that flows.
const SCORE_POOR: f64 = 30.0;
/// Weight of a new score that is higher, and of one that is lower, than the previous score.
const RISE_WEIGHT: f64 = 0.4;
const FALL_WEIGHT: f64 = 0.7;
/// Score reduction for each missing spatial layer.
const LAYER_COST: f64 = 35.0;

/// Statistics of one stream since the previous evaluation.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct StreamStats {
    /// Codec of the stream.
    pub codec: Codec,
    /// Packets expected.
    pub expected: u64,
    /// Expected packets that did not arrive.
    pub lost: u64,
    /// Largest jitter.
    pub jitter: Duration,
    /// Largest round-trip time.
    pub rtt: Duration,
    /// Requested spatial layers that do not flow.
    pub layers_missing: u8,
    /// Whether the track is muted. Its streams are ignored then.
    pub muted: bool,
}

/// Evaluates the quality of one peer over all its streams.
#[derive(Clone, Copy, Debug)]
pub struct QualityMonitor {
    score: f64,
    reported: Quality,
    due: Instant,
}

impl QualityMonitor {
    /// Starts with excellent quality.
    #[must_use]
    pub fn new(now: Instant) -> Self {
        Self { score: SCORE_MAX, reported: Quality::Excellent, due: now + QUALITY_INTERVAL }
    }

    /// Returns the quality and score that clients were last sent.
    #[must_use]
    pub fn current(&self) -> (Quality, f32) {
        (self.reported, opinion_score(self.score))
    }

    /// Evaluates the last interval if it is over. Returns quality and score if the quality has changed.
    pub fn poll(&mut self, now: Instant, streams: impl IntoIterator<Item = StreamStats>) -> Option<(Quality, f32)> {
        if now < self.due {
            return None;
        }

        self.due = now + QUALITY_INTERVAL;
        let worst = streams.into_iter().filter(|stream| !stream.muted).map(|stream| score(&stream)).reduce(f64::min);

        // Without any stream the quality is excellent.
        let score = worst.unwrap_or(SCORE_MAX);
        let weight = if score > self.score { RISE_WEIGHT } else { FALL_WEIGHT };
        self.score = weight * score + (1.0 - weight) * self.score;

        if score <= SCORE_LOST {
            // No packet arrived at all: report this without smoothing.
            self.score = score;
        }
        let quality = quality(self.score);
        (std::mem::replace(&mut self.reported, quality) != quality).then(|| self.current())
    }
}

fn score(stream: &StreamStats) -> f64 {
    if stream.expected == 0 || stream.lost >= stream.expected {
        return SCORE_LOST;
    }

    // https://www.pingman.com/kb/article/how-is-mos-calculated-in-pingplotter-pro-50.html
    let delay = stream.rtt.as_secs_f64() * 1000.0 / 2.0 + stream.jitter.as_secs_f64() * 1000.0 * 2.0;
    let delay_effect = if delay > 160.0 { (delay - 120.0) / 10.0 } else { delay / 40.0 };
    let percent = stream.lost as f64 * 100.0 / stream.expected as f64;
    let packet = SCORE_MAX - delay_effect - percent * loss_weight(stream.codec);
    let layers = SCORE_MAX - LAYER_COST * f64::from(stream.layers_missing);
    packet.min(layers).clamp(SCORE_POOR, SCORE_MAX)
}

/// Returns the score reduction for one percent of loss. It is low for codecs with redundancy or in-band FEC.
fn loss_weight(codec: Codec) -> f64 {
    match codec {
        Codec::Red => 2.0,
        Codec::Opus => 4.0,
        Codec::Pcmu | Codec::Pcma => 8.0,
        Codec::Vp8 | Codec::Vp9 | Codec::H264 | Codec::Av1 | Codec::H265 => 10.0,
    }
}

fn quality(score: f64) -> Quality {
    if score > SCORE_EXCELLENT {
        Quality::Excellent
    } else if score > SCORE_GOOD {
        Quality::Good
    } else if score > SCORE_LOST {
        Quality::Poor
    } else {
        Quality::Lost
    }
}

/// Returns the mean opinion score, 1.0 to 4.5 (ITU-T G.107 Annex B).
fn opinion_score(score: f64) -> f32 {
    let score = score.clamp(0.0, SCORE_MAX);
    (1.0 + 0.035 * score + 7e-6 * score * (score - 60.0) * (100.0 - score)) as f32
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stream(lost: u64) -> StreamStats {
        StreamStats {
            codec: Codec::Vp8,
            expected: 1000,
            lost,
            jitter: Duration::from_millis(5),
            rtt: Duration::from_millis(40),
            layers_missing: 0,
            muted: false,
        }
    }

    fn evaluate(windows: &[StreamStats]) -> Vec<Quality> {
        let mut now = crate::downtrack::testing::start();
        let mut evaluate = QualityMonitor::new(now);
        let mut changes = Vec::new();
        for window in windows {
            now += QUALITY_INTERVAL;
            changes.extend(evaluate.poll(now, [*window]).map(|(quality, _)| quality));
        }
        changes
    }

    #[test]
    fn quality_is_reported_only_when_it_changes() {
        assert_eq!(evaluate(&[stream(0); 5]), []);
        assert_eq!(evaluate(&[stream(50); 3]), [Quality::Good]);
        assert_eq!(evaluate(&[stream(200); 4]), [Quality::Good, Quality::Poor]);
        let silent = StreamStats { expected: 0, ..stream(0) };
        assert_eq!(evaluate(&[silent, stream(0), stream(0), stream(0)])[0], Quality::Lost);
        let muted = StreamStats { muted: true, ..silent };
        assert_eq!(evaluate(&[muted; 3]), []);
    }

    #[test]
    fn missing_layer_reduces_quality_to_good() {
        let lower = StreamStats { layers_missing: 1, ..stream(0) };
        assert_eq!(evaluate(&[lower, lower, stream(0), stream(0), stream(0)]), [Quality::Good, Quality::Excellent]);
    }

    #[test]
    fn opinion_score_is_within_its_scale() {
        assert!((opinion_score(100.0) - 4.5).abs() < 0.01);
        assert!((opinion_score(0.0) - 1.0).abs() < 0.01);
    }
}
