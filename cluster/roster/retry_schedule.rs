//! Repeats requests for something missing at increasing intervals.

use crate::limits::REPAIR_BACKOFF;
use crate::member::MemberId;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Schedule of the next request to each process from which something is missing. Holds only the entries that the caller
/// names as missing.
#[derive(Debug, Default)]
pub(super) struct RetrySchedule {
    attempts: BTreeMap<(MemberId, SocketAddr), Attempt>,
}

#[derive(Clone, Copy, Debug)]
struct Attempt {
    next_at: Instant,
    pause: Duration,
}

impl RetrySchedule {
    /// The addresses that are due for a request, out of all processes in `missing`; entries of other processes are
    /// removed. The first request is due `delay` after the process was first named.
    pub(super) fn due(
        &mut self,
        missing: impl Iterator<Item = (MemberId, SocketAddr)>,
        delay: Duration,
        now: Instant,
    ) -> Vec<SocketAddr> {
        let mut attempts = BTreeMap::new();
        let mut due = Vec::new();
        for process in missing {
            let entry = match self.attempts.get(&process) {
                Some(entry) if entry.next_at > now => *entry,
                Some(entry) => {
                    due.push(process.1);
                    let pause = REPAIR_BACKOFF.next(entry.pause);
                    Attempt { next_at: now + pause, pause }
                }
                None if !delay.is_zero() => Attempt { next_at: now + delay, pause: delay },
                None => {
                    due.push(process.1);
                    Attempt { next_at: now + REPAIR_BACKOFF.first, pause: REPAIR_BACKOFF.first }
                }
            };
            attempts.insert(process, entry);
        }

        self.attempts = attempts;
        due
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.attempts.values().map(|attempt| attempt.next_at).min()
    }
}
