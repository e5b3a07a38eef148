//! The callers who read a recording: holders of its link, holders of a token, and administrators.

use super::recordings::check_recording;
use super::{identify, verified_claims};
use crate::http::access::query;
use crate::http::admin::may_look;
use crate::http::recording_access::is_unshared;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use crate::http::watch::{find, has_link, playback};
use axum::extract::{ConnectInfo, FromRequestParts, Path};
use axum::http::HeaderMap;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use starling_access::{Action, Object};
use starling_audit::{AuditAction, AuditEvent, actor_of, admin_actor};
use starling_protocol::livekit::EgressInfo;
use std::net::SocketAddr;
use std::sync::Arc;

/// Extractor for a caller who may read the recording in the path.
#[derive(Debug)]
pub(crate) struct Watcher {
    /// Id of the recording.
    pub(crate) id: String,
    /// The recording. An unknown one is empty.
    pub(crate) recording: EgressInfo,
    /// The caller's name in the audit trail.
    name: String,
    remote: SocketAddr,
}

impl FromRequestParts<Arc<HttpState>> for Watcher {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<HttpState>) -> Result<Self, Response> {
        let Path(id) = Path::from_request_parts(parts, state).await.map_err(IntoResponse::into_response)?;
        let connection = ConnectInfo::from_request_parts(parts, state).await;
        let ConnectInfo(remote) = connection.map_err(IntoResponse::into_response)?;
        Self::judge(state, parts, id, remote).await.map_err(IntoResponse::into_response)
    }
}

impl Watcher {
    /// Records in the audit trail that the caller gets the file or the transcript. Browsers name the element that loads it.
    pub(crate) fn audit(&self, state: &HttpState, headers: &HeaderMap, part: &str) {
        let element = headers.get("sec-fetch-dest").and_then(|value| value.to_str().ok());
        let is_player = matches!(element, Some("video" | "audio" | "track"));
        let action = if is_player { AuditAction::RecordingWatched } else { AuditAction::RecordingDownloaded };
        let event = AuditEvent::new(&self.name, action).room(&self.recording.room_name).object(&self.id);
        state.audit(event.detail(part).address(self.remote.ip()));
    }

    async fn judge(state: &HttpState, parts: &Parts, id: String, remote: SocketAddr) -> Result<Self, Refusal> {
        let uri = &parts.uri;
        let recording = async || Ok::<_, Refusal>(find(state.rooms()?, &id).await?.unwrap_or_default());
        if has_link(state, uri, &id).await? || playback(state, uri, &parts.headers, &id).await?.is_some() {
            let recording = recording().await?;
            return Ok(Self { id, recording, name: "link".into(), remote });
        }

        let claims = verified_claims(state, &parts.headers, Some(uri)).ok().flatten();
        if let Some(claims) = claims.filter(|claims| claims.video.room_record) {
            let caller = identify(state, claims, Action::ReadRecording).await?;
            caller.may(Action::ReadRecording, Object::Any)?;
            let recording = recording().await?;
            check_recording(state, &caller, &recording, is_unshared(state, &id).await?).await?;
            return Ok(Self { id, recording, name: actor_of(&caller.claims), remote });
        }

        // Otherwise an operator who tries a withdrawn link would find it working.
        if query(uri).contains_key("link") {
            return Err(Refusal::Permission);
        }

        let name = admin_actor(&may_look(state, remote, &parts.headers)?);
        let recording = recording().await?;
        Ok(Self { id, recording, name, remote })
    }
}
