//! The list of a user's past meetings, and the content of one.

use super::bodies::{PastList, PastMeeting, PastPoll, PastPost, PastRecording, PastRow, RoomContent, Summary};
use super::sessions::{Archive, Session, number_of};
use super::sharing::{page_path, share_of_link, shared_path, valid_share};
use crate::http::access::query;
use crate::http::egress_facts::{RecordingState, duration_s, started_ns, status};
use crate::http::files::{self, SentFile};
use crate::http::meetings::attendance::{Person, session as attendance};
use crate::http::meetings::ownership::{LoggedIn, own_meeting, permit};
use crate::http::meetings::presence::{RoomAttendance, running_room};
use crate::http::meetings::refusal::MeetingRefusal;
use crate::http::recording_access::{for_owner, for_page, is_unshared, lasting_link, short_link};
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::Response;
use serde::Deserialize;
use serde_json::json;
use starling_access::OwnerAction;
use starling_actor_types::shared_content::PollResult;
use starling_objects::{ChatFile, Entry, Objects, Post, SharedContent};
use starling_protocol::RoomName;
use starling_stored_meetings::{Share, StoredMeeting};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Past meetings in one response.
const PAGE_SIZE: usize = 20;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ListQuery {
    /// `next` of the previous response.
    before: Option<i64>,
}

/// The sender of a request for the page of a past meeting.
struct Reader {
    meeting: StoredMeeting,
    /// `None` for the owner and the co-owners.
    share: Option<Share>,
    may_delete: bool,
}

impl Reader {
    async fn identify(
        state: &HttpState,
        room: &RoomName,
        id: &str,
        uri: &Uri,
        login: Result<LoggedIn, MeetingRefusal>,
    ) -> Result<Self, MeetingRefusal> {
        if let Some(link) = query(uri).get("link") {
            let (meeting, share) = share_of_link(state, room, id, link).await?;
            return Ok(Self { meeting, share: Some(share), may_delete: false });
        }

        let LoggedIn(user) = login?;
        let meeting = own_meeting(state, &user, room, OwnerAction::Read).await?;
        let may_delete = permit(&user, &meeting, OwnerAction::Delete).is_ok();
        Ok(Self { meeting, share: None, may_delete })
    }
}

/// Lists the past meetings of the logged-in user, the newest first.
pub(super) async fn list(
    State(state): State<Arc<HttpState>>,
    uri: Uri,
    LoggedIn(user): LoggedIn,
) -> Result<Response, MeetingRefusal> {
    let Query(ListQuery { before }) = Query::try_from_uri(&uri).map_err(|error| Refusal::Query(error.body_text()))?;
    let meetings = state.stored_meetings().await?.of_user(&user);
    let archive = Archive::open(&state).await?;

    let mut newest: Vec<(&StoredMeeting, Session)> = Vec::new();
    for meeting in &meetings {
        let is_listed = |it: &Session| {
            before.is_none_or(|before| it.started_ms < before)
                && (it.record().is_some() || it.recordings().next().is_some())
        };
        newest.extend(archive.sessions(meeting).into_iter().filter(is_listed).map(|session| (meeting, session)));
        newest.sort_by_key(|(_, session)| Reverse(session.started_ms));
        newest.truncate(PAGE_SIZE + 1);
        tokio::task::yield_now().await;
    }

    let next = newest.get(PAGE_SIZE).map(|(_, session)| session.started_ms + 1);
    let past = Vec::from_iter(newest.iter().take(PAGE_SIZE).map(|(meeting, session)| PastRow {
        summary: summary(meeting, session),
        path: page_path(meeting, &session.id),
        recordings: session.recordings().count(),
        participants: session.object(&session.id).map(|report| report.about.participants),
        shared: valid_share(&state, meeting, &session.id).is_some(),
    }));
    Ok(json(StatusCode::OK, &json!(PastList { past, next })))
}

/// Recordings, chat, notes, whiteboard, polls and attendance of a past meeting, for its owner or with its link.
pub(super) async fn read(
    State(state): State<Arc<HttpState>>,
    Path((room, id)): Path<(RoomName, String)>,
    uri: Uri,
    login: Result<LoggedIn, MeetingRefusal>,
) -> Result<Response, MeetingRefusal> {
    let Reader { meeting, share, may_delete } = Reader::identify(&state, &room, &id, &uri, login).await?;
    let archive = Archive::open(&state).await?;
    let session = archive.session(&meeting, &id)?;
    let objects = archive.objects;
    let is_complete = share.is_none_or(|share| share.is_complete);
    let recordings = recordings(&state, objects, &meeting, &session, share).await?;

    let mut rooms = Vec::new();
    for (sid, number) in shown_rooms(&session, share) {
        let content = objects.shared_content(sid).await.map_err(Refusal::from)?;
        let files = kept_files(&session, sid);
        rooms.extend(content.map(|(content, expires_ms)| content_body(*number, content, &files, expires_ms)));
    }

    let people = if is_complete { people(&state, objects, &room, &session).await? } else { None };
    let people_expire_at = expires_at(objects, &session, &id);

    // The room writes its report when it ends, and retention leaves a tombstone.
    let is_recent = meeting.rooms.iter().filter(|(_, room)| room.1 == 0).max_by_key(|(_, room)| **room);
    let running = session.object(&id).is_none()
        && !objects.catalog().is_deleted(&id)
        && is_recent
            .is_some_and(|(sid, (created_s, _))| *sid == id && !state.meetings.retention.has_passed(*created_s));

    let summary = summary(&meeting, &session);
    let mut body =
        PastMeeting { summary, recordings, rooms, people, people_expire_at, running, is_owner: None, link: None };
    if share.is_none() {
        body.is_owner = Some(may_delete);
        body.link = Some(
            valid_share(&state, &meeting, &id).map(|share| shared_path(&state, &meeting, &id, share)).transpose()?,
        );
    }
    Ok(json(StatusCode::OK, &json!(body)))
}

