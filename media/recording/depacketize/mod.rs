//! Assembles RTP payloads into frames in the form that containers store. Frames have a size limit, and a lost packet drops only the
//! frame that it belongs to.
//!
//! The caller passes packets in the order of their sequence numbers and calls [`Depacketizer::lost`] where packets are missing.

mod av1;
mod bit_reader;
mod frame;
mod h264;
mod h265;
mod nal_units;
mod red;
mod video_parameters;
mod vp8;
mod vp9;

pub use frame::{FRAME_BYTES_MAX, Frame};
pub use video_parameters::{VideoParameters, h264_size, video_parameters};

use crate::codec::Codec;
use crate::rtp::PayloadError;
use frame::FrameAssembly;

/// Assembles the frames of one track.
#[derive(Clone, Debug)]
pub struct Depacketizer {
    codec: Codec,
    assembly: FrameAssembly,
    /// Timestamp of the incomplete frame.
    timestamp: Option<i64>,
    is_after_loss: bool,
    /// End of the last returned audio packet in ticks. Redundant blocks that start before it are duplicates.
    audio_until: i64,
}

impl Depacketizer {
    /// A depacketizer for one track of `codec`.
    #[must_use]
    pub fn new(codec: Codec) -> Self {
        let assembly = FrameAssembly::default();
        Self { codec, assembly, timestamp: None, is_after_loss: false, audio_until: i64::MIN }
    }

    /// Processes a payload and appends the frames that it completes to `frames`.
    ///
    /// # Errors
    /// When the payload is malformed; its frame is dropped.
    pub fn packet(
        &mut self,
        timestamp: i64,
        marker: bool,
        payload: &[u8],
        frames: &mut Vec<Frame>,
    ) -> Result<(), PayloadError> {
        match self.codec {
            Codec::Opus | Codec::Pcmu | Codec::Pcma => self.audio(timestamp, payload, frames),
            Codec::Red => {
                for block in red::blocks(payload)? {
                    self.audio(timestamp - i64::from(block.age), block.payload, frames);
                }
            }
            Codec::Vp8 | Codec::Vp9 | Codec::H264 | Codec::Av1 | Codec::H265 => {
                let is_after_loss = std::mem::take(&mut self.is_after_loss);
                if self.timestamp != Some(timestamp) {
                    // Some senders omit the marker bit, so a new timestamp also ends the previous frame.
                    frames.extend(self.complete());
                    self.timestamp = Some(timestamp);
                    self.assembly.at_frame_start = !is_after_loss;
                }

                if let Err(error) = self.append_payload(payload) {
                    self.drop_frame();
                    return Err(error);
                }

                self.assembly.at_frame_start = false;
                if marker {
                    frames.extend(self.complete());
                }
            }
        }

        Ok(())
    }

    /// Reports that one or more packets are missing before the next one.
    pub fn lost(&mut self) {
        self.is_after_loss = true;
        self.drop_frame();
    }

    const fn drop_frame(&mut self) {
        self.assembly.is_intact = false;
        self.assembly.at_frame_start = false;
        self.assembly.open_unit = None;
    }

    fn append_payload(&mut self, payload: &[u8]) -> Result<(), PayloadError> {
        match self.codec {
            Codec::Vp8 => vp8::append(payload, &mut self.assembly),
            Codec::Vp9 => vp9::append(payload, &mut self.assembly),
            Codec::H264 => h264::append(payload, &mut self.assembly),
            Codec::Av1 => av1::append(payload, &mut self.assembly),
            Codec::H265 => h265::append(payload, &mut self.assembly),
            Codec::Opus | Codec::Red | Codec::Pcmu | Codec::Pcma => Ok(()),
        }
    }

    fn complete(&mut self) -> Option<Frame> {
        vp9::append_index(&mut self.assembly);
        self.assembly.finish(self.timestamp?)
    }

    /// Returns an audio packet as a frame, unless it repeats audio that has been returned.
    fn audio(&mut self, timestamp: i64, payload: &[u8], frames: &mut Vec<Frame>) {
        if timestamp >= self.audio_until && !payload.is_empty() {
            self.audio_until =
                timestamp + audio_us(self.codec, payload) * i64::from(self.codec.clock_rate()) / 1_000_000;
            frames.push(Frame { timestamp, key: true, data: payload.to_vec() });
        }
    }
}

/// Duration of an audio frame in microseconds.
#[must_use]
pub fn audio_us(codec: Codec, frame: &[u8]) -> i64 {
    if matches!(codec, Codec::Pcmu | Codec::Pcma) { frame.len() as i64 * 125 } else { opus_ticks(frame) * 1_000 / 48 }
}

/// Duration of an Opus packet in ticks of 1/48000 s (RFC 6716 §3.1).
#[must_use]
pub fn opus_ticks(packet: &[u8]) -> i64 {
    let Some(&toc) = packet.first() else { return 0 };
    let frame = match toc >> 3 {
        configuration @ 0..12 => [480, 960, 1920, 2880][usize::from(configuration & 3)],
        configuration @ 12..16 => [480, 960][usize::from(configuration & 1)],
        configuration => [120, 240, 480, 960][usize::from(configuration & 3)],
    };

    let count = match toc & 3 {
        0 => 1,
        1 | 2 => 2,
        _ => packet.get(1).map_or(0, |byte| i64::from(byte & 0x3f)),
    };
    frame * count
}

#[cfg(test)]
mod tests;
