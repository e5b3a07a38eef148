//! The addresses that a node asks to let it join, when gossip alone would not connect it with everybody.

use super::Membership;
use crate::limits::{HEAL_ANNOUNCEMENTS_MAX, SETTLING_ANNOUNCEMENTS, SETTLING_MEMBERS_MIN, SWIM_ENDED_FEW};
use std::time::Instant;

impl Membership {
    pub(super) fn announce_if_isolated(&mut self, now: Instant) {
        if self.swim.num_members() > 0 {
            return;
        }
        for seed in self.seeds.clone() {
            self.announce(seed, now);
            self.counts.lonely_announcements += 1;
        }

        // The first node has no seeds, and foca announces nothing while it has no members.
        self.announce_to_dead(now);
    }

    pub(super) fn announce_while_settling(&mut self, now: Instant) {
        let known = self.swim.num_members();
        if known < SETTLING_MEMBERS_MIN || self.settling_until.is_none_or(|until| now >= until) {
            return;
        }
        let addresses: Vec<_> = self.published.addresses().collect();
        for address in addresses.into_iter().cycle().skip(self.settling_asked % known).take(SETTLING_ANNOUNCEMENTS) {
            self.announce(address, now);
            self.settling_asked += 1;
        }
    }

    /// Groups that have never been in contact cannot find each other by gossip; their common seeds connect them.
    pub(super) fn announce_to_absent_seeds(&mut self, now: Instant) {
        let absent: Vec<_> = self.seeds.iter().copied().filter(|seed| !self.published.contains(*seed)).collect();
        for seed in absent {
            self.announce(seed, now);
        }
    }

    /// Announces this node to dead members. After a partition each side considers the other dead, and foca's identities
    /// cannot return from the dead: every node has to renew its own. Gossip does that at random times, these
    /// announcements do it at once.
    pub(super) fn announce_to_dead(&mut self, now: Instant) {
        for address in self.ended.latest_dead().into_iter().take(HEAL_ANNOUNCEMENTS_MAX) {
            self.announce(address, now);
        }
    }

    /// Announces this node to the member that died last, and to one more of the latest. foca chooses among all ended
    /// members, most of which never return when nodes come and go.
    pub(super) fn announce_to_latest_dead(&mut self, now: Instant) {
        if self.ended.len() <= SWIM_ENDED_FEW {
            return;
        }

        let mut dead = self.ended.latest_dead();
        dead.truncate(HEAL_ANNOUNCEMENTS_MAX);
        let Some((last, earlier)) = dead.split_first() else { return };

        self.dead_asked += 1;
        for address in earlier.get(self.dead_asked % earlier.len().max(1)).into_iter().chain([last]) {
            self.announce(*address, now);
        }
    }
}
