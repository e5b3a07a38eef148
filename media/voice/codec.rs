//! G.711, G.722 and Opus at one sample rate.

use crate::{FRAME, Frame, RATE};
use audio_codec::{BoxedResampler, CodecType};
use opus_pure::{Application, OpusDecoder, OpusEncoder};
use starling_sip::Codec;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Samples of the longest packet: 120 ms.
const SAMPLES_MAX: usize = 6 * FRAME;
const OPUS_BYTES_MAX: usize = 400;
/// Opus packets up to this size are silence: discontinuous transmission, and the filling of a recording's gaps.
pub const SILENT_BYTES_MAX: usize = 3;

/// The library's name of a codec other than Opus.
fn itu(codec: Codec) -> Option<CodecType> {
    match codec {
        Codec::Opus => None,
        Codec::G722 => Some(CodecType::G722),
        Codec::Pcmu => Some(CodecType::PCMU),
        Codec::Pcma => Some(CodecType::PCMA),
    }
}

fn resampler(codec: Codec, from: usize, to: usize) -> Option<BoxedResampler> {
    matches!(codec, Codec::Pcmu | Codec::Pcma).then(|| BoxedResampler::new(from, to).ok())?
}

/// Encoder of one stream.
pub struct Encoder {
    pub(crate) codec: Codec,
    opus: Option<Box<OpusEncoder>>,
    itu: Option<Box<dyn audio_codec::Encoder>>,
    resampler: Option<BoxedResampler>,
}

impl std::fmt::Debug for Encoder {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.codec.fmt(formatter)
    }
}

impl Encoder {
    /// An encoder for speech.
    #[must_use]
    pub fn new(codec: Codec) -> Self {
        let opus = || {
            let mut opus = Box::new(OpusEncoder::new(RATE as i32, 1, Application::Voip).ok()?);
            // From complexity 2 on, a slower quantiser takes over a third of the time. The bit rate makes up for the simple one.
            opus.bitrate_bps = 28_000;
            opus.complexity = 1;
            Some(opus)
        };

        let opus = (codec == Codec::Opus).then(opus).flatten();
        let itu = itu(codec).map(audio_codec::create_encoder);
        Self { codec, opus, itu, resampler: resampler(codec, RATE, RATE / 2) }
    }

    /// Appends the payload of a frame.
    pub fn encode(&mut self, frame: &Frame, packet: &mut Vec<u8>) {
        if let Some(opus) = &mut self.opus {
            let mut payload = [0; OPUS_BYTES_MAX];
            let length = opus.encode_s16(frame, FRAME, &mut payload).unwrap_or(0);
            packet.extend(&payload[..length]);
        } else if let Some(itu) = &mut self.itu {
            let narrow = self.resampler.as_mut().map(|resampler| resampler.resample(frame));
            packet.extend(itu.encode(narrow.as_deref().unwrap_or(frame)));
        }
    }
}

/// Decoder of one stream.
pub struct Decoder {
    pub(crate) codec: Codec,
    opus: Option<Box<OpusDecoder>>,
    itu: Option<Box<dyn audio_codec::Decoder>>,
    resampler: Option<BoxedResampler>,
    last: Vec<i16>,
}

impl std::fmt::Debug for Decoder {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.codec.fmt(formatter)
    }
}

impl Decoder {
    /// A decoder.
    #[must_use]
    pub fn new(codec: Codec) -> Self {
        let itu = itu(codec).map(audio_codec::create_decoder);
        Self { codec, opus: None, itu, resampler: resampler(codec, RATE / 2, RATE), last: Vec::new() }
    }

    /// The codec that it decodes.
    #[must_use]
    pub const fn codec(&self) -> Codec {
        self.codec
    }

    /// The samples of a payload; none if it is damaged.
    pub fn decode(&mut self, payload: &[u8]) -> &[i16] {
        if let Some(itu) = &mut self.itu {
            self.last = itu.decode(&payload[..payload.len().min(SAMPLES_MAX / 2)]);
            if let Some(resampler) = &mut self.resampler {
                self.last = resampler.resample(&self.last);
            }
        } else {
            let count = self.decode_opus(payload, SAMPLES_MAX).unwrap_or(0);
            self.last.truncate(count);
        }

        &self.last
    }

    /// A frame in place of a lost one. Without Opus, the last sound runs backwards and fades, so that it continues without a click.
    pub(crate) fn conceal(&mut self) -> &[i16] {
        if self.itu.is_some() || self.decode_opus(&[], FRAME).is_none() {
            self.last.reverse();
            self.last.resize(FRAME, 0);
            for (at, sample) in self.last.iter_mut().enumerate() {
                *sample = (i32::from(*sample) * (2 * FRAME - at) as i32 / (2 * FRAME) as i32) as i16;
            }
        }
        &self.last
    }

    /// Callers and participants choose these bytes, so a panic of the library costs only its state.
    fn decode_opus(&mut self, payload: &[u8], count: usize) -> Option<usize> {
        let mut opus = self.opus.take().or_else(|| OpusDecoder::new(RATE as i32, 1).ok().map(Box::new))?;
        self.last.resize(count, 0);
        let decoded = catch_unwind(AssertUnwindSafe(|| opus.decode_s16(payload, count, &mut self.last))).ok()?;
        self.opus = Some(opus);
        decoded.ok()
    }
}
