//! The part of an erasure that each node does for itself, also one that was down: it drops the events about the subject, and
//! removes the bytes of deleted entries. `docs/design/storage.md#erasures` explains the steps.
//!
//! - `subject`: the hashes of an erased meeting or person, and the events that they cover; without I/O
//! - `table`: the erasures, which every node has
//! - `purge`: the steps at one node
//! - `service`: runs these steps for each new erasure, and asks the other nodes for their progress

mod purge;
mod service;
mod subject;
mod table;

pub use purge::Stores;
pub use service::Eraser;
pub use subject::{Name, Subject, meeting_of};
