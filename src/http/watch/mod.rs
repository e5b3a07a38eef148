//! Recordings and live streams for people without an account: the links with which they watch, the player page, and the progress until the file is ready.

mod hls;
mod protection;

pub(super) use super::egress_facts::is_served;
pub(super) use protection::{playback, published};

use super::access::{public_url, query};
use super::assets;
use super::clock;
use super::door::recordings::check_recording;
use super::door::{Permitted, ReadRecording};
use super::json_body::read_json;
use super::link_signer::subject;
use super::meetings::authors::author_behind;
use super::meetings::watch_link::watch_path;
use super::recording_access::{VALIDITY_MAX_S, is_unshared, opens, short_link};
use super::recording_link::{self, RECORDING_LINKS};
use super::refusal::Refusal;
use super::response::{json, open_to_pages, preflight};
use super::state::HttpState;
use super::transcripts::transcript_state;
use axum::Router;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::middleware::from_fn;
use axum::response::Response;
use axum::routing::{get, post};
use serde::{Deserialize, Serialize};
use serde_json::json;
use starling_audit::{AuditAction, AuditEvent, actor_of};
use starling_egress::{EgressFilter, RecordingWork};
use starling_integrations::bigbluebutton::{Playback, Purpose};
use starling_node::Rooms;
use starling_objects::TranscriptState;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use std::sync::Arc;

/// Validity of a link whose request has none, seconds: 30 days.
const VALIDITY_S: i64 = 30 * 24 * 3_600;

/// A link to a recording or a stream.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct RecordingLink {
    url: String,
    path: String,
    /// Seconds since the epoch.
    expires_at: u32,
    /// Only for a stream that the nodes serve: the URL for other players.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    playlist: Option<String>,
    /// Only for such a stream of a stored meeting: the permanent link of a webinar, and `null` for other meetings.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    watch_path: Option<Option<String>>,
}

/// The response to `/recordings/ID/status`.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct RecordingStatus {
    #[cfg_attr(test, ts(as = "String"))]
    room: RoomName,
    /// The title of a stored meeting, or of an application's.
    title: Option<String>,
    /// Paths of all files of an application's recording.
    parts: Option<Vec<String>>,
    /// Imported captions.
    captions: Vec<CaptionFile>,
    /// Whether `/recordings/ID/chat` exists.
    has_chat: bool,
    /// `integrations.hide_downloads` applies.
    hides_download: bool,
    /// The name of LiveKit's `EgressStatus`.
    status: &'static str,
    percent: Option<u8>,
    /// Estimated seconds until the file is composed.
    left_s: Option<u32>,
    #[cfg_attr(test, ts(type = "TranscriptState | null"))]
    transcript: Option<TranscriptState>,
    details: String,
    /// Milliseconds since the epoch.
    started_at: i64,
    duration_ms: Option<i64>,
    bytes: Option<i64>,
}

/// A WebVTT file for the player.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct CaptionFile {
    path: String,
    language: String,
    label: String,
}

/// Routes, also for pages that continue here and have another origin.
pub(super) fn router() -> Router<Arc<HttpState>> {
    Router::new()
        .route("/r/{id}/{link}", get(assets::watch))
        .route("/w/{id}/{link}", get(assets::live))
        .route("/w/{id}", get(assets::live))
        .route("/hls/{id}/{link}/{file}", get(hls::file).options(preflight))
        .route("/hls/{id}/{file}", get(hls::file).options(preflight))
        .route("/recordings/{id}/links", post(create).options(preflight))
        .route("/recordings/{id}/status", get(status).options(preflight))
        .route("/recordings/{id}/tickets/{ticket}", get(protection::ticket))
        .route("/playback/{*path}", get(protection::old_link))
        .layer(from_fn(open_to_pages))
}

/// Request for a link.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct LinkRequest {
    /// Validity, seconds.
    expires_s: Option<i64>,
}

/// Whether the request has a valid link to this recording, in the parameter `link`.
pub(super) async fn has_link(state: &HttpState, uri: &Uri, id: &str) -> Result<bool, Refusal> {
    let Some(link) = query(uri).remove("link") else { return Ok(false) };
    opens(state, &link, id).await
}

