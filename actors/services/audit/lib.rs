//! The audit trail: who logged in, got a role, removed somebody, made a link, changed the cluster or opened a recording.
//! Every node has all of it.
//!
//! - `event`: the facts that a handler reports
//! - `entry`: their stored form, and the erasure of its names
//! - `pool`: the limits that keep one source's flood from displacing other entries
//! - `intake`: counts repeats and applies the limits on new entries; without I/O
//! - `table`: all entries, and which of them go when a pool is full
//! - `filter`: the conditions of a search
//! - `trail`: the service, which exchanges and stores the table

mod entry;
mod event;
mod filter;
mod intake;
mod pool;
mod table;
#[cfg(test)]
mod tests;
mod trail;

pub use entry::AuditEntry;
pub use event::{AuditAction, AuditEvent, actor_of, admin_actor, application_actor};
pub use filter::AuditFilter;
pub use trail::AuditTrail;
