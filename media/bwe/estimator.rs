//! The bandwidth estimate: reduced when the path is congested, and increased after a probe has shown that the path
//! carries more.

use super::acknowledged::AcknowledgedRate;
use super::flight::{Arrived, Flight, PacketId, StatusChange};
use super::loss_model::{LossModel, RANDOM_LOSS_MAX};
use super::need::BandwidthNeed;
use super::pacing_rate::pacing_bps;
use super::path_limit::PathLimit;
use super::probe::{Arrival, ProbeResult, Prober};
use super::probe_schedule::{PROBE_CALM, ProbeSchedule};
use super::queue_monitor::QueueMonitor;
use std::time::{Duration, Instant};

/// First estimate: a 720p stream without its highest layer.
pub const ESTIMATE_START_BPS: u64 = 1_000_000;
/// Lowest estimate: one audio stream.
pub const ESTIMATE_MIN_BPS: u64 = 50_000;
/// Highest estimate: 25 high video layers.
pub const ESTIMATE_MAX_BPS: u64 = 100_000_000;

/// Share of the path's bandwidth that is used after congestion (β in GCC §5.5). The rest drains the queue.
const BACKOFF_FACTOR: f64 = 0.85;
/// The same after a sudden fall, whose first measurement is often too high. Small key frames end the freeze sooner.
const FALL_FACTOR: f64 = 0.6;
/// Factor by which a probe exceeds the needed bit rate. [`BACKOFF_FACTOR`] of a carried probe is used, so that a shaper's
/// burst does not pass for bandwidth.
const PROBE_MARGIN: f64 = 1.3;
/// Factor by which probes may exceed the estimate while the path has shown no limit.
const PROBE_GROWTH: f64 = 2.5;
/// Factor by which probes exceed a known limit. They measure it again, at the cost of about 30 ms of queue.
const PROBE_ABOVE_LIMIT: f64 = 1.35;
/// Shortest interval of reductions, in addition to one round trip.
const REDUCE_INTERVAL: Duration = Duration::from_millis(200);
/// A reduction to less than this share of the estimate need not wait.
const REDUCE_STEEP: f64 = 0.8;
/// Longest age of the last packet for a probe. Without media there is nothing to retransmit.
const IDLE_TIME: Duration = Duration::from_millis(300);

/// Loss in receiver reports above which the estimate is reduced, and above which it does not grow (GCC §6).
const REPORT_LOSS_REDUCE: f64 = 0.10;
const REPORT_LOSS_HOLD: f64 = 0.02;
/// Growth per second if the client sends no transport-wide feedback.
const REPORT_GROWTH: f64 = 1.08;

/// Factor by which the sent bit rate exceeds the estimate in an overload.
const OVERLOAD: f64 = 1.5;

/// Time after congestion after which a subscriber without video gets redundancy again. Its path cannot be probed.
const LISTENER_LIMIT_LIFETIME: Duration = Duration::from_secs(60);
/// Time after which a REMB message no longer limits the estimate. libwebrtc repeats the message in each of its reports,
/// which are at most 7.5 s apart.
const REMB_LIFETIME: Duration = Duration::from_secs(8);
/// Time for which losses at a limit count as current: two intervals of the loss model.
const POLICED_TIME: Duration = Duration::from_millis(600);
/// Largest arrival time in microseconds, 142 years. It leaves room for subtraction.
const ARRIVAL_MAX: i64 = 1 << 52;

/// Send-side bandwidth estimate of one peer.
#[derive(Debug)]
pub struct BandwidthEstimator {
    flight: Flight,
    opened: Instant,
    queue: QueueMonitor,
    acknowledged: AcknowledgedRate,
    losses: LossModel,
    limit: PathLimit,
    prober: Prober,
    /// Bits per second.
    estimate: f64,
    need: BandwidthNeed,
    /// Whether the estimate was reduced since the last allocation.
    is_reduced: bool,
    /// The receiver's latest REMB and its time.
    remb: Option<(u64, Instant)>,
    rtt: Option<Duration>,
    sent_at: Option<Instant>,
    /// Time of the last reduction.
    congested_at: Option<Instant>,
    /// Time at which losses last showed a limit of the path.
    policed_at: Option<Instant>,
    schedule: ProbeSchedule,
    /// Smoothed share of lost packets.
    loss: f64,
    /// Time up to which growth without transport-wide feedback is applied.
    grown_at: Option<Instant>,
    /// Whether transport-wide feedback has arrived.
    has_feedback: bool,
}

