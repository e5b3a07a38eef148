//! Clusters that are too small for their rooms: no placement exceeds a node's capacity, although directory nodes decide
//! at the same time and with outdated metadata. Once most participants have left, the remaining rooms are placed.
//!
//! Only placements of new rooms are checked: rooms that have lost their host, and participants who join a running room, may
//! exceed the declared capacity.

use crate::client::Stage;
use crate::node::egress_tenths;
use crate::violation::BrokenInvariant;
use crate::world::World;
use starling_cluster_types::View;
use starling_cluster_types::member::{Capacity, MemberId};
use starling_placement::{Input, Message};
use starling_protocol::RoomName;

/// Participants that each client announces for its room.
pub(crate) const PARTICIPANTS: u32 = 4;
/// Charge for such a room, tenths of a megabit per second: 4 participants receive 3 streams of 0.6 Mbit/s each.
const ROOM_TENTHS: u32 = 72;
/// Participants that placement charges for a room of unknown size.
const DEFAULT_PARTICIPANTS: u32 = 3;
/// Time for which a charge is almost complete, milliseconds: it decays to 1/e in 10 s.
const CHARGED_MS: u64 = 500;
/// Load that a host may not have measured yet, tenths: a participant who joined after the last measurement.
const UNSEEN_TENTHS: u32 = 36;
/// Time after which all remaining rooms are placed once most participants have left, milliseconds: rooms end, charges
/// decay, metadata and registrations spread.
const RELIEVED_MS: u64 = 20_000;

impl World {
    /// The capacity of a crowded node: about four rooms, or eight for every second node.
    pub(crate) fn crowded_capacity(&self, node: usize) -> Capacity {
        let factor = u32::try_from(node % 2).unwrap_or_default() + 1;
        Capacity { cpu_millicores: 1_000 * factor, egress_mbps: 30 * factor }
    }

    /// Whether the input can place a room. Sessions and decisions refer to rooms that are placed already.
    pub(crate) fn places(input: &Input) -> bool {
        !matches!(
            input,
            Input::Attach { .. } | Input::Received { message: Message::Decision { .. } | Message::Register { .. }, .. }
        )
    }

    /// A host starts an assigned room: checks that it fits with the rooms and charges there.
    pub(crate) fn judge_host_capacity(&mut self, node: usize, room: &RoomName) {
        if !self.plan.crowded || !self.placing {
            return;
        }

        let now = self.now;
        let carried: u32 = self.nodes[node]
            .rooms
            .iter()
            .filter(|(name, _)| *name != room)
            .map(|(_, actor)| {
                let streams = egress_tenths(actor.participants.len());
                // Placement charges a new room for participants who have not joined yet. A rescued room is charged only
                // for participants who had returned to the lost host, so a node may accept too many of these.
                let is_charged = !actor.is_restored && now < actor.began + CHARGED_MS;
                if is_charged { streams.max(ROOM_TENTHS * 9 / 10) } else { streams }
            })
            .sum();

        let limit = self.crowded_capacity(node).egress_mbps * 10;
        if carried + ROOM_TENTHS > limit + UNSEEN_TENTHS {
            let why = format!(
                "{room} at {}: {carried} of {limit} tenths of a megabit per second are in use",
                self.nodes[node].member()
            );
            self.report_violation(BrokenInvariant::WrongPlace(why));
        }
    }

    /// A directory node assigns a room: checks that it fits by the metadata that this node has received.
    pub(crate) fn judge_view_capacity(&mut self, view: &View, host: &MemberId, room: &RoomName, participants: u32) {
        let metadata = view.alive(host).and_then(|member| member.metadata.as_ref());
        let expected = if participants == 0 { DEFAULT_PARTICIPANTS } else { participants };
        let charged = egress_tenths(expected as usize);
        let fits = metadata
            .is_some_and(|metadata| metadata.load.egress_mbps * 10 + charged <= metadata.capacity.egress_mbps * 10);
        if self.plan.crowded && !fits {
            self.report_violation(BrokenInvariant::WrongPlace(format!(
                "{room} at {host}: it is full by the metadata of the directory node"
            )));
        }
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
