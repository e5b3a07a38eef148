//! CPU and egress of rooms and nodes. The estimates for rooms whose load cannot be measured yet only rank nodes.

use crate::epoch::RoomHints;
use starling_cluster_types::member::{Capacity, Load};
use starling_protocol::RoomName;
use starling_protocol::subroom::is_subroom;

/// Participants that a room is charged for when neither a hint nor a history exists.
const PARTICIPANTS_DEFAULT: u32 = 3;
/// Most participants that a hint or a history can charge: a limit of 1,000 rarely means 1,000 participants.
const PARTICIPANTS_MAX: u32 = 100;
/// Most videos that one participant receives: a page shows no more.
const STREAMS_MAX: u32 = 9;
/// Megabits per second of one forwarded stream: the average over the layers that clients receive.
const STREAM_EGRESS_MBPS: f64 = 0.6;
/// Thousandths of a core per forwarded stream: 70 packets/s of 1.7 µs, doubled for feedback and retransmissions.
const STREAM_CPU_MILLICORES: f64 = 0.25;
/// Thousandths of a core per participant: signalling, ICE, SCTP, one uplink.
const PARTICIPANT_CPU_MILLICORES: f64 = 1.0;

/// Participants for whom a new subroom needs capacity. A node with less would refuse joins almost at once.
const SUBROOM_PARTICIPANTS_NEW: u32 = 25;
/// Participants that a subroom is expected to reach.
const SUBROOM_PARTICIPANTS_FULL: u32 = 250;
/// Megabits per second of a participant of a subroom, who watches one video in 720p (`docs/install.md#sizes`).
const VIEWER_EGRESS_MBPS: f64 = 1.9;
/// Thousandths of a core for that video: 260 packets/s of 4.5 µs.
const VIEWER_CPU_MILLICORES: f64 = 1.2;

/// CPU load that the choice of a new room's host ignores, thousandths of a core: housekeeping, joins, the overhead of a debug build.
/// One empty room costs 0.5, while the load of an idle process varies by more than a hundred.
const IDLE_MILLICORES: f64 = 400.0;
/// The same on a small node, as a share of its capacity.
const IDLE_SHARE_MAX: f64 = 0.4;

/// Traffic below which a node publishes its kilobits in finer steps than its megabits. On a thin link, one step of those would look
/// like an uneven load.
const FINE_EGRESS_KBPS: u32 = 32_000;

/// Participants expected in a room: the hint, else the peak of earlier rooms of this name, else the default.
pub(super) fn expected_participants(room: &RoomName, hints: &RoomHints, peak: Option<u32>) -> u32 {
    let given = Some(hints.max_participants).filter(|given| *given > 0);
    if is_subroom(room) {
        return given.or(peak).unwrap_or(SUBROOM_PARTICIPANTS_NEW);
    }
    given.or(peak).unwrap_or(PARTICIPANTS_DEFAULT).clamp(1, PARTICIPANTS_MAX)
}

/// CPU and egress that rooms or a node use, estimated or measured.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Cost {
    pub(super) cpu_millicores: f64,
    pub(super) egress_mbps: f64,
}

impl Cost {
    /// Charge for a room without traffic, so that many empty rooms spread by capacity too.
    pub(super) const IDLE_ROOM: Self = Self { cpu_millicores: 0.5, egress_mbps: 0.25 };

    /// The cost of a room or subroom with this many participants; 0 = unknown.
    pub(super) fn of_room(room: &RoomName, participants: u32) -> Self {
        if is_subroom(room) {
            Self::of_viewers(if participants == 0 { SUBROOM_PARTICIPANTS_NEW } else { participants })
        } else {
            Self::of_participants(participants)
        }
    }

    /// The cost that a new subroom adds to its first charge while it fills.
    pub(super) fn of_subroom_growth() -> Self {
        Self::of_viewers(SUBROOM_PARTICIPANTS_FULL - SUBROOM_PARTICIPANTS_NEW)
    }

    fn of_viewers(viewers: u32) -> Self {
        let cpu_millicores = VIEWER_CPU_MILLICORES + PARTICIPANT_CPU_MILLICORES;
        Self { cpu_millicores, egress_mbps: VIEWER_EGRESS_MBPS }.times(f64::from(viewers))
    }

    /// The cost of a meeting with this many participants; 0 = unknown.
    pub(super) fn of_participants(participants: u32) -> Self {
        let given = Some(participants).filter(|given| *given > 0);
        let participants = given.unwrap_or(PARTICIPANTS_DEFAULT).min(PARTICIPANTS_MAX);
        let streams = f64::from(participants * (participants - 1).min(STREAMS_MAX));
        let participants = f64::from(participants);
        Self {
            cpu_millicores: streams * STREAM_CPU_MILLICORES + participants * PARTICIPANT_CPU_MILLICORES,
            egress_mbps: streams * STREAM_EGRESS_MBPS,
        }
    }

