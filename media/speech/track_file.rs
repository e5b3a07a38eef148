//! Reads the utterances from the Matroska file of a recorded audio track. ffmpeg needs many times the CPU for this.

use crate::cutter::{Cutter, SAMPLES_PER_MS, Utterance};
use crate::decoder::Decoder;
use crate::pieces::PIECE_MS_MAX;
use starling_recording::Codec;
use std::io::{self, BufRead, Read};

/// Ids of elements (RFC 9559), without the bits of their length.
const SEGMENT: u64 = 0x0853_8067;
const CLUSTER: u64 = 0x0f43_b675;
const TIMESTAMP: u64 = 0x67;
const SIMPLE_BLOCK: u64 = 0x23;
/// Difference between the samples and the times of their blocks from which silence is added, or a block is left out.
const DRIFT_MS_MAX: i64 = 40;

/// Passes each utterance to `add`. The file must be one that `starling_recording` has just written.
///
/// # Errors
/// If reading `file` fails, or `add` returns an error.
pub fn read_utterances(
    file: &mut dyn BufRead,
    codec: Codec,
    mut add: &mut dyn FnMut(Utterance) -> io::Result<()>,
) -> io::Result<()> {
    let codec = if codec == Codec::Red { Codec::Opus } else { codec };
    let mut decoder = Decoder::default();
    let mut cutter = Cutter::new(PIECE_MS_MAX);
    let mut cluster_ms = 0_i64;
    let mut pushed = 0;
    let mut body = Vec::new();
    while !file.fill_buf()?.is_empty() {
        let id = variable_integer(file)?;
        let size = variable_integer(file)?;
        if matches!(id, SEGMENT | CLUSTER) {
            continue;
        }

        body.clear();
        Read::take(&mut *file, size).read_to_end(&mut body)?;
        match (id, &body[..]) {
            (TIMESTAMP, bytes) => cluster_ms = bytes.iter().fold(0, |sum, byte| sum << 8 | i64::from(*byte)),
            (SIMPLE_BLOCK, [_track, high, low, _flags, frame @ ..]) => {
                let gap_ms =
                    cluster_ms + i64::from(i16::from_be_bytes([*high, *low])) - (pushed / SAMPLES_PER_MS) as i64;
                let silence = std::iter::repeat_n(
                    &[0; SAMPLES_PER_MS][..],
                    if gap_ms > DRIFT_MS_MAX { gap_ms as usize } else { 0 },
                );

                let decoded = if gap_ms < -DRIFT_MS_MAX { Vec::new() } else { decoder.decode(codec, frame) };
                for samples in silence.chain([&decoded[..]]) {
                    pushed += samples.len();
                    cutter.push(samples).into_iter().try_for_each(&mut add)?;
                }
            }
            _ => {}
        }
    }

    cutter.flush().map_or(Ok(()), add)
}

/// RFC 8794, section 4.
fn variable_integer(file: &mut dyn BufRead) -> io::Result<u64> {
    let mut bytes = [0_u8; 8];
    file.read_exact(&mut bytes[..1])?;
    let length = bytes[0].leading_zeros() as usize + 1;
    file.read_exact(bytes.get_mut(1..length).ok_or(io::ErrorKind::InvalidData)?)?;
    Ok((u64::from_be_bytes(bytes) << length) >> (64 - 7 * length))
}
