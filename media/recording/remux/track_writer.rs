//! Writes the media file of one track: orders its packets, assembles frames, sets their times, and fills gaps in audio with silence.

use crate::clock::TrackClock;
use crate::codec::Codec;
use crate::depacketize::{Depacketizer, Frame, audio_us, video_parameters};
use crate::frame_index::FrameIndex;
use crate::manifest::{RotationChange, Span};
use crate::matroska::{Muxer, Patch};
use crate::reorder_buffer::{BufferOutput, ReorderBuffer};
use crate::rotation::Rotation;
use crate::rtp::{RtpPacket, Unwrapper};

/// An Opus packet with 20 ms of silence. Gaps are filled with it because some players skip them, so that later audio comes too early.
const SILENCE: [u8; 3] = [0xf8, 0xff, 0xfe];
const SILENCE_US: i64 = 20_000;
/// Longest wait for a missing packet.
const REORDER_US: i64 = 2_000_000;
/// Duration of the last video frame of a track.
const LAST_FRAME_US: i64 = 33_000;

/// Time without frames at the end of a track from which its last picture stays, or silence follows. A shorter one is the usual
/// distance between the last frame and the notice of the end.
pub(super) const STILL_US_MIN: i64 = 1_000_000;
/// A shorter rotation is replaced by the next one, which bounds their number.
const ROTATION_US_MIN: i64 = 500_000;

/// Writes the media file of one track.
#[derive(Clone, Debug)]
pub(crate) struct TrackWriter {
    codec: Codec,
    clock: TrackClock,
    unwrapper: Unwrapper,
    reorder_buffer: ReorderBuffer,
    depacketizer: Depacketizer,
    /// Complete frames that have not been written.
    frames: Vec<Frame>,
    /// Whether frames are dropped until the next key frame, because they cannot be decoded.
    awaits_key: bool,
    newest_us: i64,
    until_us: i64,
    /// The rotation of the latest packets.
    rotation: Rotation,
    is_for_players: bool,
    file: Option<TrackFile>,
    lost_packets: u64,
}

#[derive(Clone, Debug)]
struct TrackFile {
    muxer: Muxer,
    start_us: i64,
    /// Start of the last frame, and end of all frames so far, both since the start of the file.
    last_ms: i64,
    end_us: i64,
    rotations: Vec<RotationChange>,
    frames: FrameIndex,
}

/// The last bytes of a track's file, and values for the manifest.
#[derive(Debug)]
pub(crate) struct FinishedTrack {
    pub(crate) rest: Vec<u8>,
    pub(crate) patches: Vec<Patch>,
    pub(crate) span: Span,
    pub(crate) lost_packets: u64,
    pub(crate) rotations: Vec<RotationChange>,
    pub(crate) still_from_us: Option<i64>,
    pub(crate) frames: FrameIndex,
}

impl TrackWriter {
    pub(crate) fn new(codec: Codec, clock: TrackClock) -> Self {
        Self {
            codec,
            clock,
            unwrapper: Unwrapper::new(codec.clock_rate()),
            reorder_buffer: ReorderBuffer::new(REORDER_US),
            depacketizer: Depacketizer::new(codec),
            frames: Vec::new(),
            awaits_key: codec.is_video(),
            newest_us: i64::MIN,
            until_us: i64::MAX,
            rotation: Rotation::None,
            is_for_players: false,
            file: None,
            lost_packets: 0,
        }
    }

    /// Leaves out the frames from this time on.
    pub(crate) fn until(self, until_us: i64) -> Self {
        Self { until_us, ..self }
    }

    /// Puts the first rotation into the header. The inputs of a composition have none, or ffmpeg would copy it to the composed video.
    pub(crate) fn for_players(self) -> Self {
        Self { is_for_players: true, ..self }
    }

    /// Uses a clock that is based on more of the log for the following frames.
    pub(crate) fn set_clock(&mut self, clock: TrackClock) {
        self.clock = clock;
    }

    /// Continues the file of another writer.
    pub(crate) fn after(self, mut before: Self) -> Self {
        before.reorder_buffer.finish();
        before.advance();
        Self { file: before.file, lost_packets: before.lost_packets, ..self }
    }

    /// Adds a packet. The packets and their order must be the same as in [`super::scan::LogScan`], so that timestamps extend alike.
    pub(crate) fn packet(&mut self, packet: &RtpPacket<'_>, arrival_us: i64) {
        let (sequence, timestamp) = self.unwrapper.packet(packet, arrival_us);
        self.newest_us = self.newest_us.max(arrival_us);
        self.reorder_buffer.packet(sequence, timestamp, packet, arrival_us);
        self.advance();
    }

    /// Bytes to append to the file.
    pub(crate) fn take(&mut self) -> Vec<u8> {
        self.file.as_mut().map(|file| file.muxer.take()).unwrap_or_default()
    }

