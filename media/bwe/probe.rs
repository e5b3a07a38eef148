//! Probes of the bandwidth: for a moment, retransmissions and padding raise the bit rate to one that is needed next. The
//! rate at which these packets arrive shows whether the path carries it, before a higher layer is sent.

use std::time::{Duration, Instant};

/// Duration of a probe. A path that carries only half of the rate delays packets by as much. Shapers and policers let
/// short bursts pass, so probes last longer to confirm a result, and after increases that failed in spite of a probe.
const PROBE_TIMES: [Duration; 3] = [Duration::from_millis(80), Duration::from_millis(320), Duration::from_millis(640)];
/// Delay of the queue in milliseconds at which a probe ends early.
const QUEUE_MAX_MS: f64 = 50.0;
/// Loss above the usual one that means that the path did not carry a probe, and the number of standard deviations that
/// may be chance. Lower loss is judged after the increase.
const LOSS_MAX: f64 = 0.03;
const LOSS_DEVIATIONS: f64 = 3.0;
/// Interval in which the caller sends the packets of a probe.
pub(super) const SEND_INTERVAL: Duration = Duration::from_millis(5);
/// Time after which feedback for the last packets is no longer expected, in addition to a round trip.
const FEEDBACK_TIMEOUT: Duration = Duration::from_millis(400);
/// Share of the planned rate that must be sent.
const SENT_MIN: f64 = 0.7;
/// Share of the sent rate that must arrive.
const ARRIVED_MIN: f64 = 0.92;
/// Fewest packets of which the arrival rate is calculated.
const PACKETS_MIN: u32 = 5;

/// Result of a probe.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum ProbeResult {
    /// The path carries this rate.
    Carried(f64),
    /// The path carries only this rate.
    Exceeded(f64),
    /// Too little could be sent to reach the rate.
    NotSent(f64),
}

/// A running probe. Packets of the media count too.
#[derive(Clone, Copy, Debug)]
struct Running {
    target_bps: f64,
    since: Instant,
    duration: Duration,
    bytes: usize,
    packets: u32,
    /// Transport-wide numbers of the first and of the last packet.
    first: Option<u16>,
    last: u16,
    /// Time of the last packet, once all are sent.
    complete: Option<Instant>,
    arrived: u32,
    lost: u32,
    arrived_bytes: usize,
    arrivals: Option<(i64, i64)>,
    /// Whether feedback has reached the last packet.
    reported: bool,
}

#[derive(Debug, Default)]
pub(super) struct Prober {
    running: Option<Running>,
}

impl Prober {
    pub(super) fn start(&mut self, target_bps: f64, length: usize, now: Instant) {
        self.running = Some(Running {
            target_bps,
            since: now,
            duration: PROBE_TIMES[length.min(PROBE_TIMES.len() - 1)],
            bytes: 0,
            packets: 0,
            first: None,
            last: 0,
            complete: None,
            arrived: 0,
            lost: 0,
            arrived_bytes: 0,
            arrivals: None,
            reported: false,
        });
    }

    pub(super) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Whether packets have yet to be sent.
    pub(super) fn is_sending(&self) -> bool {
        self.running.is_some_and(|running| running.complete.is_none())
    }

    /// Returns the bytes of retransmissions and padding to send now.
    pub(super) fn due_bytes(&mut self, now: Instant) -> usize {
        let Some(running) = self.running.as_mut().filter(|running| running.complete.is_none()) else { return 0 };
        let passed = now.saturating_duration_since(running.since);
        if passed >= running.duration {
            running.complete = Some(now);
            return 0;
        }
        let planned = running.target_bps / 8.0 * (passed + SEND_INTERVAL).as_secs_f64();
        (planned as usize).saturating_sub(running.bytes)
    }

    #[inline]
    pub(super) fn on_sent(&mut self, sequence: u16, size: usize) {
        if let Some(running) = self.running.as_mut().filter(|running| running.complete.is_none()) {
            running.first.get_or_insert(sequence);
            running.last = sequence;
            running.bytes += size;
            running.packets += 1;
        }
    }

    /// Processes the status of a packet: its size and arrival time, or `None` if it is missing.
    pub(super) fn on_status(&mut self, sequence: u16, arrived: Option<(u16, i64)>) {
        let Some(running) = &mut self.running else { return };
        let Some(first) = running.first else { return };
        let place = sequence.wrapping_sub(first);
        let length = running.last.wrapping_sub(first);
        // Half of the number space lies ahead.
        running.reported |= running.complete.is_some() && place >= length && place < 1 << 15;
        if place > length {
            return;
        }
        running.lost += u32::from(arrived.is_none());
        if let Some((size, arrival)) = arrived {
            running.arrived += 1;
            running.arrived_bytes += usize::from(size);
            let (from, to) = running.arrivals.unwrap_or((arrival, arrival));
            running.arrivals = Some((from.min(arrival), to.max(arrival)));
        }
    }

    /// Returns the result once feedback has arrived, or as soon as the path shows that it does not carry the rate.
    /// `random_loss` is the share of packets that the path loses anyway.
    pub(super) fn finish_feedback(
        &mut self,
        now: Instant,
        rtt: Duration,
        random_loss: f64,
        queue_ms: f64,
    ) -> Option<ProbeResult> {
        let running = self.running.as_ref()?;
        let judged = running.arrived + running.lost;
        let usual = f64::from(judged) * (random_loss + LOSS_MAX);
        let is_lossy = f64::from(running.lost) > usual + LOSS_DEVIATIONS * usual.sqrt();
        let is_exceeded = is_lossy || queue_ms > QUEUE_MAX_MS;
        let is_over = running.complete.is_some_and(|complete| {
            running.reported || now.saturating_duration_since(complete) >= rtt + FEEDBACK_TIMEOUT
        });
        if !is_over && !is_exceeded {
            return None;
        }
        let running = self.running.take()?;
        let (from, to) = running.arrivals.unwrap_or((0, 0));
        let arrived_seconds = (to - from) as f64 / 1e6 + SEND_INTERVAL.as_secs_f64();
        let arrived_bps = running.arrived_bytes as f64 * 8.0 / arrived_seconds;
        if is_exceeded {
            return Some(ProbeResult::Exceeded(arrived_bps.min(running.target_bps)));
        }
        let sent_bps = running.bytes as f64 * 8.0 / running.duration.as_secs_f64();
        if running.packets < PACKETS_MIN || sent_bps < running.target_bps * SENT_MIN {
            return Some(ProbeResult::NotSent(running.target_bps));
        }
        // Lost packets count as if they had arrived in between.
        let share = f64::from(judged) / f64::from(running.arrived.max(1));
        let carried_bps =
            running.arrived_bytes as f64 * share * 8.0 / arrived_seconds.max(running.duration.as_secs_f64());
        Some(if carried_bps >= sent_bps * ARRIVED_MIN {
            ProbeResult::Carried(sent_bps.min(running.target_bps))
        } else {
            ProbeResult::Exceeded(carried_bps)
        })
    }
}
