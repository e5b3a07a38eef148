//! Payload types in the server's own offers.

use crate::codec::{Codec, Kind};
use crate::sdp::local_description::LocalPayload;
use crate::sdp::remote_description::Section;
use crate::sdp::{CodecPolicy, SubscribedTrack, codec_selection};

/// Whether packets of the codec have a dependency descriptor.
pub(super) const fn has_descriptor(codec: Codec) -> bool {
    matches!(codec, Codec::Av1 | Codec::Vp9)
}

/// Returns payload type, RTX payload type and parameters of a codec. They are LiveKit's numbers, and constant: in a
/// BUNDLE group, one number must always have the same format.
fn payload_types(codec: Codec, fmtp: &str) -> Option<(u8, Option<u8>, String)> {
    let h264 = |pt, rtx, level: &str, mode| {
        let fmtp = format!("level-asymmetry-allowed=1;packetization-mode={mode};profile-level-id={level}");
        (pt, Some(rtx), fmtp)
    };
    Some(match codec {
        Codec::Opus => (111, None, "minptime=10;useinbandfec=1".to_owned()),
        Codec::Red => (63, None, "111/111".to_owned()),
        Codec::Pcmu => (0, None, String::new()),
        Codec::Pcma => (8, None, String::new()),
        Codec::Vp8 => (96, Some(97), String::new()),
        Codec::Vp9 => match codec_selection::parameter(fmtp, "profile-id").unwrap_or("0") {
            "0" => (98, Some(99), "profile-id=0".to_owned()),
            "1" => (100, Some(101), "profile-id=1".to_owned()),
            _ => return None,
        },
        Codec::Av1 => (35, Some(36), String::new()),
        Codec::H265 => (116, Some(117), String::new()),
        Codec::H264 if fmtp.is_empty() => h264(108, 109, "42e01f", 1),
        Codec::H264 => match codec_selection::h264(fmtp) {
            (profile, 0) if profile == "4200" => h264(104, 105, "42001f", 0),
            (profile, _) if profile == "4200" => h264(102, 103, "42001f", 1),
            (profile, 0) if profile.starts_with("4d") => h264(39, 40, "4d001f", 0),
            (profile, _) if profile.starts_with("4d") => h264(106, 107, "4d001f", 1),
            (profile, _) if profile.starts_with("64") => h264(123, 124, "640032", 1),
            (_, 0) => h264(125, 126, "42e01f", 0),
            _ => h264(108, 109, "42e01f", 1),
        },
    })
}

/// H264 formats that are offered after the publisher's own: constrained baseline, baseline and high profile. Clients
/// accept only the profiles that they name (Firefox: constrained baseline), but decode the others too.
const H264_FORMATS: [&str; 3] = [
    "packetization-mode=1;profile-level-id=42e01f",
    "packetization-mode=1;profile-level-id=42001f",
    "packetization-mode=1;profile-level-id=64001f",
];

/// Returns the payload types that a section offers for a track: the publisher's codecs with retransmissions, and RED
/// for audio.
pub(super) fn for_track(track: &SubscribedTrack, policy: &CodecPolicy) -> Vec<LocalPayload> {
    let payloads = of_codecs(track.kind, track.listed_codecs(), track.stereo, policy);
    if track.is_receivable(payloads.iter().map(|payload| payload.codec)) { payloads } else { Vec::new() }
}

/// Returns the payload types that a section of an earlier offer contained.
pub(super) fn for_previous_section(section: &Section, policy: &CodecPolicy) -> Vec<LocalPayload> {
    let Some(kind) = section.media.kind() else { return Vec::new() };
    let mut usable = codec_selection::usable(section, policy);
    usable.sort_by_key(|accepted| section.formats.iter().position(|format| format.pt == accepted.payload.pt));
    let wanted = usable.into_iter().map(|accepted| (accepted.payload.codec, accepted.payload.fmtp)).collect();
    of_codecs(kind, wanted, false, policy)
}

fn of_codecs(kind: Kind, mut wanted: Vec<(Codec, String)>, stereo: bool, policy: &CodecPolicy) -> Vec<LocalPayload> {
    for other in [Codec::Opus, Codec::Red] {
        // The server converts between Opus and RED.
        let has = |codec| wanted.iter().any(|(known, _)| *known == codec);
        if !has(other) && (has(Codec::Opus) || has(Codec::Red)) {
            wanted.push((other, String::new()));
        }
    }

    if wanted.iter().any(|(codec, _)| *codec == Codec::H264) {
        wanted.extend(H264_FORMATS.map(|format| (Codec::H264, format.to_owned())));
    }

    let mut payloads: Vec<LocalPayload> = Vec::new();
    for (codec, fmtp) in wanted.iter().filter(|(codec, _)| codec.kind() == kind && policy.enabled.contains(codec)) {
        let Some((pt, rtx_pt, mut parameters)) = payload_types(*codec, fmtp) else { continue };
        let is_known = |known: &LocalPayload| known.pt == pt || (known.codec == *codec && *codec != Codec::H264);
        if payloads.iter().any(is_known) {
            continue;
        }

        if *codec == Codec::Opus && stereo {
            parameters.push_str(";sprop-stereo=1");
        }

        let feedback = match (kind, codec) {
            (_, Codec::Red) => Vec::new(),
            (Kind::Audio, _) => vec!["transport-cc", "nack"],
            (Kind::Video, _) => vec!["transport-cc", "ccm fir", "nack", "nack pli"],
        };
        payloads.push(LocalPayload { pt, codec: *codec, fmtp: parameters, feedback, rtx_pt });
    }

    // RED needs Opus for its blocks.
    let opus = payloads.iter().any(|payload| payload.codec == Codec::Opus);
    payloads.retain(|payload| opus || payload.codec != Codec::Red);
    payloads
}
