//! Name of a recording's file, from the template of the request. The name is text for users: no node opens a file by it.

use crate::recording::RosterParticipant;
use crate::recording::output::FileOutput;
use crate::recording::plan::Plan;
use crate::recording::selection::{Selection, VideoSource};
use jiff::Timestamp;
use starling_media_types::codec::{Codec, Kind};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;
use starling_recording::Source;
use starling_recording::manifest::Manifest;

/// Longest part of a path on common file systems, in bytes. Longer parts are cut.
const PART_BYTES_MAX: usize = 255;
/// Endings of media files, which are replaced if they do not fit. Any other text after a dot belongs to the name.
const MEDIA_ENDINGS: [&str; 21] = [
    "aac", "avi", "flac", "flv", "ivf", "m3u8", "m4a", "m4v", "mka", "mkv", "mov", "mp3", "mp4", "oga", "ogg", "ogv",
    "opus", "raw", "ts", "wav", "webm",
];

/// A placeholder with its braces, and the text that replaces it.
type Placeholder = (&'static str, String);

/// What placeholders say about a track.
struct NamedTrack {
    publisher: String,
    is_video: bool,
    source: String,
}

/// Names of the files of a recording that starts now. They are empty if they depend on a track that is not published yet.
pub(crate) fn planned(egress: &lk::EgressInfo, roster: &[RosterParticipant]) -> Vec<String> {
    let Ok(plan) = Plan::of_request(egress.request.as_ref()) else { return vec![String::new()] };
    let mut tracks = roster.iter().flat_map(|publisher| publisher.tracks.iter().map(move |track| (publisher, track)));
    let sids = track_sids(egress);
    let found = sids.first().and_then(|sid| tracks.find(|(_, track)| track.info.sid == *sid));
    if found.is_none() && !sids.is_empty() {
        return vec![String::new(); plan.files.len()];
    }

    let codec = found.and_then(|(_, track)| track.codecs.first()).map(|(codec, _)| *codec);
    let name = |file: &FileOutput| {
        let copied_codec = if plan.composition.is_none() { codec } else { None };
        let ending = match (copied_codec, &*media_ending(&file.filepath)) {
            (None, _) => file.file_type.ending(),
            (Some(Codec::H264 | Codec::H265), "mkv") | (Some(Codec::Pcmu | Codec::Pcma), _) => "mkv",
            (Some(Codec::H264 | Codec::H265), _) => "mp4",
            (Some(Codec::Opus | Codec::Red), ending) if is_ogg_copy(file, ending) => "ogg",
            (Some(_), _) => "webm",
        };

        let track = found.map(|(publisher, track)| NamedTrack {
            publisher: publisher.identity.to_string(),
            is_video: track.kind == Kind::Video,
            source: track.info.source().as_str_name().to_ascii_lowercase(),
        });
        from_template(&file.filepath, egress, track, ending)
    };
    plan.files.iter().map(name).collect()
}

/// Whether the copy of an Opus track is in Ogg: on request, and in a bucket, where applications expect LiveKit's default.
#[must_use]
pub fn is_ogg_copy(file: &FileOutput, ending: &str) -> bool {
    matches!(ending, "oga" | "ogg" | "opus") || file.bucket.is_some() && ending != "webm"
}

/// Name of file number `index`, whose content has the usual ending `ending`, such as `mp4`. It is the planned one, if there is one.
#[must_use]
pub fn composed(index: usize, template: &str, egress: &lk::EgressInfo, manifest: &Manifest, ending: &str) -> String {
    if let Some(file) = egress.file_results.get(index).filter(|file| !file.filename.is_empty()) {
        return path_with_ending(&file.filename, ending);
    }

    let track = track_sids(egress).into_iter().find_map(|sid| manifest.tracks.iter().find(|track| track.sid == sid));
    let track = track.map(|track| {
        let publisher = manifest.participants.iter().find(|participant| participant.sid == track.participant);
        NamedTrack {
            publisher: publisher.map(|publisher| publisher.identity.clone()).unwrap_or_default(),
            is_video: track.codec.is_video(),
            source: source_name(track.source).to_owned(),
        }
    });
    from_template(template, egress, track, ending)
}

/// The tracks that a request names. The first one that exists fills the placeholders.
fn track_sids(egress: &lk::EgressInfo) -> Vec<String> {
    let sids = match &egress.request {
        Some(Request::TrackComposite(request)) => vec![request.video_track_id.clone(), request.audio_track_id.clone()],
        Some(Request::Track(request)) => vec![request.track_id.clone()],
        _ => unified_selection(egress).iter().flat_map(Selection::named_tracks).map(str::to_owned).collect(),
    };
    sids.into_iter().filter(|sid| !sid.is_empty()).collect()
}

/// The tracks of a request to `StartEgress`. They are [`Selection::Tracks`] only for the copy of one.
fn unified_selection(egress: &lk::EgressInfo) -> Option<Selection> {
    let request = egress.request.as_ref().filter(|request| matches!(request, Request::Egress(_)));
    Plan::of_request(request).ok().map(|plan| plan.selection)
}

fn from_template(template: &str, egress: &lk::EgressInfo, track: Option<NamedTrack>, ending: &str) -> String {
    let placeholders = placeholders(egress, track);
    let mut path = safe_path(&fill(template, &placeholders));
    if path.is_empty() || path.ends_with('/') {
        path += &safe_path(&fill(default_template(egress), &placeholders));
    }
    path_with_ending(&path, ending)
}

/// A template with the placeholders of an egress filled in, other than those of a track.
pub(super) fn filled(template: &str, egress: &lk::EgressInfo) -> String {
    safe_path(&fill(template, &placeholders(egress, None)))
}

/// A time as the suffix of a name, such as `20261217181500250`.
pub(super) fn timestamp(unix_ns: i64) -> String {
    utc("%Y%m%d%H%M%S%3f", unix_ns)
}

/// A time such as `2026-12-17T18:15:00.250Z`.
#[must_use]
pub fn rfc_3339(unix_ns: i64) -> String {
    utc("%FT%T.%3fZ", unix_ns)
}

fn path_with_ending(path: &str, ending: &str) -> String {
    let (folder, name) = path.split_at(path.rfind('/').map_or(0, |slash| slash + 1));
    format!("{folder}{}", with_ending(name, ending))
}

/// LiveKit's default for each kind of request.
fn default_template(egress: &lk::EgressInfo) -> &'static str {
    match &egress.request {
        Some(Request::Participant(_)) => "{publisher_identity}-{time}",
        Some(Request::Track(_)) => "{track_id}-{time}",
        _ if matches!(unified_selection(egress), Some(Selection::Tracks(_))) => "{track_id}-{time}",
        _ => "{room_name}-{time}",
    }
}

