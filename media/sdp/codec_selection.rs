//! Selection of payload types for a section: which ones, in which order, and with which parameters and feedback.

use crate::codec::{Codec, FlexFec, Kind, Payload};
use crate::sdp::remote_description::{Format, Section};
use crate::sdp::{CodecPolicy, PublishedTrack, SubscribedTrack, extensions};

/// A payload type of a remote section that the codec policy allows.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub(super) struct UsablePayload {
    pub(super) payload: Payload,
    /// All feedback messages that the client lists for it.
    pub(super) feedback: Vec<String>,
}

/// With RTP and RTCP on one port, these payload types look like RTCP (RFC 5761 §4).
const RTCP_LOOKALIKES: std::ops::RangeInclusive<u8> = 64..=95;

/// Returns a parameter of an `a=fmtp` value.
pub(super) fn parameter<'a>(fmtp: &'a str, name: &str) -> Option<&'a str> {
    fmtp.split(';')
        .filter_map(|part| part.split_once('='))
        .find(|(key, _)| key.trim().eq_ignore_ascii_case(name))
        .map(|(_, value)| value.trim())
}

fn codec_of(format: &Format) -> Option<Codec> {
    let codec = Codec::parse(&format.name)?;
    let channels = matches!(codec, Codec::Opus | Codec::Red).then_some(2);
    let fits = format.clock_rate == codec.clock_rate() && channels.is_none_or(|channels| channels == format.channels);
    (fits && !RTCP_LOOKALIKES.contains(&format.pt)).then_some(codec)
}

/// Returns the encoding after `a=rtpmap:<pt> `.
pub(super) fn encoding(codec: Codec) -> String {
    let channels = if matches!(codec, Codec::Opus | Codec::Red) { "/2" } else { "" };
    format!("{}/{}{channels}", codec.name(), codec.clock_rate())
}

fn rtx_of(section: &Section, format: &Format) -> Option<u8> {
    let is_rtx = |candidate: &&Format| {
        candidate.name.eq_ignore_ascii_case("rtx")
            && candidate.clock_rate == format.clock_rate
            && !RTCP_LOOKALIKES.contains(&candidate.pt)
            && parameter(&candidate.fmtp, "apt").and_then(|apt| apt.parse().ok()) == Some(format.pt)
    };
    section.formats.iter().find(is_rtx).map(|rtx| rtx.pt)
}

/// Returns the FlexFEC stream that a publisher offers. libwebrtc offers none with simulcast.
pub(super) fn flexfec(section: &Section) -> Option<FlexFec> {
    let format = section.formats.iter().find(|format| format.name.eq_ignore_ascii_case("flexfec-03"))?;
    let (_, members) = section.ssrc_groups.iter().find(|(semantics, _)| semantics == "FEC-FR")?;
    let &[protected_ssrc, ssrc] = members.as_slice() else { return None };
    let fits = section.media.kind() == Some(Kind::Video) && !RTCP_LOOKALIKES.contains(&format.pt);
    fits.then_some(FlexFec { pt: format.pt, ssrc, protected_ssrc })
}

/// Returns all usable payload types in the policy's order of codecs; those of one codec keep the client's order.
pub(super) fn usable(section: &Section, policy: &CodecPolicy) -> Vec<UsablePayload> {
    let mut list: Vec<UsablePayload> = Vec::new();
    if !section.is_rtp() {
        return list;
    }

    let numbered = section.extensions.iter().any(|(_, uri)| uri == extensions::TRANSPORT_CC);
    for codec in &policy.enabled {
        for format in section.formats.iter().filter(|format| codec_of(format) == Some(*codec)) {
            if Some(codec.kind()) != section.media.kind() || list.iter().any(|known| known.payload.pt == format.pt) {
                continue;
            }

            let feedback: Vec<String> = section.feedback.iter().chain(&format.feedback).cloned().collect();
            let nack = feedback.iter().any(|message| message == "nack");
            let rtx_pt = rtx_of(section, format);
            let transport_cc = numbered && feedback.iter().any(|message| message == "transport-cc");
            let fmtp = format.fmtp.clone();
            let payload = Payload { pt: format.pt, rtx_pt, codec: *codec, fmtp, nack, transport_cc };

            list.push(UsablePayload { payload, feedback });
        }
    }

    let opus: Vec<u8> = list.iter().filter(|a| a.payload.codec == Codec::Opus).map(|a| a.payload.pt).collect();
    list.retain(|accepted| {
        let mut blocks = accepted.payload.fmtp.split('/').map(|pt| pt.trim().parse::<u8>());
        accepted.payload.codec != Codec::Red || blocks.all(|pt| pt.is_ok_and(|pt| opus.contains(&pt)))
    });
    list
}

/// Returns the codec profile. Payload formats with different profiles are different formats (RFC 9628 §6, AV1 RTP
/// §7.2).
fn profile(codec: Codec, fmtp: &str) -> &str {
    match codec {
        Codec::Vp9 => parameter(fmtp, "profile-id").unwrap_or("0"),
        Codec::Av1 => parameter(fmtp, "profile").unwrap_or("0"),
        _ => "0",
    }
}

/// Selects the payload types that a publisher may send.
///
/// VP9 and AV1 are limited to profile 0, which every subscriber supports. RED comes first if the track uses it, and is
/// removed otherwise. `preferred`, the codec that AddTrack assigned to this section, comes before the others.
pub(super) fn for_publisher(
    mut list: Vec<UsablePayload>,
    track: Option<&PublishedTrack>,
    preferred: Option<Codec>,
) -> Vec<UsablePayload> {
    let red = track.is_some_and(|track| track.red);
    list.retain(|a| profile(a.payload.codec, &a.payload.fmtp) == "0" && (red || a.payload.codec != Codec::Red));
    list.sort_by_key(|a| (a.payload.codec != Codec::Red, preferred.is_some() && Some(a.payload.codec) != preferred));
    list
}

