//! The exchange with the egress services of other nodes.
//!
//! - `wire`, `calls`, `answers`: the requests, their senders and their handlers
//! - `selection`: the node that stores a recording
//! - `replication`, `evacuation`, `fetch_segments`: segments on other nodes

pub(crate) mod answers;
pub(crate) mod calls;
pub(crate) mod evacuation;
pub(crate) mod fetch_segments;
pub(crate) mod replication;
pub(crate) mod selection;
pub(crate) mod wire;
