//! The composer's side of one decoder: what goes into it, and the time of what comes out.

use crate::picture::Fitting;
use starling_recording::Codec;
use starling_recording::depacketize::{Frame, audio_us};
use starling_recording::matroska::pipe::{FIRST_TRACK, frame_header};
use std::collections::VecDeque;

/// Frames that a decoder may owe. One that is further behind is replaced.
const PENDING_MAX: usize = 150;
/// Distance of two pictures on a decoder's timeline, which is wide enough for any time base of ffmpeg.
const PICTURE_US: i64 = 1_000_000;

/// A decoder's timeline has no gaps, so that ffmpeg neither fills nor drops anything.
#[derive(Debug)]
pub(crate) struct Decoding {
    /// Sid of the track.
    pub(crate) track: String,
    pub(crate) codec: Codec,
    /// `None` for audio.
    pub(crate) fitting: Option<Fitting>,
    next_us: i64,
    /// Time of each frame on the decoder's timeline, and in the stream.
    pending: VecDeque<(i64, i64)>,
}

impl Decoding {
    pub(crate) const fn new(track: String, codec: Codec, fitting: Option<Fitting>) -> Self {
        Self { track, codec, fitting, next_us: 0, pending: VecDeque::new() }
    }

    pub(crate) fn is_stuck(&self) -> bool {
        self.pending.len() >= PENDING_MAX
    }

    /// The bytes for a frame that is due in the stream at `due_us`.
    pub(crate) fn encode(&mut self, frame: &Frame, due_us: i64) -> Vec<u8> {
        let mut bytes = frame_header(FIRST_TRACK, self.next_us.unsigned_abs() / 1_000, frame.key, frame.data.len());
        bytes.extend_from_slice(&frame.data);
        self.pending.push_back((self.next_us, due_us));
        self.next_us += if self.codec.is_video() { PICTURE_US } else { audio_us(self.codec, &frame.data).max(2_500) };
        bytes
    }

    /// Time in the stream of a decoded frame. A damaged frame yields nothing, so earlier ones are forgotten.
    pub(crate) fn due_us(&mut self, decoded_us: i64) -> Option<i64> {
        // Matroska rounds to milliseconds.
        let is_reached = |(at_us, _): &(i64, i64)| *at_us <= decoded_us + 1_000;
        std::iter::from_fn(
            || if self.pending.front().is_some_and(is_reached) { self.pending.pop_front() } else { None },
        )
        .last()
        .map(|(_, due_us)| due_us)
    }
}
