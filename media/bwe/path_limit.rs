//! The limit that a path has shown, and how much of it layers may use. The limit is measured during congestion, and by
//! probes that exceed it.

use std::time::{Duration, Instant};

/// Share of the bandwidth that layers may use once two measurements agree, by the number of failed increases.
const STEADY_SHARES: [f64; 4] = [0.95, 0.92, 0.89, 0.85];
/// Factor between two bandwidths above which the path has changed.
const CHANGE_FACTOR: f64 = 1.25;
/// Congestion within this time after a layer was raised is caused by that increase.
const INCREASE_TIME: Duration = Duration::from_secs(10);
/// Reductions within this time belong to one congestion.
const CONGESTION_TIME: Duration = Duration::from_secs(2);
/// First and longest time for which layers stay below the bit rate that caused congestion. From the second
/// failed increase on, each quadruples the time.
const CAP_TIME: Duration = Duration::from_secs(60);
const CAP_TIME_MAX: Duration = Duration::from_secs(300);

/// The latest congestion.
#[derive(Clone, Copy, Debug)]
struct Congestion {
    at: Instant,
    /// Bit rate of the layers that the path did not carry.
    allocated: f64,
    bandwidth: f64,
}

/// Bandwidth of one path. All rates are in bits per second.
#[derive(Debug, Default)]
pub(super) struct PathLimit {
    /// The last two measurements, the newer one first; `None` while the path shows no limit.
    measured: Option<[f64; 2]>,
    congestion: Option<Congestion>,
    /// Time at which a layer was last raised.
    raised_at: Option<Instant>,
    /// Increases that caused congestion since the path last grew.
    failures: u8,
}

impl PathLimit {
    /// Returns the smaller of the last two measurements, so that one overestimate raises no layer.
    pub(super) fn bandwidth(&self) -> Option<f64> {
        self.measured.map(|[newer, older]| newer.min(older))
    }

    /// Returns the newest measurement.
    pub(super) fn latest(&self) -> Option<f64> {
        self.measured.map(|[newer, _]| newer)
    }

    /// Whether the newest measurement is so much higher than the one before that it needs a confirmation.
    pub(super) fn is_growing(&self) -> bool {
        self.measured.is_some_and(|[newer, older]| newer > older * CHANGE_FACTOR)
    }

    /// Returns the bit rate that layers may use in the long run.
    pub(super) fn usable(&self, now: Instant) -> Option<f64> {
        let bandwidth = self.bandwidth()?;
        let share = STEADY_SHARES[self.failures().min(STEADY_SHARES.len() - 1)];
        let cap_time = CAP_TIME.saturating_mul(4_u32.saturating_pow(self.failures.saturating_sub(1).into()));
        let cap = self.congestion.filter(|congestion| {
            now.saturating_duration_since(congestion.at) < cap_time.min(CAP_TIME_MAX)
                && bandwidth < congestion.bandwidth * CHANGE_FACTOR
        });
        Some((bandwidth * share).min(cap.map_or(f64::INFINITY, |congestion| congestion.allocated)))
    }

    /// Returns the number of increases that caused congestion.
    pub(super) fn failures(&self) -> usize {
        self.failures.into()
    }

    /// Whether a layer was raised so recently that the increase would be the cause of congestion.
    pub(super) fn is_raised(&self, now: Instant) -> bool {
        self.raised_at.is_some_and(|at| now.saturating_duration_since(at) < INCREASE_TIME)
    }

    /// Records a measurement of the bandwidth.
    pub(super) fn record_measurement(&mut self, bandwidth: f64) {
        self.measured = Some([bandwidth, self.latest().unwrap_or(bandwidth)]);
    }

    /// Records that the path has carried far more than its former limit. Congestion and failures stay recorded.
    pub(super) fn clear(&mut self) {
        self.measured = None;
    }

    /// Records that the path carries only `bandwidth`, while layers of `allocated` are sent.
    pub(super) fn record_congestion(&mut self, bandwidth: f64, allocated: f64, now: Instant) {
        if self.is_raised(now) {
            self.raised_at = None;
            self.failures = self.failures.saturating_add(1);
        }
        let ongoing = self.congestion.filter(|last| now.saturating_duration_since(last.at) < CONGESTION_TIME);
        let allocated = ongoing.map_or(allocated, |last| last.allocated.max(allocated));
        self.congestion = Some(Congestion { at: now, allocated, bandwidth });
        self.measured = Some([bandwidth; 2]);
    }

    /// Records an allocation. Failed increases no longer count once the path has carried much more for some time.
    pub(super) fn record_allocation(&mut self, allocated: f64, is_raised: bool, now: Instant) {
        if is_raised {
            self.raised_at = Some(now);
        }
        let has_grown = self.congestion.is_some_and(|last| allocated > last.bandwidth * CHANGE_FACTOR);
        if has_grown && self.raised_at.is_some() && !self.is_raised(now) {
            self.congestion = None;
            self.failures = 0;
        }
    }
}
