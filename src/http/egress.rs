//! Downloads of recordings.

use super::door::watcher::Watcher;
use super::download::Download;
use super::refusal::Refusal;
use super::response::{open_to_pages, preflight};
use super::state::HttpState;
use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, Method};
use axum::middleware::from_fn;
use axum::response::Response;
use axum::routing::get;
use starling_node::Unavailable;
use starling_protocol::livekit as lk;
use starling_room_logic::results::has_file;
use starling_storage::ObjectPart;
use std::sync::Arc;

/// Routes of downloads.
pub(super) fn router() -> Router<Arc<HttpState>> {
    Router::new().route("/recordings/{id}", get(download).options(preflight)).layer(from_fn(open_to_pages))
}

/// `GET /recordings/{id}`: the file of a recording, from any node that has it. Needs a link to the recording, the grant roomRecord, or a
/// login to the admin page.
async fn download(
    State(state): State<Arc<HttpState>>,
    watcher: Watcher,
    method: Method,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let id = watcher.id.clone();
    let info = &watcher.recording;
    let rooms = state.rooms()?.clone();
    let size = info.file_results.first().map_or(0, |file| file.size.unsigned_abs());
    let Some(ObjectPart { length, bytes }) = rooms.egress().read_recording(&id, size, 0).await else {
        return Err(match info.status() {
            _ if !has_file(info) => Refusal::Unknown("recording"),
            lk::EgressStatus::EgressComplete => Refusal::from(Unavailable::new("no node with the file answers")),
            _ if info.egress_id.is_empty() => Refusal::Unknown("recording"),
            status => Refusal::NoFile(status),
        });
    };

    watcher.audit(&state, &headers, "file");

    let name = info.file_results.first().map(|file| file.filename.clone()).unwrap_or_default();
    let file = Download { name: &name, length, content_type: content_type(&bytes), is_shown: true };
    Ok(file.answer(&method, &headers, move |at| {
        let rooms = rooms.clone();
        let id = id.clone();
        async move { rooms.egress().read_recording(&id, length, at).await }
    }))
}

/// Type of a recording by its first bytes: the names of older recordings may have the ending of another format.
fn content_type(start: &[u8]) -> &'static str {
    // The header of WebM and Matroska is shorter, and names one of the two.
    let header = &start[..start.len().min(64)];
    let has = |name: &[u8]| header.windows(name.len()).any(|window| window == name);
    match header {
        [0x1a, 0x45, 0xdf, 0xa3, ..] if has(b"webm") => "video/webm",
        [0x1a, 0x45, 0xdf, 0xa3, ..] => "video/x-matroska",
        [b'O', b'g', b'g', b'S', ..] => "audio/ogg",
        [b'I', b'D', b'3', ..] => "audio/mpeg",
        _ => "video/mp4",
    }
}

#[cfg(test)]
mod tests {
    use super::content_type;

    #[test]
    fn content_type_follows_the_first_bytes() {
        for (start, expected) in [
            (&b"\0\0\0\x20ftypisom"[..], "video/mp4"),
            (b"\x1a\x45\xdf\xa3\x9f\x42\x82\x84webm", "video/webm"),
            (b"\x1a\x45\xdf\xa3\xa3\x42\x82\x88matroska", "video/x-matroska"),
            (b"OggS\0\x02", "audio/ogg"),
            (b"ID3\x04", "audio/mpeg"),
            (b"", "video/mp4"),
        ] {
            assert_eq!(content_type(start), expected);
        }
    }
}
