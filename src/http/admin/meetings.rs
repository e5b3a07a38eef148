//! Stored meetings of all owners.
#![expect(missing_docs, reason = "a comment is a description in the OpenAPI document, which plain fields do without")]

use super::answer::{Answer, COMMON, answer};
use super::authentication::Viewer;
use super::body::{Done, Empty};
use super::change_request::ChangeRequest;
use super::object_search::{PAGE_DEFAULT, page_size};
use crate::http::meetings::removal::delete_stored;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::extract::{Query, State};
use axum::http::Uri;
use serde::{Deserialize, Serialize};
use starling_protocol::RoomName;
use starling_runtime::journal::EventFacts;
use starling_stored_meetings::StoredMeeting;
use std::sync::Arc;
use utoipa::{IntoParams, ToSchema};

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct MeetingsQuery {
    /// Only with this text in the title, room or owner, in any case
    search: Option<String>,
    /// Only created at this time or later, milliseconds since the epoch
    since_ms: Option<i64>,
    /// Only created before this time, milliseconds since the epoch
    before_ms: Option<i64>,
    /// `next` of the previous page
    after: Option<String>,
    /// Meetings on a page: 100 by default, at most 1000
    limit: Option<usize>,
}

/// A page of stored meetings.
#[derive(Debug, Serialize, ToSchema)]
struct MeetingsBody {
    meetings: Vec<MeetingBody>,
    /// `after` for the next page; null on the last one.
    next: Option<String>,
}

/// A stored meeting.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct MeetingBody {
    pub room: String,
    pub title: Option<String>,
    /// The kind of login and the user, such as `password:ada`.
    pub owner: Option<String>,
    /// Such as `password:bob`, `openid:ID`, `email:cem@example.org` or `group:staff`.
    pub co_owners: Vec<String>,
    /// Milliseconds since the epoch.
    pub created_ms: i64,
    /// Sids of the rooms in which it took place, for `/reports/{sid}`.
    pub room_sids: Vec<String>,
}

impl MeetingBody {
    fn of(meeting: StoredMeeting) -> Self {
        let [title, owner] = [meeting.title(), meeting.owner()].map(|text| text.map(str::to_owned));
        let created_ms = meeting.created_ms();
        let co_owners = meeting.co_owners().iter().cloned().collect();
        Self {
            room: meeting.room.into(),
            title,
            owner,
            co_owners,
            created_ms,
            room_sids: meeting.rooms.into_keys().collect(),
        }
    }
}

/// Stored meetings, in the order of their rooms' names.
#[utoipa::path(get, path = "/meetings", tag = "look", params(MeetingsQuery),
    responses((status = 200, body = MeetingsBody), (status = "default", description = COMMON)))]
pub(super) async fn meetings(_: Viewer, State(state): State<Arc<HttpState>>, uri: Uri) -> Answer {
    let Query(query) = Query::<MeetingsQuery>::try_from_uri(&uri).map_err(|error| Refusal::Query(error.body_text()))?;
    let limit = page_size(query.limit.unwrap_or(PAGE_DEFAULT))?;
    let search = query.search.unwrap_or_default().to_lowercase();
    let period = query.since_ms.unwrap_or(i64::MIN)..query.before_ms.unwrap_or(i64::MAX);
    let is_wanted = |meeting: &StoredMeeting| {
        let mut texts = [Some(meeting.room.as_str()), meeting.title(), meeting.owner()].into_iter().flatten();
        period.contains(&meeting.created_ms()) && texts.any(|text| text.to_lowercase().contains(&search))
    };
    let found = state.stored_meetings().await?.page(&query.after.unwrap_or_default(), limit + 1, is_wanted);
    let next = (found.len() > limit).then(|| found[limit - 1].room.clone());

    answer(MeetingsBody {
        meetings: found.into_iter().take(limit).map(MeetingBody::of).collect(),
        next: next.map(String::from),
    })
}

/// Withdraws the links of a stored meeting and deletes it. Its participants, reports and recordings stay.
#[utoipa::path(post, path = "/meetings/{room}/delete", tag = "act", request_body = Empty,
    params(("room" = String, Path, description = "Room name")),
    responses((status = 200, body = Done), (status = "default", description = COMMON)))]
pub(super) async fn delete_meeting(change: ChangeRequest<Empty>) -> Answer {
    delete_stored(&change.state, RoomName::from_ref(&change.target), |_| true).await?;
    change.record("delete meeting", EventFacts { room: Some(change.target.as_str().into()), ..EventFacts::default() });
    answer(Done { done: "deleted".into() })
}