impl BandwidthEstimator {
    /// Starts with [`ESTIMATE_START_BPS`].
    #[must_use]
    pub fn new(now: Instant) -> Self {
        Self {
            flight: Flight::default(),
            opened: now,
            queue: QueueMonitor::new(),
            acknowledged: AcknowledgedRate::default(),
            losses: LossModel::new(now),
            prober: Prober::default(),
            estimate: ESTIMATE_START_BPS as f64,
            need: BandwidthNeed::default(),
            limit: PathLimit::default(),
            is_reduced: false,
            remb: None,
            rtt: None,
            sent_at: None,
            congested_at: None,
            policed_at: None,
            schedule: ProbeSchedule::new(now),
            loss: 0.0,
            grown_at: None,
            has_feedback: false,
        }
    }

    /// Starts with an estimate from another worker.
    #[must_use]
    pub fn with_estimate(bps: u64, now: Instant) -> Self {
        let estimate = bps.clamp(ESTIMATE_MIN_BPS, ESTIMATE_MAX_BPS) as f64;
        Self { estimate, ..Self::new(now) }
    }

    /// Returns the bit rate that may be sent.
    #[must_use]
    pub fn estimate_bps(&self) -> u64 {
        // Clamped to the bounds, so never negative.
        (self.estimate as u64).min(self.remb.map_or(u64::MAX, |(bps, _)| bps)).clamp(ESTIMATE_MIN_BPS, ESTIMATE_MAX_BPS)
    }

    /// Returns the round-trip time by feedback, including the receiver's feedback delay.
    #[must_use]
    pub fn rtt(&self) -> Option<Duration> {
        self.rtt
    }

    /// Returns the smoothed share of lost packets, 0.0 to 1.0.
    #[must_use]
    pub fn loss(&self) -> f64 {
        self.loss
    }

    /// Whether the path has shown a limit. Until then no track should be paused because of the estimate.
    #[must_use]
    pub fn is_confirmed(&self) -> bool {
        self.limit.bandwidth().is_some() || self.remb.is_some()
    }

    /// Whether the estimate was reduced since the last allocation. Otherwise the layers being sent fit, even if their
    /// bit rates have grown.
    #[must_use]
    pub fn is_reduced(&self) -> bool {
        self.is_reduced || self.remb.is_some()
    }

    /// Whether far more is sent than the path carries, so that layers which are to be lowered should stop at once and not
    /// at the next key frame.
    #[must_use]
    pub fn is_overloaded(&self) -> bool {
        self.is_reduced && self.need.allocated as f64 > self.estimate * OVERLOAD
    }

    /// Sets the bit rates of the layers that were just allocated. Probes seek the bandwidth for the next higher layer.
    pub fn set_need(&mut self, need: BandwidthNeed, now: Instant) {
        self.limit.record_allocation(need.allocated as f64, need.is_raised, now);
        self.need = need;
        self.is_reduced = false;
    }

    /// Returns the bit rate at which video should be paced; `None` if packets may leave at once, because the path
    /// carries far more than is sent.
    #[must_use]
    pub fn pacing_bps(&self) -> Option<u64> {
        let rate = pacing_bps(&self.need, self.estimate, self.limit.bandwidth(), self.queue.millis())?;
        Some(rate.max(self.prober.sending_bps().unwrap_or(0.0)) as u64)
    }

    /// Records a sent packet of `size` bytes. `packet_id` identifies the media packet for a repair.
    #[inline]
    pub fn on_sent(&mut self, sequence: u16, size: usize, packet_id: Option<PacketId>, now: Instant) {
        let at = self.micros(now);
        self.flight.sent(sequence, size, packet_id, at);
        self.prober.on_sent(sequence, size);
        self.sent_at = Some(now);
    }

    /// Whether audio may be sent with redundancy, which triples its bit rate. On a path that has shown a limit, the estimate
    /// must allow that; otherwise redundancy causes the losses that it repairs.
    #[must_use]
    pub fn allows_redundancy(&self, now: Instant) -> bool {
        let is_limit_old = self.need.requested == self.need.audio
            && self.congested_at.is_some_and(|at| now.saturating_duration_since(at) > LISTENER_LIMIT_LIFETIME);
        !self.is_confirmed() || is_limit_old || self.estimate_bps() >= self.need.allocated + 2 * self.need.audio
    }

    /// Whether the queue is still long after congestion.
    #[must_use]
    pub fn is_congested(&self, now: Instant) -> bool {
        self.queue.is_noticeable() && !self.allows_bursts(now)
    }

