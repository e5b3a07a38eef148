//! The live streams that this node composes, their way to RTMP and SRT servers, and the cutting of HLS and images from them.
//!
//! The recorder at a room's host decides: each of its feeds names the destinations, and the answer has their state. A stream therefore
//! stays here when its room moves, and ends by itself when nobody feeds it.

mod attempts;
mod cutter;
mod fmp4;
mod relay;
mod sender;
mod stream;
mod streams;
mod transport_stream;
mod wire;

pub use cutter::Cutter;
pub use fmp4::Fragment;
pub use sender::resolve;
pub use streams::{Streams, StreamsConfig, millicores};
pub use transport_stream::Segment;
pub use wire::{
    CutStatus, CutsStatus, HlsPart, HlsRun, HlsUpdate, OutputState, OutputStatus, SegmentRun, StreamAnswer, StreamCall,
};
