//! Clusters that are too small for their rooms: nodes whose measured load has reached their capacity get no new ones. Once most
//! participants have left, the remaining rooms are placed.

use crate::client::Stage;
use crate::violation::BrokenInvariant;
use crate::world::World;
use starling_cluster_types::member::Capacity;

/// Participants that each client announces for its room.
pub(crate) const PARTICIPANTS: u32 = 4;
/// Time between the first joins of two rooms, milliseconds. Rooms that open together are all placed before any load is measured.
pub(crate) const OPENING_INTERVAL_MS: u64 = 400;
/// Time after which all remaining rooms are placed once most participants have left, milliseconds: rooms end, charges
/// decay, metadata and registrations spread.
const RELIEVED_MS: u64 = 20_000;

impl World {
    /// The capacity of a crowded node: about four rooms, or eight for every second node.
    pub(crate) fn crowded_capacity(&self, node: usize) -> Capacity {
        let factor = u32::try_from(node % 2).unwrap_or_default() + 1;
        Capacity { cpu_millicores: 1_000 * factor, egress_mbps: 30 * factor }
    }

    /// Heals the cluster, then removes most participants: all other rooms have to find a host.
    pub(crate) fn judge_relief(&mut self) -> Result<(), crate::Violation> {
        self.calm = true;
        self.run_until(self.now + 5_000)?;
        let fits: usize =
            (0..self.nodes.len()).map(|node| self.crowded_capacity(node).egress_mbps / 8).sum::<u32>() as usize;
        let rooms = self.plan.rooms.min(fits / 2).max(1);

        for client in 0..self.clients.len() {
            if client % self.plan.rooms >= rooms {
                self.release_client(client);
            }
        }

        let began = self.now;
        while let Some(why) = self.inconsistency() {
            if self.now >= began + RELIEVED_MS {
                self.report_violation(BrokenInvariant::NotPlaced(format!("{rooms} rooms, capacity for {fits}: {why}")));
            }
            self.run_until(self.now + 50)?;
        }

        self.report.relieved_ms = self.now - began;
        Ok(())
    }

    /// A client leaves its room and does not return.
    pub(crate) fn release_client(&mut self, client: usize) {
        if let Stage::Connected { host, .. } = self.clients[client].stage {
            let room = self.clients[client].part.clone();
            let sid = self.nodes[host].rooms.get_mut(&room).and_then(|actor| actor.participants.remove(&client));
            if let Some(sid) = sid {
                self.with_room(host, &room, |core, now| core.client_left(&sid, now));
            }
        }
        self.clients[client].stage = Stage::Away { until: u64::MAX };
    }
}
