//! LiveKit's egress API for recordings, the extension that pauses them, and downloads of the files.

use super::admin::may_look;
use super::download::Download;
use super::recording_access::{check_host, is_unshared};
use super::refusal::Refusal;
use super::response::{open_to_pages, preflight};
use super::state::HttpState;
use super::twirp::call::Call;
use super::twirp::error::{Code, TwirpError};
use super::twirp::grants::{may_record, may_record_room};
use super::watch::{find, has_link, is_application_host, playback};
use super::{access, clock};
use crate::room_backend::RoomBackend;
use axum::Router;
use axum::extract::{ConnectInfo, Path, State};
use axum::http::{HeaderMap, Method, Uri};
use axum::middleware::from_fn;
use axum::response::Response;
use axum::routing::get;
use starling_core::cuts::has_cuts;
use starling_core::{Plan, RecordingControl, StreamChange};
use starling_egress::{EgressFilter, reported, requested_webhooks};
use starling_node::Unavailable;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;
use starling_protocol::token::{Claims, VideoGrants};
use starling_storage::ObjectPart;
use starling_webhooks::check_webhooks;
use std::net::SocketAddr;
use std::sync::Arc;

/// Routes of downloads.
pub(super) fn router() -> Router<Arc<HttpState>> {
    Router::new().route("/recordings/{id}", get(download).options(preflight)).layer(from_fn(open_to_pages))
}

/// `POST /twirp/starling.Egress/{method}`: `PauseEgress` and `ResumeEgress`, with the messages of `StopEgress`.
pub(super) async fn pause(
    rooms: &dyn RoomBackend,
    claims: &Claims,
    method: &str,
    call: &Call,
) -> Result<Response, TwirpError> {
    let order = match method {
        "PauseEgress" => RecordingControl::Pause,
        "ResumeEgress" => RecordingControl::Resume,
        _ => return Err(TwirpError::no_handler(&format!("/twirp/starling.Egress/{method}"))),
    };
    may_record(&claims.video)?;
    let request: lk::StopEgressRequest = call.read()?;
    check_recording(rooms, &claims.video, &request.egress_id).await?;
    Ok(call.answer(&reported(rooms.control_recording(&request.egress_id, order).await?)))
}

/// `POST /twirp/livekit.Egress/{method}`: LiveKit's egress API.
pub(super) async fn serve(
    state: &HttpState,
    rooms: &dyn RoomBackend,
    claims: &Claims,
    method: &str,
    call: &Call,
) -> Result<Response, TwirpError> {
    may_record(&claims.video)?;
    // An application's meeting has one recording, which its hosts start and pause.
    let application = state.application_of(&claims.video.room)?.filter(|_| claims.video.only_room);
    let request = match method {
        "StopEgress" if application.is_some() => return pause(rooms, claims, "PauseEgress", call).await,
        "StartEgress" => Request::Egress(call.read()?),
        "StartRoomCompositeEgress" => Request::RoomComposite(call.read()?),
        "StartParticipantEgress" => Request::Participant(call.read()?),
        "StartTrackCompositeEgress" => Request::TrackComposite(call.read()?),
        "StartTrackEgress" => Request::Track(call.read()?),
        "StopEgress" => {
            let request: lk::StopEgressRequest = call.read()?;
            check_recording(rooms, &claims.video, &request.egress_id).await?;
            return Ok(
                call.answer(&reported(rooms.control_recording(&request.egress_id, RecordingControl::Stop).await?))
            );
        }
        "UpdateLayout" => {
            let lk::UpdateLayoutRequest { egress_id, layout } = call.read()?;
            check_recording(rooms, &claims.video, &egress_id).await?;
            return Ok(call.answer(&reported(
                rooms.control_recording(&egress_id, RecordingControl::UpdateLayout { layout }).await?,
            )));
        }
        "UpdateStream" => {
            let lk::UpdateStreamRequest { egress_id, add_output_urls: add, remove_output_urls: remove } =
                call.read()?;
            check_recording(rooms, &claims.video, &egress_id).await?;
            let control = RecordingControl::UpdateStream(StreamChange { add, remove });
            return Ok(call.answer(&reported(rooms.control_recording(&egress_id, control).await?)));
        }
        "ListEgress" => {
            let lk::ListEgressRequest { room_name: room, egress_id: id, active, .. } = call.read()?;
            may_record_room(&claims.video, &room)?;
            let items = rooms.recordings(EgressFilter { room, id, active, skips_archive: false }).await?;
            let items = items.into_iter().map(reported).collect();
            return Ok(call.answer(&lk::ListEgressResponse { items, next_page_token: None }));
        }
        _ => return Err(TwirpError::new(Code::Unimplemented, format!("{method} is not supported"))),
    };
    if let Some(application) = application {
        let room_name = claims.video.room.clone();
        if request != Request::RoomComposite(lk::RoomCompositeEgressRequest { room_name, ..Default::default() }) {
            return Err(TwirpError::new(
                Code::InvalidArgument,
                "this meeting allows only StartRoomCompositeEgress without options",
            ));
        }
        return Ok(call.answer(&reported(application.record(&claims.video.room).await?)));
    }
    if claims.video.only_room {
        may_record_room(&claims.video, room_of(&request))?;
        // The node would send requests to any URL that the host of a meeting names.
        if !requested_webhooks(&request).is_empty() {
            return Err(TwirpError::new(Code::InvalidArgument, "a token for one room cannot name webhooks"));
        }
        // The node's own credentials could overwrite the recordings of others.
        let plan = Plan::of_request(Some(&request));
        if plan.is_ok_and(|plan| plan.buckets().iter().any(|bucket| !bucket.has_credentials())) {
            return Err(TwirpError::new(
                Code::InvalidArgument,
                "a token for one room must name the bucket's credentials",
            ));
        }
    }
    check_webhooks(&request, &state.keys.get())?;
    Ok(call.answer(&reported(rooms.record(request).await?)))
}