    /// Ends the file of a track that was published until `ended_us`; `None` when no frame is decodable.
    pub(crate) fn finish(mut self, ended_us: i64) -> Option<FinishedTrack> {
        self.reorder_buffer.finish();
        self.advance();
        let mut file = self.file?;

        let length_us = ended_us - file.start_us;
        let mut still_from_us = None;
        if length_us - file.end_us >= STILL_US_MIN && self.codec.is_video() {
            still_from_us = Some(file.start_us + file.last_ms * 1000);
            file.end_us = length_us;
            file.muxer.hold_last_frame(length_us / 1000);
        } else if length_us - file.end_us >= STILL_US_MIN {
            file.append_silence(self.codec, length_us);
        }

        let (rest, patches) = file.muxer.finish(file.end_us / 1000);
        let span = Span { from_us: file.start_us, to_us: file.start_us + file.end_us };
        let lost_packets = self.lost_packets;
        Some(FinishedTrack {
            rest,
            patches,
            span,
            lost_packets,
            rotations: file.rotations,
            still_from_us,
            frames: file.frames,
        })
    }

    fn advance(&mut self) {
        while let Some(next) = self.reorder_buffer.pop() {
            match next {
                BufferOutput::Missing(count) => {
                    self.lost_packets += count;
                    self.depacketizer.lost();
                    self.awaits_key = self.codec.is_video();
                }
                // A padding-only packet belongs to no frame.
                BufferOutput::Packet(packet) if packet.payload.is_empty() => {}
                BufferOutput::Packet(packet) => {
                    self.rotation = packet.rotation.unwrap_or(self.rotation);
                    let frames = &mut self.frames;
                    let result = self.depacketizer.packet(packet.timestamp, packet.marker, &packet.payload, frames);
                    self.awaits_key |= result.is_err() && self.codec.is_video();
                }
            }

            for frame in std::mem::take(&mut self.frames) {
                self.write(&frame);
            }
        }
    }

    fn write(&mut self, frame: &Frame) {
        if self.awaits_key && !frame.key {
            return;
        }

        // A frame cannot be captured after it arrived, whatever its timestamp says.
        let at_us = self.clock.at(frame.timestamp).min(self.newest_us);
        if at_us >= self.until_us {
            return;
        }

        let is_key_picture = frame.key && self.codec.is_video();
        let parameters = is_key_picture.then(|| video_parameters(self.codec, &frame.data).ok()).flatten();
        if self.file.is_none() {
            if self.codec.is_video() && parameters.is_none() {
                return;
            }

            let rotation = if self.is_for_players { self.rotation } else { Rotation::None };
            let muxer = Muxer::rotated(self.codec, parameters.as_ref(), rotation);
            self.file = Some(TrackFile {
                muxer,
                start_us: at_us,
                last_ms: 0,
                end_us: 0,
                rotations: Vec::new(),
                frames: FrameIndex::default(),
            });
        }

        self.awaits_key = false;
        let Some(file) = &mut self.file else { return };
        let from_start_us = (at_us - file.start_us).max(0);
        if self.codec.is_video() {
            file.rotate(file.start_us + from_start_us, self.rotation);
            file.append(from_start_us, from_start_us + LAST_FRAME_US, frame);
            let size = parameters.map(|parameters| (parameters.width, parameters.height));
            file.frames.add(file.start_us + file.last_ms * 1000, size);
        } else {
            file.append_silence(self.codec, from_start_us);
            file.append(from_start_us, from_start_us + audio_us(self.codec, &frame.data), frame);
        }
    }
}

impl TrackFile {
    fn append(&mut self, from_us: i64, to_us: i64, frame: &Frame) {
        self.last_ms = self.last_ms.max((from_us + 500) / 1000);
        self.muxer.frame(self.last_ms, frame.key, &frame.data);
        self.end_us = self.end_us.max(to_us);
    }

    fn rotate(&mut self, from_us: i64, rotation: Rotation) {
        if rotation == self.rotations.last().map_or(Rotation::None, |last| last.rotation) {
            return;
        }

        // The first entry stays, because a header may have its rotation.
        match &mut self.rotations[..] {
            [_, .., last] if from_us - last.from_us < ROTATION_US_MIN => last.rotation = rotation,
            _ => self.rotations.push(RotationChange { from_us, rotation }),
        }
    }

    /// Appends silence up to the next packet, rounded to 20 ms.
    fn append_silence(&mut self, codec: Codec, until_us: i64) {
        let data: &[u8] = match codec {
            Codec::Pcmu => &[0xff; 160],
            Codec::Pcma => &[0xd5; 160],
            _ => &SILENCE,
        };
        while until_us - self.end_us > SILENCE_US / 2 {
            let silence = Frame { timestamp: 0, key: true, data: data.to_vec() };
            self.append(self.end_us, self.end_us + SILENCE_US, &silence);
        }
    }
}
