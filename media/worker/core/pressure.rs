//! Measurement of the signs of overload at one worker.

use super::state::WorkerCore;
use crate::command::Pressure;
use crate::worker::arena::SendArena;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// Backlog from which a worker skips video by itself. The control plane, which orders load shedding, may be just as late.
const BEHIND_MAX: Duration = Duration::from_millis(150);
/// Longest rest of a worker that yields to signalling. Its commands wait meanwhile.
const REST_MAX: Duration = Duration::from_millis(500);

/// Times of the turns since the last measurement, and the counters at that measurement.
#[derive(Debug, Default)]
pub(super) struct PressureMeter {
    /// CPU time since the start of the thread.
    cpu: Duration,
    busy: Duration,
    lag: Duration,
    /// Time for which the datagrams that the latest turn left in a socket have waited.
    behind: Duration,
    totals: Pressure,
    /// End of the time in which signalling needs more of the CPU.
    yields_until: Option<Instant>,
}

impl PressureMeter {
    /// Whether video has to be skipped until the worker has caught up with its input.
    pub(super) fn is_far_behind(&self) -> bool {
        self.behind >= BEHIND_MAX
    }

    pub(super) fn yield_until(&mut self, until: Instant) {
        self.yields_until = Some(until);
    }

    /// The rest after a turn. It leaves signalling about half of a full core, but never delays media that are on time.
    fn rest(&self, took: Duration, now: Instant) -> Option<Duration> {
        let is_late = self.behind.max(took) >= BEHIND_MAX;
        let is_asked = self.yields_until.is_some_and(|until| now < until);
        (is_late && is_asked).then(|| REST_MAX.min(took * 2 / 3))
    }

    /// Records a turn. Returns the longest time that its input may have waited.
    pub(super) fn finish_turn(&mut self, took: Duration, backlog: Option<Duration>) -> Duration {
        // A backlog ages no faster than time passes, whatever the wall clock says.
        self.behind = backlog.unwrap_or_default().min(self.behind + took);
        let waited = self.behind.max(took);
        self.busy += took;
        self.lag = self.lag.max(waited);
        waited
    }
}

impl WorkerCore {
    /// The time for which the thread has to sleep after the turn that has just finished, if any.
    pub(crate) fn rest_after_turn(&self, took: Duration, now: Instant) -> Option<Duration> {
        self.pressure.rest(took, now)
    }

    /// Sets the CPU time of the worker's thread, for the next measurement.
    pub(crate) fn set_cpu_time(&mut self, cpu: Duration) {
        self.pressure.cpu = cpu;
    }

    /// Returns the pressure since the last call.
    pub(super) fn measure_pressure(&mut self, now: Instant, arena: &SendArena) -> Pressure {
        let totals = Pressure {
            cpu: self.pressure.cpu,
            received: self.counters.datagrams_in,
            receive_drops: arena.sockets.receive_drops(),
            bytes_sent: arena.counters().bytes,
            send_drops: arena.backlog.dropped(),
            ..Pressure::default()
        };

        let before = std::mem::replace(&mut self.pressure.totals, totals);
        Pressure {
            cpu: totals.cpu.saturating_sub(before.cpu),
            busy: std::mem::take(&mut self.pressure.busy),
            lag: std::mem::take(&mut self.pressure.lag),
            received: totals.received - before.received,
            // The count of a socket ends with its address.
            receive_drops: totals.receive_drops.saturating_sub(before.receive_drops),
            bytes_sent: totals.bytes_sent - before.bytes_sent,
            send_drops: totals.send_drops - before.send_drops,
            videos: self.subscribed_by_kind().video,
            ..self.congestion(now)
        }
    }

    /// Counts congested paths by address, so that the thin line of one office does not pass for the node's own link.
    fn congestion(&self, now: Instant) -> Pressure {
        let paths = self.peer_senders.iter().enumerate().filter_map(|(index, peer_sender)| {
            let is_full = peer_sender.as_ref()?.bwe.is_path_full(now)?;
            Some((self.peers.get(index)?.transport.selected_path()?.remote().ip(), is_full))
        });

        let mut majorities = BTreeMap::<IpAddr, i32>::new();
        let mut congested_peers = 0;
        for (address, is_full) in paths {
            *majorities.entry(address).or_default() += if is_full { 1 } else { -1 };
            congested_peers += usize::from(is_full);
        }

        let congested_addresses = majorities.values().filter(|majority| **majority > 0).count();
        Pressure { congested_peers, addresses: majorities.len(), congested_addresses, ..Pressure::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lag after each turn of 10 ms that leaves a backlog of these milliseconds.
    fn lags<const N: usize>(backlogs: [Option<u64>; N]) -> [u128; N] {
        let mut meter = PressureMeter::default();
        let took = Duration::from_millis(10);
        backlogs.map(|backlog| meter.finish_turn(took, backlog.map(Duration::from_millis)).as_millis())
    }

    #[test]
    fn lag_is_the_age_of_the_backlog() {
        assert_eq!(lags([Some(8), Some(16), Some(24), Some(17), None]), [10, 16, 24, 17, 10]);
    }

    #[test]
    fn worker_that_keeps_up_without_a_pause_has_no_lag() {
        assert_eq!(lags([Some(3); 30]), [10; 30]);
    }

    #[test]
    fn worker_rests_only_while_it_is_asked_to_and_its_media_are_late() {
        let now = crate::downtrack::testing::start();
        let until = now + Duration::from_secs(5);
        let rest = |meter: &PressureMeter, took_ms: u64, at: Instant| {
            meter.rest(Duration::from_millis(took_ms), at).map(|rest| rest.as_millis())
        };

        let mut meter = PressureMeter::default();
        assert_eq!(rest(&meter, 300, now), None);

        meter.yield_until(until);
        assert_eq!([30, 300, 3_000].map(|took| rest(&meter, took, now)), [None, Some(200), Some(500)]);
        assert_eq!(rest(&meter, 300, until), None);

        meter.finish_turn(BEHIND_MAX, Some(BEHIND_MAX));
        assert_eq!(rest(&meter, 30, now), Some(20), "short turns behind a long backlog");
    }

    #[test]
    fn backlog_of_unknown_age_grows_with_each_turn() {
        assert_eq!(lags([Some(u64::MAX), Some(u64::MAX), Some(u64::MAX), None]), [10, 20, 30, 10]);
    }
}
