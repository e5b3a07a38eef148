//! Composes a room while it happens, and encodes it as one stream of H.264 and AAC.
//!
//! ```text
//! feed ─▶ track: reorder, depacketize, clock ─▶ decoder per track ─▶ compositor, mixer ─▶ encoder ─▶ FLV tags
//! ```
//!
//! Decoders and the encoder are ffmpeg processes behind pipes. Only `engine` and `ffmpeg` use threads, processes and the clock; all
//! decisions are in `composer`.

mod clock;
mod composer;
mod compositor;
mod decoding;
mod engine;
mod feed;
mod ffmpeg;
pub mod flv;
mod frame_queue;
mod mixer;
mod nut;
mod picture;
mod scene;
mod track;

pub use engine::{Engine, EngineEvent};
pub use feed::{Demand, Feed, Record};
pub use ffmpeg::VideoEncoder;
pub use mixer::limit;
pub use picture::Size;