    /// Whether a long queue, or losses that follow the bit rate, show that the path is full; `None` without current feedback.
    #[must_use]
    pub fn is_path_full(&self, now: Instant) -> Option<bool> {
        let is_within = |at: Option<Instant>, time| at.is_some_and(|at| now.saturating_duration_since(at) <= time);
        (self.has_feedback && is_within(self.sent_at, IDLE_TIME))
            .then(|| self.is_congested(now) || is_within(self.policed_at, POLICED_TIME))
    }

    /// Whether a paced frame may leave at once. After congestion the path's queue may still be full, and would drop a part of
    /// the key frame of a lower layer.
    #[must_use]
    pub fn allows_bursts(&self, now: Instant) -> bool {
        self.congested_at.is_none_or(|at| now.saturating_duration_since(at) >= PROBE_CALM)
    }

    /// Returns the bit rate that media leave for retransmissions, while the path is congested and its queue is long. With
    /// more, retransmissions keep the queue full and cause the losses that they repair.
    #[must_use]
    pub fn congested_spare_bps(&self, now: Instant) -> Option<u64> {
        self.is_congested(now).then(|| self.estimate_bps().saturating_sub(self.need.allocated))
    }

    /// Whether a probe is running, so that [`Self::probe_bytes`] is due every 5 ms.
    #[must_use]
    pub fn is_probing(&self) -> bool {
        self.prober.sending_bps().is_some()
    }

    /// Returns how many bytes of retransmissions and padding to send now for a probe.
    pub fn probe_bytes(&mut self, now: Instant) -> usize {
        self.prober.due_bytes(now)
    }

    /// Processes transport-wide feedback: sequence numbers in order, each with its arrival time in microseconds of the
    /// receiver's clock.
    pub fn on_feedback(&mut self, packets: impl IntoIterator<Item = (u16, Option<i64>)>, now: Instant) {
        let now_micros = self.micros(now);
        let elapsed = i64::try_from(elapsed(self.opened, now)).unwrap_or(0);
        let mut newest = None;
        for (sequence, arrival) in packets {
            match (self.flight.on_status(sequence, arrival.is_some(), now_micros), arrival) {
                (Some(StatusChange::Arrived(Arrived { age, size })), Some(arrival)) => {
                    let arrival = arrival.clamp(-ARRIVAL_MAX, ARRIVAL_MAX);
                    let sent = elapsed - i64::from(age);
                    self.acknowledged.add(arrival, size);
                    self.queue.add(sent, arrival, size);
                    self.losses.add(size, false);
                    self.prober.on_status(sequence, Some(Arrival { sent, arrived: arrival, size }));
                    newest = Some(age);
                }
                (Some(StatusChange::Missing(size)), _) => {
                    self.losses.add(size, true);
                    self.prober.on_status(sequence, None);
                }
                _ => {}
            }
        }

        let round_trip = self.rtt.and_then(|rtt| u32::try_from(rtt.as_micros()).ok());
        self.flight.finish_feedback(now_micros, round_trip);
        if let Some(age) = newest {
            self.has_feedback = true;
            let sample = Duration::from_micros(u64::from(age));
            self.rtt =
                Some(self.rtt.map_or(sample, |rtt| if sample < rtt { sample } else { (rtt * 15 + sample) / 16 }));
            self.queue.finish_feedback(elapsed);
        }

        self.update(now);
    }

    fn update(&mut self, now: Instant) {
        let bandwidth = self.losses.finish_feedback(now);
        self.loss = self.losses.loss();
        self.policed_at = bandwidth.map(|_| now).or(self.policed_at);

        if let Some(result) =
            self.prober.finish_feedback(now, self.rtt.unwrap_or_default(), self.loss, self.queue.millis())
        {
            self.apply_probe(result, now);
        }

        // Without an increase before, loss is random as long as it is moderate.
        let is_raised = self.limit.is_raised(now);
        if let Some(bandwidth) = bandwidth
            && (is_raised || self.loss > RANDOM_LOSS_MAX)
        {
            self.reduce(Some(bandwidth), now);
        } else if let Some(bandwidth) = self.queue.busy_bps().filter(|bps| self.need.allocated as f64 > bps * OVERLOAD)
        {
            // A sudden fall. Until higher layers stop, their packets fill the queue, which delays the lower ones.
            self.reduce(Some(bandwidth), now);
            self.set_estimate(self.estimate.min(bandwidth * FALL_FACTOR));
        } else if self.queue.is_congested(self.estimate, self.prober.is_running(), now) {
            self.reduce(self.acknowledged.bps().map(|bps| bps as f64), now);
        }

        self.start_probe(now);
    }

    /// Ignores later feedback about a packet that is sent again with the same number: its arrival time would look like a
    /// long queue.
    pub fn forget(&mut self, sequence: u16) {
        self.flight.forget(sequence);
    }

