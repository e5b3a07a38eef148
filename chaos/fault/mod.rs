//! Faults, one file for each: how to inject and how to revert them.

mod clock_jump;
mod crash;
mod drain;
mod duplicate_node;
mod freeze;
mod full_disk;
mod hiccup;
mod injectable;
mod join_burst;
mod latency;
mod low_bandwidth;
mod migration;
mod packet_loss;
mod partition;
mod power_loss;
mod restart;
mod room_growth;
mod rush;
mod slow_disk;
mod throttle;
mod usage_baseline;

pub use clock_jump::ClockJump;
pub use crash::{Crash, RestartMode};
pub use drain::Drain;
pub use duplicate_node::DuplicateNode;
pub use freeze::Freeze;
pub use full_disk::FullDisk;
pub use hiccup::{Hiccup, Interruption, Role};
pub use join_burst::JoinBurst;
pub use latency::Latency;
pub use low_bandwidth::LowBandwidth;
pub use migration::Migration;
pub use packet_loss::PacketLoss;
pub use partition::Partition;
pub use power_loss::PowerLoss;
pub use restart::Restart;
pub use room_growth::RoomGrowth;
pub use rush::Rush;
pub use slow_disk::SlowDisk;
pub use throttle::Throttle;
pub use usage_baseline::UsageBaseline;

use crate::history::InjectedFault;
use crate::testbed::{Testbed, TestbedError};
use injectable::InjectableFault;

macro_rules! faults {
    ($($name:ident),*) => {
        /// Fault of any type.
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[expect(missing_docs, reason = "the file of each fault describes it")]
        pub enum Fault { $($name($name)),* }

        $(impl From<$name> for Fault { fn from(fault: $name) -> Self { Self::$name(fault) } })*

        impl Fault {
            /// Entry for the history of a run.
            #[must_use]
            pub fn record(&self, names: &[String], from_ms: u64, to_ms: u64) -> InjectedFault {
                let (kind, class, description, nodes) = match self { $(Self::$name(it) => ($name::KIND, $name::CLASS, it.description(), it.nodes())),* };
                let nodes = nodes.into_iter().filter_map(|node| names.get(node).cloned()).collect();
                InjectedFault { kind: kind.into(), description, nodes, class, from_ms, to_ms }
            }

            /// True if the fault needs network namespaces or a disk of its own, and so root.
            #[must_use]
            pub const fn needs_root(&self) -> bool {
                matches!(self, Self::Partition(_) | Self::PacketLoss(_) | Self::LowBandwidth(_) | Self::FullDisk(_) | Self::Latency(_) | Self::PowerLoss(_))
            }

            /// Injects the fault; `id` is its number in this run.
            ///
            /// # Errors
            /// [`TestbedError`] if a command or device is not available.
            pub async fn inject(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
                match self { $(Self::$name(it) => it.inject(id, testbed).await),* }
            }

            /// Reverts the fault.
            ///
            /// # Errors
            /// [`TestbedError`] if a command or device is not available.
            pub async fn revert(&self, id: usize, testbed: &mut Testbed) -> Result<(), TestbedError> {
                match self { $(Self::$name(it) => it.revert(id, testbed).await),* }
            }
        }
    };
}

faults!(
    Partition,
    Crash,
    PowerLoss,
    Throttle,
    Drain,
    Latency,
    Freeze,
    FullDisk,
    Hiccup,
    RoomGrowth,
    ClockJump,
    Restart,
    PacketLoss,
    Migration,
    Rush,
    SlowDisk,
    JoinBurst,
    LowBandwidth,
    DuplicateNode,
    UsageBaseline
);

impl Fault {
    /// The fault as it is injected now. A hiccup follows the role at which it aims.
    pub async fn aim(&self, testbed: &mut Testbed) -> Self {
        match self {
            Self::Hiccup(hiccup) => hiccup.aim(testbed).await.into(),
            fault => fault.clone(),
        }
    }
}