/// The room that a request records.
fn room_of(request: &Request) -> &str {
    match request {
        Request::RoomComposite(request) => &request.room_name,
        Request::Participant(request) => &request.room_name,
        Request::TrackComposite(request) => &request.room_name,
        Request::Track(request) => &request.room_name,
        Request::Egress(request) => &request.room_name,
        Request::Web(_) | Request::Replay(_) => "",
    }
}

/// Refuses a token for one room if the recording is of another one.
async fn check_recording(rooms: &dyn RoomBackend, grants: &VideoGrants, id: &str) -> Result<(), TwirpError> {
    if !grants.only_room {
        return Ok(());
    }
    let found = rooms.recordings(EgressFilter { id: id.to_owned(), ..EgressFilter::default() }).await?;
    may_record_room(grants, found.first().map_or("", |info| &info.room_name))
}

/// The recording, if the request may read its files. An unknown one is empty.
pub(super) async fn permitted_recording(
    state: &HttpState,
    remote: SocketAddr,
    id: &str,
    uri: &Uri,
    headers: &HeaderMap,
) -> Result<lk::EgressInfo, Refusal> {
    let has_link = has_link(state, uri, id).await? || playback(state, uri, id).await?.is_some();
    let claims = recorder_claims(state, uri, headers).filter(|_| !has_link);
    let grants = claims.as_ref().map(|claims| &claims.video);
    // A host's token must not get around the owner's decision.
    if grants.is_some_and(|grants| grants.only_room) && is_unshared(state, id).await? {
        return Err(Refusal::Permission);
    }
    if grants.is_none() && !has_link {
        // Otherwise an operator who tries a withdrawn link would find it working.
        if access::query(uri).contains_key("link") {
            return Err(Refusal::Permission);
        }
        may_look(state, remote, headers)?;
    }
    let rooms = Arc::clone(&state.services()?.rooms);
    let info = find(&*rooms, id).await?.unwrap_or_default();
    if grants.is_some_and(|grants| may_record_room(grants, &info.room_name).is_err()) {
        return Err(Refusal::Unknown("recording"));
    }
    if let Some(claims) = &claims {
        check_host(state, claims, &info).await?;
    }
    Ok(info)
}

/// `GET /recordings/{id}`: the file of a recording, from any node that has it. Needs a link to the recording, the grant roomRecord, or a
/// login to the admin page.
async fn download(
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    Path(id): Path<String>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let info = permitted_recording(&state, remote, &id, &uri, &headers).await?;
    let rooms = Arc::clone(&state.services()?.rooms);
    let size = info.file_results.first().map_or(0, |file| file.size.unsigned_abs());
    let Some(ObjectPart { length, bytes }) = rooms.read_recording(&id, size, 0).await else {
        return Err(match info.status() {
            _ if info.file_results.is_empty() && (!info.stream_results.is_empty() || has_cuts(&info)) => {
                Refusal::Unknown("recording")
            }
            lk::EgressStatus::EgressComplete => Refusal::from(Unavailable::new("no node with the file answers")),
            _ if info.egress_id.is_empty() => Refusal::Unknown("recording"),
            status => Refusal::NoFile(status),
        });
    };
    let name = info.file_results.into_iter().next().map(|file| file.filename).unwrap_or_default();
    let file = Download { name: &name, length, content_type: content_type(&bytes), is_shown: true };
    Ok(file.answer(&method, &headers, move |at| {
        let (rooms, id) = (Arc::clone(&rooms), id.clone());
        async move { rooms.read_recording(&id, length, at).await }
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

/// Claims of a token with roomRecord.
fn recorder_claims(state: &HttpState, uri: &Uri, headers: &HeaderMap) -> Option<Claims> {
    let claims = access::claims(headers, &access::query(uri), &state.keys.get(), clock::now_s()).ok()??;
    Some(claims).filter(|claims| claims.video.room_record && !is_application_host(&claims.video))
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