/// The placeholders that LiveKit has for this kind of request. Times are those of the start.
fn placeholders(egress: &lk::EgressInfo, track: Option<NamedTrack>) -> Vec<Placeholder> {
    let mut placeholders = vec![
        ("{room_name}", egress.room_name.clone()),
        ("{room_id}", egress.room_id.clone()),
        ("{time}", utc("%FT%H%M%S", egress.started_at)),
        ("{utc}", utc("%Y%m%d%H%M%S%3f", egress.started_at)),
    ];

    let identity = match (&egress.request, unified_selection(egress)) {
        (Some(Request::Participant(request)), _) => Some(request.identity.clone()),
        (_, Some(Selection::Media { video: Some(VideoSource::Participant { identity, .. }), .. })) => {
            Some(identity.into())
        }
        (Some(Request::TrackComposite(_)), _) | (_, Some(Selection::Media { video: Some(_), .. })) => {
            track.map(|track| track.publisher)
        }
        (Some(Request::Track(_)), _) | (_, Some(Selection::Tracks(_))) => {
            let kind = track.as_ref().map(|track| if track.is_video { "video" } else { "audio" });
            placeholders.extend([
                ("{track_id}", track_sids(egress).concat()),
                ("{track_type}", kind.unwrap_or_default().to_owned()),
                ("{track_source}", track.as_ref().map(|track| track.source.clone()).unwrap_or_default()),
            ]);
            track.map(|track| track.publisher)
        }
        _ => return placeholders,
    };
    placeholders.push(("{publisher_identity}", identity.unwrap_or_default()));

    placeholders
}

