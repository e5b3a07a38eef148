//! Simulation of whole clusters in virtual time: placement cores, rooms with their replicas and subrooms, clients, applications and jobs, under late
//! views, delays, broken links, lost acknowledgements, crashes, pauses, partitions, duplicate nodes, drains, moves and
//! load balancing. A seed determines the whole history. After the faults the cluster heals, and the invariants are
//! checked.
//!
//! The simulation contains no sockets, foca, chitchat or media. `membership` creates the nodes' views with measured
//! delays.

mod actors;
mod applications;
mod balanced_run;
mod bug;
mod campaign;
mod client;
mod client_connection;
mod client_requests;
mod command;
mod crowded_run;
mod delegations;
mod delivery;
mod effects;
mod event;
mod event_loop;
mod fault;
mod fencing;
mod fingerprint;
mod heartbeats;
mod history;
mod invariant;
mod jobs;
mod late_replicas;
mod media;
mod membership;
mod migration;
mod migration_faults;
mod network;
mod node;
mod payload;
mod plan;
mod responses;
mod retired_rooms;
mod room_start;
mod rooms;
mod scaled_run;
mod subroom_report;
mod subroom_run;
mod subrooms;
mod trace;
mod violation;
mod world;

pub use actors::FencingBug;
pub use bug::Bug;
pub use campaign::{Campaign, Failure, Outcome, shrink, summary};
pub use command::command;
pub use fencing::{FencingReport, ReusedIndex, simulate_fencing};
pub use jobs::report::JobReport;
pub use jobs::service::Service;
pub use plan::{Plan, Report};
pub use subroom_report::{PartCounts, SubroomReport};
pub use violation::{BrokenInvariant, Violation};

/// Runs one history.
///
/// # Errors
/// [`Violation`]: the first violated invariant, and when.
pub fn run(seed: u64, plan: &Plan) -> Result<Report, Violation> {
    world::World::new(seed, plan).run()
}

#[cfg(test)]
mod tests;
