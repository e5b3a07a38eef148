//! Negotiation of RTP header extensions and their ids.

use crate::codec::{ExtensionIds, Kind};
use crate::sdp::remote_description::{Description, Section};

/// A header extension that Starling supports.
pub(super) struct Extension {
    pub(super) uri: &'static str,
    audio: bool,
    /// Id in the server's own offers; `None` if it is not offered. These are Chromium's ids, so that a client need not
    /// renumber them.
    offered: Option<u8>,
    slot: fn(&mut ExtensionIds) -> &mut Option<u8>,
}

/// All supported extensions. Those with `audio: false` are only for video, and the audio level is only for audio.
const EXTENSIONS: [Extension; 10] = [
    Extension { uri: "urn:ietf:params:rtp-hdrext:sdes:mid", audio: true, offered: Some(4), slot: |ids| &mut ids.mid },
    Extension {
        uri: "urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id",
        audio: true,
        offered: None,
        slot: |ids| &mut ids.rid,
    },
    Extension {
        uri: "urn:ietf:params:rtp-hdrext:sdes:repaired-rtp-stream-id",
        audio: false,
        offered: None,
        slot: |ids| &mut ids.repaired_rid,
    },
    Extension { uri: TRANSPORT_CC, audio: true, offered: Some(3), slot: |ids| &mut ids.transport_cc },
    Extension {
        uri: "http://www.webrtc.org/experiments/rtp-hdrext/abs-send-time",
        audio: true,
        offered: Some(2),
        slot: |ids| &mut ids.abs_send_time,
    },
    Extension {
        uri: "urn:ietf:params:rtp-hdrext:ssrc-audio-level",
        audio: true,
        offered: None,
        slot: |ids| &mut ids.audio_level,
    },
    Extension {
        uri: DEPENDENCY_DESCRIPTOR,
        audio: false,
        offered: Some(12),
        slot: |ids| &mut ids.dependency_descriptor,
    },
    Extension {
        uri: "urn:3gpp:video-orientation",
        audio: false,
        offered: Some(13),
        slot: |ids| &mut ids.video_orientation,
    },
    Extension {
        uri: "http://www.webrtc.org/experiments/rtp-hdrext/abs-capture-time",
        audio: true,
        offered: Some(8),
        slot: |ids| &mut ids.abs_capture_time,
    },
    Extension {
        uri: "http://www.webrtc.org/experiments/rtp-hdrext/playout-delay",
        audio: false,
        offered: Some(5),
        slot: |ids| &mut ids.playout_delay,
    },
];

pub(super) const TRANSPORT_CC: &str = "http://www.ietf.org/id/draft-holmer-rmcat-transport-wide-cc-extensions-01";
const AUDIO_LEVEL: &str = "urn:ietf:params:rtp-hdrext:ssrc-audio-level";
const DEPENDENCY_DESCRIPTOR: &str =
    "https://aomediacodec.github.io/av1-rtp-spec/#dependency-descriptor-rtp-header-extension";

/// Lowest id that one-byte headers cannot carry (RFC 8285 §4.2).
const FIRST_TWO_BYTE_ID: u8 = 15;

fn fits(extension: &Extension, kind: Kind) -> bool {
    match kind {
        Kind::Audio => extension.audio,
        Kind::Video => extension.uri != AUDIO_LEVEL,
    }
}

/// Returns the extension ids of the BUNDLE group, which all sections share (RFC 8843 §9.1). If sections differ, the
/// first one counts.
pub(super) fn bundle_map(description: &Description, accepted: impl Fn(usize) -> bool) -> ExtensionIds {
    let mut ids = ExtensionIds::default();
    let mut used = [false; 256];
    for (index, section) in description.sections.iter().enumerate() {
        let Some(kind) = section.media.kind() else { continue };
        if !accepted(index) {
            continue;
        }

        for (id, uri) in &section.extensions {
            let Some(extension) = EXTENSIONS.iter().find(|extension| extension.uri == uri && fits(extension, kind))
            else {
                continue;
            };

            let slot = (extension.slot)(&mut ids);
            let carried = *id < FIRST_TWO_BYTE_ID || (description.allow_mixed && *id != FIRST_TWO_BYTE_ID);
            if slot.is_none() && carried && !used[usize::from(*id)] {
                *slot = Some(*id);
                used[usize::from(*id)] = true;
            }
        }
    }

    ids
}

/// Returns the extensions in the answer of one section. They include stream ids also without simulcast: otherwise a
/// later offer of Chromium with simulcast fails.
pub(super) fn answered(section: &Section, mut ids: ExtensionIds) -> Vec<(u8, &'static str)> {
    let Some(kind) = section.media.kind() else { return Vec::new() };
    let mut list = Vec::new();
    for (id, uri) in &section.extensions {
        let Some(extension) = EXTENSIONS.iter().find(|extension| extension.uri == uri && fits(extension, kind)) else {
            continue;
        };
        if *(extension.slot)(&mut ids) == Some(*id) && !list.contains(&(*id, extension.uri)) {
            list.push((*id, extension.uri));
        }
    }

    list
}

/// Returns the extensions of an offered section. `descriptor` adds the dependency descriptor, for codecs that have one.
pub(super) fn offered(kind: Kind, descriptor: bool) -> Vec<(u8, &'static str)> {
    let wanted =
        |extension: &&Extension| fits(extension, kind) && (descriptor || extension.uri != DEPENDENCY_DESCRIPTOR);
    EXTENSIONS.iter().filter(wanted).filter_map(|extension| Some((extension.offered?, extension.uri))).collect()
}
