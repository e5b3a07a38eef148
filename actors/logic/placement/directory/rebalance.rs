//! Migrations that even out the load of the nodes: rare, few, and never back and forth.
//!
//! All directory nodes see the same gossiped loads, and each moves rooms of its own names. Three conditions prevent
//! oscillation: the difference has lasted for a while; a room rests after each placement or move; and a move brings the
//! loads of source and target closer together.

use crate::context::Context;
use crate::cost::Cost;
use crate::directory::Directory;
use crate::effect::MoveCause;
use crate::host_selector::HostSelector;
use crate::limits::{REBALANCE_AFTER, REBALANCE_COOLDOWN, REBALANCE_INTERVAL, SMALL_SUBROOM};
use starling_cluster_types::member::{Member, MemberId};
use starling_protocol::RoomName;
use starling_protocol::subroom::is_subroom;
use std::collections::BTreeMap;
use std::time::Instant;

/// The state of load balancing.
#[derive(Debug)]
pub(super) struct Rebalance {
    /// Difference between the used shares of capacity above which rooms move; 0 = never.
    spread: f64,
    /// The time since which the difference exceeds the limit.
    since: Option<Instant>,
    /// No move before this time: loads are measured and gossiped late.
    retry_at: Option<Instant>,
    /// The next search for a small subroom to move, which reads all entries.
    gather_at: Option<Instant>,
}

impl Rebalance {
    pub(super) fn new(spread: f64) -> Self {
        Self { spread, since: None, retry_at: None, gather_at: None }
    }
}

/// The members with the highest and the lowest load among those that accept rooms.
struct Extremes {
    source: MemberId,
    target: MemberId,
    spread: f64,
}

impl Directory {
    /// Compares the loads and starts at most one migration.
    pub(super) fn rebalance(&mut self, context: &mut Context<'_>) {
        if self.rebalance.spread <= 0.0 {
            return;
        }

        let is_calm = context.cluster.draining().next().is_none();
        if is_calm && self.rebalance.gather_at.is_none_or(|at| at <= context.now) {
            self.rebalance.gather_at = Some(context.now + REBALANCE_INTERVAL);
            self.gather_subroom(context);
        }

        let limit = self.rebalance.spread;
        let uneven = |fits| extremes(&self.selector, context, fits).filter(|extremes| extremes.spread > limit);
        let Some(extremes) = uneven(|_| true) else {
            self.rebalance.since = None;
            return;
        };

        let since = *self.rebalance.since.get_or_insert(context.now);
        let rests = self.rebalance.retry_at.is_some_and(|until| context.now < until);
        if context.now < since + REBALANCE_AFTER || rests || !is_calm {
            return;
        }

        if let Some(room) = self.select_room(context, &extremes) {
            self.move_for_balance(context, &room, &extremes.target);
        }
    }

    /// Starts a migration. If that fails, the room rests again.
    pub(super) fn move_for_balance(&mut self, context: &mut Context<'_>, room: &RoomName, target: &MemberId) {
        self.rebalance.retry_at = Some(context.now + REBALANCE_INTERVAL);
        if self.start_migration(context, room, Some(target), MoveCause::Balance, None).is_err()
            && let Some(entry) = self.entries.get_mut(room)
        {
            entry.since = context.now;
        }
    }

    /// Starts the rest of a pinned room again. A new entry rests anyway, so a new directory node needs no earlier message.
    pub(crate) fn postpone_rebalance(&mut self, context: &Context<'_>, from: &MemberId, room: &RoomName) {
        if let Some(entry) = self.entries.get_mut(room).filter(|entry| entry.host == *from) {
            entry.since = context.now;
        }
    }

    /// Selects the largest rested room of the source that closes at most half of the difference: several directory
    /// nodes may start a move at the same time. A subroom may close all of it: subrooms are large, and those of a room have
    /// one directory node.
    fn select_room(&self, context: &Context<'_>, extremes: &Extremes) -> Option<RoomName> {
        if self
            .migrations
            .values()
            .any(|migration| migration.from == extremes.source || migration.to == extremes.target)
        {
            return None;
        }

        let capacity = |id: &MemberId| {
            let member = context.cluster.members().find(|member| member.id == *id)?;
            member.metadata.as_ref().map(|metadata| metadata.capacity)
        };
        let from = capacity(&extremes.source)?;
        let to = capacity(&extremes.target)?;

        let rested = self.entries.iter().filter(|(room, entry)| {
            entry.host == extremes.source
                && context.now >= entry.since + REBALANCE_COOLDOWN
                && !self.migrations.contains_key(*room)
        });

        // The amount by which the move of such a room reduces the difference.
        let step = |room: &RoomName, participants: u32| {
            let cost = Cost::of_room(room, participants.max(1)).plus(Cost::IDLE_ROOM);
            cost.utilisation(&from) + cost.utilisation(&to)
        };

        let helps = rested.filter(|(room, entry)| {
            let step = step(room, entry.participants);
            if is_subroom(room) {
                entry.participants >= SMALL_SUBROOM && step <= extremes.spread
            } else {
                step <= extremes.spread / 2.0
            }
        });
        helps.max_by_key(|(_, entry)| entry.participants).map(|(room, _)| room.clone())
    }
}

/// The most and the least loaded member of the region in which they differ most, recent placements included. A move to another region
/// would take a room away from its people.
fn extremes(selector: &HostSelector, context: &Context<'_>, fits: fn(&Member) -> bool) -> Option<Extremes> {
    let mut regions: BTreeMap<&str, Vec<(f64, &MemberId)>> = BTreeMap::new();
    for member in context.cluster.members().filter(|member| member.takes_rooms() && fits(member)) {
        let share = selector.utilisation(member, context.now).map(|share| (share, &member.id));
        regions.entry(member.region()).or_default().extend(share);
    }

    let of_regions = regions.into_values().filter_map(|mut shares| {
        shares.sort_by(|(one, _), (other, _)| one.total_cmp(other));
        let (low, target) = *shares.first()?;
        let (high, source) = *shares.last()?;
        Some(Extremes { source: source.clone(), target: target.clone(), spread: high - low })
    });
    of_regions.max_by(|one, other| one.spread.total_cmp(&other.spread))
}
