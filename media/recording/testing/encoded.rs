//! Encodes test media with ffmpeg.

use super::TemporaryFolder;
use crate::codec::Codec;
use std::process::Command;

/// A frame in the form that `Depacketizer` returns.
#[derive(Clone, Debug)]
pub(crate) struct Encoded {
    /// Capture time since the start of the source.
    pub(crate) at_us: i64,
    pub(crate) is_key: bool,
    pub(crate) data: Vec<u8>,
}

/// The ffmpeg that encodes test media and measures results. The release check names one, because it puts other versions
/// on the path for the compositions.
fn reference_ffmpeg() -> Command {
    Command::new(std::env::var_os("STARLING_REFERENCE_FFMPEG").unwrap_or_else(|| "ffmpeg".into()))
}

/// Runs ffmpeg with space-separated arguments and returns its standard output. Any warning fails the test.
pub(crate) fn ffmpeg(arguments: &str) -> Vec<u8> {
    let output = reference_ffmpeg().args(["-nostdin", "-v", "error"]).args(arguments.split(' ')).output().unwrap();
    let log = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && log.is_empty(), "ffmpeg {arguments}: {log}");
    output.stdout
}

/// Encodes a `lavfi` source of ffmpeg; video has 30 frames per second.
pub(crate) fn encode(codec: Codec, source: &str) -> Vec<Encoded> {
    let (encoder, format) = match codec {
        Codec::Opus | Codec::Red => ("libopus -b:a 24k -frame_duration 20", "ogg"),
        Codec::Vp8 => ("libvpx -deadline realtime -cpu-used 8 -auto-alt-ref 0 -g 45 -threads 1", "ivf"),
        Codec::Vp9 => ("libvpx-vp9 -deadline realtime -cpu-used 8 -lag-in-frames 0 -g 45 -threads 1", "ivf"),
        Codec::H264 => ("libx264 -preset ultrafast -tune zerolatency -pix_fmt yuv420p -g 45 -threads 1", "h264"),
        Codec::H265 => ("libx265 -tune zerolatency -pix_fmt yuv420p -x265-params log-level=0", "hevc"),
        Codec::Pcmu => ("pcm_mulaw -ar 8000", "mulaw"),
        Codec::Pcma => ("pcm_alaw -ar 8000", "alaw"),
        Codec::Av1 => ("libaom-av1 -usage realtime -cpu-used 8 -lag-in-frames 0 -g 45 -threads 1", "ivf"),
    };

    let folder = TemporaryFolder::new();
    let path = folder.path().join("encoded");
    let kind = if codec.is_video() { "v" } else { "a" };

    // Standard error is not checked: encoders print messages at this log level too.
    let status = reference_ffmpeg()
        .args(["-nostdin", "-v", "error", "-f", "lavfi", "-i", source, &format!("-c:{kind}")])
        .args(encoder.split(' '))
        .args(["-f", format])
        .arg(&path)
        .status();
    assert!(status.unwrap().success(), "ffmpeg cannot encode {source}");

    let bytes = std::fs::read(path).unwrap();
    match codec {
        Codec::Opus | Codec::Red => ogg(&bytes),
        Codec::H264 | Codec::H265 => annex_b(codec, &bytes),
        Codec::Pcmu | Codec::Pcma => (0..)
            .zip(bytes.chunks(160))
            .map(|(index, data)| Encoded { at_us: index * 20_000, is_key: true, data: data.into() })
            .collect(),
        Codec::Vp8 | Codec::Vp9 | Codec::Av1 => ivf(codec, &bytes),
    }
}

fn ivf(codec: Codec, bytes: &[u8]) -> Vec<Encoded> {
    let mut rest = &bytes[32..];
    let mut frames = Vec::new();
    while let Some((header, after)) = rest.split_first_chunk::<12>() {
        let (data, after) = after.split_at(u32::from_le_bytes(*header.first_chunk().unwrap()) as usize);
        let is_key = match codec {
            Codec::Vp8 => data[0] & 1 == 0,
            Codec::Vp9 => data[0] & 4 == 0,
            // A temporal delimiter of two bytes precedes the first OBU; type 1 is a sequence header.
            _ => data[2] >> 3 == 1,
        };

        let data = if codec == Codec::Av1 { &data[2..] } else { data };
        frames.push(Encoded { at_us: frames.len() as i64 * 1_000_000 / 30, is_key, data: data.to_vec() });
        rest = after;
    }

    frames
}

/// Splits an Annex B stream into frames; the encoder writes one slice per frame.
fn annex_b(codec: Codec, bytes: &[u8]) -> Vec<Encoded> {
    let starts: Vec<usize> = (3..bytes.len()).filter(|&at| bytes[at - 3..at] == [0, 0, 1]).collect();
    let ends = starts.iter().skip(1).map(|next| next - 3).chain([bytes.len()]);
    let mut frames = Vec::new();
    let mut data = Vec::new();
    for (&start, end) in starts.iter().zip(ends) {
        let mut unit = &bytes[start..end];
        while let Some(shorter) = unit.strip_suffix(&[0]) {
            unit = shorter;
        }

        data.extend((unit.len() as u32).to_be_bytes());
        data.extend(unit);
        let (is_picture, is_key) = if codec == Codec::H264 {
            (matches!(unit[0] & 31, 1 | 5), unit[0] & 31 == 5)
        } else {
            (unit[0] >> 1 < 32, unit[0] >> 1 >= 16)
        };

        if is_picture {
            let at_us = frames.len() as i64 * 1_000_000 / 30;
            frames.push(Encoded { at_us, is_key, data: std::mem::take(&mut data) });
        }
    }

    frames
}

fn ogg(bytes: &[u8]) -> Vec<Encoded> {
    let mut rest = bytes;
    let mut packets = Vec::new();
    let mut packet = Vec::new();
    while !rest.is_empty() {
        let (sizes, mut data) = rest[27..].split_at(usize::from(rest[26]));
        for &size in sizes {
            let (part, after) = data.split_at(usize::from(size));
            packet.extend(part);
            data = after;
            if size < 255 {
                packets.push(std::mem::take(&mut packet));
            }
        }

        rest = data;
    }

    // The first two packets are headers.
    let audio = packets.into_iter().skip(2).enumerate();
    audio.map(|(index, data)| Encoded { at_us: index as i64 * 20_000, is_key: true, data }).collect()
}
