//! Translation of LiveKit's encoding options.

use crate::recording::plan_error::PlanError;
use starling_protocol::livekit as lk;
use starling_recording::compose::{AudioMixing, Canvas, Encoding};

/// Limits of bit rates in kbit/s, within which the encoders work.
const VIDEO_KBPS: (i32, i32) = (50, 100_000);
const AUDIO_KBPS: (i32, i32) = (16, 512);
/// Sampling rates that AAC has.
const AUDIO_HZ: [i32; 8] = [8_000, 16_000, 22_050, 24_000, 32_000, 44_100, 48_000, 96_000];
/// Values of LiveKit for bits per pixel; 0 is its default. Videos have 24, which serves the smaller ones as well.
const DEPTHS: [i32; 4] = [0, 8, 16, 24];
/// Longest time between two key frames, seconds.
const KEY_FRAME_INTERVAL_MAX: f64 = 60.0;

/// Size and encoding of a video.
#[derive(Clone, Copy)]
pub(super) struct Format {
    pub canvas: Canvas,
    pub encoding: Encoding,
    pub audio_codec: lk::AudioCodec,
    /// The first option that cannot be served.
    pub refused: Option<&'static str>,
}

/// Size and encoding according to a preset.
pub(super) fn of_preset(preset: i32) -> Result<Format, PlanError> {
    use lk::EncodingOptionsPreset as Preset;

    let (size, is_60_fps) = match Preset::try_from(preset).unwrap_or_default() {
        Preset::H264720p30 => ("1280x720", false),
        Preset::H264720p60 => ("1280x720", true),
        Preset::H2641080p30 => ("1920x1080", false),
        Preset::H2641080p60 => ("1920x1080", true),
        Preset::PortraitH264720p30 => ("720x1280", false),
        Preset::PortraitH264720p60 => ("720x1280", true),
        Preset::PortraitH2641080p30 => ("1080x1920", false),
        Preset::PortraitH2641080p60 => ("1080x1920", true),
        Preset::Passthrough => return Err(PlanError::Conflict("PASSTHROUGH needs StartEgress with the source media")),
    };
    let encoding = Encoding { is_60_fps, ..Encoding::default() };

    Ok(Format { canvas: size.parse()?, encoding, audio_codec: lk::AudioCodec::DefaultAc, refused: None })
}

/// Size and encoding according to advanced options. Without a size it is 1280x720.
#[expect(deprecated, reason = "options that have no effect are refused")]
pub(super) fn of_options(options: &lk::EncodingOptions) -> Result<Format, PlanError> {
    let has_size = options.width > 0 || options.height > 0;
    let canvas = if has_size { format!("{}x{}", options.width, options.height).parse()? } else { Canvas::DEFAULT };
    let (profile, refused_video) = match options.video_codec() {
        lk::VideoCodec::DefaultVc => (None, None),
        lk::VideoCodec::H264Baseline => (Some("baseline"), None),
        lk::VideoCodec::H264Main => (Some("main"), None),
        lk::VideoCodec::H264High => (Some("high"), None),
        lk::VideoCodec::Vp8 => (None, Some("the video codec VP8")),
    };

    let kbps = |rate: i32, (min, max): (i32, i32)| (rate > 0).then(|| rate.clamp(min, max).unsigned_abs());
    let encoding = Encoding {
        is_60_fps: options.framerate > 30,
        profile,
        video_kbps_max: kbps(options.video_bitrate, VIDEO_KBPS),
        key_frame_ms: key_frame_ms(options.key_frame_interval),
        audio_kbps: kbps(options.audio_bitrate, AUDIO_KBPS),
        audio_hz: AUDIO_HZ.contains(&options.audio_frequency).then(|| options.audio_frequency.unsigned_abs()),
    };

    let refused = [
        (encoding.audio_hz.is_none() && options.audio_frequency != 0, "this audio_frequency"),
        (!DEPTHS.contains(&options.depth), "this depth"),
        (options.audio_quality != 0, "audio_quality"),
        (options.video_quality != 0, "video_quality"),
    ];
    let refused = refused.into_iter().find_map(|(is_refused, option)| is_refused.then_some(option));

    Ok(Format { canvas, encoding, audio_codec: options.audio_codec(), refused: refused_video.or(refused) })
}

/// Milliseconds between key frames, from seconds; `None` for 0 and for what is no time.
fn key_frame_ms(seconds: f64) -> Option<u32> {
    let ms = seconds.min(KEY_FRAME_INTERVAL_MAX) * 1_000.0;
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "between 1 and 60,000")]
    (ms >= 1.0).then_some(ms as u32)
}

pub(super) fn audio_mixing(mixing: lk::AudioMixing) -> AudioMixing {
    match mixing {
        lk::AudioMixing::DefaultMixing => AudioMixing::Both,
        lk::AudioMixing::DualChannelAgent => AudioMixing::AgentsLeft,
        lk::AudioMixing::DualChannelAlternate => AudioMixing::Alternate,
    }
}