    /// The least that a node's rooms and participants cost. Their measured load may be lower, because it is late.
    pub(super) fn minimum(rooms: f64, load: &Load) -> Self {
        let people = f64::from(load.participants) * PARTICIPANT_CPU_MILLICORES;
        Self::IDLE_ROOM.times(rooms).plus(Self { cpu_millicores: people, egress_mbps: 0.0 })
    }

    /// Subtracts the CPU that a process needs for itself.
    pub(super) fn above_idle(self, capacity: &Capacity) -> Self {
        let idle = (f64::from(capacity.cpu_millicores) * IDLE_SHARE_MAX).min(IDLE_MILLICORES);
        Self { cpu_millicores: (self.cpu_millicores - idle).max(0.0), ..self }
    }

    /// The greater of both, per resource.
    pub(super) fn max(self, other: Self) -> Self {
        Self {
            cpu_millicores: self.cpu_millicores.max(other.cpu_millicores),
            egress_mbps: self.egress_mbps.max(other.egress_mbps),
        }
    }

    /// The difference per resource, never below zero.
    pub(super) fn minus(self, other: Self) -> Self {
        Self {
            cpu_millicores: (self.cpu_millicores - other.cpu_millicores).max(0.0),
            egress_mbps: (self.egress_mbps - other.egress_mbps).max(0.0),
        }
    }

    pub(super) fn measured(load: &Load) -> Self {
        let egress_mbps = match load.egress_kbps {
            1..FINE_EGRESS_KBPS => f64::from(load.egress_kbps) / 1_000.0,
            _ => f64::from(load.egress_mbps),
        };
        Self { cpu_millicores: f64::from(load.cpu_millicores), egress_mbps }
    }

    pub(super) fn plus(self, other: Self) -> Self {
        Self {
            cpu_millicores: self.cpu_millicores + other.cpu_millicores,
            egress_mbps: self.egress_mbps + other.egress_mbps,
        }
    }

    pub(super) fn times(self, factor: f64) -> Self {
        Self { cpu_millicores: self.cpu_millicores * factor, egress_mbps: self.egress_mbps * factor }
    }

    /// The used shares of a capacity's CPU and egress. A resource that the node does not declare (0) is unlimited.
    pub(super) fn shares(self, capacity: &Capacity) -> (f64, f64) {
        let share = |amount: f64, of: u32| if of == 0 { 0.0 } else { amount / f64::from(of) };
        (share(self.cpu_millicores, capacity.cpu_millicores), share(self.egress_mbps, capacity.egress_mbps))
    }

    /// The used share of a capacity, taken from the scarcer resource.
    pub(super) fn utilisation(self, capacity: &Capacity) -> f64 {
        let (cpu, egress) = self.shares(capacity);
        cpu.max(egress)
    }
}

/// The capacity that a meeting of three people needs.
#[must_use]
pub fn smallest_capacity() -> Capacity {
    let Cost { cpu_millicores, egress_mbps } = Cost::of_participants(0);
    Capacity { cpu_millicores: cpu_millicores.ceil() as u32, egress_mbps: egress_mbps.ceil() as u32 }
}

#[cfg(test)]
mod tests {
    use crate::cost::*;

    fn cost(max_participants: u32, peak: Option<u32>) -> Cost {
        let hints = RoomHints { max_participants, ..RoomHints::default() };
        Cost::of_room(&"standup".into(), expected_participants(&"standup".into(), &hints, peak))
    }

    #[test]
    fn a_hint_overrides_the_history_and_that_the_default() {
        let default = cost(0, None);
        assert_eq!(cost(0, Some(PARTICIPANTS_DEFAULT)), default);
        assert!(cost(0, Some(20)).egress_mbps > default.egress_mbps);
        assert_eq!(cost(2, Some(20)), cost(2, None));
        assert_eq!(cost(1_000, None), cost(PARTICIPANTS_MAX, None));
    }

    #[test]
    fn the_scarcer_declared_resource_determines_the_utilisation() {
        let cost = Cost { cpu_millicores: 100.0, egress_mbps: 300.0 };
        let both = Capacity { cpu_millicores: 1_000, egress_mbps: 1_000 };
        assert!((cost.utilisation(&both) - 0.3).abs() < 1e-9);
        assert!((cost.utilisation(&Capacity { egress_mbps: 0, ..both }) - 0.1).abs() < 1e-9);
    }
}
