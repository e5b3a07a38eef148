//! Scaling: how many nodes each pool wants, and the steps that take it there. `docs/capacity.md#autoscaling` has the rules.
//!
//! Every node runs an [`Advisor`] over its view of the cluster. `starling autoscale` runs an [`Autoscaler`] over the
//! [`Advice`] of some nodes. Both are state machines without sockets, clocks or processes.

pub mod advice;
mod advisor;
pub mod autoscaler;
mod demand;
mod faults;
mod policy;
mod pool;
mod pool_advisor;
mod schedule;
#[cfg(test)]
mod tests;
mod window;

pub use advice::Advice;
pub use advisor::{Advisor, PoolSize};
pub use autoscaler::Autoscaler;
pub use policy::{Policy, PoolPolicy};
pub use schedule::{Days, Period, ScheduleError, TimeOfDay, TimeZone};
