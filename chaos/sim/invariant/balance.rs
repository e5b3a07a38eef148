//! Rooms do not oscillate between nodes: each rests between two moves for balance.

use crate::violation::BrokenInvariant;
use crate::world::World;
use starling_placement::limits::REBALANCE_COOLDOWN;
use starling_protocol::RoomName;

impl World {
    /// A room moved. In a balanced plan there are no drains and no operators, so balance is the reason.
    pub(crate) fn judge_balanced(&mut self, room: &RoomName) {
        if !self.plan.balanced {
            return;
        }

        self.report.balanced += 1;
        let rest = u64::try_from(REBALANCE_COOLDOWN.as_millis()).unwrap_or(u64::MAX);
        let before = self.moved_at.insert(room.to_owned(), self.now);
        if let Some(before) = before.filter(|before| self.now < before + rest) {
            let why = format!("{room} moved for balance after {} ms", self.now - before);
            self.report_violation(BrokenInvariant::PingPong(why));
        }
    }
}
