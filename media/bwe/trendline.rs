//! Detects growing queues from the slope of one-way delay over packet groups (draft-ietf-rmcat-gcc-02 §5, with the
//! constants of Chromium's trendline estimator).

/// Packets sent within this many microseconds form one group.
const GROUP_MICROS: i64 = 5_000;
/// Groups in the regression.
const GROUPS: usize = 20;
/// Weight of the previous value when delay is smoothed.
const SMOOTHING: f64 = 0.9;
/// Factor on the slope, multiplied by the number of groups up to [`GAIN_GROUPS_MAX`].
const GAIN: f64 = 4.0;
const GAIN_GROUPS_MAX: u32 = 60;
/// Initial threshold and its bounds, in milliseconds.
const THRESHOLD_START: f64 = 12.5;
const THRESHOLD_MIN: f64 = 6.0;
const THRESHOLD_MAX: f64 = 600.0;
/// Adaptation of the threshold to the trend per millisecond, upwards and downwards.
const THRESHOLD_UP: f64 = 0.0087;
const THRESHOLD_DOWN: f64 = 0.039;
/// A trend that exceeds the threshold by more than this does not adapt it.
const THRESHOLD_REACH: f64 = 15.0;
/// Shortest duration of over-use in milliseconds.
const OVERUSE_MILLIS: f64 = 10.0;
/// A gap or a step back of this many microseconds between groups resets the detector.
const RESET_MICROS: i64 = 3_000_000;

/// State of the path's queues.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Usage {
    /// The queues drain.
    Under,
    /// The queues are stable.
    #[default]
    Normal,
    /// The queues grow.
    Over,
}

#[derive(Clone, Copy, Debug)]
struct Group {
    first_sent: i64,
    last_sent: i64,
    last_arrival: i64,
}

/// The over-use detector.
#[derive(Debug, Default)]
pub(super) struct Trendline {
    current: Option<Group>,
    previous: Option<Group>,
    origin: i64,
    /// Arrival time and smoothed delay of the newest groups, in milliseconds.
    points: [(f32, f32); GROUPS],
    /// Number of groups so far.
    count: u32,
    /// Sum of all delay changes in milliseconds, and its smoothed value.
    accumulated: f64,
    smoothed: f64,
    /// Trend above which the queues count as growing.
    threshold: f64,
    trend: f64,
    /// Time in milliseconds, and number of groups, for which the trend has exceeded the threshold.
    over_for: f64,
    over_count: u32,
    usage: Usage,
}

impl Trendline {
    pub(super) fn new() -> Self {
        Self { threshold: THRESHOLD_START, ..Self::default() }
    }

    pub(super) fn usage(&self) -> Usage {
        self.usage
    }

    /// Adds one packet. Both times are in microseconds; the clocks need not be synchronized.
    pub(super) fn add(&mut self, sent: i64, arrival: i64) {
        let Some(group) = &mut self.current else {
            self.current = Some(Group { first_sent: sent, last_sent: sent, last_arrival: arrival });
            return;
        };
        if sent < group.first_sent {
            return;
        }

        let burst =
            arrival - group.last_arrival <= GROUP_MICROS && arrival - group.last_arrival < sent - group.last_sent;
        if sent - group.first_sent <= GROUP_MICROS || burst {
            group.last_sent = group.last_sent.max(sent);
            group.last_arrival = group.last_arrival.max(arrival);
            return;
        }

        let complete = *group;
        *group = Group { first_sent: sent, last_sent: sent, last_arrival: arrival };
        let Some(previous) = self.previous.replace(complete) else {
            self.origin = complete.last_arrival;
            return;
        };

        let sent_delta = complete.last_sent - previous.last_sent;
        let arrival_delta = complete.last_arrival - previous.last_arrival;
        if arrival_delta.abs() > RESET_MICROS || arrival_delta < 0 {
            let threshold = self.threshold;
            *self = Self { current: self.current, threshold, ..Self::new() };
            return;
        }

        self.update(complete.last_arrival, sent_delta as f64 / 1000.0, arrival_delta as f64 / 1000.0);
    }

    fn update(&mut self, arrival: i64, sent_delta: f64, arrival_delta: f64) {
        self.accumulated += arrival_delta - sent_delta;
        self.smoothed = SMOOTHING * self.smoothed + (1.0 - SMOOTHING) * self.accumulated;
        let point = (((arrival - self.origin) as f64 / 1000.0) as f32, self.smoothed as f32);
        self.points[self.count as usize % GROUPS] = point;
        self.count = self.count.wrapping_add(1).max(GROUPS as u32 * u32::from(self.count == u32::MAX));

        if self.count < GROUPS as u32 {
            return;
        }
        let gain = f64::from(self.count.min(GAIN_GROUPS_MAX)) * GAIN;
        self.detect(self.slope() * gain, sent_delta, arrival_delta);
    }

    fn slope(&self) -> f64 {
        let count = GROUPS as f64;
        let mean = |pick: fn(&(f32, f32)) -> f32| self.points.iter().map(|it| f64::from(pick(it))).sum::<f64>() / count;
        let x_mean = mean(|it| it.0);
        let y_mean = mean(|it| it.1);

        let mut above = 0.0;
        let mut below = 0.0;
        for (x, y) in &self.points {
            above += (f64::from(*x) - x_mean) * (f64::from(*y) - y_mean);
            below += (f64::from(*x) - x_mean).powi(2);
        }

        if below > 0.0 { above / below } else { 0.0 }
    }

    fn detect(&mut self, trend: f64, sent_delta: f64, arrival_delta: f64) {
        if trend > self.threshold {
            self.over_for += sent_delta;
            self.over_count += 1;
            if self.over_for > OVERUSE_MILLIS && self.over_count > 1 && trend >= self.trend {
                self.over_for = 0.0;
                self.over_count = 0;
                self.usage = Usage::Over;
            }
        } else {
            self.over_for = 0.0;
            self.over_count = 0;
            self.usage = if trend < -self.threshold { Usage::Under } else { Usage::Normal };
        }

        self.trend = trend;
        if trend.abs() <= self.threshold + THRESHOLD_REACH {
            let follow = if trend.abs() < self.threshold { THRESHOLD_DOWN } else { THRESHOLD_UP };
            self.threshold += follow * (trend.abs() - self.threshold) * arrival_delta.min(100.0);
            self.threshold = self.threshold.clamp(THRESHOLD_MIN, THRESHOLD_MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growing_queue_is_overuse_and_draining_queue_is_not() {
        let mut trendline = Trendline::new();
        for group in 0..100 {
            trendline.add(group * 20_000, group * 20_000 + 7_000_000);
        }
        assert_eq!(trendline.usage(), Usage::Normal);

        for group in 100..160 {
            trendline.add(group * 20_000, 9_000_000 + (group - 100) * 24_000);
        }
        assert_eq!(trendline.usage(), Usage::Over);

        for group in 160..260 {
            trendline.add(group * 20_000, 9_000_000 + 60 * 24_000 + (group - 160) * 17_000);
        }
        assert_ne!(trendline.usage(), Usage::Over);
    }
}
