//! The playlist and the media files of a live stream: with a link, or without one if `egress.public_hls` is on.

use super::find;
use crate::http::access::query;
use crate::http::egress_facts::is_served;
use crate::http::other_nodes::other_nodes;
use crate::http::recording_access::{for_viewers, is_link};
use crate::http::refusal::Refusal;
use crate::http::response::text;
use crate::http::state::HttpState;
use axum::extract::{Path, State};
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use starling_egress::{HlsFile, HlsRequest};
use starling_protocol::livekit as lk;
use std::sync::Arc;

pub(super) const PLAYLIST: &str = "index.m3u8";
/// The nodes at which the watch page continues when its own has died.
const NODES: &str = "nodes.json";

/// The parts of an address.
#[derive(Debug, Deserialize)]
pub(super) struct Address {
    id: String,
    link: Option<String>,
    file: String,
}

/// A playlist or segment of a live stream.
/// `GET /hls/{id}/{link}/{file}` and `GET /hls/{id}/{file}`: 503 before the stream has started, and 410 after its last parts are gone.
pub(super) async fn file(State(state): State<Arc<HttpState>>, Path(address): Path<Address>, uri: Uri) -> Response {
    answer(&state, address, &uri).await.into_response()
}

async fn answer(state: &HttpState, Address { id, link, file }: Address, uri: &Uri) -> Result<Response, Refusal> {
    let rooms = state.rooms()?.clone();
    let is_valid = |link: String| is_link(state, &link, &id) || is_link(state, &link, &for_viewers(&id));
    if !link.map_or_else(|| rooms.egress().is_hls_public(), is_valid) {
        return Ok(text(StatusCode::UNAUTHORIZED, "permissions denied: the link is missing, wrong or has expired"));
    }

    // Nodes keep the last segments for a while after the end.
    if rooms.objects().catalog().is_deleted(&id) {
        return Err(Refusal::Unknown("stream"));
    }
    if file == NODES {
        // Without a link, only the id of a running stream is a permission.
        let is_live = matches!(rooms.egress().hls_file(&id, HlsRequest::Playlist(None)).await, HlsFile::Found(_));
        return if is_live { other_nodes(state) } else { Err(Refusal::Unknown("running stream")) };
    }

    let (request, content_type, cache) = if file == PLAYLIST {
        let Some(awaited) = awaited_part(uri) else {
            return Ok(text(
                StatusCode::BAD_REQUEST,
                "_HLS_msn and _HLS_part are numbers, and _HLS_part needs _HLS_msn",
            ));
        };
        let cache = if awaited == HlsRequest::Playlist(None) { "no-cache" } else { "max-age=6" };
        (awaited, "application/vnd.apple.mpegurl", cache)
    } else {
        (HlsRequest::of_media(&file).ok_or(Refusal::Unknown("file"))?, "video/mp4", "max-age=60, immutable")
    };

    match rooms.egress().hls_file(&id, request).await {
        HlsFile::Found(bytes) => {
            return Ok(([(header::CONTENT_TYPE, content_type), (header::CACHE_CONTROL, cache)], bytes).into_response());
        }
        HlsFile::Missing if file != PLAYLIST => return Err(Refusal::Unknown("file")),
        HlsFile::TooFarAhead => {
            let limit =
                "_HLS_msn or _HLS_part is too far ahead: at most 2 segments or 8 parts after the playlist's last";
            return Ok(text(StatusCode::BAD_REQUEST, limit));
        }
        HlsFile::Pending => {}
        HlsFile::Missing | HlsFile::NoStream => {
            let info = find(&rooms, &id).await?.filter(is_served).ok_or(Refusal::Unknown("stream"))?;
            if info.status() >= lk::EgressStatus::EgressEnding {
                return Ok(text(StatusCode::GONE, "the stream has ended"));
            }
        }
    }

    let waiting = text(StatusCode::SERVICE_UNAVAILABLE, "the stream has not started, or is interrupted");
    Ok(([(header::RETRY_AFTER, "1")], waiting).into_response())
}

/// The request for the playlist, which may be a blocking reload; `None` for wrong parameters.
fn awaited_part(uri: &Uri) -> Option<HlsRequest> {
    let query = query(uri);
    let part = query.get("_HLS_part").map(|part| part.parse()).transpose().ok()?;
    match query.get("_HLS_msn") {
        Some(sequence) => Some(HlsRequest::Playlist(Some((sequence.parse().ok()?, part)))),
        None => part.is_none().then_some(HlsRequest::Playlist(None)),
    }
}
