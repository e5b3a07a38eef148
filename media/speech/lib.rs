//! Speech on its way to a recognition endpoint, and text on its way back. The crate has no I/O, and recognises nothing itself.
//!
//! ```text
//! recordings:  track_file (decoder, cutter) ─▶ pieces ─▶ request ─▶ cues ─▶ transcript ─▶ files
//! captions:    RTP ─▶ microphone (decoder, cutter) ─▶ captioner ─▶ request
//! ```

mod captioner;
mod cues;
mod cutter;
mod decoder;
mod files;
mod microphone;
mod pieces;
pub mod request;
#[cfg(test)]
mod tests;
mod track_file;
mod transcript;

pub use captioner::{Captioner, MICROPHONES_MAX, Packet};
pub use cutter::{Interval, SAMPLES_PER_MS, Utterance};
pub use files::Format;
pub use pieces::{Piece, Speaker, Spoken, pieces};
pub use track_file::read_utterances;
pub use transcript::{Failure, Missing, Transcript};
