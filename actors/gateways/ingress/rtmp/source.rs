//! The tracks that an RTMP sender has shown so far.

use super::timeline::Timeline;
use starling_protocol::livekit as lk;
use starling_recording::depacketize::h264_size;
use starling_rtmp::h264::{display_delay_ms, limit_display_delay, sequence_parameter_set};
use starling_rtmp::{Media, MediaKind, Metadata, RtmpError};
use std::time::{Duration, Instant};

/// Delay after each change of a format, which may start another ffmpeg.
const CHANGE_PAUSE: Duration = Duration::from_millis(50);
/// Pictures that are kept from a key frame on. B-frames show only in the pictures after it.
const FIRST_PICTURES_MAX: usize = 4;
const SIDE_MAX: u32 = 16_384;
/// The sound format of AAC in FLV.
const AAC: u8 = 10;

/// The properties of a stream on which its tracks depend.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Shape {
    pub(super) has_audio: bool,
    pub(super) has_video: bool,
    /// WebRTC shows pictures in the order of their arrival, and browsers decode only 8 bits in 4:2:0.
    pub(super) needs_transcoding: bool,
    /// Numbers of the formats of audio and video, which rise with each change of the codec or its configuration.
    pub(super) formats: [u64; 2],
}

#[derive(Debug, Default)]
pub(super) struct Source {
    pub(super) shape: Shape,
    pub(super) metadata: Metadata,
    /// The latest configurations of audio and video.
    pub(super) configs: [Option<Media>; 2],
    pub(super) timeline: Timeline,
    sound_format: Option<u8>,
    /// The latest key frame and the first pictures after it.
    first_pictures: Vec<Media>,
    bytes: [u64; 2],
}

impl Source {
    /// Takes a tag, and replaces its timestamp by its time on the timeline. Returns the moment at which it is due.
    pub(super) fn take(&mut self, media: &mut Media, now: Instant) -> Result<Instant, RtmpError> {
        let index = usize::from(media.kind == MediaKind::Video);
        let earliest = now + if self.changes_format(media, index) { CHANGE_PAUSE } else { Duration::ZERO };
        if media.is_config() {
            return Ok(earliest);
        }

        if media.kind == MediaKind::Audio {
            self.shape.has_audio = true;
        } else if let Some(delay_ms) = display_delay_ms(&media.body)? {
            self.shape.has_video = true;
            self.shape.needs_transcoding |= delay_ms != 0;
            limit_display_delay(&mut media.body);
        }

        self.bytes[index] += media.body.len() as u64;
        let due;
        (media.at_ms, due) = self.timeline.place(media.kind, media.at_ms, now);

        if media.is_key_frame() {
            self.first_pictures = vec![media.clone()];
        } else if index == 1 && (1..FIRST_PICTURES_MAX).contains(&self.first_pictures.len()) {
            self.first_pictures.push(media.clone());
        }

        Ok(due.max(earliest))
    }

    fn changes_format(&mut self, media: &Media, index: usize) -> bool {
        let sound_format = if index == 0 {
            media.body.first().map(|first| first >> 4).or(self.sound_format)
        } else {
            self.sound_format
        };

        let is_other_codec = std::mem::replace(&mut self.sound_format, sound_format) != sound_format;
        let is_other_config =
            media.is_config() && self.configs[index].as_ref().is_none_or(|known| known.body != media.body);
        if !is_other_codec && !is_other_config {
            return false;
        }

        self.configs[index] = media.is_config().then(|| media.clone());
        self.shape.formats[index] += 1;
        if index == 1 {
            // The profiles Baseline, Main and High.
            self.shape.needs_transcoding |= !matches!(media.body.get(6), Some(66 | 77 | 100));
            self.first_pictures.clear();
        }

        true
    }

    /// The pictures that a decoder needs before this one; none if its key frame is too long ago.
    pub(super) fn since_key_frame(&self, picture: &Media) -> &[Media] {
        &self.first_pictures[..self.first_pictures.iter().position(|it| it.at_ms == picture.at_ms).unwrap_or(0)]
    }

    /// The size of the pictures; 0 if it is unknown. Metadata may be missing, or describe an earlier part of the stream.
    pub(super) fn size(&self) -> (u32, u32) {
        let coded = self.configs[1].as_ref().and_then(|config| h264_size(sequence_parameter_set(&config.body)?).ok());
        coded
            .filter(|(width, height)| *width.max(height) <= SIDE_MAX)
            .unwrap_or((self.metadata.width, self.metadata.height))
    }

    /// Writes the formats and the average bit rates into the state of the ingress.
    pub(super) fn describe(&self, state: &mut lk::IngressState) {
        // The first seconds say little about the average.
        let length_ms = Some(self.timeline.length_ms()).filter(|ms| *ms >= 3_000).unwrap_or(0);
        let [audio_bps, video_bps] = self.bytes.map(|bytes| (bytes * 8_000).checked_div(length_ms).unwrap_or(0) as u32);
        let (width, height) = self.size();
        let framerate = self.metadata.frame_rate;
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

        let mime_type = if self.sound_format == Some(AAC) { "audio/aac" } else { "audio/mpeg" }.into();
        state.audio = self.shape.has_audio.then_some(lk::InputAudioState {
            mime_type,
            average_bitrate: audio_bps,
            channels,
            sample_rate,
        });
    }
}
