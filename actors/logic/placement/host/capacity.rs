//! The host's own check of its capacity. Directory nodes receive its load late.

use crate::context::Context;
use crate::effect::Table;
use crate::host::Host;
use crate::obstacle::Obstacle;

impl Host {
    /// The reason why this node does not take a room. Its load only refuses a new one.
    pub(super) fn obstacle(&self, context: &mut Context<'_>, is_new: bool) -> Option<Obstacle> {
        if context.cluster.is_draining() {
            Some(Obstacle::Draining)
        } else if self.is_full(context) {
            Some(Obstacle::RoomLimit)
        } else if !is_new {
            None
        } else if self.refuses_new_rooms {
            Some(if is_shedding(context) { Obstacle::Overloaded } else { Obstacle::Cpu })
        } else {
            Self::exhausted_resource(context)
        }
    }

    pub(super) fn is_full(&self, context: &mut Context<'_>) -> bool {
        let full = self.rooms.len() + self.prepared.len() >= self.rooms_max;
        if full {
            context.full(Table::Rooms);
        }
        full
    }

    /// The resource whose measured use has reached this node's capacity.
    pub(super) fn exhausted_resource(context: &mut Context<'_>) -> Option<Obstacle> {
        let exhausted = context.cluster.own_metadata().and_then(Obstacle::of_load);
        if exhausted.is_some() {
            context.full(Table::Capacity);
        }
        exhausted
    }

    /// Follows the load that this node publishes.
    pub(crate) fn observe_load(&mut self, context: &Context<'_>) {
        let is_shedding = is_shedding(context);
        if std::mem::replace(&mut self.is_shedding, is_shedding) || is_shedding {
            self.overloaded_at = Some(context.now);
        }
    }
}

fn is_shedding(context: &Context<'_>) -> bool {
    context.cluster.own_metadata().is_some_and(|own| own.load.shedding > 0)
}
