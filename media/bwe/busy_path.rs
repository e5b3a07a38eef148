//! The bandwidth of a busy path. Packets that each waited behind the one before leave the bottleneck at its rate, so that a few
//! of them show a sudden fall sooner than the queue's delay does.

/// Shortest time in microseconds, and fewest packets, for a result.
const TIME_MIN: i64 = 50_000;
const PACKETS_MIN: u32 = 5;
/// The same if packets arrive at less than half the speed at which they were sent. Neither a stall nor a longer route does that.
const FILLING_TIME_MIN: i64 = 25_000;
const FILLING_PACKETS_MIN: u32 = 3;
/// Microseconds that the newest packet must have waited in that case.
const FILLING_WAIT_MIN: i64 = 30_000;
/// Time in microseconds after which earlier packets count half.
const HALVING_TIME: i64 = 100_000;
/// Shorter waits may be jitter.
const WAIT_MIN: i64 = 3_000;

/// Packets that arrive this many times more slowly than those before them, for at least this many microseconds, have passed
/// the bottleneck after its rate fell. The earlier ones then no longer count; a burst's would double the result.
const SLOWER_FACTOR: f64 = 2.0;
const SLOWER_TIME_MIN: i64 = 8_000;

/// Consecutive packets that each waited for the one before. Times are in microseconds.
#[derive(Clone, Copy, Debug, Default)]
struct Run {
    /// Time in which the packets arrived, and in which they were sent.
    time: i64,
    sending_time: i64,
    /// Longest time between two arrivals: a wireless path may have stalled meanwhile.
    longest_gap: i64,
    packets: u32,
    bytes: u32,
}

impl Run {
    fn add(&mut self, gap: i64, sending_gap: i64, size: u16) {
        if self.time > HALVING_TIME {
            self.time /= 2;
            self.longest_gap /= 2;
            self.sending_time /= 2;
            self.packets /= 2;
            self.bytes /= 2;
        }

        self.time += gap;
        self.sending_time += sending_gap;
        self.longest_gap = self.longest_gap.max(gap);
        self.packets += 1;
        self.bytes += u32::from(size);
    }

    /// Returns the time of the arrivals without a possible stall.
    fn steady_time(&self) -> i64 {
        self.time - self.longest_gap
    }

    /// Whether a packet has arrived far more slowly than those of this run.
    fn is_slower(&self, gap: i64, size: u16) -> bool {
        gap as f64 * f64::from(self.bytes) > SLOWER_FACTOR * self.time as f64 * f64::from(size)
    }
}

/// Packets of the present busy period.
#[derive(Debug, Default)]
pub(super) struct BusyPath {
    /// Send and arrival time of the newest packet, and its wait for the one before.
    last: Option<(i64, i64)>,
    wait: i64,
    run: Run,
    /// The newest packets of `run`, if they were slower than the others.
    slower: Run,
}

impl BusyPath {
    /// Adds one packet. Times are in microseconds; the clocks need not be synchronized. `shortest_delay` is that of an empty
    /// queue.
    pub(super) fn add(&mut self, sent: i64, arrival: i64, size: u16, shortest_delay: i64) {
        let (sent_before, before) = self.last.replace((sent, arrival)).unwrap_or((sent, sent + shortest_delay));
        self.wait = before - sent - shortest_delay;
        if self.wait <= WAIT_MIN {
            *self = Self { last: self.last, ..Self::default() };
            return;
        }

        let gap = (arrival - before).max(0);
        let sending_gap = (sent - sent_before).max(0);
        if self.run.is_slower(gap, size) {
            self.slower.add(gap, sending_gap, size);
        } else {
            self.slower = Run::default();
        }

        self.run.add(gap, sending_gap, size);
        if self.slower.steady_time() >= SLOWER_TIME_MIN {
            self.run = std::mem::take(&mut self.slower);
        }
    }

    /// Whether packets leave the bottleneck far more slowly than they were sent.
    pub(super) fn is_filling(&self) -> bool {
        let time = self.run.steady_time();
        let is_measured = self.run.packets >= FILLING_PACKETS_MIN && time >= FILLING_TIME_MIN;
        is_measured && self.wait >= FILLING_WAIT_MIN && self.run.sending_time * 2 < time
    }

    /// Returns bits per second; `None` if too few packets have waited.
    pub(super) fn bps(&self) -> Option<f64> {
        let Run { packets, bytes, .. } = self.run;
        let time = self.run.steady_time();
        if (packets < PACKETS_MIN || time < TIME_MIN) && !self.is_filling() {
            return None;
        }
        // Without the packet that ended the longest gap.
        let share = f64::from(packets - 1) / f64::from(packets);
        Some(f64::from(bytes) * share * 8e6 / time as f64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends frames of `packets` packets every 50 ms over an idle path that carries one packet in `spacing` microseconds.
    fn run(packets: i64, spacing: i64, stall: i64) -> Option<f64> {
        let mut path = BusyPath::default();
        let mut free = stall;
        for packet in 0..packets * 3 {
            let sent = packet / packets * 50_000;
            free = free.max(sent) + spacing;
            path.add(sent, free + 7_000_000, 1_000, 7_000_000);
        }
        path.bps()
    }

    #[test]
    fn only_packets_that_wait_show_the_bandwidth() {
        assert_eq!(run(8, 2_000, 0), None, "the queue is empty before each frame");
        let bps = run(8, 16_000, 0).unwrap();
        assert!((450_000.0..550_000.0).contains(&bps), "{bps}");
        assert_eq!(run(8, 500, 100_000), None, "a stall");
    }

    #[test]
    fn packets_of_a_burst_before_the_fall_do_not_count() {
        let mut path = BusyPath::default();
        let mut arrival = 0;
        for gap in [[2_000; 12].as_slice(), &[16_000; 4]].concat() {
            arrival += gap;
            path.add(0, arrival, 1_200, 0);
        }
        assert_eq!(path.bps().map(f64::round), Some(600_000.0));
    }

    #[test]
    fn queue_fills_after_a_fall_but_not_on_a_longer_route() {
        let run = |delay: fn(i64) -> i64| {
            let mut path = BusyPath::default();
            (0..5).for_each(|packet| path.add(packet * 3_000, packet * 3_000 + delay(packet), 1_200, 0));
            (path.is_filling(), path.bps().map(f64::round))
        };
        assert_eq!(run(|packet| packet * 13_000), (true, Some(600_000.0)), "four packets after the fall");
        assert_eq!(run(|packet| packet.min(1) * 80_000), (false, None), "a longer route");

        let mut path = BusyPath::default();
        for (packet, arrival_ms) in (0..).zip([10, 15, 20, 25, 30, 35, 40, 100, 101]) {
            path.add(packet * 5_000, arrival_ms * 1_000, 1_200, 0);
        }
        assert!(!path.is_filling(), "a stall behind a short queue");
    }
}
