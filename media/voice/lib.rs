//! The sound of a telephone call, without sockets or a clock. All sound is mono at 16 kHz, and moves in frames of 20 ms.
//!
//! ```text
//! phone ─▶ line: SRTP, keys, playout ─▶ encoder ─▶ room
//! phone ◀─ line: encoder, keys, SRTP ◀─ mixer: three playouts and prompts ◀─ room
//! ```

mod codec;
pub mod fuzz;
mod key_events;
mod key_tones;
mod keypad;
mod line;
mod mixer;
mod playout;
mod prompts;
mod sources;
#[cfg(test)]
mod tests;

pub use codec::{Decoder, Encoder, SILENT_BYTES_MAX};
pub use keypad::ringback;
pub use line::{Dropped, Line};
pub use mixer::Mixer;
pub use prompts::{Prompt, Prompts};
pub use starling_sip::Codec;

/// Samples per second.
const RATE: usize = 16_000;
/// Samples of a frame.
pub const FRAME: usize = RATE / 50;

/// 20 ms of sound.
pub type Frame = [i16; FRAME];

/// The level of RFC 6464: decibels below full scale, up to 127.
#[must_use]
pub fn level(frame: &Frame) -> u8 {
    let energy: i64 = frame.iter().map(|sample| i64::from(*sample).pow(2)).sum();
    (-10.0 * (energy as f64 / FRAME as f64 / 32_768_f64.powi(2)).log10()).min(127.0) as u8
}
