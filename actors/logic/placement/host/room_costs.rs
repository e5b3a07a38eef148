//! The part of a node's measured load that each of its rooms causes.

use crate::balance::{ListedRoom, Listing};
use crate::context::Context;
use crate::cost::Cost;
use crate::host::{Host, Hosted};
use crate::input::RoomTraffic;
use crate::limits::{LISTED_BYTES_MAX, LOAD_SETTLE_TIME, OVERLOAD_MEMORY, SMALL_SUBROOM};
use starling_protocol::RoomName;
use starling_protocol::subroom::is_subroom;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Packets per second that cost as much CPU as a participant without media.
const PARTICIPANT_PACKETS: f64 = 20.0;
/// Packets per second in one megabit per second of video.
const PACKETS_PER_MBPS: f64 = 120.0;
/// Most CPU that one packet per second can explain, thousandths of a core: twenty times the usual cost. A node's other CPU load, as from
/// relayed sessions or the API, would stay if its rooms left.
const PACKET_MILLICORES_MAX: f64 = 0.1;
/// CPU of a node without rooms, thousandths of a core.
const IDLE_MILLICORES: u32 = 25;
/// Bytes of a listed room besides its name.
const LISTED_OVERHEAD_BYTES: usize = 32;

impl Host {
    pub(crate) fn set_traffic(&mut self, rooms: Vec<(RoomName, RoomTraffic)>) {
        for (room, traffic) in rooms {
            if let Some(hosted) = self.rooms.get_mut(&room) {
                hosted.traffic = Some(traffic);
            }
        }
    }

    /// Divides the node's load among its rooms: egress by their bytes, and CPU by their packets.
    pub(super) fn room_costs(&self, context: &Context<'_>) -> BTreeMap<&RoomName, Cost> {
        let load = context.cluster.own_metadata().map(|own| own.load).unwrap_or_default();
        let other_millicores = IDLE_MILLICORES.saturating_add(load.recordings.stream_millicores);
        let cpu_millicores = f64::from(load.cpu_millicores.saturating_sub(other_millicores));

        let egress_mbps = Cost::measured(&load).egress_mbps;

        // Samples that explain less than half of the egress are from before it began.
        let sampled_kbps: f64 =
            self.rooms.values().filter_map(|it| it.traffic).map(|it| f64::from(it.egress_kbps)).sum();
        let are_samples_current = sampled_kbps / 1_000.0 >= egress_mbps / 2.0;
        let weigh = |room, hosted: &Hosted| {
            let traffic = if are_samples_current { hosted.traffic } else { None };
            Weight::of(room, hosted.participants, traffic)
        };

        let weights: Vec<_> = self.rooms.iter().map(|(room, hosted)| (room, weigh(room, hosted))).collect();
        let packets: f64 = weights.iter().map(|(_, weight)| weight.packets).sum();
        let mbps: f64 = weights.iter().map(|(_, weight)| weight.mbps).sum();
        let per_packet = (cpu_millicores / packets.max(1.0)).min(PACKET_MILLICORES_MAX);
        let per_mbps = if mbps > 0.0 { egress_mbps / mbps } else { 0.0 };

        let cost =
            |weight: Weight| Cost { cpu_millicores: weight.packets * per_packet, egress_mbps: weight.mbps * per_mbps };
        weights.into_iter().map(|(room, weight)| (room, cost(weight))).collect()
    }

    /// The answer to the node that plans moves for balance. The largest rooms come first, in case not all fit into the message.
    pub(crate) fn listing(&self, context: &Context<'_>, with_rooms: bool) -> Listing {
        let is_within = |at: Option<Instant>, time: Duration| at.is_some_and(|at| context.now < at + time);
        Listing {
            rooms: if with_rooms { self.listed_rooms(context) } else { Vec::new() },
            is_settling: is_within(self.moved_at, LOAD_SETTLE_TIME),
            was_overloaded: is_within(self.overloaded_at, OVERLOAD_MEMORY),
        }
    }

    fn listed_rooms(&self, context: &Context<'_>) -> Vec<ListedRoom> {
        let costs = self.room_costs(context);
        let mut rooms = Vec::new();
        for ((room, hosted), cost) in self.rooms.iter().zip(costs.into_values()) {
            let participants_min = if is_subroom(room) { SMALL_SUBROOM } else { 1 };
            if hosted.participants >= participants_min {
                rooms.push(ListedRoom {
                    room: room.clone(),
                    participants: hosted.participants,
                    cpu_microcores: (cost.cpu_millicores * 1_000.0) as u32,
                    egress_kbps: (cost.egress_mbps * 1_000.0) as u32,
                    is_noticed: hosted.traffic.is_some_and(|traffic| traffic.is_noticed),
                    is_pinned: hosted.pin_at.is_some(),
                });
            }
        }

        rooms.sort_by_key(|room| std::cmp::Reverse((room.egress_kbps, room.cpu_microcores)));
        let mut bytes = 0;
        rooms.retain(|listed| {
            bytes += listed.room.len() + LISTED_OVERHEAD_BYTES;
            bytes <= LISTED_BYTES_MAX
        });
        rooms
    }
}

/// The traffic by which a room is compared with the others of its node.
struct Weight {
    packets: f64,
    mbps: f64,
}

impl Weight {
    /// A room that has not been measured counts by its participants.
    fn of(room: &RoomName, participants: u32, traffic: Option<RoomTraffic>) -> Self {
        if participants == 0 {
            return Self { packets: 0.0, mbps: 0.0 };
        }

        let sessions = f64::from(participants) * PARTICIPANT_PACKETS;
        match traffic {
            Some(traffic) => Self {
                packets: sessions + f64::from(traffic.packets_per_second),
                mbps: f64::from(traffic.egress_kbps) / 1_000.0,
            },
            None => {
                let mbps = Cost::of_room(room, participants).egress_mbps;
                Self { packets: sessions + mbps * PACKETS_PER_MBPS, mbps }
            }
        }
    }
}
