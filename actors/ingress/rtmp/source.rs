//! The tracks that an RTMP sender has shown so far, and the pace at which its media are taken.

use starling_protocol::livekit as lk;
use starling_rtmp::h264::display_delay_ms;
use starling_rtmp::{Media, MediaKind, Metadata, RtmpError};
use std::time::{Duration, Instant};

/// A sender that is further ahead of the clock, such as ffmpeg without `-re`, is slowed down.
const AHEAD_MS_MAX: i64 = 300;
/// A larger step of the timestamps is a new start.
const JUMP_MS_MIN: i64 = 5_000;
/// How much faster than this node's clock a sender may be, in parts per thousand. It lets a backlog drain, and covers drift.
const CATCH_UP: i64 = 50;

/// The properties of a stream on which its tracks depend.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Shape {
    pub(super) has_audio: bool,
    pub(super) has_video: bool,
    /// WebRTC shows pictures in the order of their arrival, and browsers decode only 8 bits in 4:2:0.
    pub(super) needs_transcoding: bool,
}

#[derive(Debug, Default)]
pub(super) struct Source {
    pub(super) shape: Shape,
    pub(super) metadata: Metadata,
    /// The latest configurations of audio and video.
    pub(super) configs: [Option<Media>; 2],
    /// A time at which a timestamp was due.
    anchor: Option<(Instant, u32)>,
    is_aac: bool,
    pub(super) first_ms: Option<u32>,
    /// Time since the first tag.
    pub(super) length_ms: u32,
    bytes: [u64; 2],
}

impl Source {
    /// Takes a tag. Returns the time at which it is due.
    pub(super) fn take(&mut self, media: &Media, now: Instant) -> Result<Instant, RtmpError> {
        let index = usize::from(media.kind == MediaKind::Video);
        if media.kind == MediaKind::Audio {
            self.is_aac = media.body.first().is_some_and(|first| first >> 4 == 10);
            self.shape.has_audio |= !media.is_config();
        } else if let Some(delay_ms) = display_delay_ms(&media.body)? {
            self.shape.has_video = true;
            self.shape.needs_transcoding |= delay_ms != 0;
        }
        if media.is_config() {
            // The profiles Baseline, Main and High.
            self.shape.needs_transcoding |= index == 1 && !matches!(media.body.get(6), Some(66 | 77 | 100));
            self.configs[index] = Some(media.clone());
            return Ok(now);
        }
        self.bytes[index] += media.body.len() as u64;
        self.length_ms = media.at_ms.saturating_sub(*self.first_ms.get_or_insert(media.at_ms));
        let (since, since_ms) = *self.anchor.get_or_insert((now, media.at_ms));
        let allowed_ms = now.saturating_duration_since(since).as_millis() as i64 * (1_000 + CATCH_UP) / 1_000;
        let ahead_ms = i64::from(media.at_ms.wrapping_sub(since_ms).cast_signed()) - allowed_ms;
        if ahead_ms.abs() > JUMP_MS_MIN {
            self.anchor = Some((now, media.at_ms));
            return Ok(now);
        }
        Ok(now + Duration::from_millis((ahead_ms - AHEAD_MS_MAX).max(0).unsigned_abs()))
    }

    /// Writes the formats and the average bit rates into the state of the ingress.
    pub(super) fn describe(&self, state: &mut lk::IngressState) {
        // The first seconds say little about the average.
        let length_ms = u64::from(self.length_ms) * u64::from(self.length_ms >= 3_000);
        let [audio_bps, video_bps] = self.bytes.map(|bytes| (bytes * 8_000).checked_div(length_ms).unwrap_or(0) as u32);
        let Metadata { width, height, frame_rate: framerate } = self.metadata;
        state.video = self.shape.has_video.then(|| lk::InputVideoState {
            mime_type: "video/H264".into(),
            average_bitrate: video_bps,
            width,
            height,
            framerate,
        });
        // The AudioSpecificConfig of ISO 14496-3.
        let (sample_rate, channels) = match self.configs[0].as_ref().map(|config| &config.body[..]) {
            Some([_, _, first, second, ..]) => {
                let rates =
                    [96_000, 88_200, 64_000, 48_000, 44_100, 32_000, 24_000, 22_050, 16_000, 12_000, 11_025, 8_000];
                (
                    rates.get(usize::from((first & 7) << 1 | second >> 7)).copied().unwrap_or(0),
                    u32::from(second >> 3 & 15),
                )
            }
            _ => (0, 0),
        };
        let mime_type = if self.is_aac { "audio/aac" } else { "audio/mpeg" }.into();
        state.audio = self.shape.has_audio.then_some(lk::InputAudioState {
            mime_type,
            average_bitrate: audio_bps,
            channels,
            sample_rate,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "only differences count")]
    fn a_sender_ahead_of_the_clock_waits_unless_its_timestamps_jump() {
        let (mut source, now) = (Source::default(), Instant::now());
        let mut wait = |at_ms, delay| {
            let media = Media { kind: MediaKind::Video, at_ms, body: vec![0x27, 1, 0, 0, delay] };
            ((source.take(&media, now).unwrap() - now).as_millis(), source.shape.needs_transcoding)
        };
        assert_eq!(
            [wait(7_000, 0), wait(7_300, 0), wait(7_400, 0), wait(90_000, 33)],
            [(0, false), (0, false), (100, false), (0, true)]
        );
    }
}
