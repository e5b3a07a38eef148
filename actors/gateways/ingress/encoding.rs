//! The tracks of an ingress and their encodings, from LiveKit's options.

use crate::error::{IngressError, invalid};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::TrackSource;

/// LiveKit's presets in the order of their numbers: height, pictures per second, layers, kbit/s of the highest layer.
const PRESETS: [(u32, u32, u32, u32); 10] = [
    (720, 30, 3, 1_900),
    (1_080, 30, 3, 3_500),
    (540, 25, 2, 1_000),
    (720, 30, 1, 1_900),
    (1_080, 30, 1, 3_500),
    (720, 30, 3, 2_500),
    (1_080, 30, 3, 4_500),
    (540, 25, 2, 1_300),
    (720, 30, 1, 2_500),
    (1_080, 30, 1, 4_500),
];
const SIDE_MAX: u32 = 3_840;
const BITRATE_MAX: u32 = 50_000_000;
/// CPU for decoding, and for encoding 1280x720 with 30 pictures per second, in thousandths of a core.
const DECODING_MILLICORES: u32 = 150;
const ENCODING_MILLICORES: u64 = 300;

/// One simulcast layer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Layer {
    pub(crate) width: u32,
    pub(crate) height: u32,
    pub(crate) bitrate: u32,
}

