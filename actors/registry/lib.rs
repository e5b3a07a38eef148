//! Tables that every node has and stores, so that they survive the loss of any node and a restart of all.
//!
//! - `table`: the contract of such a table, and the versions of its changes
//! - `registry`: exchanges a table with the other nodes and the object storage
//! - `digest`: finds the parts in which two copies differ
//! - `calls`: takes the calls about a table out of the messages of other nodes

mod calls;
mod digest;
mod registry;
mod table;

pub use calls::{Calls, divert_calls};
pub use registry::Registry;
pub use table::{Table, Version, next_version, version_after};
