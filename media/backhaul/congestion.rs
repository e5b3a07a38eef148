//! Recognises a congested backhaul by rising delay or heavy loss, and decides when to try more again. Light random loss is no sign
//! of congestion, because long paths have it at any rate.

use super::message::Feedback;
use starling_backoff::Backoff;
use std::time::{Duration, Instant};

/// Time over which feedback is judged. The burst of a key frame passes within it.
const WINDOW: Duration = Duration::from_millis(250);
/// A longer window spans an outage, which says nothing about the path's capacity.
const WINDOW_MAX: Duration = Duration::from_millis(750);
/// The delay of an empty queue is the shortest one of the last two such periods.
const BASE_PERIOD: Duration = Duration::from_secs(15);
/// Queueing delay from which the path counts as full, and the rise that shows that the queue still grows.
const QUEUE_MAX_US: i64 = 50_000;
const QUEUE_RISE_US: i64 = 20_000;
/// Shares of lost datagrams that mean congestion: in two consecutive windows, and behind a full queue.
const HEAVY_LOSS: f64 = 0.15;
const OVERFLOW_LOSS: f64 = 0.05;
/// Lost datagrams in a window below which their share is chance.
const LOST_MIN: u64 = 5;
/// Time without congestion before layers are restored. It doubles after each failed attempt.
const WAITS: Backoff = Backoff::from_secs(3, 24);
/// Congestion within this time after an attempt means that the attempt has failed.
const ATTEMPT_TIME: Duration = Duration::from_secs(6);

/// A change of the backhaul's load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Advice {
    /// Send less than the path has delivered.
    Reduce { delivered_bps: u64 },
    /// Withheld layers may be tried again.
    Increase,
}

/// The sending end's judgement of the path.
#[derive(Debug)]
pub(crate) struct Congestion {
    /// Start of the window, with the totals at that time.
    window: Option<(Instant, Feedback)>,
    window_delay_us: Option<i64>,
    base_us: [i64; 2],
    base_since: Instant,
    /// Shortest queue since the last reduction took effect.
    lowest_queue_us: Option<i64>,
    had_heavy_loss: bool,
    /// Time until which feedback still shows the load before the last reduction.
    settled_at: Instant,
    calm_since: Instant,
    increased_at: Option<Instant>,
    wait: Duration,
}

impl Congestion {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            window: None,
            window_delay_us: None,
            base_us: [i64::MAX; 2],
            base_since: now,
            lowest_queue_us: None,
            had_heavy_loss: false,
            settled_at: now,
            calm_since: now,
            increased_at: None,
            wait: WAITS.first,
        }
    }

    /// Whether a reduction has not taken effect yet, so that repetitions would only add to the queue.
    pub(crate) fn is_overloaded(&self, now: Instant) -> bool {
        now < self.settled_at
    }

    /// Processes the newest feedback.
    pub(crate) fn handle_feedback(
        &mut self,
        now: Instant,
        feedback: &Feedback,
        round_trip: Duration,
    ) -> Option<Advice> {
        self.window_delay_us = self.window_delay_us.into_iter().chain(feedback.delay_us).min();
        let (since, before) = *self.window.get_or_insert((now, *feedback));
        let length = now.saturating_duration_since(since);
        if length < WINDOW {
            return None;
        }

        self.window = Some((now, *feedback));
        let queue_us = self.window_delay_us.take().map(|delay_us| self.queue_us(now, delay_us))?;
        if length > WINDOW_MAX || now < self.settled_at {
            self.had_heavy_loss = false;
            return None;
        }

        let expected = feedback.expected.saturating_sub(before.expected);
        let lost = expected.saturating_sub(feedback.received.saturating_sub(before.received));
        let loss = if lost < LOST_MIN { 0.0 } else { lost as f64 / expected as f64 };
        let lowest_us = self.lowest_queue_us.map_or(queue_us, |lowest| lowest.min(queue_us));
        self.lowest_queue_us = Some(lowest_us);

        let is_full = queue_us > QUEUE_MAX_US;
        let is_lossy = loss > HEAVY_LOSS;
        let stays_lossy = std::mem::replace(&mut self.had_heavy_loss, is_lossy) && is_lossy;
        if stays_lossy || is_full && (queue_us - lowest_us > QUEUE_RISE_US || loss > OVERFLOW_LOSS) {
            self.reduce(now, round_trip);
            let bytes = feedback.bytes.saturating_sub(before.bytes);
            return Some(Advice::Reduce { delivered_bps: (bytes as f64 * 8.0 / length.as_secs_f64()) as u64 });
        }

        if is_full || is_lossy {
            self.calm_since = now;
        }

        (now >= self.calm_since + self.wait).then(|| {
            if self.increased_at.replace(now).is_some() {
                self.wait = WAITS.first;
            }
            self.calm_since = now;
            Advice::Increase
        })
    }

    fn reduce(&mut self, now: Instant, round_trip: Duration) {
        if self.increased_at.take().is_some_and(|at| now < at + ATTEMPT_TIME) {
            self.wait = WAITS.next(self.wait);
        }
        self.settled_at = now + round_trip + WINDOW * 2;
        self.calm_since = now;
        self.lowest_queue_us = None;
    }

    fn queue_us(&mut self, now: Instant, delay_us: i64) -> i64 {
        if now >= self.base_since + BASE_PERIOD {
            self.base_us = [i64::MAX, self.base_us[0]];
            self.base_since = now;
        }
        self.base_us[0] = self.base_us[0].min(delay_us);
        delay_us.saturating_sub(self.base_us[0].min(self.base_us[1]))
    }
}
