//! What rooms really cost, and what nodes measure. Placement's estimate, a camera meeting, is wrong for most rooms.

use starling_cluster_types::member::{Capacity, Load};
use std::iter::Sum;

/// Thousandths of a core for one packet per second.
const PACKET_MILLICORES: f64 = 0.005;

/// What the people of a room do.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Activity {
    /// Everybody receives up to nine cameras.
    Cameras,
    /// Everybody receives one large video.
    Lecture,
    /// Everybody receives up to three voices.
    Audio,
}

/// The resources that rooms need.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Demand {
    pub(crate) people: u32,
    pub(crate) packets: f64,
    pub(crate) mbps: f64,
}

impl Demand {
    pub(crate) fn of(activity: Activity, people: u32) -> Self {
        let (streams_max, packets, mbps) = match activity {
            Activity::Cameras => (9, 60.0, 0.35),
            Activity::Lecture => (1, 260.0, 1.9),
            Activity::Audio => (3, 50.0, 0.04),
        };
        let streams = f64::from(people * people.saturating_sub(1).min(streams_max));
        Self { people, packets: streams * packets, mbps: streams * mbps }
    }

    pub(crate) fn millicores(self) -> f64 {
        self.packets * PACKET_MILLICORES + f64::from(self.people) * 0.1
    }

    /// The share of a capacity, by the scarcer resource.
    pub(crate) fn share(self, capacity: &Capacity) -> f64 {
        share(self.millicores(), self.mbps, capacity)
    }

    /// The load that a node publishes, rounded as gossip does. Beyond its capacity, the node reduces video.
    pub(crate) fn measured(self, rooms: usize, noise_millicores: f64, capacity: &Capacity) -> Load {
        let excess = self.share(capacity).max(1.0);
        let rounded = |amount: f64, step: f64| ((amount / step).round() * step) as u32;
        Load {
            cpu_millicores: rounded(self.millicores() / excess + noise_millicores, 50.0),
            egress_mbps: rounded(self.mbps / excess, 5.0),
            rooms: rooms as u32,
            participants: self.people,
            shedding: u8::from(excess > 1.0),
            ..Load::default()
        }
    }
}

impl Sum for Demand {
    fn sum<Parts: Iterator<Item = Self>>(parts: Parts) -> Self {
        parts.fold(Self::default(), |sum, part| Self {
            people: sum.people + part.people,
            packets: sum.packets + part.packets,
            mbps: sum.mbps + part.mbps,
        })
    }
}

/// The share of a capacity, by the scarcer resource. An egress of 0 is unlimited.
pub(crate) fn share(millicores: f64, mbps: f64, capacity: &Capacity) -> f64 {
    let egress = if capacity.egress_mbps == 0 { 0.0 } else { mbps / f64::from(capacity.egress_mbps) };
    egress.max(millicores / f64::from(capacity.cpu_millicores))
}

/// Whether a node with this load keeps its CPU for the rooms that it has, as its admission decides.
pub(crate) fn refuses_rooms(load: &Load, capacity: &Capacity) -> bool {
    let is_busy = f64::from(load.cpu_millicores) >= 0.8 * f64::from(capacity.cpu_millicores);
    load.participants >= 10 && (is_busy || load.shedding > 0)
}
