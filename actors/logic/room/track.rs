//! Published tracks, as rooms and subscribers see them.

use crate::legacy;
use starling_media_types::codec::{Codec, Kind};
use starling_media_types::id::TrackKey;
use starling_protocol::livekit as lk;

/// One published track.
#[derive(Clone, Debug, PartialEq)]
pub struct TrackFacts {
    /// Key of the track in the media plane.
    pub key: TrackKey,
    /// Audio or video.
    pub kind: Kind,
    /// `PA_…` of its publisher.
    pub publisher_sid: String,
    /// Info for clients.
    pub info: lk::TrackInfo,
    /// Codecs of the publisher in order of preference, each with its fmtp.
    pub codecs: Vec<(Codec, String)>,
}

impl TrackFacts {
    /// First token of the subscriber's `a=msid`: `PA_…|TR_…`. In Firefox and in sections that are used again, clients find
    /// the track only by this id. With `sync_streams` the publisher's stream name takes the place of the track sid, so that
    /// browsers synchronise camera and microphone.
    pub fn stream_id(&self, sync_streams: bool) -> String {
        let is_shared = sync_streams && !self.info.stream.is_empty();
        let stream = if is_shared { &self.info.stream } else { &self.info.sid };
        format!("{}|{stream}", self.publisher_sid)
    }

    /// Whether the publisher has encrypted the track end to end, so that no node can decode it.
    pub fn is_encrypted(&self) -> bool {
        self.info.encryption != lk::encryption::Type::None as i32
    }

    /// Codecs in which subscribers can receive the track. A publisher's video section allows every enabled codec, but the publisher
    /// sends only the track's own and its backup codecs.
    pub fn sent_codecs(&self) -> Vec<(Codec, String)> {
        let mimes = || self.info.codecs.iter().map(|codec| &codec.mime_type).chain([&self.info.mime_type]);
        let is_sent = |codec: Codec| self.kind == Kind::Audio || mimes().any(|mime| Codec::parse(mime) == Some(codec));
        self.codecs.iter().filter(|(codec, _)| is_sent(*codec)).cloned().collect()
    }

    /// Lower-case codec names in the order of `codecs`, as dynacast uses them.
    pub fn codec_names(&self) -> Vec<String> {
        let name = |mime: &str| mime.rsplit('/').next().unwrap_or(mime).to_ascii_lowercase();
        let mut names: Vec<String> =
            self.info.codecs.iter().map(|codec| name(&codec.mime_type)).filter(|name| !name.is_empty()).collect();
        if names.is_empty() && !self.info.mime_type.is_empty() {
            names.push(name(&self.info.mime_type));
        }
        names
    }

    /// Spatial layer (0 low to 2 high) for a requested size: the smallest one that is large enough, with LiveKit's
    /// tolerance of 10 %.
    pub fn layer_for_size(&self, width: u32, height: u32) -> u8 {
        if self.info.height == 0 || self.info.width == 0 {
            return 2;
        }

        let portrait = self.info.width < self.info.height;
        let (original, wanted) = if portrait { (self.info.width, width) } else { (self.info.height, height) };
        let mut sizes: Vec<u32> =
            legacy::layers(&self.info).iter().map(|layer| if portrait { layer.width } else { layer.height }).collect();
        if sizes.is_empty() {
            sizes = vec![180, 360, original];
        }

        sizes.sort_unstable();
        sizes.truncate(3);
        let wanted = u64::from(wanted) * 9 / 10;
        let last = sizes.len() - 1;
        let layer = (0..last).find(|layer| u64::from(sizes[*layer]) >= wanted && sizes[*layer] != sizes[layer + 1]);
        u8::try_from(layer.unwrap_or(last)).unwrap_or(2)
    }

    /// Whether the publisher has announced more than one layer.
    #[must_use]
    pub fn has_layers(&self) -> bool {
        legacy::layers(&self.info).len() > 1
    }
}

/// LiveKit's stream name for a source. Camera and microphone share one, so that clients synchronise them.
pub fn stream_of(source: lk::TrackSource) -> &'static str {
    match source {
        lk::TrackSource::Camera | lk::TrackSource::Microphone => "camera",
        lk::TrackSource::ScreenShare | lk::TrackSource::ScreenShareAudio => "screen",
        lk::TrackSource::Unknown => "",
    }
}

/// Highest temporal layer (0 to 3) for a requested frame rate, assuming 30 frames per second in three layers. 3 means all
/// layers, also for the rate 0, which stands for "not specified".
pub fn temporal_layer(fps: u32) -> u8 {
    match fps {
        0 | 21.. => 3,
        1..=8 => 0,
        9..=15 => 1,
        16..=20 => 2,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn camera() -> TrackFacts {
        let layer = |quality, width, height| lk::VideoLayer { quality, width, height, ..Default::default() };
        let mut info = lk::TrackInfo { sid: "TR_VC1".into(), width: 1280, height: 720, ..Default::default() };
        legacy::set_layers(&mut info, vec![layer(0, 320, 180), layer(1, 640, 360), layer(2, 1280, 720)]);
        TrackFacts { key: TrackKey(1), kind: Kind::Video, publisher_sid: "PA_a".into(), info, codecs: Vec::new() }
    }

    #[test]
    fn smallest_sufficient_layer_is_chosen() {
        let facts = camera();
        assert_eq!(facts.layer_for_size(200, 112), 0);
        assert_eq!(facts.layer_for_size(350, 197), 0, "ten percent too small is still good");
        assert_eq!(facts.layer_for_size(640, 360), 1);
        assert_eq!(facts.layer_for_size(1920, 1080), 2);
    }

    #[test]
    fn portrait_track_is_measured_by_width() {
        let mut facts = camera();
        facts.info.width = 720;
        facts.info.height = 1280;
        for layer in legacy::layers_mut(&mut facts.info) {
            std::mem::swap(&mut layer.width, &mut layer.height);
        }
        assert_eq!(facts.layer_for_size(180, 320), 0);
        assert_eq!(facts.layer_for_size(360, 640), 1);
    }

    #[test]
    fn stream_id_has_stream_name_only_with_sync_streams() {
        let mut facts = camera();
        assert_eq!(facts.stream_id(true), "PA_a|TR_VC1", "a track without a stream");
        facts.info.stream = "camera".into();
        assert_eq!(facts.stream_id(false), "PA_a|TR_VC1");
        assert_eq!(facts.stream_id(true), "PA_a|camera");
    }
}
