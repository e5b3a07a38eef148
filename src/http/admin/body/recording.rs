//! Responses about recordings.

use serde::{Deserialize, Serialize};
use starling_egress::{RecordingWork, download_path};
use starling_protocol::livekit as lk;
use utoipa::ToSchema;

/// Recordings of the cluster, the newest first.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct RecordingsBody {
    pub(crate) recordings: Vec<RecordingBody>,
    /// `after` for the next page; null on the last one.
    pub(crate) next: Option<String>,
}

/// A recording.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RecordingBody {
    pub id: String,
    pub room: String,
    /// Of the room's stored meeting.
    pub title: Option<String>,
    /// `starting`, `active`, `ending` (being composed or uploaded), `complete`, `failed`, `aborted`, `limit_reached`.
    pub status: String,
    /// Start, milliseconds since the epoch; 0 before it.
    pub started_ms: i64,
    /// End, milliseconds since the epoch; 0 before it.
    pub ended_ms: i64,
    /// Progress; `paused` while nothing is captured.
    pub details: String,
    /// Node that stores the captured data while the room is recorded.
    pub recorder: Option<String>,
    /// Nodes that are composing the file.
    pub composers: Vec<String>,
    /// Progress of the composition.
    pub composed_percent: Option<u8>,
    /// Estimated seconds until the file is composed, also while the recording waits.
    pub left_s: Option<u32>,
    /// Reason of a failure.
    pub error: String,
    /// The composed file.
    pub file: Option<RecordingFile>,
    /// Destinations of a live stream.
    pub streams: Vec<StreamDestination>,
}

/// Destination of a live stream.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StreamDestination {
    /// `stream` (RTMP, RTMPS or SRT), `hls` or `images`.
    pub kind: String,
    /// URL without the key; for HLS the playlist, and for images the prefix of their names.
    pub url: String,
    /// `connecting`, `live`, `finished` or `failed`.
    pub state: String,
    /// Reason why the last connection has ended.
    pub error: String,
}

impl StreamDestination {
    fn all(info: &lk::EgressInfo) -> Vec<Self> {
        // Segments and images have no status of their own.
        let state = match info.status() {
            lk::EgressStatus::EgressStarting => "connecting",
            lk::EgressStatus::EgressActive => "live",
            lk::EgressStatus::EgressFailed => "failed",
            _ => "finished",
        };

        let output = |kind: &str, names: &[&String]| {
            // A presigned address is a permission to download.
            let name = names.iter().find(|name| !name.is_empty()).and_then(|name| name.split('?').next());
            Self {
                kind: kind.into(),
                url: name.unwrap_or(kind).to_owned(),
                state: state.into(),
                error: info.error.clone(),
            }
        };

        let segments = info.segment_results.iter().map(|it| output("hls", &[&it.playlist_location, &it.playlist_name]));
        let images = info.image_results.iter().map(|it| output("images", &[&it.filename_prefix]));
        info.stream_results.iter().cloned().map(Self::of).chain(segments).chain(images).collect()
    }

    fn of(result: lk::StreamInfo) -> Self {
        let state = match result.status() {
            lk::stream_info::Status::Active if result.started_at > 0 && result.error.is_empty() => "live",
            lk::stream_info::Status::Active => "connecting",
            lk::stream_info::Status::Finished => "finished",
            lk::stream_info::Status::Failed => "failed",
        };
        Self { kind: "stream".into(), url: result.url, state: state.into(), error: result.error }
    }
}

/// File of a recording.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RecordingFile {
    pub name: String,
    pub bytes: i64,
    pub duration_ms: i64,
    /// Path of the download on any node.
    pub location: String,
    /// Addresses in the buckets to which the recording was uploaded.
    pub uploads: Vec<String>,
}

impl RecordingBody {
    /// With the nodes that capture and compose the recording.
    pub(crate) fn with(info: lk::EgressInfo, title: Option<String>, work: &[(RecordingWork, String)]) -> Self {
        let mut body = Self { title, ..Self::of(info) };
        for (doing, node) in work {
            match *doing {
                RecordingWork::Records => body.recorder = Some(node.clone()),
                RecordingWork::Composes { percent, left_s } => {
                    body.composers.push(node.clone());
                    // A live stream has no progress.
                    body.composed_percent = (body.status == "ending").then_some(percent);
                    body.left_s = left_s;
                }
                RecordingWork::Waits { left_s } => body.left_s = body.left_s.or(left_s),
            }
        }

        body
    }

    pub(crate) fn of(info: lk::EgressInfo) -> Self {
        let ms = |ns: i64| ns / 1_000_000;
        let location = download_path(&info.egress_id);

        // A presigned address is a permission to download.
        let unsigned = |file: &lk::FileInfo| file.location.split('?').next().map(str::to_owned);
        let uploads = info.file_results.iter().filter_map(unsigned).filter(|url| !url.is_empty() && *url != location);
        let uploads = uploads.collect();
        let file = info.file_results.first().filter(|file| file.size > 0 || !file.location.is_empty()).map(|file| {
            RecordingFile {
                name: file.filename.clone(),
                bytes: file.size,
                duration_ms: ms(file.duration),
                location,
                uploads,
            }
        });

        Self {
            streams: StreamDestination::all(&info),
            status: info.status().as_str_name().trim_start_matches("EGRESS_").to_ascii_lowercase(),
            id: info.egress_id,
            room: info.room_name,
            started_ms: ms(info.started_at),
            ended_ms: ms(info.ended_at),
            details: info.details,
            recorder: None,
            title: None,
            composers: Vec::new(),
            composed_percent: None,
            left_s: None,
            error: info.error,
            file,
        }
    }
}