impl Layer {
    /// Without a bit rate, it gets that of LiveKit's presets for its size.
    fn new(width: u32, height: u32, bitrate: u32) -> Self {
        let usual = 3.5e6 * (f64::from(width) * f64::from(height) / (1920.0 * 1080.0)).powf(0.75);
        Self { width, height, bitrate: if bitrate > 0 { bitrate } else { usual as u32 }.max(50_000) }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct VideoEncoding {
    pub(crate) frame_rate: f64,
    /// From the lowest.
    pub(crate) layers: Vec<Layer>,
}

impl VideoEncoding {
    /// One layer like the source, up to 1080p60.
    pub(crate) fn like_source(frame_rate: f64) -> Self {
        Self {
            frame_rate: if frame_rate > 0.0 { frame_rate.min(60.0) } else { 30.0 },
            layers: vec![Layer::new(1_920, 1_080, 0)],
        }
    }

    /// The layers in the shape of a source, and none larger than it.
    pub(crate) fn fitted(mut self, (width, height): (u32, u32)) -> Self {
        let Some(&top) = self.layers.last() else { return self };
        if width == 0 || height == 0 {
            return self;
        }

        let ratio = |part: u32, whole: u32| f64::from(part) / f64::from(whole);
        let fit = |it: Layer| {
            ratio(it.width.max(it.height), width.max(height)).min(ratio(it.width.min(it.height), width.min(height)))
        };
        let enlargement = fit(top).max(1.0);

        for layer in &mut self.layers {
            let side = |pixels: u32| ((f64::from(pixels) * fit(*layer) / enlargement / 2.0).round() as u32).max(8) * 2;
            *layer = Layer::new(side(width), side(height), (f64::from(layer.bitrate) / enlargement.powf(1.5)) as u32);
        }
        self
    }

    pub(crate) fn millicores(&self) -> u32 {
        let pixels: u64 = self.layers.iter().map(|layer| u64::from(layer.width * layer.height)).sum();
        DECODING_MILLICORES + (ENCODING_MILLICORES * pixels * self.frame_rate as u64 / (1280 * 720 * 30)) as u32
    }
}

/// The encoding that the options request; `None` leaves the video as it is, if that is possible.
pub(crate) fn video(options: Option<&lk::IngressVideoOptions>) -> Result<Option<VideoEncoding>, IngressError> {
    use lk::ingress_video_options::EncodingOptions;

    if options.is_some_and(|it| ![0, TrackSource::Camera as i32, TrackSource::ScreenShare as i32].contains(&it.source))
    {
        return Err(invalid("video.source must be CAMERA or SCREEN_SHARE"));
    }

    let options = match options.and_then(|options| options.encoding_options.as_ref()) {
        None => return Ok(None),
        Some(EncodingOptions::Options(options)) => options,
        Some(EncodingOptions::Preset(preset)) => {
            let preset = usize::try_from(*preset).ok().and_then(|preset| PRESETS.get(preset));
            let &(height, rate, count, kbps) = preset.ok_or_else(|| invalid("video.preset is unknown"))?;
            let layer = |step: u32| {
                let bitrate = f64::from(kbps) * 1_000.0 / 8_f64.sqrt().powf(step.into());
                Layer::new((height * 16 / 9) >> step, height >> step, bitrate as u32)
            };
            return Ok(Some(VideoEncoding { frame_rate: rate.into(), layers: (0..count).rev().map(layer).collect() }));
        }
    };
    if ![0, lk::VideoCodec::H264Baseline as i32].contains(&options.video_codec) {
        return Err(invalid("a video_codec other than H264_BASELINE is not supported"));
    }
    if options.frame_rate != 0.0 && !(1.0..=60.0).contains(&options.frame_rate) {
        return Err(invalid("video frame_rate must be from 1 to 60"));
    }

    let is_valid = |it: &lk::VideoLayer| {
        [it.width, it.height].iter().all(|side| (16..=SIDE_MAX).contains(side)) && it.bitrate <= BITRATE_MAX
    };
    if options.layers.len() > 3 || !options.layers.iter().all(is_valid) {
        return Err(invalid(format!(
            "a video has at most 3 layers, with sides of 16 to {SIDE_MAX} pixels and at most {BITRATE_MAX} bit/s"
        )));
    }

    let mut encoding = VideoEncoding::like_source(options.frame_rate);
    if !options.layers.is_empty() {
        encoding.layers = options.layers.iter().map(|it| Layer::new(it.width, it.height, it.bitrate)).collect();
        encoding.layers.sort_by_key(|layer| layer.width * layer.height);
    }
    Ok(Some(encoding))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AudioEncoding {
    pub(crate) channels: u32,
    /// Size of a packet of 20 ms.
    pub(crate) packet_bytes: u32,
}

pub(crate) fn audio(options: Option<&lk::IngressAudioOptions>) -> Result<AudioEncoding, IngressError> {
    use lk::ingress_audio_options::EncodingOptions;

    if options.is_some_and(|it| {
        ![0, TrackSource::Microphone as i32, TrackSource::ScreenShareAudio as i32].contains(&it.source)
    }) {
        return Err(invalid("audio.source must be MICROPHONE or SCREEN_SHARE_AUDIO"));
    }

    let (channels, bitrate) = match options.and_then(|options| options.encoding_options.as_ref()) {
        None | Some(EncodingOptions::Preset(0)) => (2, 0),
        Some(EncodingOptions::Preset(1)) => (1, 0),
        Some(EncodingOptions::Preset(_)) => return Err(invalid("audio.preset is unknown")),
        Some(EncodingOptions::Options(it)) if ![0, lk::AudioCodec::Opus as i32].contains(&it.audio_codec) => {
            return Err(invalid("an audio_codec other than OPUS is not supported"));
        }
        Some(EncodingOptions::Options(it)) => (if it.channels == 0 { 2 } else { it.channels }, it.bitrate),
    };
    if channels > 2 || bitrate != 0 && !(8_000..=256_000).contains(&bitrate) {
        return Err(invalid("audio has 1 or 2 channels, and a bitrate of 8000 to 256000 bit/s"));
    }

    Ok(AudioEncoding { channels, packet_bytes: if bitrate == 0 { 80 + 80 * channels } else { bitrate / 400 } })
}

/// The announcement of a track, without layers.
pub(crate) fn track_request(info: &lk::IngressInfo, kind: lk::TrackType, cid: &str) -> lk::AddTrackRequest {
    let (named, default_name, default_source) = match kind {
        lk::TrackType::Audio => (info.audio.as_ref().map(|it| (&it.name, it.source)), "audio", TrackSource::Microphone),
        _ => (info.video.as_ref().map(|it| (&it.name, it.source)), "video", TrackSource::Camera),
    };
    lk::AddTrackRequest {
        cid: cid.to_owned(),
        name: named.map(|(name, _)| name.as_str()).filter(|name| !name.is_empty()).unwrap_or(default_name).to_owned(),
        r#type: kind as i32,
        source: named.map(|(_, source)| source).filter(|source| *source != 0).unwrap_or(default_source as i32),
        disable_red: true,
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn layers_have_the_shape_of_the_source_and_never_enlarge_it() {
        let preset = serde_json::from_str(r#"{"preset": "H264_720P_30FPS_3_LAYERS"}"#).unwrap();
        let sizes = |source| -> Vec<_> {
            video(Some(&preset))
                .unwrap()
                .unwrap()
                .fitted(source)
                .layers
                .iter()
                .map(|it| (it.width, it.height))
                .collect()
        };
        assert_eq!(sizes((1_920, 1_080)), [(320, 180), (640, 360), (1_280, 720)]);
        assert_eq!(sizes((0, 0)), sizes((1_280, 720)));
        assert_eq!(sizes((1_080, 1_920)), [(180, 320), (360, 640), (720, 1_280)]);
        assert_eq!(sizes((640, 480)), [(160, 120), (320, 240), (640, 480)]);
    }
}
