//! Foundation of all actors: the clock, one timer for each actor, calls with a time limit, counted mailboxes, ids, log
//! spans, settings that change while the node runs, typed calls between nodes, and the spread of copies over zones.

pub mod alarm;

pub mod calls;
pub mod clock;

pub mod inspection;

pub mod journal;
pub mod mailbox;
pub mod node_calls;
pub mod reach;
pub mod service;
pub mod simulation;
pub mod span;
pub mod steady_clock;
mod this_node;
pub mod zones;

pub use starling_actor_types::{address, blob, bucket, encoding, ids, live_setting, stream_url};
pub use this_node::ThisNode;
