//! Queue of foca's timers, sorted by due time. Its size is limited, because foca invalidates all earlier timers
//! whenever it restarts them, and those are dropped.

use super::identity::SwimIdentity;
use foca::{Timer, TimerToken};
use std::collections::BTreeMap;

use std::time::Instant;

/// Pending timers.
#[derive(Debug, Default)]
pub(super) struct Timers {
    /// Sorted by due time, then by foca's required order, then by arrival.
    waiting: BTreeMap<(Instant, u8, u64), Timer<SwimIdentity>>,
    /// The timer of foca's gossip while there is nothing to gossip. It would wake an idle node ten times per second.
    parked: Option<Timer<SwimIdentity>>,
    arrived: u64,
    token: Option<TimerToken>,
}

impl Timers {
    pub(super) fn insert(&mut self, due: Instant, timer: Timer<SwimIdentity>) {
        if let Some(token) = token(&timer)
            && self.token.replace(token) != Some(token)
        {
            // foca has restarted its timers and ignores all earlier ones.
            self.waiting.clear();
            self.parked = None;
        }
        self.arrived += 1;
        self.waiting.insert((due, urgency(&timer), self.arrived), timer);
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Timer<SwimIdentity>> {
        self.waiting.values()
    }

    pub(super) fn next_due(&self) -> Option<Instant> {
        self.waiting.first_key_value().map(|((due, ..), _)| *due)
    }

    pub(super) fn pop_due(&mut self, now: Instant) -> Option<Timer<SwimIdentity>> {
        self.waiting.first_entry().filter(|entry| entry.key().0 <= now).map(|entry| entry.remove())
    }

    /// Holds a timer that has expired back until [`Self::resume`].
    pub(super) fn park(&mut self, timer: Timer<SwimIdentity>) {
        self.parked = Some(timer);
    }

    /// Schedules the parked timer, if there is one.
    pub(super) fn resume(&mut self, due: Instant) {
        if let Some(timer) = self.parked.take() {
            self.insert(due, timer);
        }
    }

    /// The token of foca's current timers.
    pub(super) fn token(&self) -> Option<TimerToken> {
        self.token
    }

    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }
}

/// Order of timers that are due at the same instant: foca needs the indirect probe before the next probe; the rest of
/// the order does not matter.
fn urgency(timer: &Timer<SwimIdentity>) -> u8 {
    match timer {
        Timer::SendIndirectProbe { .. } => 0,
        Timer::ProbeRandomMember(_) => 1,
        Timer::ChangeSuspectToDown { .. } => 2,
        Timer::PeriodicAnnounce(_) => 3,
        Timer::PeriodicGossip(_) => 4,
        Timer::RemoveDown(_) => 5,
        Timer::PeriodicAnnounceDown(_) => 6,
    }
}

fn token(timer: &Timer<SwimIdentity>) -> Option<TimerToken> {
    match timer {
        Timer::SendIndirectProbe { token, .. }
        | Timer::ChangeSuspectToDown { token, .. }
        | Timer::ProbeRandomMember(token)
        | Timer::PeriodicAnnounce(token)
        | Timer::PeriodicAnnounceDown(token)
        | Timer::PeriodicGossip(token) => Some(*token),
        Timer::RemoveDown(_) => None,
    }
}
