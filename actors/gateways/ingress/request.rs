//! LiveKit's requests to create and to change an ingress.
#![expect(deprecated, reason = "older clients send and read bypass_transcoding")]

use crate::encoding;
use crate::error::{IngressError, invalid};
use starling_protocol::limits::Limits;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::IngressInput;
use starling_runtime::ids::Ids;

/// Longest name of an ingress or a track.
const NAME_BYTES_MAX: usize = 256;
/// Every node holds all ingresses in memory, so their metadata is smaller than that of other participants.
const METADATA_BYTES_MAX: usize = 4_096;

pub(crate) fn create(
    request: lk::CreateIngressRequest,
    ids: &mut Ids,
    limits: &Limits,
) -> Result<lk::IngressInfo, IngressError> {
    if ![IngressInput::RtmpInput as i32, IngressInput::WhipInput as i32].contains(&request.input_type)
        || !request.url.is_empty()
    {
        return Err(invalid("a URL input is not supported"));
    }

    let is_rtmp = request.input_type == IngressInput::RtmpInput as i32;
    let transcodes = request.enable_transcoding.unwrap_or(is_rtmp && !request.bypass_transcoding);
    let info = lk::IngressInfo {
        ingress_id: ids.sid("IN_"),
        stream_key: ids.sid("") + &ids.sid(""),
        name: request.name,
        input_type: request.input_type,
        enable_transcoding: Some(transcodes),
        bypass_transcoding: !transcodes,
        audio: request.audio,
        video: request.video,
        room_name: request.room_name,
        participant_identity: request.participant_identity,
        participant_name: request.participant_name,
        participant_metadata: request.participant_metadata,
        reusable: true,
        enabled: request.enabled,
        ..Default::default()
    };
    check(info, limits)
}

/// Empty fields keep their values, as in LiveKit.
pub(crate) fn update(
    info: lk::IngressInfo,
    request: lk::UpdateIngressRequest,
    limits: &Limits,
) -> Result<lk::IngressInfo, IngressError> {
    let either = |new: String, old: String| if new.is_empty() { old } else { new };
    let bypass = request.bypass_transcoding.map(|bypass| !bypass);
    let info = lk::IngressInfo {
        name: either(request.name, info.name),
        room_name: either(request.room_name, info.room_name),
        participant_identity: either(request.participant_identity, info.participant_identity),
        participant_name: either(request.participant_name, info.participant_name),
        participant_metadata: either(request.participant_metadata, info.participant_metadata),
        enable_transcoding: request.enable_transcoding.or(bypass).or(info.enable_transcoding),
        audio: request.audio.or(info.audio),
        video: request.video.or(info.video),
        enabled: request.enabled.or(info.enabled),
        ..info
    };
    check(info, limits)
}

fn check(info: lk::IngressInfo, limits: &Limits) -> Result<lk::IngressInfo, IngressError> {
    if info.participant_identity.is_empty() {
        return Err(invalid("participant_identity is missing"));
    }

    limits.check_room_name(&info.room_name).map_err(invalid)?;
    limits.check_identity(&info.participant_identity).map_err(invalid)?;
    limits.check_name(&info.participant_name).map_err(invalid)?;
    limits.check_metadata(&info.participant_metadata).map_err(invalid)?;

    let audio = info.audio.as_ref();
    let video = info.video.as_ref();
    let sizes = [
        ("name", info.name.len(), NAME_BYTES_MAX),
        ("participant_name", info.participant_name.len(), NAME_BYTES_MAX),
        ("audio.name", audio.map_or(0, |it| it.name.len()), NAME_BYTES_MAX),
        ("video.name", video.map_or(0, |it| it.name.len()), NAME_BYTES_MAX),
        ("participant_metadata", info.participant_metadata.len(), METADATA_BYTES_MAX),
    ];
    if let Some((field, bytes, limit)) = sizes.into_iter().find(|(_, bytes, limit)| bytes > limit) {
        return Err(invalid(format!("{field} has {bytes} bytes, at most {limit} are allowed")));
    }

    encoding::audio(audio)?;
    let has_encoding = encoding::video(video)?.is_some() || audio.is_some_and(|it| it.encoding_options.is_some());
    match (info.input_type(), info.enable_transcoding == Some(true)) {
        (IngressInput::WhipInput, transcodes) if transcodes || has_encoding => {
            Err(invalid("transcoding of WHIP is not supported: leave out enable_transcoding and the encoding options"))
        }
        (IngressInput::RtmpInput, false) => {
            Err(invalid("RTMP needs transcoding for its sound; leave out the video's encoding options instead"))
        }
        _ => Ok(info),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn unsupported_and_wrong_fields_are_refused_by_name() {
        for (mut request, cause) in [
            (json!({"inputType": "URL_INPUT"}), "URL input"),
            (json!({"url": "https://example.org/a.mp4"}), "URL input"),
            (json!({"inputType": "WHIP_INPUT", "enableTranscoding": true}), "transcoding of WHIP"),
            (json!({"inputType": "WHIP_INPUT", "video": {"preset": 0}}), "transcoding of WHIP"),
            (json!({"bypassTranscoding": true}), "RTMP needs transcoding"),
            (json!({"name": "n".repeat(257)}), "name has 257 bytes, at most 256"),
            (json!({"video": {"source": "MICROPHONE"}}), "video.source"),
            (json!({"video": {"options": {"videoCodec": "VP8"}}}), "video_codec"),
            (json!({"video": {"options": {"layers": [{"width": 99_999, "height": 99_999}]}}}), "16 to 3840"),
            (json!({"audio": {"options": {"channels": 6}}}), "1 or 2 channels"),
        ] {
            request["participantIdentity"] = "obs".into();
            let error = create(serde_json::from_value(request).unwrap(), &mut Ids::from_seed(1), &Limits::default())
                .unwrap_err();
            assert!(error.to_string().contains(cause), "{error}");
        }
    }
}
