//! Live streams. The recorder at the room's host sends its records to a composing node, which [`starling_streams`] runs.
//!
//! - `feed`: the records that wait for the next call
//! - `link`: finds the composing node, and feeds it
//! - `results`: what its answers mean for the egress
//! - `composing_node`: this node's answers
//! - `handover`: a new composing node waits for the last uploads of the previous one

mod composing_node;
mod feed;
mod handover;
mod link;
mod results;

pub(crate) use composing_node::Composer;
pub(crate) use feed::FeedBuffer;
pub(crate) use link::{Link, RunningLink, call_node, finish_everywhere, stop_everywhere, transcoders};
pub(crate) use results::StreamUpdate;
