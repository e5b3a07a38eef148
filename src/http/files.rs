//! Chat files: participants upload them, and download them from any node. The room decides who may.

use super::access;
use super::door::{Permitted, UseFiles};
use super::download::Download;
use super::refusal::Refusal;
use super::response::{json, open_to_pages, preflight};
use super::state::HttpState;
use axum::Router;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::middleware::from_fn;
use axum::response::Response;
use axum::routing::{get, post};
use futures_util::{StreamExt, TryStreamExt};
use serde::Serialize;
use serde_json::json;
use starling_access::{Action, Caller, Object};
use starling_integrations::bigbluebutton::is_meeting_room;
use starling_meeting::breakouts::{main_room, main_room_or_self, room_name};
use starling_meeting::method::InternalMethod;
use starling_meeting::{FileRequest, FileUse, MeetingError, Reply};
use starling_node::{RoomAnswer, RoomCall};
use starling_objects::{ChatFile, FileBody, NewFile};
use starling_protocol::RoomName;
use starling_protocol::token::{Claims, VideoGrants};
use starling_room_logic::permission;
use starling_runtime::calls::Unavailable;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Time for which the rest of a refused upload is read. Browsers show no reason if the connection closes earlier.
const LINGER: Duration = Duration::from_secs(5);

/// The limits for files in the chat.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct FileLimits {
    bytes_max: u64,
    /// Allowed extensions of file names; empty for all.
    types: Vec<String>,
}

/// A file in the chat.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct SentFile {
    id: String,
    name: String,
    bytes: u64,
}

impl From<ChatFile> for SentFile {
    fn from(ChatFile { id, name, bytes }: ChatFile) -> Self {
        Self { id, name, bytes }
    }
}

/// Routes of chat files.
pub(super) fn router() -> Router<Arc<HttpState>> {
    Router::new()
        .route("/files", get(limits).post(upload).options(preflight))
        .route("/files/{id}", get(download).options(preflight))
        .route("/files/{id}/pdf", post(convert).options(preflight))
        .layer(from_fn(open_to_pages))
}

/// `GET /files`: largest size and accepted types.
async fn limits(State(state): State<Arc<HttpState>>) -> Response {
    let bytes_max = u64::from(state.upload.max_size_mb) * 1_000_000;
    json(StatusCode::OK, &json!(FileLimits { bytes_max, types: state.upload.types.clone() }))
}

/// `POST /files?name=…`: stores the body as a file and returns its id.
async fn upload(
    State(state): State<Arc<HttpState>>,
    permitted: Result<Permitted<UseFiles>, Refusal>,
    uri: Uri,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let mut body: FileBody = body.into_data_stream().map_err(io::Error::other).boxed();
    let taken = async { take(&state, &permitted?.caller, &uri, &headers, &mut body).await };
    match taken.await {
        Ok(response) => response,
        Err(refusal) => {
            let rest = async { while let Some(Ok(_)) = body.next().await {} };
            // After that time the connection closes.
            let _ = timeout(LINGER, rest).await;
            refusal.response()
        }
    }
}

async fn take(
    state: &HttpState,
    caller: &Caller,
    uri: &Uri,
    headers: &HeaderMap,
    body: &mut FileBody,
) -> Result<Response, Refusal> {
    check_upload(state, caller, uri).await?;
    let name = access::query(uri).remove("name").unwrap_or_default();
    let length = headers.get(header::CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse().ok());
    let file = state.rooms()?.store_file(NewFile { length, ..new_file(caller, name) }, body).await?;
    Ok(created(file))
}

/// `POST /files/{id}/pdf`: stores the PDF of an Office or OpenDocument file as another file, and returns its id.
async fn convert(
    State(state): State<Arc<HttpState>>,
    Path(id): Path<String>,
    Permitted { caller, .. }: Permitted<UseFiles>,
    uri: Uri,
) -> Result<Response, Refusal> {
    let room = &caller.claims.video.room;
    check_upload(&state, &caller, &uri).await?;
    check_download(&state, &caller, room, &id).await?;
    let document = state.rooms()?.objects().find_file(room, &id).await?.ok_or(Refusal::Unknown("file"))?;
    check_age(&state, &caller, &id)?;

    Ok(created(state.rooms()?.convert_file(&id, new_file(&caller, document.name)).await?))
}

fn new_file(caller: &Caller, name: String) -> NewFile {
    let claims = &caller.claims;
    let room = claims.video.room.clone();
    let identity = claims.identity().to_owned();
    let person = claims.person().to_owned();

    // An application's meeting has a room name of its own, and gets its slides before the room starts.
    let meeting_start_ms = is_meeting_room(&room).then_some(0);
    NewFile { room, identity, person, is_host: caller.is_host(), meeting_start_ms, name, length: None }
}

fn created(file: ChatFile) -> Response {
    json(StatusCode::CREATED, &json!(SentFile::from(file)))
}

/// Refuses a file of an earlier meeting in the room.
fn check_age(state: &HttpState, caller: &Caller, id: &str) -> Result<(), Refusal> {
    let entry = state.rooms()?.objects().entry(id);

    // An application's meeting has a room name of its own, and gets its slides before the room starts.
    if let Some(entry) = entry
        && !is_meeting_room(&caller.claims.video.room)
    {
        caller.may(Action::UseFiles, Object::File { uploaded_ms: entry.about.time_ms })?;
    }
    Ok(())
}

