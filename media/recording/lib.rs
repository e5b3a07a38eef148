//! Recordings: the log that a recorder writes during a meeting, and its conversion into tracks and a video afterwards.
//!
//! ```text
//! packets, sender reports, events ─▶ log ─▶ segments ─▶ remux: one Matroska file a track ─▶ compose: scenes ─▶ ffmpeg ─▶ MP4
//!                                                         └ depacketize, clock, matroska        └ manifest.json
//! ```
//!
//! A recorder does not parse payloads. Depacketizing, muxing and composing run later, on any node with free capacity, and can be
//! repeated. Only [`ffmpeg`], [`previews`], [`log::LogFolder`], [`remux::remux`] and [`compose::compose`] use files and processes; all other code is pure.

pub mod clock;
pub mod codec;
pub mod compose;
pub mod depacketize;
pub mod ffmpeg;
pub mod frame_index;
pub mod fuzz;
pub mod layout;
pub mod log;
pub mod manifest;
pub mod matroska;
pub mod previews;
pub mod remux;
pub mod reorder_buffer;
pub mod rotation;
pub mod rtp;

#[cfg(test)]
mod testing;

pub use codec::{Codec, Source};
pub use rotation::Rotation;
