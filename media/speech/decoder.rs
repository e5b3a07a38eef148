//! Decodes the payloads of a track to mono at 16 kHz.

use starling_recording::Codec;
use starling_voice::{self as voice, SILENT_BYTES_MAX};

#[derive(Debug, Default)]
pub(crate) struct Decoder(Option<voice::Decoder>);

impl Decoder {
    /// The samples of a payload; none if it is silent or damaged. Decoding Opus's silence would yield bursts that pass for speech.
    pub(crate) fn decode(&mut self, codec: Codec, payload: &[u8]) -> Vec<i16> {
        let codec = match codec {
            Codec::Opus if payload.len() > SILENT_BYTES_MAX => voice::Codec::Opus,
            Codec::Pcmu => voice::Codec::Pcmu,
            Codec::Pcma => voice::Codec::Pcma,
            _ => return Vec::new(),
        };
        self.0.take_if(|decoder| decoder.codec() != codec);
        self.0.get_or_insert_with(|| voice::Decoder::new(codec)).decode(payload).to_vec()
    }
}
