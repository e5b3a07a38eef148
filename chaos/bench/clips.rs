//! Encoded test media, and their RTP packets.

use std::error::Error;
use std::path::Path;
use std::process::Command;

/// Length of each packet in `sound.opus`.
pub(crate) const OPUS_BYTES: usize = 160;

/// Runs ffmpeg with space-separated arguments.
pub(crate) fn ffmpeg(folder: &Path, arguments: &str) -> Result<(), Box<dyn Error>> {
    let mut command = Command::new("ffmpeg");
    let status =
        command.args(["-nostdin", "-v", "error"]).args(arguments.split_whitespace()).current_dir(folder).status()?;
    if status.success() { Ok(()) } else { Err(format!("ffmpeg {arguments} has failed").into()) }
}

/// Writes ten seconds of noise as `sound.ogg`, and its packets one after the other as `sound.opus`.
pub(crate) fn encode_sound(folder: &Path) -> Result<(), Box<dyn Error>> {
    ffmpeg(folder, "-f lavfi -i anoisesrc=d=10:a=0.1:r=48000 -c:a libopus -b:a 64k -vbr off sound.ogg")?;
    ffmpeg(folder, "-i sound.ogg -map 0 -c copy -f data sound.opus")
}

pub(crate) fn ivf_frames(file: &[u8]) -> Vec<&[u8]> {
    let mut rest = file.get(32..).unwrap_or_default();
    let next = || {
        let (&[a, b, c, d, ..], after) = rest.split_first_chunk::<12>()?;
        let (frame, after) = after.split_at_checked(u32::from_le_bytes([a, b, c, d]) as usize)?;
        rest = after;
        Some(frame)
    };
    std::iter::from_fn(next).collect()
}

/// The payloads of a VP8 frame, each with whether it is the last.
pub(crate) fn vp8_payloads(frame: &[u8]) -> impl Iterator<Item = (Vec<u8>, bool)> {
    let parts = frame.chunks(1_200);
    let count = parts.len();
    parts.enumerate().map(move |(index, part)| ([&[u8::from(index == 0) << 4], part].concat(), index + 1 == count))
}

pub(crate) fn rtp_packet(sequence: usize, timestamp: usize, marker: bool, payload: &[u8]) -> Vec<u8> {
    let sequence = (sequence as u16).to_be_bytes();
    let timestamp = (timestamp as u32).to_be_bytes();
    [&[0x80, u8::from(marker) << 7][..], &sequence, &timestamp, &[0; 4], payload].concat()
}
