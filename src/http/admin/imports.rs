//! Imports of recordings from a former BigBlueButton server. `starling recording import` reads its folders, and sends each recording.

use super::answer::{Answer, COMMON, answer};
use super::authentication::Operator;
use crate::http::json_body::read_json;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::body::{Body, Bytes};
use axum::extract::{ConnectInfo, State};
use axum::http::{HeaderMap, header};
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};
use starling_audit::{AuditAction, AuditEvent, admin_actor};
use starling_integrations::bigbluebutton::{
    BigBlueButton, Failure, ImportState, ImportStatus, OldMeeting, OldRecording,
};
use starling_node::Unavailable;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use utoipa::ToSchema;

const CONTENT_TYPE: &str = "application/x-starling-import";
/// Longest description of a recording, with its chat and captions.
const DESCRIPTION_BYTES_MAX: usize = 16 << 20;

/// The state of a recording before the request.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ImportBody {
    /// `missing`, `present`, or `deleted` if it was deleted after an earlier import. Only a missing recording or a replacement is imported.
    #[schema(value_type = String)]
    pub state: ImportState,
    /// The parts that the earlier import has left out.
    pub left_out: Vec<String>,
}

impl From<ImportStatus> for ImportBody {
    fn from(status: ImportStatus) -> Self {
        Self { state: status.state, left_out: status.left_out }
    }
}

/// Whether a recording of a former BigBlueButton server still has to be imported. Changes nothing.
#[utoipa::path(post, path = "/imports/check", tag = "act", request_body = OldMeeting,
    responses((status = 200, body = ImportBody), (status = "default", description = COMMON)))]
pub(super) async fn check(_: Operator, State(state): State<Arc<HttpState>>, headers: HeaderMap, body: Bytes) -> Answer {
    let meeting: OldMeeting = read_json(&headers, &body)?;
    answer(ImportBody::from(service(&state)?.import_status(&meeting).await.map_err(|it| refusal(&it))?))
}

/// Imports a recording of a former BigBlueButton server. The body is one line of JSON followed by the video, with the type
/// `application/x-starling-import`.
#[utoipa::path(post, path = "/imports", tag = "act", request_body(content = String, content_type = "application/x-starling-import"),
    responses((status = 200, body = ImportBody), (status = "default", description = COMMON)))]
pub(super) async fn import(
    Operator(who): Operator,
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    body: Body,
) -> Answer {
    // A form of another site cannot send this type.
    if headers.get(header::CONTENT_TYPE).is_none_or(|it| it != CONTENT_TYPE) {
        return Err(Refusal::Body(format!("content-type must be {CONTENT_TYPE}")));
    }

    let (recording, mut video) = split(body).await?;
    let result = service(&state)?.import(&recording, &mut video).await;
    // A client that is still sending would get a broken connection in place of the answer.
    while let Some(Ok(_)) = video.next().await {}

    let before = result.map_err(|it| refusal(&it))?;
    if before.state == ImportState::Missing || recording.meeting.replaces {
        let OldMeeting { application, record_id, .. } = &recording.meeting;
        tracing::info!(who = who.name, application, record_id, "recording imported");
        let event = AuditEvent::new(admin_actor(&who.name), AuditAction::OperatorChange).detail("import recording");
        state.audit(event.object(record_id).address(remote.ip()));
    }

    answer(ImportBody::from(before))
}

/// Reads the first line of a body, and returns it with the rest.
async fn split(body: Body) -> Result<(OldRecording, BoxStream<'static, io::Result<Bytes>>), Refusal> {
    let invalid = |reason: &dyn std::fmt::Display| Refusal::Body(reason.to_string());
    let mut pieces = body.into_data_stream().map_err(io::Error::other);
    let mut line = Vec::new();
    while line.len() <= DESCRIPTION_BYTES_MAX {
        let piece = pieces.try_next().await.map_err(|error| invalid(&error))?;
        let mut piece = piece.ok_or_else(|| invalid(&"it ends within its first line"))?;
        let Some(end) = piece.iter().position(|byte| *byte == b'\n') else {
            line.extend_from_slice(&piece);
            continue;
        };

        line.extend_from_slice(&piece.split_to(end + 1));
        let recording = serde_json::from_slice(&line).map_err(|error| invalid(&error))?;
        return Ok((recording, stream::iter([Ok(piece)]).chain(pieces).fuse().boxed()));
    }

    Err(invalid(&format!("the metadata, chat and captions exceed the limit of {DESCRIPTION_BYTES_MAX} bytes")))
}

fn service(state: &HttpState) -> Result<&BigBlueButton, Refusal> {
    state.bigbluebutton.get().map(|service| &**service).ok_or(Refusal::Starting)
}

/// Status 400 concerns one recording, and the others the whole import.
fn refusal(failure: &Failure) -> Refusal {
    match failure.key() {
        _ if failure.is_temporary() => Unavailable::new(failure.to_string()).into(),
        "unknownApplication" => Refusal::InUse(failure.to_string()),
        _ => Refusal::Body(failure.to_string()),
    }
}
