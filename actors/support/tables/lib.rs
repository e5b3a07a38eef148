//! Tables that every node has and stores, so that they survive the loss of any node and a restart of all.
//!
//! - `table`: the contract of such a table, and the versions of its changes
//! - `registry`: exchanges a table with the other nodes
//! - `replica`: a node's copy in memory, and which of its entries are not stored yet; without I/O
//! - `persistence`: keeps that copy in the node's database and in the bucket
//! - `object_log`: the form of a table in a bucket
//! - `legacy_file`: the form in which older versions store a table
//! - `purge`: removes the earlier values of entries from all of these
//! - `export`: a table as JSON, for backups
//! - `digest`: finds the parts in which two copies differ
//! - `calls`: the requests between its copies

mod calls;
mod digest;
mod export;
mod legacy_file;
mod object_log;
mod persistence;
mod purge;
mod registry;
mod replica;
mod table;
#[cfg(test)]
mod tests;

pub use export::ExportedTable;
pub use purge::PurgedTable;
pub use registry::Registry;
pub use replica::Replica;
pub use table::{Table, Version, all_but_latest, next_version, version_after};