    /// Returns the next lost packet to repair. Packets of which another copy has arrived, or may still arrive, are
    /// skipped.
    pub fn next_lost(&mut self, now: Instant) -> Option<PacketId> {
        let now = self.micros(now);
        self.flight.next_lost(now)
    }

    /// Processes the loss share of receiver reports. Ignored once transport-wide feedback arrives.
    pub fn on_report_loss(&mut self, fraction: f64, now: Instant) {
        if self.has_feedback {
            return;
        }

        self.loss = fraction.clamp(0.0, 1.0);
        let before = self.grown_at.replace(now).unwrap_or(now);
        if self.loss > REPORT_LOSS_REDUCE {
            self.set_estimate(self.estimate * (1.0 - 0.5 * self.loss));
            self.limit.record_measurement(self.estimate);
            self.record_congestion(now);
        } else if self.loss <= REPORT_LOSS_HOLD && self.estimate < self.need.requested as f64 * PROBE_MARGIN {
            let seconds = now.saturating_duration_since(before).as_secs_f64().min(5.0);
            self.set_estimate(self.estimate * REPORT_GROWTH.powf(seconds));
        }
    }

    /// Limits the estimate by a receiver's REMB message, until the receiver stops repeating it.
    pub fn on_remb(&mut self, bps: u64, now: Instant) {
        self.remb = Some((bps, now));
    }

    /// Removes the limit of an outdated REMB message.
    pub fn expire_remb(&mut self, now: Instant) {
        self.remb.take_if(|(_, at)| now.saturating_duration_since(*at) > REMB_LIFETIME);
    }

    /// Reduces the estimate below the bandwidth that the path has.
    fn reduce(&mut self, bandwidth: Option<f64>, now: Instant) {
        let bandwidth = bandwidth.unwrap_or(self.estimate);
        let reduced = bandwidth * BACKOFF_FACTOR;
        let interval = REDUCE_INTERVAL + self.rtt.unwrap_or_default();
        self.limit.record_congestion(bandwidth, reduced.max(self.need.allocated as f64), now);

        let is_repeated = self.congested_at.is_some_and(|at| now.saturating_duration_since(at) < interval);
        // The measured bandwidth still includes the time before a sudden drop, so it may be corrected at once.
        if is_repeated && reduced > self.estimate * REDUCE_STEEP {
            return;
        }

        tracing::debug!(
            bandwidth = bandwidth as u64,
            queue_ms = self.queue.millis(),
            loss = self.loss,
            "path is congested"
        );

        self.set_estimate(self.estimate.min(reduced));
        self.is_reduced = true;
        self.record_congestion(now);
    }

    /// Reduces the estimate and fills the queue.
    #[cfg(test)]
    pub(crate) fn congest(&mut self, now: Instant) {
        self.reduce(None, now);
        for delay in [0, 100_000] {
            self.queue.add(0, delay, 1_000);
            self.queue.finish_feedback(0);
        }
    }

    fn record_congestion(&mut self, now: Instant) {
        self.congested_at = Some(now);
        // A probe that began before would prolong the congestion, and measure the path's former bandwidth.
        self.prober.cancel();
        self.schedule.record_congestion(now);
    }

    /// Starts a probe if a higher layer needs more than the estimate, or if video without lower layers exceeds it. Otherwise
    /// such video would stay paced at a limit that the path no longer has.
    fn start_probe(&mut self, now: Instant) {
        let with_video = (self.need.allocated > self.need.audio).then_some(self.need.allocated);
        let needed = self.need.next.or(with_video).map(|bps| bps as f64);
        let Some(next) = needed.filter(|next| *next > self.estimate) else { return };
        let is_idle = self.sent_at.is_none_or(|at| now.saturating_duration_since(at) > IDLE_TIME);
        if self.prober.is_running() || is_idle || self.queue.is_noticeable() || !self.schedule.is_due(now) {
            return;
        }

        let target = match self.limit.latest() {
            Some(bandwidth) => bandwidth.max(self.need.allocated as f64) * PROBE_ABOVE_LIMIT,
            // Seek the bandwidth for all layers at once.
            None => (next.max(self.need.requested as f64) * PROBE_MARGIN).min(self.estimate * PROBE_GROWTH),
        };

        let step = if self.schedule.is_confirming() { self.limit.failures().max(1) } else { 0 };
        self.prober.start(target.clamp(ESTIMATE_MIN_BPS as f64, ESTIMATE_MAX_BPS as f64), step, now);
    }

