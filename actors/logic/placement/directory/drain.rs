//! Moves away from draining hosts, to the targets that those have selected.

use crate::context::Context;
use crate::directory::Directory;
use crate::directory::records::DrainTarget;
use crate::effect::PlacementEvent;
use crate::limits::{DRAIN_TARGET_TRIES, MOVES_PER_SOURCE};
use crate::move_cause::MoveCause;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::collections::BTreeMap;

impl Directory {
    pub(crate) fn set_drain_targets(&mut self, from: &MemberId, rooms: Vec<(RoomName, Option<MemberId>)>) {
        for (room, to) in rooms {
            if let Some(entry) = self.entries.get_mut(&room).filter(|entry| entry.host == *from) {
                entry.drain_target = to.map_or(DrainTarget::Nowhere, DrainTarget::Node);
            }
        }
    }

    /// Starts to move rooms away from draining hosts, a few at a time.
    pub(super) fn drain(&mut self, context: &mut Context<'_>) {
        for (room, target) in self.due_rooms(context) {
            let to_target = target.map(|to| self.start_migration(context, &room, Some(&to), MoveCause::Drain, None));
            if matches!(to_target, Some(Ok(()))) {
                continue;
            }
            let Err(why) = self.start_migration(context, &room, None, MoveCause::Drain, None) else { continue };

            if let Some(entry) = self.entries.get_mut(&room) {
                entry.back_off(context.now);
                let source = entry.host.clone();
                context.event(PlacementEvent::NotDrained { room, source, why });
            }
            // The remaining rooms would fail for the same reason, each with a log line.
            return;
        }
    }

    /// The next rooms to move, with their targets; `None` if this node has to select one.
    fn due_rooms(&self, context: &Context<'_>) -> Vec<(RoomName, Option<MemberId>)> {
        let mut remaining: BTreeMap<&MemberId, usize> =
            context.cluster.draining().map(|source| (source, MOVES_PER_SOURCE)).collect();
        for migration in self.migrations.values() {
            if let Some(remaining) = remaining.get_mut(&migration.from) {
                *remaining = remaining.saturating_sub(1);
            }
        }

        let mut due = Vec::new();
        for (room, entry) in &self.entries {
            if remaining.values().all(|remaining| *remaining == 0) {
                break;
            }
            let Some(remaining) = remaining.get_mut(&entry.host).filter(|remaining| **remaining > 0) else { continue };
            let rests = entry.next_move_at.is_some_and(|until| context.now < until);
            if rests || self.migrations.contains_key(room) || !self.is_active(context, &entry.host) {
                continue;
            }

            let target = match &entry.drain_target {
                DrainTarget::Nowhere => continue,
                DrainTarget::Node(to) if entry.failed_moves < DRAIN_TARGET_TRIES => Some(to.clone()),
                DrainTarget::Node(_) | DrainTarget::Unknown => None,
            };
            *remaining -= 1;
            due.push((room.clone(), target));
        }

        due
    }
}
