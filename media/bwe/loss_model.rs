//! Tells random loss from loss by congestion. Random loss is the same at every bit rate. A policer, or a bottleneck with
//! a short queue, drops what exceeds its rate, so that loss depends on the bit rate sent. The model compares how well
//! either explains the last seconds, similar to libwebrtc's loss-based estimation.

use std::time::{Duration, Instant};

/// Intervals that are compared: 5 s or more.
const INTERVALS: usize = 20;
/// Shortest duration and fewest packets of one interval.
const INTERVAL: Duration = Duration::from_millis(250);
const INTERVAL_PACKETS: u32 = 20;
/// Heavier loss always counts as congestion.
pub(super) const RANDOM_LOSS_MAX: f64 = 0.3;
/// Shares of random loss that are tried.
const RANDOM_LOSS: [f64; 13] =
    [0.001, 0.005, 0.01, 0.02, 0.035, 0.05, 0.075, 0.1, 0.13, 0.16, 0.2, 0.25, RANDOM_LOSS_MAX];
/// Bandwidths that are tried, as factors of the newest rate that arrived.
const BANDWIDTHS: [f64; 6] = [0.8, 0.9, 1.0, 1.1, 1.2, 1.35];
/// Loss in the newest interval below which there is nothing to explain.
const LOSS_MIN: f64 = 0.03;
/// Logarithm of the factor by which a limited bandwidth must explain the losses better than random loss.
const EVIDENCE_MIN: f64 = 8.0;

#[derive(Clone, Copy, Debug, Default)]
struct Interval {
    sent_bps: f32,
    packets: u32,
    lost: u32,
}

impl Interval {
    fn loss(&self) -> f64 {
        f64::from(self.lost) / f64::from(self.packets.max(1))
    }

    /// Returns the logarithm of the probability of the losses, if the path loses `random` and carries `bandwidth`.
    fn likelihood(&self, random: f64, bandwidth: f64) -> f64 {
        let excess = (1.0 - bandwidth / f64::from(self.sent_bps).max(1.0)).max(0.0);
        let loss = (random + (1.0 - random) * excess).clamp(0.001, 0.999);
        f64::from(self.lost) * loss.ln() + f64::from(self.packets - self.lost) * (1.0 - loss).ln()
    }
}

#[derive(Debug)]
pub(super) struct LossModel {
    intervals: [Interval; INTERVALS],
    count: usize,
    since: Instant,
    bytes: u64,
    current: Interval,
}

impl LossModel {
    pub(super) fn new(now: Instant) -> Self {
        let current = Interval::default();
        Self { intervals: [current; INTERVALS], count: 0, since: now, bytes: 0, current }
    }

    /// Adds one packet of `size` bytes.
    pub(super) fn add(&mut self, size: u16, lost: bool) {
        self.bytes += u64::from(size);
        self.current.packets += 1;
        self.current.lost += u32::from(lost);
    }

    /// Returns the share of lost packets in the newest intervals.
    pub(super) fn loss(&self) -> f64 {
        let newest = (1..=self.count.min(4)).map(|back| &self.intervals[(self.count - back) % INTERVALS]);
        let (lost, packets) = newest.fold((0, 0), |sum, one| (sum.0 + one.lost, sum.1 + one.packets));
        f64::from(lost) / f64::from(packets.max(1))
    }

    /// Ends the interval if it is long enough. Returns the bandwidth in bits per second if losses show that more was
    /// sent.
    pub(super) fn finish_feedback(&mut self, now: Instant) -> Option<f64> {
        let passed = now.saturating_duration_since(self.since);
        if passed < INTERVAL || self.current.packets < INTERVAL_PACKETS {
            return None;
        }

        self.current.sent_bps = (self.bytes as f64 * 8.0 / passed.as_secs_f64()) as f32;
        let newest = std::mem::take(&mut self.current);
        self.intervals[self.count % INTERVALS] = newest;
        self.count += 1;
        self.since = now;
        self.bytes = 0;
        if newest.loss() < LOSS_MIN { None } else { self.bandwidth(&newest) }
    }

    fn bandwidth(&self, newest: &Interval) -> Option<f64> {
        let intervals = &self.intervals[..self.count.min(INTERVALS)];
        let best = |bandwidth: f64| {
            let sums = RANDOM_LOSS
                .map(|random| intervals.iter().map(|interval| interval.likelihood(random, bandwidth)).sum::<f64>());
            sums.into_iter().fold(f64::NEG_INFINITY, f64::max)
        };

        let unlimited = best(f64::INFINITY);
        let arrived = f64::from(newest.sent_bps) * (1.0 - newest.loss());
        let limits = BANDWIDTHS.map(|factor| (best(arrived * factor), arrived * factor));
        let (likelihood, bandwidth) = limits.into_iter().max_by(|one, other| one.0.total_cmp(&other.0))?;
        let exceeded = bandwidth < f64::from(newest.sent_bps);
        (exceeded && likelihood - unlimited > EVIDENCE_MIN).then_some(bandwidth)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends at each rate for a second over a path with this random loss and bandwidth. Returns the last result.
    fn run(rates_bps: &[u64], random: f64, bandwidth: f64) -> Option<f64> {
        let mut now = crate::downtrack::testing::start();
        let mut model = LossModel::new(now);
        let mut due = 0.0;
        let mut result = None;
        for rate in rates_bps {
            let loss = random + (1.0 - random) * (1.0 - bandwidth / *rate as f64).max(0.0);
            for _ in 0..20 {
                now += Duration::from_millis(50);
                for _ in 0..rate / 8_000 / 20 {
                    due += loss;
                    model.add(1000, due >= 1.0);
                    due -= due.floor();
                }
                result = model.finish_feedback(now).or(result);
            }
        }

        result
    }

    #[test]
    fn loss_that_depends_on_the_rate_is_congestion_and_other_loss_is_not() {
        assert_eq!(run(&[3_000_000; 5], 0.1, 1e9), None);
        assert_eq!(run(&[1_000_000, 1_000_000, 3_000_000, 3_000_000], 0.1, 1e9), None);
        let policed = run(&[1_500_000, 1_500_000, 2_500_000], 0.0, 2_000_000.0).unwrap();
        assert!((1_700_000.0..2_300_000.0).contains(&policed), "{policed}");
        assert!(run(&[3_000_000; 2], 0.0, 1_000_000.0).is_some(), "heavy loss is never random");
    }
}
