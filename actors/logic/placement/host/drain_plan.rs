//! The targets of a drain that its host keeps between two selections.

use crate::context::Context;
use crate::cost::Cost;
use crate::ledger::Ledger;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::Instant;

/// The targets of the last preview, or of the running drain.
#[derive(Debug, Default)]
pub(super) struct DrainPlan {
    pub(super) targets: BTreeMap<RoomName, (MemberId, Cost)>,
    pub(super) planned_at: Option<Instant>,
    /// Rooms that have left, until they show in the measured load of their targets.
    pub(super) departed: Ledger,
}

impl DrainPlan {
    pub(super) fn room_left(&mut self, room: &RoomName, to: &MemberId, context: &Context<'_>) {
        if let Some((_, cost)) = self.targets.remove(room) {
            self.departed.retain(|member| context.cluster.is_alive(member));
            self.departed.charge(to, cost, context.now);
        }
    }
}