    fn apply_probe(&mut self, result: ProbeResult, now: Instant) {
        tracing::debug!(?result, need = ?self.need, queue_ms = self.queue.millis(), "probe has ended");
        let has_limit = self.limit.bandwidth().is_some() || self.limit.failures() > 0;
        match result {
            // Shapers let a short probe pass as a burst, although the path's limit is unchanged.
            ProbeResult::Carried(_) if has_limit && !self.schedule.is_confirming() => {
                return self.schedule.repeat_longer();
            }
            ProbeResult::NotSent(_) if !self.schedule.needs_trial() => {}
            ProbeResult::NotSent(rate) => {
                if self.limit.bandwidth().is_some() {
                    self.limit.record_measurement(rate);
                }
                self.estimate = self.estimate.max(rate * BACKOFF_FACTOR);
            }
            ProbeResult::Carried(rate) => {
                self.limit.clear();
                self.estimate = self.estimate.max(rate * BACKOFF_FACTOR);
            }
            ProbeResult::Exceeded(bandwidth) => self.record_limit(bandwidth, now),
            // The rate includes a policer's burst.
            ProbeResult::Dropped(rate) => self.record_limit(self.limit.latest().unwrap_or(rate * BACKOFF_FACTOR), now),
        }

        self.schedule.record_result(result, now);
    }

    /// Sets the estimate after a probe has exceeded the path's bandwidth.
    fn record_limit(&mut self, bandwidth: f64, now: Instant) {
        self.limit.record_measurement(bandwidth);
        self.queue.allow_drain(now);
        // Only congestion lowers the layers that are being sent.
        let kept = self.estimate.min(self.need.allocated as f64);
        let usable = self.limit.usable(now).unwrap_or(kept);
        self.estimate = usable.max(kept).max(ESTIMATE_MIN_BPS as f64);
        if self.limit.is_growing() {
            self.schedule.reset_pause();
        }
    }

    fn set_estimate(&mut self, bps: f64) {
        let bps = bps.clamp(ESTIMATE_MIN_BPS as f64, ESTIMATE_MAX_BPS as f64);
        self.is_reduced |= bps < self.estimate;
        self.estimate = bps;
    }

    /// Wraps every 71 minutes. Only differences between packets in flight are used.
    fn micros(&self, now: Instant) -> u32 {
        elapsed(self.opened, now) as u32
    }
}

fn elapsed(from: Instant, to: Instant) -> u128 {
    to.saturating_duration_since(from).as_micros()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bursts_pause_after_congestion_even_if_the_queue_seems_short() {
        let now = crate::downtrack::testing::start();
        let mut bwe = BandwidthEstimator::new(now);
        assert!(bwe.allows_bursts(now));
        bwe.reduce(None, now);
        assert!(!bwe.allows_bursts(now) && bwe.allows_bursts(now + PROBE_CALM));
    }

    #[test]
    fn a_full_path_leaves_no_room_for_redundancy_and_little_for_retransmissions() {
        let now = crate::downtrack::testing::start();
        let mut bwe = BandwidthEstimator::new(now);
        let need = |allocated| BandwidthNeed { allocated, audio: 100_000, requested: allocated, ..Default::default() };
        bwe.set_need(need(900_000), now);
        assert!(bwe.allows_redundancy(now), "the path has shown no limit");
        assert_eq!(bwe.congested_spare_bps(now), None);

        bwe.reduce(Some(600_000.0), now);
        assert!(!bwe.allows_redundancy(now));
        assert_eq!(bwe.congested_spare_bps(now), None, "the queue is empty");

        for delay in [0, 100_000] {
            bwe.queue.add(0, delay, 1_000);
            bwe.queue.finish_feedback(0);
        }
        assert_eq!(bwe.congested_spare_bps(now), Some(0));

        bwe.set_need(need(300_000), now);
        assert!(bwe.allows_redundancy(now));
        assert_eq!(bwe.congested_spare_bps(now), Some(210_000));
        assert_eq!(bwe.congested_spare_bps(now + PROBE_CALM), None);
    }

    #[test]
    fn listener_gets_redundancy_again_a_minute_after_congestion() {
        let now = crate::downtrack::testing::start();
        let mut bwe = BandwidthEstimator::new(now);
        bwe.set_need(BandwidthNeed { allocated: 50_000, audio: 50_000, requested: 50_000, ..Default::default() }, now);
        bwe.reduce(Some(60_000.0), now);
        assert!(!bwe.allows_redundancy(now + LISTENER_LIMIT_LIFETIME));
        assert!(bwe.allows_redundancy(now + LISTENER_LIMIT_LIFETIME * 2));
    }
}