/// Returns an H264 format as `(profile, packetization mode)`. The profile has four hexadecimal digits; all spellings of
/// constrained baseline become one.
pub(super) fn h264(fmtp: &str) -> (String, u8) {
    let level_id = parameter(fmtp, "profile-level-id").unwrap_or("42e01f").to_ascii_lowercase();
    let mode = parameter(fmtp, "packetization-mode").and_then(|mode| mode.parse().ok()).unwrap_or(0);
    let profile = match level_id.get(..4) {
        // Constrained baseline has several spellings (RFC 6184 §8.1, table 5).
        Some("42c0" | "42f0" | "42e0" | "4de0" | "58c0") | None => "42e0".to_owned(),
        Some(profile) => profile.to_owned(),
    };
    (profile, mode)
}

/// Returns how much a subscriber's payload type differs from the publisher's format; 0 is a perfect match. `None` if
/// the subscriber cannot decode it.
fn mismatch(wanted: &str, offered: &Payload) -> Option<u8> {
    if profile(offered.codec, wanted) != profile(offered.codec, &offered.fmtp) {
        return None;
    }
    if offered.codec != Codec::H264 || wanted.is_empty() {
        return Some(0);
    }

    let (want, want_mode) = h264(wanted);
    let (have, have_mode) = h264(&offered.fmtp);
    let mode = if want_mode == have_mode { 0 } else { 1 };

    // Decoders of a higher profile also decode the lower ones. Chromium's decoders accept all of them, whatever profile
    // they name.
    let class = match (want.as_str(), have.as_str()) {
        (a, b) if a == b => 0,
        ("42e0", "4200" | "4d00" | "6400" | "640c") | ("4200", "42e0") => 2,
        ("4d00", "6400" | "640c") | ("640c", "6400") => 2,
        _ => 4,
    };
    Some(mode + class)
}

/// Selects the payload types of a subscription, one for each codec of the publisher. Empty if the subscriber supports
/// none of them.
pub(super) fn for_subscriber(list: &[UsablePayload], track: &SubscribedTrack) -> Vec<UsablePayload> {
    let mut chosen: Vec<UsablePayload> = Vec::new();
    let mut wanted = track.listed_codecs();
    if wanted.iter().any(|(codec, _)| *codec == Codec::Red) && !wanted.iter().any(|(codec, _)| *codec == Codec::Opus) {
        // RED contains Opus, which is sent to subscribers without RED.
        wanted.push((Codec::Opus, String::new()));
    }

    if track.may_build_red && !wanted.iter().any(|(codec, _)| *codec == Codec::Red) {
        wanted.push((Codec::Red, String::new()));
    }

    for (codec, fmtp) in &wanted {
        if chosen.iter().any(|accepted| accepted.payload.codec == *codec) {
            continue;
        }
        let best = list
            .iter()
            .filter(|accepted| accepted.payload.codec == *codec)
            .filter_map(|accepted| Some((mismatch(fmtp, &accepted.payload)?, accepted)))
            .min_by_key(|(mismatch, _)| *mismatch);
        chosen.extend(best.map(|(_, accepted)| accepted.clone()));
    }

    if track.is_receivable(chosen.iter().map(|accepted| accepted.payload.codec)) { chosen } else { Vec::new() }
}

/// Returns the offered feedback messages that the answer accepts.
pub(super) fn feedback(kind: Kind, offered: &[String], remb: bool) -> Vec<&'static str> {
    let known: &[&'static str] = match kind {
        Kind::Audio => &["transport-cc", "nack"],
        Kind::Video => &["goog-remb", "transport-cc", "ccm fir", "nack", "nack pli"],
    };
    let wanted = |message: &&&'static str| (remb || **message != "goog-remb") && offered.iter().any(|o| o == **message);
    known.iter().filter(wanted).copied().collect()
}

/// Returns the Opus parameters of an answer to a publisher: the format that the server prefers to receive (RFC 7587
/// §7.1).
pub(super) fn opus_fmtp(offered: &str, dtx: bool, stereo: bool) -> String {
    let ours = ["usedtx", "stereo", "sprop-stereo", "maxaveragebitrate"];
    let mut parts: Vec<String> = offered
        .split(';')
        .map(str::trim)
        .filter(|part| !part.is_empty() && !ours.contains(&part.split('=').next().unwrap_or_default().trim()))
        .map(str::to_owned)
        .collect();

    if dtx {
        parts.push("usedtx=1".to_owned());
    }

    if stereo {
        // LiveKit's value for stereo in bit/s, which is the maximum of Opus.
        parts.extend(["stereo=1".to_owned(), "maxaveragebitrate=510000".to_owned()]);
    }
    parts.join(";")
}

/// Returns the Opus parameters for a subscriber, with `sprop-stereo=1` if the publisher sends stereo.
pub(super) fn opus_sending_fmtp(offered: &str, stereo: bool) -> String {
    let mono = opus_fmtp(offered, false, false);
    match (stereo, mono.is_empty()) {
        (false, _) => mono,
        (true, true) => "sprop-stereo=1".to_owned(),
        (true, false) => format!("{mono};sprop-stereo=1"),
    }
}
