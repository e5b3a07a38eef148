//! Deletion of past meetings and recordings by their owner.

use super::sessions::{Archive, Session};
use crate::http::meetings::own_recordings::own_recording;
use crate::http::meetings::ownership::{LoggedIn, own_meeting};
use crate::http::meetings::refusal::MeetingRefusal;
use crate::http::meetings::user_audit::UserAudit;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use serde_json::json;
use starling_access::OwnerAction;
use starling_audit::AuditAction;
use starling_egress::EgressError;
use starling_erasure::{Name, Subject};
use starling_meeting::breakouts::room_name;
use starling_objects::{Entry, Kind};
use starling_protocol::RoomName;
use starling_protocol::livekit::{EgressInfo, EgressStatus};
use starling_room_logic::results::has_file;
use starling_stored_meetings::StoredMeeting;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Deletes a past meeting with its recordings, transcripts, chat, files, notes, polls and attendance.
pub(super) async fn delete_session(
    State(state): State<Arc<HttpState>>,
    Path((room, id)): Path<(RoomName, String)>,
    audit: UserAudit,
    LoggedIn(user): LoggedIn,
) -> Result<Response, MeetingRefusal> {
    let meeting = own_meeting(&state, &user, &room, OwnerAction::Delete).await?;
    let subject = erase(&state, &meeting, vec![Archive::open(&state).await?.session(&meeting, &id)?], &audit).await?;
    purge(&state, &subject).await?;
    let stored = state.stored_meetings().await?;
    if meeting.share(&id).is_some() {
        stored.unshare(&room, &id).await;
    }
    tracing::info!(room = room.as_str(), sid = id, "past meeting deleted");
    Ok(json(StatusCode::OK, &json!({ "done": "deleted" })))
}

/// Deletes a recording of the logged-in user with its transcript.
pub(super) async fn delete_recording(
    State(state): State<Arc<HttpState>>,
    Path(id): Path<String>,
    audit: UserAudit,
    LoggedIn(user): LoggedIn,
) -> Result<Response, MeetingRefusal> {
    let info = own_recording(&state, &user, &id, OwnerAction::Delete).await?;
    require_finished(&info)?;
    state.rooms()?.egress().delete_recording(&id).await.map_err(Refusal::from)?;
    tracing::info!(recording = id, room = info.room_name, "recording deleted by its owner");
    audit.record(AuditAction::RecordingDeleted, RoomName::from_ref(&info.room_name), &id);
    Ok(json(StatusCode::OK, &json!({ "done": "deleted" })))
}

/// Deletes everything of these sessions. If one of them has not finished, it deletes nothing. Returns the subject for [`purge`].
pub(crate) async fn erase(
    state: &HttpState,
    meeting: &StoredMeeting,
    sessions: Vec<Session>,
    audit: &UserAudit,
) -> Result<Subject, MeetingRefusal> {
    let subject = sessions.iter().flat_map(|session| &session.rooms).map(|(sid, _)| Name::Sid(sid)).collect();
    let empty_rooms = empty_rooms(state, meeting, &sessions).await?;
    sessions.iter().flat_map(|session| &session.egresses).try_for_each(require_finished)?;

    let node = state.rooms()?;
    let rooms = state.rooms()?;
    for session in sessions {
        for info in &session.egresses {
            match rooms.egress().delete_recording(&info.egress_id).await {
                Ok(()) => {
                    audit.record(AuditAction::RecordingDeleted, RoomName::from_ref(&info.room_name), &info.egress_id)
                }
                Err(EgressError::Unknown) => {}
                Err(error) => return Err(Refusal::from(error).into()),
            }
        }

        let files = session.objects.into_iter().filter(|entry| entry.kind() == Kind::File);
        // A tombstone also stops a report that is not written yet.
        let breakouts = session.rooms.iter().skip(1).map(|(sid, _)| Entry::of_report(sid));
        let contents = session.rooms.iter().map(|(sid, _)| Entry::of_shared_content(sid));
        node.objects().delete(files.chain(contents).chain(breakouts).collect()).await.map_err(Refusal::from)?;

        // The main report goes last: as long as it exists, the owner can repeat the request.
        node.objects().delete(vec![Entry::of_report(&session.id)]).await.map_err(Refusal::from)?;
        audit.record(AuditAction::MeetingDeleted, &meeting.room, &session.id);
    }

    // Otherwise the next participant would find the chat.
    for room in empty_rooms {
        rooms.delete_room(RoomName::from_ref(&room)).await.map_err(Refusal::from)?;
    }
    Ok(subject)
}

/// Has the nodes drop the undelivered webhooks of deleted sessions, and remove the bytes of all deleted entries, in the background.
pub(crate) async fn purge(state: &HttpState, subject: &Subject) -> Result<(), Refusal> {
    state.eraser()?.announce(subject).await?;
    Ok(())
}

/// The rooms of these sessions that are still open, but which everybody has left.
async fn empty_rooms(
    state: &HttpState,
    meeting: &StoredMeeting,
    sessions: &[Session],
) -> Result<Vec<String>, MeetingRefusal> {
    let rooms = || sessions.iter().flat_map(|session| &session.rooms);
    let numbers: BTreeSet<usize> = rooms().map(|(_, number)| *number).chain([0]).collect();
    let names = numbers.into_iter().map(|number| room_name(&meeting.room, number)).collect();
    let mut open = state.rooms()?.list_rooms(names).await.map_err(Refusal::from)?;
    open.retain(|room| rooms().any(|(sid, _)| *sid == room.sid));
    if open.iter().any(|room| room.num_participants > 0) {
        return Err(MeetingRefusal::Running);
    }
    Ok(open.into_iter().map(|room| room.name).collect())
}

fn require_finished(info: &EgressInfo) -> Result<(), MeetingRefusal> {
    match info.status() {
        status if status >= EgressStatus::EgressComplete => Ok(()),
        _ if has_file(info) => Err(MeetingRefusal::RecordingUnfinished),
        _ => Err(MeetingRefusal::Running),
    }
}
