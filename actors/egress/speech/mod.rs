//! Transcripts and captions: the shells around `starling_speech`.
//!
//! - `endpoint`: the HTTP client
//! - `queue`, `job`, `sound`: which node transcribes a recording, its requests, and the speech in its tracks
//! - `transcripts`: reads and repeats a transcript, on any node
//! - `tap` with `wanted`, `sessions`: captions at a room's host, and at the node with the role `transcode`

mod endpoint;
mod job;
pub(crate) mod queue;
pub(crate) mod sessions;
mod sound;
pub(crate) mod tap;
mod transcripts;
pub(crate) mod wanted;

pub(crate) use endpoint::Endpoint;
pub use endpoint::TranscriptionConfig;
pub use transcripts::TranscriptError;
