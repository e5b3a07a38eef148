//! The self-check: a node that clients cannot use goes out of service, and returns when it works again. See
//! `docs/design/cluster.md#self-check`.
//!
//! `monitor` collects the evidence, and `prober` collects it for other nodes. `problems` reports what needs an operator, but keeps
//! the node in service; `address_watch` notices a new address. All other files are pure.

pub(crate) mod address_watch;
mod addresses;
mod clock_check;
mod isolation;
mod lasting;
mod monitor;
mod prober;
mod prober_choice;
pub(crate) mod problems;
mod reachability;
mod report;
#[cfg(test)]
mod tests;
pub(crate) mod unlisted_proxy;
mod verdict;

pub(crate) use monitor::start;

use starling_cluster::member::Fault;

/// A fault in words for operators.
pub(crate) fn describe(fault: Fault) -> &'static str {
    match fault {
        Fault::Unreachable => "its public address has stopped answering",
        Fault::WrongAddress => "its public address has never answered; check rtc.node_ip and the firewall",
        Fault::PacketLoss => "its public link loses many packets",
        Fault::StuckMedia => "a media thread is stuck",
        Fault::WrongClock => "its clock differs from those of the other nodes",
        Fault::NoDescriptors => "it has reached the limit of open files",
        Fault::Isolated => "it is cut off from the other nodes",
        Fault::Unknown => "its log has the reason",
    }
}
