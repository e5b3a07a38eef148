//! The live streams that this node composes, and their way to RTMP and SRT servers.
//!
//! The recorder at a room's host decides: each of its feeds names the destinations, and the answer has their state. A stream therefore
//! stays here when its room moves, and ends by itself when nobody feeds it.

mod attempts;
mod relay;
mod sender;
mod stream;
mod streams;
mod wire;

pub use sender::resolve;
pub use streams::{Streams, StreamsConfig, millicores};
pub use wire::{OutputState, OutputStatus, StreamAnswer, StreamCall};
