//! The base64 text of a document, which is decoded as it arrives so that it is never in memory twice.

use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::{Engine, alphabet};

/// Some encoders leave the padding out.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);
/// Characters that are decoded at a time; a multiple of four.
const BATCH_CHARS: usize = 16 << 10;

/// Decodes base64 with whitespace, which arrives in pieces of any length.
#[derive(Debug, Default)]
pub(crate) struct ContentDecoder {
    pending: Vec<u8>,
    decoded: Vec<u8>,
    is_invalid: bool,
}

impl ContentDecoder {
    pub(crate) fn push(&mut self, text: &[u8]) {
        // Growing in steps would copy the document.
        self.decoded.reserve(text.len() / 4 * 3);
        for piece in text.chunks(BATCH_CHARS) {
            // Without an early exit, the compiler checks many bytes at once.
            let may_have_whitespace = piece.iter().fold(false, |found, byte| found | (*byte <= b' '));
            if may_have_whitespace {
                self.pending.extend(piece.iter().filter(|byte| !byte.is_ascii_whitespace()));
            } else {
                self.pending.extend_from_slice(piece);
            }

            if self.pending.len() > BATCH_CHARS {
                // More text follows this batch, so it must not end in padding.
                self.is_invalid |= self.pending[BATCH_CHARS - 1] == b'=';
                self.decode(BATCH_CHARS);
            }
        }
    }

    /// The document; `None` if the text is empty or not base64.
    pub(crate) fn finish(mut self) -> Option<Vec<u8>> {
        self.decode(self.pending.len());
        (!self.is_invalid && !self.decoded.is_empty()).then_some(self.decoded)
    }

    fn decode(&mut self, chars: usize) {
        if !self.is_invalid {
            self.is_invalid = BASE64.decode_vec(&self.pending[..chars], &mut self.decoded).is_err();
        }
        self.pending.drain(..chars);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(text: &str, piece_chars: usize) -> Option<Vec<u8>> {
        let mut decoder = ContentDecoder::default();
        text.as_bytes().chunks(piece_chars).for_each(|piece| decoder.push(piece));
        decoder.finish()
    }

    #[test]
    fn content_is_the_same_for_all_lengths_of_pieces() {
        let batch_bytes = BATCH_CHARS / 4 * 3;
        for length in [1, 2, 3, batch_bytes - 1, batch_bytes, batch_bytes + 1, 3 * batch_bytes + 2] {
            let document: Vec<u8> = (0..=250).cycle().take(length).collect();
            let text = BASE64.encode(&document);
            for piece_chars in [1, 77, BATCH_CHARS, usize::MAX] {
                assert_eq!(decoded(&text, piece_chars).as_ref(), Some(&document));
                assert_eq!(decoded(text.trim_end_matches('='), piece_chars).as_ref(), Some(&document));
                assert_eq!(decoded(&text.replace('A', "A\r\n"), piece_chars).as_ref(), Some(&document));
            }
        }
    }

    #[test]
    fn text_after_padding_is_refused_also_between_batches() {
        let padded_batch = "A".repeat(BATCH_CHARS - 2) + "==";
        for text in ["", " ", "Y", "YQ==YQ==", "Y!Jj", &format!("{padded_batch}YWJj")] {
            assert_eq!(decoded(text, 77), None);
        }
    }
}
