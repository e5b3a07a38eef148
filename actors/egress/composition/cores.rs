//! The cores that compositions share. Meetings come first, then the recording that ended first, then work ahead of time.

use parking_lot::{Condvar, Mutex};
use starling_cluster::member::Load;
use starling_runtime::clock;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Time for which a freed core waits for the next part of the same composition. Waiting threads also check this often whether they are
/// cancelled.
const RESERVED_FOR: Duration = Duration::from_millis(100);

/// The order in which compositions get cores, the least first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rank {
    /// A recording that this node composes, with the time of its end.
    Own(i64),
    /// Parts for another node's composition.
    Assisted,
    /// Parts of a recording that still runs.
    Early,
}

/// The most cores that compositions may use at present.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct CoreLimits {
    /// For recordings that have ended. At least one, so that they finish on a busy node too.
    pub ended: usize,
    /// For recordings that still run.
    pub early: usize,
}

impl CoreLimits {
    /// The limits of a node with `cores` and this load, which does not include compositions.
    pub(crate) fn of(cores: usize, load: &Load) -> Self {
        let spare_millicores = (cores * 1_000).saturating_sub(load.cpu_millicores as usize);
        if load.shedding > 0 {
            return Self { ended: 1, early: 0 };
        }
        Self { ended: ((spare_millicores + 500) / 1_000).max(1), early: (spare_millicores + 250) / 1_000 }
    }
}

/// Whether a node that encodes parts has a core that neither meetings nor compositions use.
pub(crate) fn has_idle_core(load: &Load) -> bool {
    load.total_cpu_millicores().saturating_add(750) <= load.recordings.cores.saturating_mul(1_000)
}

/// A place in the queue; the number makes it unique.
type Ticket = (Rank, u64);

#[derive(Debug, Default)]
struct Queue {
    limits: CoreLimits,
    running: BTreeSet<Ticket>,
    waiting: BTreeSet<Ticket>,
    tickets: u64,
    /// The latest work that has ended, and when.
    released: Option<(Rank, Instant)>,
}

impl Queue {
    fn enter(&mut self, rank: Rank) -> Ticket {
        self.tickets += 1;
        self.waiting.insert((rank, self.tickets));
        (rank, self.tickets)
    }

    /// Gives the ticket a core if it is its turn.
    fn try_start(&mut self, ticket: Ticket, now: Instant) -> bool {
        let limit = if ticket.0 == Rank::Early { self.limits.early } else { self.limits.ended };
        let is_reserved = self.released.is_some_and(|(rank, at)| rank < ticket.0 && now < at + RESERVED_FOR);
        let may_start = self.waiting.first() == Some(&ticket) && self.running.len() + usize::from(is_reserved) < limit;
        if may_start {
            self.waiting.remove(&ticket);
            self.running.insert(ticket);
        }
        may_start
    }

    fn leave(&mut self, ticket: Ticket, now: Instant) {
        self.waiting.remove(&ticket);
        if self.running.remove(&ticket) {
            self.released = Some((ticket.0, now));
        }
    }
}

/// The cores of this node.
#[derive(Debug)]
pub(crate) struct Cores {
    pub total: usize,
    queue: Mutex<Queue>,
    changed: Condvar,
}

/// Leaves the queue, also after a panic.
struct Place<'a>(&'a Cores, Ticket);

impl Drop for Place<'_> {
    fn drop(&mut self) {
        self.0.queue.lock().leave(self.1, clock::now());
        self.0.changed.notify_all();
    }
}

impl Cores {
    pub(crate) fn new(total: usize) -> Self {
        let queue = Queue { limits: CoreLimits { ended: 1, early: 0 }, ..Queue::default() };
        Self { total: total.max(1), queue: Mutex::new(queue), changed: Condvar::new() }
    }

    pub(crate) fn limits(&self) -> CoreLimits {
        self.queue.lock().limits
    }

    pub(crate) fn set_limits(&self, limits: CoreLimits) {
        self.queue.lock().limits = limits;
    }

    /// Whether this node's own compositions leave a core to one more.
    pub(crate) fn has_spare_core(&self) -> bool {
        let queue = self.queue.lock();
        let own = queue.running.iter().chain(&queue.waiting).filter(|(rank, _)| matches!(rank, Rank::Own(_)));
        own.count() < queue.limits.ended
    }

    /// Blocks until a core is free, and runs `work`; `None` if it is cancelled first.
    pub(crate) fn run<T>(&self, rank: Rank, is_cancelled: impl Fn() -> bool, work: impl FnOnce() -> T) -> Option<T> {
        let place = Place(self, self.queue.lock().enter(rank));
        while !is_cancelled() {
            let mut queue = self.queue.lock();
            if queue.try_start(place.1, clock::now()) {
                drop(queue);
                self.changed.notify_all();
                return Some(work());
            }
            self.changed.wait_for(&mut queue, RESERVED_FOR);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_recording_keeps_the_cores_and_early_work_comes_last() {
        let now = clock::now();
        let mut queue = Queue { limits: CoreLimits { ended: 2, early: 1 }, ..Queue::default() };
        let [early, later, first, second] =
            [Rank::Early, Rank::Own(9), Rank::Own(1), Rank::Own(1)].map(|rank| queue.enter(rank));
        let started = [early, later, first, second, later].map(|ticket| queue.try_start(ticket, now));
        assert_eq!(started, [false, false, true, true, false]);

        queue.leave(first, now);
        assert!(!queue.try_start(later, now), "the next part of the same recording may follow");
        assert!(queue.try_start(later, now + RESERVED_FOR));

        queue.leave(second, now);
        assert!(!queue.try_start(early, now + RESERVED_FOR));
        queue.leave(later, now);
        assert!(queue.try_start(early, now + RESERVED_FOR));
    }

    #[test]
    fn meetings_take_their_cores_first() {
        let limits = |cpu_millicores, shedding| {
            let CoreLimits { ended, early } = CoreLimits::of(4, &Load { cpu_millicores, shedding, ..Load::default() });
            (ended, early)
        };
        assert_eq!(
            [limits(100, 0), limits(1_400, 0), limits(3_900, 0), limits(100, 1)],
            [(4, 4), (3, 2), (1, 0), (1, 0)]
        );
    }
}
