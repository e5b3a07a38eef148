//! The agent service: workers of LiveKit Agents connect to any node, and get the jobs of rooms on all nodes.
//!
//! - `state`: workers of this node, jobs of its rooms, and the kinds of agents that the cluster offers; without I/O
//! - `actor`: carries out what `state` decides
//! - `assignment`: finds a worker for one job, on any node
//! - `wire`, `node_calls`: requests between the agent services of two nodes
//! - `api`: registration of workers, for HTTP

mod actor;
mod api;
mod assignment;
mod dependencies;
mod message;
mod node_calls;
mod state;
#[cfg(test)]
mod tests;
mod token;
mod wire;

pub use crate::api::{Agents, Registration, WorkerSession};
