//! The ended members in foca's table, and the choice of those to remove. foca alone would keep each for a fixed time,
//! however many there are.

use super::identity::SwimIdentity;
use crate::limits::{SWIM_DEAD_KEPT, SWIM_ENDED_KEPT_MIN, SWIM_ENDED_MAX, SWIM_LEFT_KEPT};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Instant;

/// The last process that has ended at each address, with the time of its end.
#[derive(Debug, Default)]
pub(super) struct Ended(BTreeMap<SocketAddr, (Instant, SwimIdentity)>);

impl Ended {
    pub(super) fn insert(&mut self, identity: SwimIdentity, now: Instant) {
        self.0.insert(identity.address, (now, identity));
    }

    /// A process at this address is alive again.
    pub(super) fn revived(&mut self, address: SocketAddr) {
        self.0.remove(&address);
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Removes and returns the members whose time is over or which exceed the limit.
    pub(super) fn take_expired(&mut self, now: Instant) -> Vec<SwimIdentity> {
        let kept = |identity: &SwimIdentity| if identity.is_leaving() { SWIM_LEFT_KEPT } else { SWIM_DEAD_KEPT };
        let expired = self.0.extract_if(.., |_, (since, identity)| *since + kept(identity) <= now);
        let mut expired: Vec<_> = expired.map(|(_, (_, identity))| identity).collect();
        if self.0.len() > SWIM_ENDED_MAX {
            let ranked = self.0.iter().map(|(address, (since, identity))| (!identity.is_leaving(), *since, *address));
            let mut ranked: Vec<_> = ranked.collect();
            ranked.sort_unstable();
            ranked.truncate(self.0.len() - SWIM_ENDED_MAX);
            let old = ranked.into_iter().filter(|(_, since, _)| *since + SWIM_ENDED_KEPT_MIN <= now);
            expired.extend(old.filter_map(|(_, _, address)| self.0.remove(&address)).map(|(_, identity)| identity));
        }

        expired
    }

    /// Addresses of the members that ended without leaving, latest death first.
    pub(super) fn latest_dead(&self) -> Vec<SocketAddr> {
        let dead = self.0.iter().filter(|(_, (_, identity))| !identity.is_leaving());
        let mut dead: Vec<_> = dead.map(|(address, (since, _))| (*since, *address)).collect();
        dead.sort_unstable_by(|left, right| right.cmp(left));
        dead.into_iter().map(|(_, address)| address).collect()
    }
}
