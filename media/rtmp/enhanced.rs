//! The tags of Enhanced RTMP v2, in which a stream has several tracks of each kind and names its codecs by a FourCC.
//!
//! Only the track with the lowest id is kept. The others are alternatives, such as OBS's sound for a recording, or smaller pictures.

use crate::{MediaKind, RtmpError, take, take_number};

const TRUNCATED: RtmpError = RtmpError::Malformed("a tag of enhanced RTMP is cut off");
/// The sound format that stands for an extended header.
const EXTENDED_AUDIO: u8 = 9;
/// The bit of a video tag that stands for an extended header.
const EXTENDED_VIDEO: u8 = 0x80;
/// The frame type of a video tag without a picture.
const COMMAND_FRAME: u8 = 5;

// Types of packets.
const SEQUENCE_START: u8 = 0;
const CODED_FRAMES: u8 = 1;
/// A picture without a composition time.
const CODED_FRAMES_X: u8 = 3;
const AUDIO_MULTITRACK: u8 = 5;
const VIDEO_MULTITRACK: u8 = 6;
const MOD_EX: u8 = 7;

// Types of multitrack packets.
const ONE_TRACK: u8 = 0;
const MANY_CODECS: u8 = 2;

/// One track's part of a tag.
struct Packet<'a> {
    track: u8,
    packet_type: u8,
    codec: &'a [u8],
    payload: &'a [u8],
}

/// Reduces the tags of a stream to one track of each kind.
#[derive(Debug, Default)]
pub(crate) struct TrackFilter {
    /// The lowest ids of audio and video so far.
    kept: [Option<u8>; 2],
}

impl TrackFilter {
    /// The body of a tag with only the kept track; `None` if it has nothing for a decoder of that track.
    pub(crate) fn filter(&mut self, kind: MediaKind, body: Vec<u8>) -> Result<Option<Vec<u8>>, RtmpError> {
        let Some((&first, rest)) = body.split_first() else { return Ok(None) };
        let kept = &mut self.kept[usize::from(kind == MediaKind::Video)];
        let (is_extended, multitrack) = match kind {
            MediaKind::Audio => (first >> 4 == EXTENDED_AUDIO, AUDIO_MULTITRACK),
            MediaKind::Video => (first & EXTENDED_VIDEO != 0, VIDEO_MULTITRACK),
        };
        if !is_extended {
            *kept = Some(0);
            return Ok(Some(body));
        }
        if kind == MediaKind::Video && frame_type(first) == COMMAND_FRAME {
            return Ok(None);
        }

        let packet = lowest_track(first & 15, multitrack, rest).ok_or(TRUNCATED)?;
        if kept.is_some_and(|kept| kept < packet.track) {
            return Ok(None);
        }
        *kept = Some(packet.track);

        Ok(header(first, &packet).map(|header| [&header, packet.payload].concat()))
    }
}

const fn frame_type(first: u8) -> u8 {
    first >> 4 & 7
}

/// Reads a tag after its first byte.
fn lowest_track(mut packet_type: u8, multitrack: u8, mut rest: &[u8]) -> Option<Packet<'_>> {
    // The only modifier refines the timestamp by nanoseconds.
    while packet_type == MOD_EX {
        let length = match take_number(&mut rest, 1)? {
            0xff => take_number(&mut rest, 2)?,
            short => short,
        };
        take(&mut rest, length as usize + 1)?;
        packet_type = take(&mut rest, 1)?[0] & 15;
    }

    if packet_type != multitrack {
        let codec = take(&mut rest, 4)?;
        return Some(Packet { track: 0, packet_type, codec, payload: rest });
    }

    let types = take(&mut rest, 1)?[0];
    let layout = types >> 4;
    let common_codec = if layout == MANY_CODECS { None } else { Some(take(&mut rest, 4)?) };
    let mut lowest: Option<Packet<'_>> = None;
    while !rest.is_empty() {
        let codec = common_codec.or_else(|| take(&mut rest, 4))?;
        let track = take(&mut rest, 1)?[0];
        let length = if layout == ONE_TRACK { rest.len() } else { take_number(&mut rest, 3)? as usize };
        let payload = take(&mut rest, length)?;
        if lowest.as_ref().is_none_or(|lowest| track < lowest.track) {
            lowest = Some(Packet { track, packet_type: types & 15, codec, payload });
        }
    }

    lowest
}

/// The header of plain FLV for the codecs that have one, because ffmpeg before version 8 reads no other.
fn header(first: u8, packet: &Packet<'_>) -> Option<Vec<u8>> {
    let h264 = frame_type(first) << 4 | 7;
    match (packet.codec, packet.packet_type) {
        (b"mp4a", SEQUENCE_START | CODED_FRAMES) => Some(vec![0xaf, packet.packet_type]),
        (b".mp3", CODED_FRAMES) => Some(vec![0x2f]),
        (b"avc1", SEQUENCE_START) => Some(vec![0x17, 0, 0, 0, 0]),
        (b"avc1", CODED_FRAMES) => Some(vec![h264, 1]),
        (b"avc1", CODED_FRAMES_X) => Some(vec![h264, 1, 0, 0, 0]),
        (b"mp4a" | b".mp3" | b"avc1", _) => None,
        (codec, packet_type) => Some([&[first & 0xf0 | packet_type], codec].concat()),
    }
}
