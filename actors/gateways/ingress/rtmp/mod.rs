//! RTMP senders. Each has two tasks: `connection` reads its socket, and `publisher` brings its media into the room.
//!
//! ```text
//! socket ─▶ source, timeline ─▶ tracks ─▶ transcoder: Opus, perhaps layers ─▶ streams: RTP ─▶ WebRTC connection to the host
//! ```

mod connection;
mod publisher;
mod source;
mod streams;
mod timeline;
mod tracks;
mod transcoder;
