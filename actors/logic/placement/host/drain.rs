//! The targets of a drain. The host selects them, because only it has the measured cost of each room, and sends them to the rooms'
//! directory nodes. It keeps the targets of its last preview, so that the drain goes where the operator was told.

use crate::context::Context;
use crate::cost::Cost;
use crate::host::Host;
use crate::host::drain_plan::DrainPlan;
use crate::limits::{LISTED_BYTES_MAX, PREVIEW_KEPT};
use crate::message::Message;
use crate::obstacle::{Obstacle, Obstacles};
use crate::snapshot::DrainMove;
use starling_cluster_types::Urgency;
use starling_cluster_types::member::{MemberId, NodeMetadata};
use starling_protocol::RoomName;
use std::collections::BTreeMap;

/// Most bytes of a target in a message, besides the room's name and the node's id.
const TARGET_OVERHEAD_BYTES: usize = 24;

/// A node that accepts rooms.
struct Target<'a> {
    metadata: &'a NodeMetadata,
    /// The cost of the rooms that the plan takes there.
    planned: Cost,
}

impl Host {
    /// The moves of the running drain, or of one that starts now. A preview replaces the targets of an earlier one.
    pub(crate) fn drain_moves(&mut self, context: &Context<'_>, is_preview: bool) -> Vec<DrainMove> {
        let is_draining = context.cluster.is_draining();
        let is_expired = self.drain_plan.planned_at.is_none_or(|at| context.now >= at + PREVIEW_KEPT);
        if is_expired || (is_preview && !is_draining) {
            self.drain_plan.targets.clear();
        }

        let selected = self.select_targets(context);
        let drain_move = |(room, participants): (&RoomName, u32)| DrainMove {
            room: room.clone(),
            participants,
            to: match selected.get(room) {
                Some((to, _)) => Ok(to.clone()),
                None => Err(why_no_target(context)),
            },
        };
        let moves = self.rooms.iter().map(|(room, hosted)| (room, hosted.participants)).map(drain_move).collect();

        if is_preview || is_draining {
            self.drain_plan.targets = selected;
            self.drain_plan.planned_at = Some(context.now);
        }
        moves
    }

    /// Sends the targets to the directory nodes, which perform the moves.
    pub(super) fn send_drain_targets(&mut self, context: &mut Context<'_>) {
        let cluster = context.cluster;
        let mut batches: BTreeMap<&MemberId, (Vec<_>, usize)> = BTreeMap::new();
        for DrainMove { room, to, .. } in self.drain_moves(context, false) {
            let Some(directory_node) = cluster.directory_node(&room) else { continue };
            let (rooms, bytes) = batches.entry(directory_node).or_default();
            *bytes += room.len() + to.as_ref().map_or(0, |to| to.node_id.as_str().len()) + TARGET_OVERHEAD_BYTES;
            rooms.push((room, to.ok()));

            if *bytes > LISTED_BYTES_MAX {
                *bytes = 0;
                let rooms = std::mem::take(rooms);
                context.send_with(directory_node, Message::DrainTargets { rooms }, Urgency::Droppable);
            }
        }

        for (directory_node, (rooms, _)) in batches {
            context.send_with(directory_node, Message::DrainTargets { rooms }, Urgency::Droppable);
        }
    }

    /// Keeps each earlier target that can still take its room. The other rooms go to the least loaded node, the largest room first.
    fn select_targets(&self, context: &Context<'_>) -> BTreeMap<RoomName, (MemberId, Cost)> {
        let Some(own) = context.cluster.own_metadata() else { return BTreeMap::new() };
        let able = context.cluster.members().filter(|it| it.id != own.member && Obstacle::of(it).is_none());
        let mut targets: BTreeMap<&MemberId, Target<'_>> = able
            .filter_map(|member| member.metadata.as_ref())
            .map(|metadata| (&metadata.member, Target { metadata, planned: Cost::default() }))
            .collect();

        let DrainPlan { targets: earlier, departed, .. } = &self.drain_plan;
        let mut rooms: Vec<_> = self.room_costs(context).into_iter().collect();
        rooms.sort_by(|(one, one_cost), (other, other_cost)| {
            let by_cost = other_cost.utilisation(&own.capacity).total_cmp(&one_cost.utilisation(&own.capacity));
            earlier.contains_key(*other).cmp(&earlier.contains_key(*one)).then(by_cost)
        });

        let mut selected = BTreeMap::new();
        for (room, cost) in rooms {
            let fits = |target: &Target<'_>| {
                let NodeMetadata { member, load, capacity, .. } = target.metadata;
                let expected = Cost::measured(load).plus(departed.remaining(member, context.now)).plus(target.planned);
                // Clients cannot use a node that is out of service, so any other is better.
                own.health.is_out_of_service
                    || cost.plus(expected).utilisation(capacity) <= expected.utilisation(capacity).max(1.0)
            };
            let rank = |target: &Target<'_>| {
                let added = target.planned.plus(cost.max(Cost::IDLE_ROOM));
                (target.metadata.region != own.region, departed.utilisation(target.metadata, added, context.now))
            };

            // The load of the node lags behind its departed rooms, and would make the remaining ones look larger.
            if let Some((to, cost)) = earlier.get(room)
                && let Some(target) = targets.get_mut(to)
            {
                target.planned = target.planned.plus(cost.max(Cost::IDLE_ROOM));
                selected.insert(room.clone(), (to.clone(), *cost));
                continue;
            }

            let fitting = targets.values_mut().filter(|target| fits(target));
            let ranked = fitting.map(|target| (rank(target), target));
            let best = ranked.min_by(|(one, _), (other, _)| one.0.cmp(&other.0).then(one.1.total_cmp(&other.1)));
            if let Some((_, target)) = best {
                target.planned = target.planned.plus(cost.max(Cost::IDLE_ROOM));
                selected.insert(room.clone(), (target.metadata.member.clone(), cost));
            }
        }

        selected
    }
}

fn why_no_target(context: &Context<'_>) -> String {
    let others = || context.cluster.members().filter(|member| member.id != *context.me);
    if others().any(|member| Obstacle::of(member).is_none()) {
        return "its measured load exceeds the free capacity of every other node".to_owned();
    }
    Obstacles::of(others()).to_string()
}
