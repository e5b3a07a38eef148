//! Decides which node does a job, such as a telephone call or the composition of a recording.
//! `docs/design/cluster.md#jobs` has the rules.
//!
//! - [`Reach`], one for each node: which members are lost, whether this node is cut off, and the rank of the members for a job
//! - [`Jobs`], one for each service: when this node starts, renews, hands over or stops a job
//! - [`Policy`]: the differences between the services
//!
//! The crate uses no socket or clock. Each service stores the owners of its jobs itself, in the format that released nodes read.

mod job;
mod jobs;
pub mod policy;
mod rank;
mod reach;
mod renewal;
#[cfg(test)]
mod tests;

pub use job::{Cause, Effect, Job, Owner, Status};
pub use jobs::Jobs;
pub use policy::Policy;
pub use reach::Reach;