const fn source_name(source: Source) -> &'static str {
    match source {
        Source::Camera => "camera",
        Source::Microphone => "microphone",
        Source::ScreenShare => "screen_share",
        Source::ScreenShareAudio => "screen_share_audio",
        Source::Unknown => "unknown",
    }
}

/// Replaces placeholders. Braces in their values, such as those of a room's name, stay as they are.
fn fill(template: &str, placeholders: &[Placeholder]) -> String {
    let mut filled = String::new();
    let mut rest = template;
    while let Some(brace) = rest.find('{') {
        let (before, from) = rest.split_at(brace);
        let known = placeholders.iter().find(|(placeholder, _)| from.starts_with(placeholder));
        let (length, value) = known.map_or((1, "{"), |(placeholder, value)| (placeholder.len(), value.as_str()));
        filled += before;
        filled += value;
        rest = &from[length..];
    }

    filled + rest
}

/// Removes the parts `.` and `..`, which could lead out of a folder into which an application saves the file, and control characters.
fn safe_path(path: &str) -> String {
    let parts = path.split('/').filter(|part| !matches!(*part, "" | "." | ".."));
    let without_controls = |part: &str| part.replace(char::is_control, "_");
    let parts: Vec<String> = parts.map(|part| cut(&without_controls(part), PART_BYTES_MAX).to_owned()).collect();
    let start = if path.starts_with('/') { "/" } else { "" };
    let end = if path.ends_with('/') && !parts.is_empty() { "/" } else { "" };
    format!("{start}{}{end}", parts.join("/"))
}

/// Appends the ending, in place of that of another media format.
fn with_ending(name: &str, ending: &str) -> String {
    let given = media_ending(name);
    let is_right = match ending {
        "mp4" => matches!(&*given, "mp4" | "m4a" | "m4v"),
        "ogg" => matches!(&*given, "ogg" | "oga" | "opus"),
        ending => given == ending,
    };
    if is_right {
        return name.to_owned();
    }

    let stem = if given.is_empty() { name } else { &name[..name.len() - given.len() - 1] };
    format!("{}.{ending}", cut(stem, PART_BYTES_MAX - ending.len() - 1))
}

/// The ending of a media file in lower case; empty if the name has none.
#[must_use]
pub fn media_ending(name: &str) -> String {
    let ending = name.rsplit_once('.').map(|(_, ending)| ending.to_ascii_lowercase());
    ending.filter(|ending| MEDIA_ENDINGS.contains(&ending.as_str())).unwrap_or_default()
}

/// The start of a text, at most `bytes` long.
fn cut(text: &str, bytes: usize) -> &str {
    &text[..text.floor_char_boundary(bytes)]
}

