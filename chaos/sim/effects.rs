//! Performs the effects of placement cores in the simulated world.

use crate::applications::API_REQUESTS;
use crate::bug::Bug;
use crate::event::Phase;
use crate::migration::{RoomOrigin, record_target};
use crate::payload::Payload;
use crate::subrooms::ROOT_REQUESTS;
use crate::violation::BrokenInvariant;
use crate::world::World;
use rand::RngExt;
use starling_cluster_types::Urgency;
use starling_cluster_types::member::MemberId;
use starling_placement::{Effect, Input, Message, PlacementEvent, Table};
use starling_room_logic::RoomInput;

/// One in this many droppable messages is dropped.
const DROPPED_ONE_IN: u32 = 50;

impl World {
    pub(crate) fn perform(&mut self, node: usize, effect: Effect) {
        self.narrate_effect(node, &effect);
        self.history.note(&[self.now, node as u64, kind(&effect)]);
        self.trace(format_args!("node {node} {effect:?}"));

        match effect {
            Effect::Send { to, message, urgency } => self.send(node, &to, message, urgency),
            Effect::Located { request, result } if request >= API_REQUESTS => self.call_located(request, result),
            Effect::Attached { request, result } if request >= API_REQUESTS => {
                self.call_attached(node, request, result)
            }
            Effect::Located { request, result } if request >= ROOT_REQUESTS => {
                self.root_located(node, request, result.ok().map(|located| located.host))
            }
            Effect::Located { request, result } => self.located(node, request, result),
            Effect::StartRoom { room, epoch, replica_at } => {
                self.start_room(node, room, epoch, replica_at.as_ref(), false);
            }
            Effect::ServeRoom { room, epoch } => {
                self.judge_cancelled_epoch(node, &room, &epoch);
                self.reach_phase(Phase::Serving, &room, &epoch);
                self.start_room(node, room, epoch, None, true);
            }
            Effect::PrepareRoom { room, epoch, from } => {
                let target = self.nodes[node].member();
                self.record_migration(&room, &epoch, &from, &target);
                self.reach_phase(Phase::Replicating, &room, &epoch);
                self.prepare_room(node, room, epoch, &from);
            }
            Effect::DropPrepared { room, epoch } => self.drop_prepared(node, &room, &epoch),
            Effect::FreezeRoom { room, to, epoch } => {
                self.reach_phase(Phase::Freezing, &room, &epoch);
                self.freeze_room(node, room, &to, epoch);
            }
            Effect::ThawRoom { room, epoch } => {
                self.end_frozen(node, &room, true);
                self.with_room(node, &room, |core, now| core.input(RoomInput::Thaw(epoch.clone()), now));
            }
            Effect::Moved { request, .. } => self.moved(node, request),
            Effect::Drained => self.drained(node),
            Effect::Rebalanced { .. } | Effect::DrainMoves { .. } => {}
            Effect::AdoptEpoch { room, epoch } => {
                self.judge_cancelled_epoch(node, &room, &epoch);
                self.judge_serving(node, &room, &epoch, RoomOrigin::Running);
                self.with_room(node, &room, |core, now| core.input(RoomInput::Adopt(epoch), now));
            }
            Effect::Retire { room, winner, epoch } => {
                self.end_frozen(node, &room, false);
                self.judge_cancelled_epoch(node, &room, &epoch);
                *self.nodes[node].ends.entry(room.clone()).or_default() += 1;
                if self.plan.bug != Some(Bug::KeepsServing) {
                    self.retire_room(node, &room, &winner, epoch);
                }
            }
            Effect::Attached { request, result } => self.attached(node, request, result),
            Effect::Event(event) => self.count(node, &event),
        }
    }

    fn narrate_effect(&mut self, node: usize, effect: &Effect) {
        if !self.plan.story {
            return;
        }

        let name = |member: &MemberId| {
            let place = self.nodes.iter().position(|node| node.node_id == member.node_id);
            place.map_or_else(|| member.to_string(), |place| format!("node {place}"))
        };
        let text = match effect {
            Effect::StartRoom { room, epoch, replica_at } => {
                let copy = replica_at.as_ref().map(|at| format!(", replica at {}", name(at))).unwrap_or_default();
                format!("node {node} starts {room} under {}{copy}", epoch.counter)
            }
            Effect::ServeRoom { room, epoch } => {
                format!("node {node} serves the migrated {room} under {}", epoch.counter)
            }
            Effect::PrepareRoom { room, from, .. } => format!("node {node} replicates {room} from {}", name(from)),
            Effect::FreezeRoom { room, to, .. } => format!("node {node} freezes {room} for {}", name(to)),
            Effect::ThawRoom { room, .. } => format!("node {node} thaws {room}"),
            Effect::Retire { room, winner, .. } => format!("node {node} retires {room}, served by {}", name(winner)),
            Effect::Event(PlacementEvent::Conflict { room, winner, loser, .. }) => {
                format!("node {node} decides that {}, not {}, hosts {room}", name(winner), name(loser))
            }
            Effect::Event(PlacementEvent::MoveAborted { room, why, .. }) => {
                format!("node {node} cancels the migration of {room}: {why}")
            }
            _ => return,
        };
        self.narrate(format_args!("{text}"));
    }