/// `GET /files/{id}`: the file, which browsers save and never show.
async fn download(
    State(state): State<Arc<HttpState>>,
    Path(id): Path<String>,
    Permitted { caller, .. }: Permitted<UseFiles>,
    method: Method,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let file = find(&state, &caller, &id).await?;
    check_age(&state, &caller, &id)?;
    send(&state, file, &method, &headers).await
}

/// The response with a file that the sender of the request may have.
pub(super) async fn send(
    state: &HttpState,
    file: ChatFile,
    method: &Method,
    headers: &HeaderMap,
) -> Result<Response, Refusal> {
    let file = Arc::new(file);
    let rooms = state.rooms()?;

    // Once the response has begun, a failure can only break it off.
    let first = rooms.objects().read_file(&file, 0).await.ok_or_else(|| Unavailable::new("the file cannot be read"))?;
    let content_type = "application/octet-stream";
    let download = Download { name: &file.name, length: file.bytes, content_type, is_shown: false };
    let reader = Arc::clone(&file);
    let objects = Arc::clone(rooms.objects());
    let mut response = download.answer(method, headers, move |at| {
        let objects = Arc::clone(&objects);
        let file = Arc::clone(&reader);
        let first = (at == 0).then(|| first.clone());
        async move { if first.is_some() { first } else { objects.read_file(&file, at).await } }
    });
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-store"));

    Ok(response)
}

/// A file of the token's room that its holder may download. Participants of a meeting's breakout room also have those of the main room.
async fn find(state: &HttpState, caller: &Caller, id: &str) -> Result<ChatFile, Refusal> {
    let rooms = state.rooms()?;
    let room = &caller.claims.video.room;
    check_download(state, caller, room, id).await?;
    if let Some(file) = rooms.objects().find_file(room, id).await? {
        return Ok(file);
    }
    if let Some(file) = find_picture(state, caller, id).await? {
        return Ok(file);
    }

    let (main, _) = main_room(room).ok_or(Refusal::Unknown("file"))?;
    // The token's grants are not for the main room, which has to know the participant.
    let guest = VideoGrants { only_room: true, ..VideoGrants::default() };
    let file = rooms.objects().find_file(&main, id).await?.ok_or(Refusal::Unknown("file"))?;
    let claims = Claims { video: guest, ..caller.claims.clone() };
    check_download(state, &Caller { claims, ..caller.clone() }, &main, id).await?;
    Ok(file)
}

/// A picture on the whiteboard of a former breakout room, whose work the token's holder may save.
async fn find_picture(state: &HttpState, caller: &Caller, id: &str) -> Result<Option<ChatFile>, Refusal> {
    let claims = &caller.claims;
    let rooms = state.rooms()?;
    let room = &claims.video.room;
    let main = main_room_or_self(room);
    let is_host = caller.is_host() && *room == main;
    let from = starling_meeting::Caller { identity: claims.identity().to_owned(), is_host, ..Default::default() };
    let call = RoomCall::Meeting {
        from,
        method: InternalMethod::FindPicture.into(),
        body: json!(id).to_string().into_bytes().into(),
    };
    let RoomAnswer::Meeting(Reply { status: 200, body }) = rooms.call(&main, call).await? else { return Ok(None) };
    let Ok(number) = serde_json::from_slice(body.as_ref()) else { return Ok(None) };

    Ok(rooms.objects().find_file(&room_name(&main, number), id).await?)
}

/// The query's `for` names the use of the file.
async fn check_upload(state: &HttpState, caller: &Caller, uri: &Uri) -> Result<(), Refusal> {
    let named = access::query(uri).remove("for").map(|name| serde_json::from_value::<FileUse>(name.into()));
    let used_for = named.transpose().map_err(|error| Refusal::Query(format!("for: {error}")))?.unwrap_or_default();
    check_access(state, caller, &caller.claims.video.room, FileRequest { used_for, ..FileRequest::default() }).await
}

async fn check_download(state: &HttpState, caller: &Caller, room: &RoomName, id: &str) -> Result<(), Refusal> {
    check_access(state, caller, room, FileRequest { id: Some(id.into()), ..FileRequest::default() }).await
}

/// Asks the room whether the token's holder may download or upload a file.
async fn check_access(
    state: &HttpState,
    caller: &Caller,
    room: &RoomName,
    request: FileRequest,
) -> Result<(), Refusal> {
    let claims = &caller.claims;
    let is_page_token = claims.video.only_room;
    let from = starling_meeting::Caller {
        identity: claims.identity().to_owned(),
        is_host: caller.is_host(),
        may_write: permission::from_grants(&claims.video).can_publish_data,
        ..Default::default()
    };

    let body = json!(FileRequest { is_page_token, ..request }).to_string().into_bytes().into();
    match state
        .services()?
        .rooms
        .call(room, RoomCall::Meeting { from, method: InternalMethod::FileAccess.into(), body })
        .await?
    {
        RoomAnswer::Meeting(reply) if reply.status == 200 => Ok(()),
        RoomAnswer::Meeting(reply) => Err(Refusal::Meeting(reply)),
        // The room has ended. Applications can still fetch its files.
        _ if is_page_token => Err(Refusal::Meeting(Reply::refusal(MeetingError::NotInMeeting))),
        _ => Ok(()),
    }
}