/// Formats nanoseconds since 1970 in UTC.
fn utc(format: &str, unix_ns: i64) -> String {
    Timestamp::from_nanosecond(unix_ns.into()).unwrap_or_default().strftime(format).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// A room `s.v` in which Ada shares her screen (`TR_v`, VP8) and Bob speaks (`TR_a`).
    fn manifest() -> Manifest {
        let participant =
            |sid| json!({ "sid": sid, "identity": format!("{sid}@x"), "name": "", "from_us": 0, "to_us": 9 });
        let track = |sid, participant, codec, source| {
            json!({ "sid": sid, "epoch": 1, "number": 0, "participant": participant, "codec": codec, "source": source,
                "from_us": 0, "to_us": 9, "lost_packets": 0 })
        };

        let manifest = json!({
            "version": 1, "started_unix_us": 0, "duration_us": 9, "segments": [], "gaps": [], "speakers": [],
            "participants": [participant("ada"), participant("bob")],
            "tracks": [track("TR_v", "ada", "vp8", "screen_share"), track("TR_a", "bob", "opus", "microphone")],
        });
        Manifest::parse(manifest.to_string().as_bytes()).unwrap()
    }

    fn name(request: Request, template: &str, ending: &str) -> String {
        let started_at = 1_797_527_701_250_000_000;
        let room_name = "s.v".to_owned();
        let room_id = "RM_1".to_owned();
        let egress = lk::EgressInfo { started_at, room_name, room_id, request: Some(request), ..Default::default() };
        composed(0, template, &egress, &manifest(), ending)
    }

    fn room() -> Request {
        Request::RoomComposite(lk::RoomCompositeEgressRequest::default())
    }

    fn track() -> Request {
        Request::Track(lk::TrackEgressRequest { track_id: "TR_v".into(), ..Default::default() })
    }

    fn tracks(audio: &str, video: &str) -> Request {
        let audio_track_id = audio.to_owned();
        let video_track_id = video.to_owned();
        Request::TrackComposite(lk::TrackCompositeEgressRequest {
            audio_track_id,
            video_track_id,
            ..Default::default()
        })
    }

    #[test]
    fn each_kind_of_request_has_livekits_placeholders_and_default() {
        let ada = Request::Participant(lk::ParticipantEgressRequest { identity: "ada".into(), ..Default::default() });
        let all_of_track = "{track_id} {track_type} {track_source} {publisher_identity}";
        for (request, template, expected) in [
            (room(), "", "s.v-2026-12-17T171501.mp4"),
            (room(), "{room_name}", "s.v.mp4"),
            (room(), "{room_id}-{utc}-{track_id}", "RM_1-20261217171501250-{track_id}.mp4"),
            (ada.clone(), "a/", "a/ada-2026-12-17T171501.mp4"),
            (ada, "{publisher_identity}/{time}", "ada/2026-12-17T171501.mp4"),
            (track(), "", "TR_v-2026-12-17T171501.mp4"),
            (track(), all_of_track, "TR_v video screen_share ada@x.mp4"),
            (tracks("TR_a", "TR_v"), "{publisher_identity}", "ada@x.mp4"),
            (tracks("TR_a", ""), "{publisher_identity}", "bob@x.mp4"),
        ] {
            assert_eq!(name(request, template, "mp4"), expected, "{template}");
        }
    }

    #[test]
    fn ending_fits_the_content() {
        for (template, ending, expected) in [
            ("film.webm", "mp4", "film.mp4"),
            ("film.MP4", "mp4", "film.MP4"),
            ("talk.m4a", "mp4", "talk.m4a"),
            ("camera.mp4", "webm", "camera.webm"),
            ("camera.mp4", "mkv", "camera.mkv"),
            ("voice.opus", "ogg", "voice.opus"),
            ("v1.2", "webm", "v1.2.webm"),
            ("v1.2/film", "mp4", "v1.2/film.mp4"),
        ] {
            assert_eq!(name(room(), template, ending), expected, "{template}");
        }
    }

    #[test]
    fn name_is_safe_to_save_and_readable() {
        for (template, expected) in [
            ("../../etc/./x", "etc/x.mp4"),
            ("..", "s.v-2026-12-17T171501.mp4"),
            ("/out//x.mp4", "/out/x.mp4"),
            ("a\r\nb\0.mp4", "a__b_.mp4"),
        ] {
            assert_eq!(name(room(), template, "mp4"), expected, "{template:?}");
        }

        let long = name(room(), &format!("{0}/{0}.mp4", "ü".repeat(200)), "mp4");
        let lengths: Vec<usize> = long.split('/').map(str::len).collect();
        assert!(lengths == [254, 254] && long.ends_with("ü.mp4"), "{lengths:?}");
    }
}
