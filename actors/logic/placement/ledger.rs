//! Charges for recently placed rooms, until the load of those rooms is measured.

use crate::cost::Cost;
use starling_cluster_types::member::{Capacity, Load, MemberId, NodeMetadata};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A charge falls to 1/e in this time: within seconds participants join, and their load is measured and gossiped.
const CHARGE_DECAY: Duration = Duration::from_secs(10);
/// Time until the gossiped number of rooms includes a newly placed one.
const ROOM_GOSSIP: Duration = Duration::from_secs(2);

/// Charges by member.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    charges: BTreeMap<MemberId, Charge>,
}

#[derive(Debug)]
struct Charge {
    cost: Cost,
    at: Instant,
    /// Rooms placed so recently that the gossiped number may not include them.
    rooms: u32,
    /// The time since which `rooms` counts; it starts again after [`ROOM_GOSSIP`].
    rooms_since: Instant,
}

impl Ledger {
    pub(super) fn retain(&mut self, keeps: impl Fn(&MemberId) -> bool) {
        self.charges.retain(|member, _| keeps(member));
    }

    /// Utilisation of the member with this additional cost and at least the cost of its idle rooms, for comparison with
    /// other members.
    pub(super) fn utilisation(&self, metadata: &NodeMetadata, cost: Cost, now: Instant) -> f64 {
        let NodeMetadata { load, capacity, member, .. } = metadata;
        let minimum = Cost::minimum(self.rooms(member, load, now), load);
        let busy = Cost::measured(load).above_idle(capacity).max(minimum);
        // The measured load of a member that reduces video lacks that video.
        let shed = f64::from(load.shedding.min(1));
        busy.plus(self.remaining(member, now)).plus(cost).utilisation(capacity) + shed
    }

    pub(super) fn charge(&mut self, host: &MemberId, cost: Cost, now: Instant) {
        let remaining = self.remaining(host, now);
        let empty = Charge { cost: remaining, at: now, rooms: 0, rooms_since: now };
        let charge = self.charges.entry(host.clone()).or_insert(empty);
        charge.cost = remaining.plus(cost);
        charge.at = now;

        if now >= charge.rooms_since + ROOM_GOSSIP {
            charge.rooms = 0;
            charge.rooms_since = now;
        }
        charge.rooms += 1;
    }

    /// Returns the charge for a room that the host did not take.
    pub(super) fn refund(&mut self, host: &MemberId, cost: Cost, now: Instant) {
        let remaining = self.remaining(host, now);
        if let Some(charge) = self.charges.get_mut(host) {
            charge.cost = remaining.minus(cost);
            charge.at = now;
            charge.rooms = charge.rooms.saturating_sub(1);
        }
    }

    /// The part of the member's charges that has not decayed.
    pub(super) fn remaining(&self, member: &MemberId, now: Instant) -> Cost {
        let Some(charge) = self.charges.get(member) else { return Cost::default() };
        let age = now.saturating_duration_since(charge.at).as_secs_f64();
        charge.cost.times((-age / CHARGE_DECAY.as_secs_f64()).exp())
    }

    fn rooms(&self, member: &MemberId, load: &Load, now: Instant) -> f64 {
        let charge = self.charges.get(member).filter(|charge| now < charge.rooms_since + ROOM_GOSSIP);
        f64::from(load.rooms) + charge.map_or(0.0, |charge| f64::from(charge.rooms))
    }
}

/// Number of rooms with this cost that the idle member could take.
pub(super) fn weight(capacity: &Capacity, cost: Cost) -> f64 {
    let one = cost.utilisation(capacity);
    if one > 0.0 { 1.0 / one } else { 1.0 }
}
