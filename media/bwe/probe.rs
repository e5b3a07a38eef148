//! Probes of the bandwidth: for a moment, retransmissions and padding raise the bit rate. The delay of these packets shows
//! whether the path carries the rate, and otherwise which rate it carries, before a higher layer is sent.

use std::time::{Duration, Instant};

/// Durations of a first probe, of its confirmation, and of a confirmation after repeated failed increases. Shapers and
/// policers let short bursts pass.
const PROBE_TIMES: [Duration; 3] = [Duration::from_millis(80), Duration::from_millis(320), Duration::from_millis(640)];
/// Bytes for which a slow probe lasts longer, up to the time of a confirmation. With fewer,
/// the burst of a shaper or the size of one packet decides the result.
const BYTES_MIN: f64 = 20_000.0;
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
/// Share of the planned rate that must be sent. Media alone must not reach it, or a subscriber without RTX would pass probes.
const SENT_MIN: f64 = 0.9;
/// Share of the sent rate that must arrive.
const ARRIVED_MIN: f64 = 0.92;
/// Fewest packets of which an arrival rate is calculated.
const PACKETS_MIN: u32 = 5;

/// Result of a probe.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum ProbeResult {
    /// The path carries this rate.
    Carried(f64),
    /// The path carries only this rate.
    Exceeded(f64),
    /// The path has dropped packets instead of delaying them, and delivered this rate.
    Dropped(f64),
    /// Too little was sent or acknowledged to judge the rate.
    NotSent(f64),
}

/// A packet that has arrived. Times are in microseconds; the clocks need not be synchronized.
#[derive(Clone, Copy, Debug)]
pub(super) struct Arrival {
    pub(super) sent: i64,
    pub(super) arrived: i64,
    pub(super) size: u16,
}

impl Arrival {
    fn delay(&self) -> i64 {
        self.arrived - self.sent
    }
}

/// The packets after the last one that found the bottleneck idle. They leave the bottleneck at its rate.
#[derive(Clone, Copy, Debug, Default)]
struct BusyRun {
    since: i64,
    packets: u32,
    bytes: u32,
}

/// Feedback about the packets of a probe.
#[derive(Clone, Copy, Debug, Default)]
struct Arrivals {
    count: u32,
    lost: u32,
    shortest_delay: i64,
    /// The newest packet, with its place in the probe.
    newest: Option<(u16, Arrival)>,
    /// The first packet of the newest burst. Later ones also wait on a path that carries the rate.
    burst: Option<Arrival>,
    first_sent: i64,
    busy: BusyRun,
}

impl Arrivals {
    fn add(&mut self, place: u16, packet: Arrival) {
        if self.count == 0 {
            self.shortest_delay = packet.delay();
            self.first_sent = packet.sent;
        }

        self.count += 1;
        self.shortest_delay = self.shortest_delay.min(packet.delay());
        if self.burst.is_none_or(|burst| burst.sent < packet.sent) {
            self.burst = Some(packet);
        }

        let before = self.newest.replace((place, packet));
        match before.filter(|(_, before)| before.arrived > packet.sent + self.shortest_delay) {
            // Lost packets, and those of a lost feedback, count with the size of the next one.
            Some((last_place, _)) => {
                let packets = u32::from(place.saturating_sub(last_place));
                self.busy.packets += packets;
                self.busy.bytes += packets * u32::from(packet.size);
            }
            None => self.busy = BusyRun { since: packet.arrived, ..BusyRun::default() },
        }
    }

    /// Returns the share of the sent rate that has arrived, by the growth of the delay.
    fn delay_share(&self) -> f64 {
        let Some(burst) = self.burst else { return 0.0 };
        let sending = (burst.sent - self.first_sent) as f64 + SEND_INTERVAL.as_micros() as f64;
        sending / (sending + (burst.delay() - self.shortest_delay) as f64)
    }

    /// Returns the rate of the bottleneck, if enough packets have waited for each other.
    fn busy_bps(&self) -> Option<f64> {
        let (_, newest) = self.newest?;
        if self.busy.packets < PACKETS_MIN {
            return None;
        }
        Some(f64::from(self.busy.bytes) * 8e6 / (newest.arrived - self.busy.since).max(1) as f64)
    }

