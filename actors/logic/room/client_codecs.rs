//! Codecs that a client may use. Some browsers and devices offer encoders or decoders that are known to break.

use serde::{Deserialize, Serialize};
use starling_media_types::codec::{Codec, Kind};
use starling_protocol::livekit as lk;

/// First version of Firefox with a working AV1 encoder.
const FIREFOX_AV1: [u32; 3] = [157, 0, 0];
/// Last version of Safari that may publish VP9.
const SAFARI_VP9: [u32; 3] = [18, 3, 0];
/// Android devices with a broken H.264 encoder.
const DEVICES_WITHOUT_H264: [&str; 1] = ["xiaomi 2201117ti"];

/// Codecs that one client must not use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DisabledCodecs {
    /// Neither published nor received.
    both_ways: Vec<Codec>,
    publish: Vec<Codec>,
}

impl DisabledCodecs {
    /// LiveKit's rules, and one for AV1 in Firefox.
    #[must_use]
    pub fn of(client: &lk::ClientInfo) -> Self {
        let is = |value: &str, names: &[&str]| names.iter().any(|name| value.eq_ignore_ascii_case(name));
        let is_safari = is(&client.browser, &["safari"]);
        let is_firefox = is(&client.browser, &["firefox", "firefox mobile"]);
        let version = version(&client.browser_version);
        let breaks_h264 = (is_firefox && is(&client.os, &["linux", "android"]))
            || (is(&client.os, &["android"]) && is(&client.device_model, &DEVICES_WITHOUT_H264));

        let publish = [
            (Codec::H264, breaks_h264),
            (Codec::Vp9, is_safari && version > SAFARI_VP9),
            (Codec::Av1, is_firefox && version < FIREFOX_AV1),
        ];

        Self {
            both_ways: is_safari.then_some(Codec::Av1).into_iter().collect(),
            publish: publish.into_iter().filter_map(|(codec, breaks)| breaks.then_some(codec)).collect(),
        }
    }

    /// The enabled codecs that the client may publish.
    pub fn publishable(&self, enabled: &[Codec]) -> Vec<Codec> {
        let is_allowed = |codec: &Codec| !self.both_ways.contains(codec) && !self.publish.contains(codec);
        enabled.iter().copied().filter(is_allowed).collect()
    }

    /// The enabled codecs that the client's session descriptions may have, and those among them that it only receives.
    #[must_use]
    pub fn negotiable(&self, enabled: &[Codec]) -> (Vec<Codec>, Vec<Codec>) {
        (enabled.iter().copied().filter(|codec| !self.both_ways.contains(codec)).collect(), self.publish.clone())
    }

    /// The disabled codecs for the join response; `None` if no codec is disabled.
    pub(crate) fn client_configuration(&self) -> Option<lk::ClientConfiguration> {
        let list = |codecs: &[Codec]| {
            codecs.iter().map(|codec| lk::Codec { mime: codec.mime(), ..Default::default() }).collect()
        };
        let disabled_codecs = Some(lk::DisabledCodecs { codecs: list(&self.both_ways), publish: list(&self.publish) });
        (*self != Self::default()).then(|| lk::ClientConfiguration { disabled_codecs, ..Default::default() })
    }
}

/// Major, minor and patch number; missing ones are 0.
fn version(text: &str) -> [u32; 3] {
    let mut numbers = text.split('.').map(|number| number.parse().unwrap_or(0));
    std::array::from_fn(|_| numbers.next().unwrap_or(0))
}

/// Replaces requested codecs that the client must not publish by the most widely supported one. SDKs take the codec from the response.
pub fn replace_disabled_codecs(request: &mut lk::AddTrackRequest, publishable: &[Codec]) {
    let kind = if request.r#type == lk::TrackType::Video as i32 { Kind::Video } else { Kind::Audio };
    let mut candidates = [Codec::Vp8, Codec::H264, Codec::Opus].into_iter().chain(publishable.iter().copied());
    let Some(fallback) = candidates.find(|codec| codec.kind() == kind && publishable.contains(codec)) else { return };

    let mut listed = Vec::new();
    request.simulcast_codecs.retain_mut(|requested| {
        if requested.codec.is_empty() {
            return true;
        }

        let codec = Codec::parse(&requested.codec).filter(|codec| publishable.contains(codec)).unwrap_or_else(|| {
            requested.codec = fallback.mime();
            requested.video_layer_mode = lk::video_layer::Mode::Unused as i32;
            fallback
        });

        let is_new = !listed.contains(&codec);
        listed.extend(is_new.then_some(codec));
        is_new
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    const VIDEO: [Codec; 4] = [Codec::Vp8, Codec::H264, Codec::Vp9, Codec::Av1];

    fn browser(browser: &str, version: &str, os: &str) -> DisabledCodecs {
        let browser = browser.into();
        let browser_version = version.into();
        let os = os.into();
        DisabledCodecs::of(&lk::ClientInfo { browser, browser_version, os, ..Default::default() })
    }

    fn unpublishable(disabled: &DisabledCodecs) -> Vec<Codec> {
        VIDEO.into_iter().filter(|codec| !disabled.publishable(&VIDEO).contains(codec)).collect()
    }

    #[test]
    fn clients_publish_no_codec_that_breaks_there() {
        for (disabled, expected) in [
            (browser("Chrome", "140.0", "linux"), &[][..]),
            (browser("Firefox", "140.0", "linux"), &[Codec::H264, Codec::Av1]),
            (browser("Firefox Mobile", "157.0", "Android"), &[Codec::H264]),
            (browser("Firefox", "157.0", ""), &[]),
            (browser("Safari", "18.3", "ios"), &[Codec::Av1]),
            (browser("Safari", "18.3.1", "macos"), &[Codec::Vp9, Codec::Av1]),
            (browser("Safari", "26", "ios"), &[Codec::Vp9, Codec::Av1]),
        ] {
            assert_eq!(unpublishable(&disabled), expected, "{disabled:?}");
        }

        let os = "android".into();
        let device_model = "Xiaomi 2201117TI".into();
        let phone = DisabledCodecs::of(&lk::ClientInfo { os, device_model, ..Default::default() });
        assert_eq!(unpublishable(&phone), [Codec::H264]);
    }

    #[test]
    fn safari_receives_vp9_but_no_av1() {
        let safari = browser("Safari", "18.4", "ios");
        assert_eq!(safari.negotiable(&VIDEO).0, [Codec::Vp8, Codec::H264, Codec::Vp9]);
        let sent = safari.client_configuration().unwrap().disabled_codecs.unwrap();
        assert_eq!((sent.codecs[0].mime.as_str(), sent.publish[0].mime.as_str()), ("video/AV1", "video/VP9"));
        assert_eq!(browser("Chrome", "140", "linux").client_configuration(), None);
    }
}