/// A file of the public chat or the whiteboard of a past meeting, for its owner or with its link.
pub(super) async fn download(
    State(state): State<Arc<HttpState>>,
    Path((room, id, file)): Path<(RoomName, String, String)>,
    uri: Uri,
    method: Method,
    headers: HeaderMap,
    login: Result<LoggedIn, MeetingRefusal>,
) -> Result<Response, MeetingRefusal> {
    let Reader { meeting, share, .. } = Reader::identify(&state, &room, &id, &uri, login).await?;
    let session = Archive::open(&state).await?.session(&meeting, &id)?;
    let kept = shown_rooms(&session, share).find_map(|(sid, _)| kept_files(&session, sid).remove(&file));
    Ok(files::send(&state, kept.ok_or(Refusal::Unknown("file"))?, &method, &headers).await?)
}

/// The sids and numbers of the rooms whose content a reader gets.
fn shown_rooms(session: &Session, share: Option<Share>) -> impl Iterator<Item = &(String, usize)> {
    session.rooms.iter().filter(move |(_, number)| *number == 0 || share.is_none_or(|share| share.is_complete))
}

/// The chat files that the content of a room keeps, by their ids.
fn kept_files(session: &Session, sid: &str) -> BTreeMap<String, ChatFile> {
    let Some(content) = session.object(&Entry::of_shared_content(sid).id) else { return BTreeMap::new() };
    let files = session.objects.iter().filter(|entry| content.keeps_file(entry));
    files
        .map(|it| (it.id.clone(), ChatFile { id: it.id.clone(), name: it.file_name().into(), bytes: it.bytes() }))
        .collect()
}

fn summary(meeting: &StoredMeeting, session: &Session) -> Summary {
    Summary {
        id: session.id.clone(),
        room: meeting.room.clone(),
        title: meeting.title_when(session.started_ms).unwrap_or(&meeting.room).to_owned(),
        started_at: session.started_ms / 1_000,
        ended_at: session.record().map(|report| report.about.time_ms / 1_000),
    }
}

fn expires_at(objects: &Objects, session: &Session, id: &str) -> Option<i64> {
    Some(objects.expiry_ms(session.object(id)?)? / 1_000)
}

/// `share` is `None` for the owner.
async fn recordings(
    state: &HttpState,
    objects: &Objects,
    meeting: &StoredMeeting,
    session: &Session,
    share: Option<Share>,
) -> Result<Vec<PastRecording>, Refusal> {
    let mut bodies = Vec::new();
    for info in session.recordings() {
        let id = &info.egress_id;
        let breakout = number_of(RoomName::from_ref(&info.room_name));
        let link = match share {
            Some(share) if breakout > 0 && !share.is_complete => continue,
            Some(share) => lasting_link(state, &for_page(id, share))?,
            None => short_link(state, &for_owner(state, id, meeting))?,
        };

        // These links need the recording's entry in the catalog.
        let status = match status(info) {
            RecordingState::Ready if session.object(id).is_none() => RecordingState::Preparing,
            status => status,
        };
        bodies.push(PastRecording {
            id: id.clone(),
            breakout,
            started_at: started_ns(info) / 1_000_000_000,
            duration_s: duration_s(info),
            status,
            path: (status == RecordingState::Ready).then(|| format!("/r/{id}/{link}")),
            links_withdrawn: is_unshared(state, id).await?,
            expires_at: expires_at(objects, session, id),
        });
    }

    Ok(bodies)
}

fn content_body(
    breakout: usize,
    content: SharedContent,
    files: &BTreeMap<String, ChatFile>,
    expires_ms: Option<i64>,
) -> RoomContent {
    let post = |Post { at_ms, identity, name, text, file }| PastPost {
        at: at_ms / 1_000,
        name: if name.is_empty() { identity.into() } else { name },
        text,
        file: files.get(&file).cloned().map(SentFile::from),
    };
    let poll = |PollResult { question, options, voters }| PastPoll { question, options, voters };

    RoomContent {
        breakout,
        chat: content.chat.into_iter().map(post).collect(),
        omitted_messages: content.omitted_messages,
        notes: content.notes,
        whiteboard: content.whiteboard,
        polls: content.polls.into_iter().map(poll).collect(),
        questions: content.questions.into_iter().map(post).collect(),
        expires_at: expires_ms.map(|ms| ms / 1_000),
    }
}

/// `None` once the report has expired.
async fn people(
    state: &HttpState,
    objects: &Objects,
    room: &RoomName,
    session: &Session,
) -> Result<Option<Vec<Person>>, Refusal> {
    let mut reports = Vec::new();
    if session.object(&session.id).is_none() {
        let RoomAttendance { report, present } = running_room(state, room.to_owned()).await?;
        let Some(report) = report.filter(|report| report.sid == session.id) else { return Ok(None) };
        reports.push((report, present));
    }

    for (sid, _) in session.rooms.iter().filter(|(sid, _)| session.object(sid).is_some()) {
        reports.extend(objects.report(sid).await?.map(|report| (report, BTreeSet::new())));
    }
    Ok(Some(attendance(&reports).people))
}
