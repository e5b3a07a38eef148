//! Rooms end only when they are empty, never because another node was lost.

use crate::client::Stage;
use crate::node::RoomActor;
use crate::violation::BrokenInvariant;
use crate::world::World;
use starling_protocol::RoomName;

impl World {
    /// A room ended by itself at a running node.
    pub(crate) fn judge_closed(&mut self, node: usize, room: &RoomName, actor: &RoomActor) {
        let me = self.nodes[node].member();
        let is_there = |client: &&usize| {
            self.clients[**client].part == *room
                && matches!(&self.clients[**client].stage, Stage::Connected { host, member } if *host == node && *member == me)
        };
        let there = actor.participants.keys().find(is_there);
        if let Some(client) = there {
            self.report_violation(BrokenInvariant::Killed(format!(
                "{room} ended at {me} while client {client} was connected"
            )));
        }

        self.drop_room_facts(room);
    }
}
