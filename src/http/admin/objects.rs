//! Recordings, reports of past meetings, and chat files.

use super::answer::{Answer, COMMON, answer};
use super::authentication::Viewer;
use super::body::{
    ConnectionsBody, Done, Empty, FileBody, FilesBody, RecordingBody, RecordingsBody, ReportBody, ReportSummary,
    ReportsBody,
};
use super::change_request::ChangeRequest;
use super::object_search::{ObjectQuery, PAGE_DEFAULT, Search};
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::extract::{Path, State};
use axum::http::Uri;
use starling_egress::EgressFilter;
use starling_objects::{Entry, Kind};
use starling_protocol::ParticipantIdentity;
use starling_runtime::journal::EventFacts;
use std::sync::Arc;

/// Recordings and live streams, the newest first, with the nodes that capture and compose them.
#[utoipa::path(get, path = "/recordings", tag = "look", params(ObjectQuery),
    responses((status = 200, body = RecordingsBody), (status = "default", description = COMMON)))]
pub(super) async fn recordings(_: Viewer, State(state): State<Arc<HttpState>>, uri: Uri) -> Answer {
    let search = Search::new(&state, &uri).await?;
    let rooms = state.rooms()?;
    let recent = rooms.recordings(&EgressFilter { skips_archive: true, ..EgressFilter::default() }).await?;
    let work = rooms.egress().recording_work().await;
    let (entries, next) = search.page(Kind::Recording, recent.iter().map(Entry::of_recording).collect(), usize::MAX);
    let body = |it: &Entry| {
        Some(RecordingBody::with(it.egress()?, search.title(it), work.get(&it.id).map_or(&[], Vec::as_slice)))
    };
    answer(RecordingsBody { recordings: entries.iter().filter_map(body).collect(), next })
}

/// Reports of the rooms that have ended, the newest first.
#[utoipa::path(get, path = "/reports", tag = "look", params(ObjectQuery),
    responses((status = 200, body = ReportsBody), (status = "default", description = COMMON)))]
pub(super) async fn reports(_: Viewer, State(state): State<Arc<HttpState>>, uri: Uri) -> Answer {
    let (reports, next) = page(&state, &uri, Kind::Report, ReportSummary::of).await?;
    answer(ReportsBody { reports, next })
}

/// Files that participants have sent to chats, the newest first.
#[utoipa::path(get, path = "/files", tag = "look", params(ObjectQuery),
    responses((status = 200, body = FilesBody), (status = "default", description = COMMON)))]
pub(super) async fn files(_: Viewer, State(state): State<Arc<HttpState>>, uri: Uri) -> Answer {
    let (files, next) = page(&state, &uri, Kind::File, FileBody::of).await?;
    answer(FilesBody { files, next })
}

async fn page<T>(
    state: &HttpState,
    uri: &Uri,
    kind: Kind,
    body: fn(Option<String>, Entry) -> T,
) -> Result<(Vec<T>, Option<String>), Refusal> {
    let search = Search::new(state, uri).await?;
    search.objects.imported().await?;
    let (entries, next) = search.page(kind, Vec::new(), PAGE_DEFAULT);
    Ok((entries.into_iter().map(|entry| body(search.title(&entry), entry)).collect(), next))
}

/// Report of a room that has ended: participants with their times, speaking time and connection quality.
#[utoipa::path(get, path = "/reports/{sid}", tag = "look", params(("sid" = String, Path, description = "Session id of the room, `RM_…`")),
    responses((status = 200, body = ReportBody), (status = "default", description = COMMON)))]
pub(super) async fn report(_: Viewer, State(state): State<Arc<HttpState>>, Path(sid): Path<String>) -> Answer {
    answer(state.rooms()?.objects().report(&sid).await?.map(ReportBody::of).ok_or(Refusal::Unknown("report"))?)
}

/// Loss, round trip and bit rate of one participant over the time of a past meeting, with transports, resumes and moves.
#[utoipa::path(get, path = "/reports/{sid}/participants/{identity}", tag = "look",
    params(("sid" = String, Path, description = "Session id of the room"), ("identity" = String, Path, description = "Identity")),
    responses((status = 200, body = ConnectionsBody), (status = "default", description = COMMON)))]
pub(super) async fn connections(
    _: Viewer,
    State(state): State<Arc<HttpState>>,
    Path((sid, identity)): Path<(String, String)>,
) -> Answer {
    let whole = state.rooms()?.objects().report(&sid).await?.ok_or(Refusal::Unknown("report"))?;
    whole.participants.iter().find(|it| it.identity == identity).ok_or(Refusal::Unknown("participant"))?;
    answer(ConnectionsBody::of(
        &state.rooms()?.objects().connections(&sid, ParticipantIdentity::from_ref(&identity)).await?,
    ))
}

/// Deletes the report of a past meeting from every copy: its attendance and call quality. A kept chat stays.
#[utoipa::path(post, path = "/reports/{sid}/delete", tag = "act", request_body = Empty,
    params(("sid" = String, Path, description = "Session id of the room")),
    responses((status = 200, body = Done), (status = "default", description = COMMON)))]
pub(super) async fn delete_report(change: ChangeRequest<Empty>) -> Answer {
    answer(delete(&change, Kind::Report, "report").await?)
}

/// Deletes a chat file from every copy.
#[utoipa::path(post, path = "/files/{id}/delete", tag = "act", request_body = Empty,
    params(("id" = String, Path, description = "Id of the file, `FI_…`")),
    responses((status = 200, body = Done), (status = "default", description = COMMON)))]
pub(super) async fn delete_file(change: ChangeRequest<Empty>) -> Answer {
    answer(delete(&change, Kind::File, "file").await?)
}

async fn delete(change: &ChangeRequest<Empty>, kind: Kind, noun: &'static str) -> Result<Done, Refusal> {
    let objects = change.state.rooms()?.objects();
    objects.imported().await?;
    let entry = objects.entry(&change.target).filter(|entry| entry.kind() == kind).ok_or(Refusal::Unknown(noun))?;

    // Also for a tombstone: this may repeat a request that a node has failed.
    objects.delete(vec![entry.clone()]).await?;
    if entry.is_deleted() {
        return Err(Refusal::Unknown(noun));
    }
    change.record(&format!("delete {noun}"), EventFacts { room: Some(entry.about.room), ..EventFacts::default() });
    Ok(Done { done: "deleted".into() })
}
