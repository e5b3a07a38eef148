//! Queues of responses are bounded.

use crate::node::RoomActor;
use crate::violation::BrokenInvariant;
use crate::world::World;
use starling_protocol::RoomName;
use starling_protocol::subroom::public_name;

/// Responses that may wait per client: a join, a resume, and one request of each kind.
const WAITING_PER_CLIENT: usize = 5;
/// Further ones for calls of other hosts, retries, and messages repeated after a resume.
const WAITING_MORE: usize = 32;

impl World {
    pub(crate) fn judge_bounds(&mut self, node: usize, room: &RoomName, actor: &RoomActor) {
        let waiting = actor.core.waiting() + actor.core.hosted().queued_inputs();
        self.report.waiting = self.report.waiting.max(waiting as u64);
        if waiting <= WAITING_MORE {
            return;
        }

        let clients = self.clients.iter().filter(|client| client.room == public_name(room));
        // A rebuilt session repeats all its messages, and a room that moves just then queues them.
        let sent: usize = clients.clone().map(|client| client.session.sent as usize).sum();
        let limit = clients.count() * WAITING_PER_CLIENT + WAITING_MORE + sent.min(actor.core.hosted().queued_inputs());
        if waiting > limit {
            let why =
                format!("{waiting} responses of {room} wait at {}, the limit is {limit}", self.nodes[node].member());
            self.report_violation(BrokenInvariant::Unbounded(why));
        }
    }
}