    /// Whether more packets are lost than `random_loss`, the share that the path loses anyway, explains.
    fn is_lossy(&self, random_loss: f64) -> bool {
        let usual = f64::from(self.count + self.lost) * (random_loss + LOSS_MAX);
        f64::from(self.lost) > usual + LOSS_DEVIATIONS * usual.sqrt()
    }
}

/// A running probe. Packets of the media count too.
#[derive(Clone, Copy, Debug)]
struct Running {
    target_bps: f64,
    since: Instant,
    duration: Duration,
    bytes: usize,
    /// Transport-wide numbers of the first and of the last packet.
    first: Option<u16>,
    last: u16,
    /// Time of the last packet, once all are sent.
    complete: Option<Instant>,
    arrivals: Arrivals,
    /// Whether feedback has reached the last packet.
    reported: bool,
}

#[derive(Debug, Default)]
pub(super) struct Prober {
    running: Option<Box<Running>>,
}

impl Prober {
    /// Starts a probe. `step` selects one of [`PROBE_TIMES`].
    pub(super) fn start(&mut self, target_bps: f64, step: usize, now: Instant) {
        let shortest = Duration::from_secs_f64(BYTES_MIN * 8.0 / target_bps).min(PROBE_TIMES[1]);
        self.running = Some(Box::new(Running {
            target_bps,
            since: now,
            duration: PROBE_TIMES[step.min(PROBE_TIMES.len() - 1)].max(shortest),
            bytes: 0,
            first: None,
            last: 0,
            complete: None,
            arrivals: Arrivals::default(),
            reported: false,
        }));
    }

    pub(super) fn cancel(&mut self) {
        self.running = None;
    }

    pub(super) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Returns the rate of a probe whose packets have yet to be sent.
    pub(super) fn sending_bps(&self) -> Option<f64> {
        self.running.as_ref().filter(|running| running.complete.is_none()).map(|running| running.target_bps)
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
        }
    }

    /// Processes the status of a packet; `None` if it is missing.
    pub(super) fn on_status(&mut self, sequence: u16, arrival: Option<Arrival>) {
        let Some(running) = &mut self.running else { return };
        let Some(first) = running.first else { return };
        let place = sequence.wrapping_sub(first);
        let length = running.last.wrapping_sub(first);

        // Half of the number space lies ahead.
        running.reported |= running.complete.is_some() && place >= length && place < 1 << 15;
        match arrival {
            _ if place > length => {}
            Some(arrival) => running.arrivals.add(place, arrival),
            None => running.arrivals.lost += 1,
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
        let arrivals = running.arrivals;
        let is_lossy = arrivals.is_lossy(random_loss);
        let is_exceeded = is_lossy || queue_ms > QUEUE_MAX_MS && arrivals.count > PACKETS_MIN;

        let is_over = running.complete.is_some_and(|complete| {
            running.reported || now.saturating_duration_since(complete) >= rtt + FEEDBACK_TIMEOUT
        });
        if !is_over && !is_exceeded {
            return None;
        }

        let running = self.running.take()?;
        let sending = now.saturating_duration_since(running.since).clamp(SEND_INTERVAL, running.duration);
        let sent_bps = running.bytes as f64 * 8.0 / sending.as_secs_f64();
        if !is_exceeded && (arrivals.count < PACKETS_MIN || sent_bps < running.target_bps * SENT_MIN) {
            return Some(ProbeResult::NotSent(running.target_bps));
        }

        let share = arrivals.delay_share();
        if !is_exceeded && share >= ARRIVED_MIN {
            return Some(ProbeResult::Carried(sent_bps.min(running.target_bps)));
        }

        let bandwidth = arrivals.busy_bps().unwrap_or(sent_bps * share).min(running.target_bps);
        let received = f64::from(arrivals.count) / f64::from((arrivals.count + arrivals.lost).max(1));
        Some(if is_lossy { ProbeResult::Dropped(bandwidth * received) } else { ProbeResult::Exceeded(bandwidth) })
    }
}