    fn send(&mut self, node: usize, to: &MemberId, message: Message, urgency: Urgency) {
        // A repeated assignment selects no host. One that has begun to drain refuses it.
        if let Message::Assign { room, epoch, .. } | Message::Prepare { room, epoch, .. } = &message
            && self.selections.insert((room.clone(), epoch.clone(), to.clone()))
        {
            let view = self.view(node);
            let is_rescue = matches!(message, Message::Assign { replica_at: Some(_), .. });
            self.judge_assigning(&view, to, room, is_rescue);
        }

        if let Message::Prepare { room, epoch, .. } = &message
            && !record_target(&mut self.migration_targets, room, epoch, to)
        {
            self.report_violation(BrokenInvariant::TwoHostsOneEpoch(format!("{room} has two targets under {epoch}")));
        }

        self.note_phase(node, to, &message);
        if urgency == Urgency::Droppable && self.random.random_ratio(1, DROPPED_ONE_IN) {
            return;
        }
        let Some(peer) = self.nodes.iter().position(|peer| peer.node_id == to.node_id) else { return };
        let from = self.nodes[node].member();

        self.relay(node, peer, to.boot_id.number(), Payload::Input(Input::Received { from, message }));
    }

    fn note_phase(&mut self, node: usize, to: &MemberId, message: &Message) {
        match message {
            Message::Prepare { room, epoch, from } => {
                self.record_migration(room, epoch, from, to);
                self.reach_phase(Phase::Requested, room, epoch);
            }
            Message::Freeze { room, epoch, .. } => self.reach_phase(Phase::Replicated, room, epoch),
            Message::Synced { room, epoch } if epoch.decider != self.nodes[node].member() => {
                self.reach_phase(Phase::Synced, room, epoch);
            }
            _ => {}
        }
    }

    fn count(&mut self, node: usize, event: &PlacementEvent) {
        match event {
            PlacementEvent::Placed { .. } => self.report.placed += 1,
            PlacementEvent::Replaced { .. } => self.report.replaced += 1,
            PlacementEvent::NeedlessTakeover { .. } => self.report.needless_takeovers += 1,
            PlacementEvent::Conflict { .. } => self.report.conflicts += 1,
            PlacementEvent::Moved { room, epoch, .. } => {
                self.report.moved += 1;
                self.judge_balanced(room);
                self.reach_phase(Phase::Committed, room, epoch);
            }
            PlacementEvent::MoveAborted { room, from, .. } => {
                self.report.aborted += 1;
                self.move_aborted(node, room, from);
            }
            PlacementEvent::Full { table: Table::Capacity } => self.report.over_capacity += 1,
            PlacementEvent::EpochTooLow { room, epoch, .. } => {
                self.report.too_low += 1;
                if self.plan.bug == Some(Bug::AcceptsStaleEpoch) {
                    self.judge_serving(node, room, epoch, RoomOrigin::New);
                }
            }
            PlacementEvent::NoCapacity { room, why } => {
                self.report.no_capacity += 1;
                let view = self.view(node);
                let may_fill = self.plan.crowded || self.plan.balanced;

                // In other plans the load never fills a node, so capacity is no reason for a refusal.
                if !may_fill
                    && (why.contains("out of bandwidth") || why.contains("out of CPU"))
                    && view.living().any(starling_cluster_types::member::Member::takes_rooms)
                {
                    self.report_violation(BrokenInvariant::NotPlaced(format!("{room}: {why}")));
                }
            }
            _ => {}
        }
    }
}

/// A number for the fingerprint of the history: the kind of effect with its epoch or request.
fn kind(effect: &Effect) -> u64 {
    match effect {
        Effect::Send { .. } => 1,
        Effect::Located { request, .. } => 2 + (request << 3),
        Effect::StartRoom { epoch, .. } => 3 + (epoch.counter << 3),
        Effect::AdoptEpoch { epoch, .. } => 4 + (epoch.counter << 3),
        Effect::Retire { epoch, .. } => 5 + (epoch.counter << 3),
        Effect::Attached { request, .. } => 6 + (request << 3),
        Effect::Event(_) => 7,
        Effect::PrepareRoom { epoch, .. } => 1_000 + (epoch.counter << 12),
        Effect::DropPrepared { epoch, .. } => 1_001 + (epoch.counter << 12),
        Effect::ServeRoom { epoch, .. } => 1_002 + (epoch.counter << 12),
        Effect::FreezeRoom { epoch, .. } => 1_003 + (epoch.counter << 12),
        Effect::ThawRoom { epoch, .. } => 1_004 + (epoch.counter << 12),
        Effect::Moved { request, result } => 1_005 + (request << 12) + (u64::from(result.is_ok()) << 11),
        Effect::Drained => 1_006,
        Effect::Rebalanced { .. } | Effect::DrainMoves { .. } => 1_007,
    }
}
