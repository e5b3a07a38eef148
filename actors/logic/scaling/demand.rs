//! The formula: how many nodes a load needs, and why.

use crate::policy::PoolPolicy;
use crate::schedule::TimeOfDay;
use starling_cluster_types::member::Load;
use std::fmt;

/// Time in which the advised nodes finish the compositions that wait.
const COMPOSED_WITHIN_MINUTES: f64 = 15.0;

/// CPU and outgoing traffic, used or available.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Resources {
    pub(crate) cpu_millicores: f64,
    pub(crate) egress_kbps: f64,
}

impl Resources {
    /// Resources that the nodes use. ffmpeg is left out: it takes any CPU that is free, and its work counts as compositions.
    pub(crate) fn used<'a>(loads: impl Iterator<Item = &'a Load>) -> Self {
        loads.fold(Self::default(), |sum, load| Self {
            cpu_millicores: sum.cpu_millicores + f64::from(load.cpu_millicores),
            egress_kbps: sum.egress_kbps + f64::from(load.egress_kbps),
        })
    }

    pub(crate) fn combine(self, other: Self, how: impl Fn(f64, f64) -> f64) -> Self {
        Self {
            cpu_millicores: how(self.cpu_millicores, other.cpu_millicores),
            egress_kbps: how(self.egress_kbps, other.egress_kbps),
        }
    }

    pub(crate) fn times(self, factor: f64) -> Self {
        Self { cpu_millicores: self.cpu_millicores * factor, egress_kbps: self.egress_kbps * factor }
    }

    /// Shares of a capacity's CPU and egress. A capacity of 0 is unlimited.
    pub(crate) fn shares(self, capacity: Self) -> (f64, f64) {
        (share(self.cpu_millicores, capacity.cpu_millicores), share(self.egress_kbps, capacity.egress_kbps))
    }
}

/// Mean capacity of the nodes of a pool.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct NodeSize {
    pub(crate) resources: Resources,
    /// Recordings that a node captures at a time; 0 = no limit.
    pub(crate) capture_slots: f64,
    /// Cores with which a node composes recordings.
    pub(crate) composing_cores: f64,
}

/// The work that a pool has to carry.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Demand {
    /// Present load.
    pub(crate) used: Resources,
    /// Growth of the load that is expected until a new machine has joined.
    pub(crate) growth: Resources,
    /// Recordings that run or wait for a node.
    pub(crate) recordings: u32,
    /// Minutes of one core that compositions have been needing for a while.
    pub(crate) composition_minutes: u32,
}

/// A number of nodes, with its cause.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Need {
    pub(crate) nodes: u32,
    pub(crate) cause: Cause,
}

impl Need {
    /// The greater of both; this one if they are equal.
    pub(crate) fn or_more(self, nodes: u32, cause: Cause) -> Self {
        if nodes > self.nodes { Self { nodes, cause } } else { self }
    }
}

impl Demand {
    pub(crate) fn need(&self, size: &NodeSize, policy: &PoolPolicy) -> Need {
        let expected = self.used.combine(self.growth, |used, growth| used + growth);
        let (cpu, egress) = expected.shares(size.resources.times(policy.target_load));
        let target_percent = whole(policy.target_load * 100.0);
        let spare = policy.spare;

        let (resource, is_trend) = if cpu >= egress {
            (Resource::Cpu { millicores: whole(expected.cpu_millicores) }, self.growth.cpu_millicores > 0.0)
        } else {
            (Resource::Egress { kbps: whole(expected.egress_kbps) }, self.growth.egress_kbps > 0.0)
        };

        let nodes = at_least(cpu.max(egress));
        let load = Need {
            nodes: nodes.saturating_add(spare),
            cause: Cause::Load { resource, is_trend, nodes, target_percent, spare },
        };
        let recordings = self.recordings;
        let free = policy.free_recording_slots;
        let nodes = at_least(share(f64::from(recordings) + f64::from(free), size.capture_slots));

        // Compositions can wait for a lost node's replacement, so they get no spare one.
        let composers =
            at_least(share(self.composition_minutes.into(), size.composing_cores * COMPOSED_WITHIN_MINUTES));
        load.or_more(nodes.saturating_add(spare), Cause::Recordings { recordings, free, nodes, spare })
            .or_more(composers, Cause::Compositions { minutes: self.composition_minutes })
    }
}

/// The scarcer resource of a pool, with its use.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Resource {
    Cpu { millicores: u32 },
    Egress { kbps: u32 },
}

/// Why a pool wants a number of nodes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Cause {
    Load { resource: Resource, is_trend: bool, nodes: u32, target_percent: u32, spare: u32 },
    Recordings { recordings: u32, free: u32, nodes: u32, spare: u32 },
    Compositions { minutes: u32 },
    RefusedRooms,
    UnstartedRecordings,
    NewNode,
    Minimum,
    Schedule { until: TimeOfDay },
    Steps,
    Held,
}

impl fmt::Display for Cause {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plus = |spare: u32| if spare == 0 { String::new() } else { format!(", plus {spare} spare") };
        match *self {
            Self::Load { resource, is_trend, nodes, target_percent, spare } => {
                let load = match resource {
                    Resource::Cpu { millicores } => format!("CPU load of {:.1} cores", f64::from(millicores) / 1_000.0),
                    Resource::Egress { kbps } => format!("egress of {:.1} Mbit/s", f64::from(kbps) / 1_000.0),
                };
                let expected = if is_trend { "expected " } else { "" };
                let nodes = counted(nodes, "node");
                write!(formatter, "{expected}{load}: {nodes} at {target_percent} %{}", plus(spare))
            }
            Self::Recordings { recordings, free, nodes, spare } => {
                let recordings = counted(recordings, "recording");
                let free = counted(free, "free slot");
                write!(formatter, "{recordings} and {free}: {}{}", counted(nodes, "node"), plus(spare))
            }
            Self::Compositions { minutes } => {
                write!(formatter, "{} of work on recordings", counted(minutes, "core-minute"))
            }
            Self::RefusedRooms => formatter.write_str("rooms were refused for lack of capacity"),
            Self::UnstartedRecordings => formatter.write_str("recordings wait for a node that can store them"),
            Self::NewNode => formatter.write_str("a node has started"),
            Self::Minimum => formatter.write_str("the minimum"),
            Self::Schedule { until } => write!(formatter, "the schedule's minimum until {until}"),
            Self::Steps => formatter.write_str("fewer nodes would do, and the pool shrinks in steps"),
            Self::Held => formatter.write_str("fewer nodes would do, but the pool must not shrink now"),
        }
    }
}

/// A number with its noun.
pub(crate) fn counted(count: u32, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

fn share(amount: f64, capacity: f64) -> f64 {
    if capacity > 0.0 { amount / capacity } else { 0.0 }
}

/// Rounds up, but not for an error of the floating-point division.
fn at_least(nodes: f64) -> u32 {
    whole((nodes - 1e-9).ceil())
}

/// The nearest number that is not negative.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
pub(crate) fn whole(number: f64) -> u32 {
    number.round() as u32
}
