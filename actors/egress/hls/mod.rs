//! Low-latency HLS that every node serves from memory.
//!
//! - `window`: the latest parts of a stream, on the composing node and on each node with viewers
//! - `playlist`: the playlist of a window
//! - `files`: the files that viewers request
//! - `viewers`: copies each part once from the composing node, and answers viewers

mod files;
mod playlist;
mod viewers;
mod window;

pub use files::{HlsFile, HlsRequest};
pub(crate) use viewers::Followed;
pub(crate) use window::Window;
