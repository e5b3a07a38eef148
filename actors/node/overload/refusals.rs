//! Clients that a signal node has refused for lack of capacity. A crowd that retries at once would take the CPU that the node needs
//! to admit it, so repeated refusals are answered late.

use std::collections::{HashSet, VecDeque};
use std::time::{Duration, Instant};

/// Time from a repeated request to its refusal; below the 5 s for which LiveKit's SDKs wait.
const DELAY: Duration = Duration::from_secs(4);
/// Refused clients from which they are a crowd.
const CROWD_MIN: usize = 16;
/// A refused client is remembered for one or two such periods, each with a limited number of clients.
const PERIOD: Duration = Duration::from_secs(15);
const CLIENTS_MAX: usize = 65_536;
/// Refusals that may wait: half of the connections of an HTTP port.
const DELAYED_MAX: usize = 2_000;

/// Hashes of the recently refused clients.
#[derive(Debug, Default)]
pub(super) struct Refusals {
    current: HashSet<u64>,
    previous: HashSet<u64>,
    period_ends: Option<Instant>,
    /// Times by which the delayed refusals are sent.
    delayed: VecDeque<Instant>,
}

impl Refusals {
    /// Records the refusal of a request that arrived at `began`. Returns how long its answer waits.
    pub(super) fn delay(&mut self, client: u64, began: Instant, now: Instant) -> Duration {
        let ends = *self.period_ends.get_or_insert(now + PERIOD);
        if now >= ends || self.current.len() >= CLIENTS_MAX {
            let ended = std::mem::take(&mut self.current);
            self.previous = if now < ends + PERIOD { ended } else { HashSet::new() };
            self.period_ends = Some(now + PERIOD);
        }

        while self.delayed.pop_front_if(|until| *until <= now).is_some() {}
        let is_repeated = !self.current.insert(client) || self.previous.contains(&client);
        let is_crowd = self.current.len().max(self.previous.len()) >= CROWD_MIN;
        if !is_repeated || !is_crowd || self.delayed.len() >= DELAYED_MAX {
            return Duration::ZERO;
        }

        self.delayed.push_back(now + DELAY);
        (began + DELAY).saturating_duration_since(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_repeated_refusals_of_a_crowd_wait() {
        let mut refusals = Refusals::default();
        let now = starling_runtime::clock::now();
        let mut delayed = |clients: std::ops::Range<u64>, at| {
            clients.filter(|client| refusals.delay(*client, at, at) == DELAY).count()
        };
        assert_eq!([delayed(0..3, now), delayed(0..3, now), delayed(3..5_000, now)], [0; 3]);
        assert_eq!([delayed(0..5_000, now), delayed(0..100, now + PERIOD)], [DELAYED_MAX, 100]);
        assert_eq!(delayed(0..100, now + 3 * PERIOD), 0);
    }
}