/// Creates a link to a recording.
/// `POST /recordings/{id}/links`: `{"url": "https://…/r/ID/LINK", "path": "/r/ID/LINK", "expires_at": 1800000000}`, for a token that may
/// record the room. The recording may still be running. For HLS that the nodes serve, the link leads to the watch page `/w/ID/LINK`, and
/// `playlist` has the URL for other players.
async fn create(
    State(state): State<Arc<HttpState>>,
    Path(id): Path<String>,
    Permitted { caller, .. }: Permitted<ReadRecording>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Refusal> {
    let LinkRequest { expires_s } = read_json(&headers, &body)?;
    let rooms = state.rooms()?.clone();
    let recording = find(&rooms, &id).await?.ok_or(Refusal::Unknown("recording"))?;

    // The check below refuses a recording that is no longer shared, for every caller.
    check_recording(&state, &caller, &recording, false).await?;
    if is_unshared(&state, &id).await? {
        return Err(Refusal::InUse("the owner of the meeting has stopped sharing this recording".into()));
    }

    let validity_s = expires_s.unwrap_or(VALIDITY_S);
    if !(1..=VALIDITY_MAX_S).contains(&validity_s) {
        let error = format!("expires_s is {validity_s}, but must be from 1 to {VALIDITY_MAX_S} (366 days)");
        return Err(Refusal::Body(error));
    }

    // The link to a stream is an invitation of guests, so it outlasts its author's rights.
    let is_live = is_served(&recording);
    let expires_at = u32::try_from(clock::now_s() + validity_s).unwrap_or(u32::MAX);
    let secret = state.link_secret(Some(&caller.claims.iss), RECORDING_LINKS)?;
    let link = match author_behind(&state, &caller.claims) {
        Some(author) if !is_live => recording_link::encode_by(&id, author, expires_at, &secret),
        _ => recording_link::encode(&id, expires_at, &secret),
    };

    let path = format!("/{}/{id}/{link}", if is_live { "w" } else { "r" });
    let who = actor_of(&caller.claims);
    state.audit(AuditEvent::new(&who, AuditAction::RecordingLinkCreated).room(&recording.room_name).object(&id));
    tracing::info!(who, recording = id, room = recording.room_name, validity_s, "link to a recording created");

    let base = public_url(&state, &headers);
    let mut answer = RecordingLink { url: format!("{base}{path}"), path, expires_at, playlist: None, watch_path: None };
    if is_live {
        answer.playlist = Some(format!("{base}/hls/{id}/{link}/{}", hls::PLAYLIST));
        if let Some(meeting) =
            state.meetings.stored.get().and_then(|stored| stored.get(RoomName::from_ref(&recording.room_name)))
        {
            answer.watch_path = Some(watch_path(&state, &meeting)?);
        }
    }

    Ok(json(StatusCode::OK, &json!(answer)))
}

/// Progress of a recording.
/// `GET /recordings/{id}/status?link=…`: `{"room": "weekly-board", "status": "EGRESS_ENDING", "percent": 40, …}`.
async fn status(
    State(state): State<Arc<HttpState>>,
    Path(id): Path<String>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let playback = playback(&state, &uri, &headers, &id).await?;
    if playback.is_none() && !has_link(&state, &uri, &id).await? {
        return Err(Refusal::Permission);
    }

    let rooms = state.rooms()?.clone();
    let info = find(&rooms, &id).await?.ok_or(Refusal::Unknown("recording"))?;
    let work = match info.status() {
        EgressStatus::EgressEnding => rooms.egress().recording_work().await.remove(&id).unwrap_or_default(),
        _ => Vec::new(),
    };
    let (percent, left_s) = progress(&work);
    let file = info.file_results.first().filter(|file| !file.location.is_empty());

    // The player works without the title.
    let meeting = state.stored_meetings().await.ok().and_then(|stored| stored.get(RoomName::from_ref(&info.room_name)));
    let title = playback.as_ref().map(|it| it.title.clone());
    let answer = RecordingStatus {
        room: RoomName::from(&info.room_name),
        title: title.or_else(|| meeting?.title_when(info.started_at / 1_000_000).map(str::to_owned)),
        parts: playback.as_ref().map(|it| it.parts.iter().map(|part| it.path(part)).collect()),
        captions: playback.as_ref().map(|it| caption_files(&state, &id, it)).transpose()?.unwrap_or_default(),
        has_chat: rooms.objects().has_chat(&id),
        hides_download: playback.is_some() && state.integrations.hide_downloads,
        status: info.status().as_str_name(),
        percent,
        left_s,
        transcript: transcript_state(&state, &info),
        details: info.details.clone(),
        started_at: info.started_at / 1_000_000,
        duration_ms: file.map(|file| file.duration / 1_000_000),
        bytes: file.map(|file| file.size),
    };
    Ok(json(StatusCode::OK, &json!(answer)))
}

fn caption_files(state: &HttpState, id: &str, playback: &Playback) -> Result<Vec<CaptionFile>, Refusal> {
    let link = short_link(state, &subject(id, Purpose::TextTracks, ""))?;
    let file = |((language, label), number): (&(String, String), usize)| CaptionFile {
        path: format!("/recordings/{id}/tracks/{link}/{number}.vtt"),
        language: language.clone(),
        label: label.clone(),
    };
    Ok(playback.captions.iter().zip(1..).map(file).collect())
}

/// The composed share in percent, and the estimated seconds until the file is ready.
fn progress(work: &[(RecordingWork, String)]) -> (Option<u8>, Option<u32>) {
    let estimates = work.iter().filter_map(|(work, _)| match *work {
        RecordingWork::Composes { percent, left_s } => Some((Some(percent), left_s)),
        RecordingWork::Waits { left_s } => Some((None, left_s)),
        RecordingWork::Records => None,
    });
    estimates.max().unwrap_or_default()
}

/// The recording with this id.
pub(super) async fn find(rooms: &Rooms, id: &str) -> Result<Option<lk::EgressInfo>, Refusal> {
    Ok(rooms.recordings(&EgressFilter::of_id(id)).await?.pop())
}
