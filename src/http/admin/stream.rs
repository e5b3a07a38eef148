//! Starts a live stream, and makes links to its watch page. A stream is listed and stopped like a recording.
#![expect(missing_docs, reason = "a comment is a description in the OpenAPI document, which plain fields do without")]

use super::answer::{Answer, COMMON, answer};
use super::body::{Empty, RecordingBody};
use super::change_request::ChangeRequest;
use crate::http::clock;
use crate::http::recording_link::{self, RECORDING_LINKS};
use crate::http::refusal::Refusal;
use crate::http::watch::{find, is_served};
use serde::{Deserialize, Serialize};
use starling_audit::AuditAction;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_runtime::journal::EventFacts;
use utoipa::ToSchema;

/// Validity of the link to a watch page, seconds: 30 days, like other links to recordings.
const LINK_VALIDITY_S: i64 = 30 * 24 * 3_600;

/// Destinations and layout of a live stream.
// Without `Debug`: the URLs contain keys.
#[derive(Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct StreamRequest {
    /// RTMP, RTMPS or SRT URLs with their keys.
    urls: Vec<String>,
    /// `grid` (the default), `speaker` or `single-speaker`.
    layout: String,
    /// Whether the cluster also serves the stream as HLS.
    hls: bool,
}

/// A live stream that has been started.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StreamBody {
    pub stream: RecordingBody,
    /// With `hls`, the path of the watch page on any node. It needs no login.
    pub watch_path: Option<String>,
}

/// A new link to a stream's HLS.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LinkBody {
    /// Path of the watch page on any node. It needs no login.
    pub watch_path: String,
}

impl StreamRequest {
    fn egress_request(&self, room: &RoomName) -> Result<lk::egress_info::Request, Refusal> {
        if self.urls.is_empty() && !self.hls {
            return Err(Refusal::Body("a stream needs urls or hls".into()));
        }

        let to_servers = lk::StreamOutput { urls: self.urls.clone(), ..Default::default() };
        Ok(lk::egress_info::Request::RoomComposite(lk::RoomCompositeEgressRequest {
            room_name: room.to_string(),
            layout: self.layout.clone(),
            stream_outputs: (!self.urls.is_empty()).then_some(to_servers).into_iter().collect(),
            segment_outputs: self.hls.then(lk::SegmentedFileOutput::default).into_iter().collect(),
            ..Default::default()
        }))
    }
}

/// Starts a live stream of a room. If the same stream is running, returns that one. `POST /recordings/{id}/stop` ends
/// it.
#[utoipa::path(post, path = "/rooms/{room}/stream", tag = "act", request_body = StreamRequest,
    params(("room" = String, Path, description = "Room name")),
    responses((status = 200, body = StreamBody), (status = "default", description = COMMON)))]
pub(super) async fn stream(change: ChangeRequest<StreamRequest>) -> Answer {
    let request = change.body.egress_request(RoomName::from_ref(&change.target))?;
    let info = change.state.rooms()?.record_once(request).await?;
    change.record("stream", EventFacts { room: Some(change.target.as_str().into()), ..EventFacts::default() });
    let watch_path = change.body.hls.then(|| watch_path(&change, &info)).flatten();
    answer(StreamBody { stream: RecordingBody::of(info), watch_path })
}

/// Makes a link to a stream that the cluster serves as HLS, valid for 30 days.
#[utoipa::path(post, path = "/recordings/{id}/link", tag = "act", request_body = Empty,
    params(("id" = String, Path, description = "Id of the stream")),
    responses((status = 200, body = LinkBody), (status = "default", description = COMMON)))]
pub(super) async fn link(change: ChangeRequest<Empty>) -> Answer {
    let info = find(change.state.rooms()?, &change.target).await?;
    let info = info.filter(is_served).ok_or(Refusal::Unknown("stream"))?;
    answer(LinkBody { watch_path: watch_path(&change, &info).ok_or(Refusal::Starting)? })
}

fn watch_path<Body>(change: &ChangeRequest<Body>, info: &lk::EgressInfo) -> Option<String> {
    let id = &info.egress_id;
    let expires_at = u32::try_from(clock::now_s() + LINK_VALIDITY_S).unwrap_or(u32::MAX);
    let secret = &change.state.link_secret(change.key.as_deref(), RECORDING_LINKS).ok()?;
    change.state.audit(change.event(AuditAction::RecordingLinkCreated).room(&info.room_name).object(id));
    Some(format!("/w/{id}/{}", recording_link::encode(id, expires_at, secret)))
}
