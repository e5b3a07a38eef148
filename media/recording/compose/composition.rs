//! Settings of a composed file.

use crate::layout::{Canvas, Layout};

/// Subfolder of a recording's folder for composed files.
pub const OUTPUTS_FOLDER: &str = "out";

/// How a recording is composed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Composition {
    /// Layout at the start.
    pub layout: Layout,
    /// Size of the video.
    pub canvas: Canvas,
    /// Whether pictures have their participant's name, and participants whose camera is off have a plate with their initials.
    pub has_names: bool,
    /// Encoding of video and audio.
    pub encoding: Encoding,
    /// Distribution of the participants' audio over the two channels.
    pub audio_mixing: AudioMixing,
    /// Type of the file. Only MP4 can have a layout with pictures.
    pub file_type: FileType,
}

/// Type of a composed file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileType {
    /// H.264 and AAC in MP4.
    Mp4,
    /// Opus in Ogg.
    Ogg,
    /// MP3.
    Mp3,
}

impl FileType {
    /// The ending of its files, which is also ffmpeg's name of the format.
    #[must_use]
    pub const fn ending(self) -> &'static str {
        match self {
            Self::Mp4 => "mp4",
            Self::Ogg => "ogg",
            Self::Mp3 => "mp3",
        }
    }
}

/// Encoding of video and audio.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Encoding {
    /// Whether the video has 60 pictures per second instead of 30.
    pub is_60_fps: bool,
    /// H.264 profile, as x264 names it; `None`: chosen by the encoder.
    pub profile: Option<&'static str>,
    /// Highest bit rate of the video in kbit/s; `None`: as the quality requires.
    pub video_kbps_max: Option<u32>,
    /// Longest time between two key frames in milliseconds; `None`: 2,000.
    pub key_frame_ms: Option<u32>,
    /// Bit rate of the audio in kbit/s; `None`: 128.
    pub audio_kbps: Option<u32>,
    /// Samples per second of the audio; `None`: 48,000.
    pub audio_hz: Option<u32>,
}

/// Distribution of the participants' audio over the two channels.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum AudioMixing {
    /// Everybody is on both channels.
    #[default]
    Both,
    /// Agents are on the left channel, all others on the right one.
    AgentsLeft,
    /// Participants are on the left and the right channel in turn, in the order of their first audio.
    Alternate,
    /// Each track is on the channel of the first route that matches it, or else on both.
    Routes(Vec<(AudioSource, Channel)>),
}

/// The audio tracks that a route applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AudioSource {
    /// The track with this sid.
    Track(String),
    /// Those of the participant with this identity.
    Identity(String),
    /// Those of all participants with this number of LiveKit's `ParticipantInfo.Kind`.
    Kind(i32),
}

impl AudioSource {
    /// Whether it includes a track, whose publisher has this identity and kind.
    #[must_use]
    pub fn includes(&self, track: &str, identity: &str, kind: i32) -> bool {
        match self {
            Self::Track(wanted) => wanted == track,
            Self::Identity(wanted) => wanted == identity,
            Self::Kind(wanted) => *wanted == kind,
        }
    }
}

/// Channels of the mix on which a track is heard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Channel {
    /// Left and right.
    Both,
    /// Only left.
    Left,
    /// Only right.
    Right,
}

impl Composition {
    /// A composition with default settings.
    #[must_use]
    pub const fn new(layout: Layout, canvas: Canvas) -> Self {
        let encoding = Encoding {
            is_60_fps: false,
            profile: None,
            video_kbps_max: None,
            key_frame_ms: None,
            audio_kbps: None,
            audio_hz: None,
        };
        Self { layout, canvas, has_names: true, encoding, audio_mixing: AudioMixing::Both, file_type: FileType::Mp4 }
    }
}

impl Encoding {
    /// Pictures per second.
    #[must_use]
    pub const fn frame_rate(&self) -> u32 {
        if self.is_60_fps { 60 } else { 30 }
    }
}
