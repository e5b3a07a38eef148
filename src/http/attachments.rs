//! The previews, captions and chat of an application's recording.

use super::door::watcher::Watcher;
use super::link_signer::subject;
use super::recording_access::is_link;
use super::refusal::Refusal;
use super::response::{json, open_to_pages, preflight};
use super::state::HttpState;
use super::watch::published;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::{StatusCode, header};
use axum::middleware::from_fn;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use serde::Serialize;
use starling_egress::TranscriptFormat;
use starling_integrations::bigbluebutton::Purpose;
use starling_objects::{Captions, Previews};
use std::sync::Arc;

const WEBVTT: &str = "text/vtt; charset=utf-8";

/// The response to `/recordings/ID/chat`.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct RecordedChat {
    messages: Vec<RecordedMessage>,
}

/// A message of the public chat.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct RecordedMessage {
    /// Its time in the video, milliseconds.
    at_ms: u64,
    name: String,
    text: String,
}

/// Routes, also for pages of other origins.
pub(super) fn router() -> Router<Arc<HttpState>> {
    Router::new()
        .route("/recordings/{id}/chat", get(chat).options(preflight))
        .route("/recordings/{id}/previews/{link}/{file}", get(preview))
        .route("/recordings/{id}/tracks/{link}/{file}", get(track).options(preflight))
        .layer(from_fn(open_to_pages))
}

/// The public chat during an application's recording. Needs the same permission as the recording.
async fn chat(State(state): State<Arc<HttpState>>, watcher: Watcher) -> Result<Response, Refusal> {
    let objects = state.rooms()?.objects();
    if !objects.has_chat(&watcher.id) {
        return Err(Refusal::Unknown("chat"));
    }

    let chat = objects.recorded_chat(&watcher.id, &watcher.recording.room_id).await?;
    let messages =
        chat.messages.into_iter().map(|it| RecordedMessage { at_ms: it.at_ms, name: it.name, text: it.text });
    Ok(json(StatusCode::OK, &serde_json::json!(RecordedChat { messages: messages.collect() })))
}

/// A small picture of a recording, by a link from `getRecordings`.
async fn preview(
    State(state): State<Arc<HttpState>>,
    Path((id, link, file)): Path<(String, String, String)>,
) -> Result<Response, Refusal> {
    check_link(&state, &id, &link, Purpose::Previews).await?;
    let previews = state.rooms()?.objects().attachment::<Previews>(&id).await?;
    let image = previews.zip(index_in(&file, ".jpg")).and_then(|(previews, index)| previews.image(index));
    Ok(answer("image/jpeg", image.ok_or(Refusal::Unknown("preview"))?))
}

/// The captions or the transcript of a recording as WebVTT, by a link from `getRecordings` or the player.
async fn track(
    State(state): State<Arc<HttpState>>,
    Path((id, link, file)): Path<(String, String, String)>,
) -> Result<Response, Refusal> {
    check_link(&state, &id, &link, Purpose::TextTracks).await?;
    let node = state.rooms()?;
    let text = if file == "transcript.vtt" {
        node.egress().transcript_file(&id, TranscriptFormat::Vtt).await?
    } else {
        let tracks = node.objects().attachment::<Captions>(&id).await?.unwrap_or_default().tracks;
        index_in(&file, ".vtt").and_then(|index| tracks.into_iter().nth(index)).map(|track| track.text)
    };
    Ok(answer(WEBVTT, text.ok_or(Refusal::Unknown("track"))?.into_bytes()))
}

/// The links end with their expiry, and when the application unpublishes the recording.
async fn check_link(state: &HttpState, id: &str, link: &str, purpose: Purpose) -> Result<(), Refusal> {
    let is_valid = is_link(state, link, &subject(id, purpose, "")) && published(state, id).await?.is_some();
    is_valid.then_some(()).ok_or(Refusal::Permission)
}

/// Files are numbered from 1.
fn index_in(file: &str, ending: &str) -> Option<usize> {
    file.strip_suffix(ending)?.parse::<usize>().ok()?.checked_sub(1)
}

fn answer(content_type: &'static str, body: Vec<u8>) -> Response {
    let headers = [(header::CONTENT_TYPE, content_type), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
    (headers, body).into_response()
}
