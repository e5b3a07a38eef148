//! Decodes the payloads of Opus and G.711 to mono at 16 kHz.

use crate::cutter::SAMPLES_PER_MS;
use opus_pure::OpusDecoder;
use starling_recording::Codec;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Samples of the longest Opus packet (RFC 6716, section 3.2.5).
const SAMPLES_MAX: usize = 120 * SAMPLES_PER_MS;
/// Opus packets up to this size are silence: discontinuous transmission, and the filling of a recording's gaps. Decoding them yields
/// bursts that pass for speech.
const SILENT_BYTES_MAX: usize = 3;

#[derive(Default)]
pub(crate) struct Decoder {
    opus: Option<Box<OpusDecoder>>,
    /// The last sample of G.711, from which the next one is interpolated.
    previous: i16,
}

impl std::fmt::Debug for Decoder {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Decoder").finish_non_exhaustive()
    }
}

impl Decoder {
    /// The samples of a payload; none if it is silent or damaged.
    pub(crate) fn decode(&mut self, codec: Codec, payload: &[u8]) -> Vec<i16> {
        let expand = match codec {
            Codec::Opus if payload.len() > SILENT_BYTES_MAX => return self.decode_opus(payload).unwrap_or_default(),
            Codec::Pcmu => mu_law,
            Codec::Pcma => a_law,
            _ => return Vec::new(),
        };
        let doubled = |sample: i16| [std::mem::replace(&mut self.previous, sample).midpoint(sample), sample];
        payload.iter().copied().map(expand).flat_map(doubled).take(SAMPLES_MAX).collect()
    }

    /// Participants choose these bytes, so a panic of the library costs only its state.
    fn decode_opus(&mut self, payload: &[u8]) -> Option<Vec<i16>> {
        let mut opus = self.opus.take().or_else(|| OpusDecoder::new(16_000, 1).ok().map(Box::new))?;
        let mut samples = vec![0; SAMPLES_MAX];
        let count = catch_unwind(AssertUnwindSafe(|| opus.decode_s16(payload, SAMPLES_MAX, &mut samples))).ok()?;
        self.opus = Some(opus);
        samples.truncate(count.ok()?);
        Some(samples)
    }
}

fn mu_law(byte: u8) -> i16 {
    let code = i16::from(!byte);
    let magnitude = ((((code & 0x0f) << 3) + 0x84) << ((code >> 4) & 7)) - 0x84;
    if code & 0x80 == 0 { magnitude } else { -magnitude }
}

fn a_law(byte: u8) -> i16 {
    let code = i16::from(byte ^ 0x55);
    let (step, segment) = (((code & 0x0f) << 4) + 8, (code >> 4) & 7);
    let magnitude = if segment == 0 { step } else { (step + 0x100) << (segment - 1) };
    if code & 0x80 == 0 { -magnitude } else { magnitude }
}
