//! Histories of jobs. Every node runs the real [`starling_jobs`] with the policy of one service, which the seed selects.
//!
//! - `service`: the services, and the table that stands for their records
//! - `state`: the jobs of all nodes
//! - `history`: the course of a seed
//! - `worker`: a node that performs the decisions
//! - `invariant`: the checks
//! - `report`: the statistics

mod history;
mod invariant;
pub(crate) mod report;
pub(crate) mod service;
pub(crate) mod state;
mod worker;
