//! Settings of stored meetings in requests, in tokens and in running rooms.

use super::claim::{change_or_claim, has_foreign_room};
use super::refusal::MeetingRefusal;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::http::StatusCode;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};
use starling_meeting::method::{ContentMethod, EntryMethod, LocksMethod, Method, WebinarMethod};
use starling_meeting::{Caller, KEY_CHECK_DIGITS, Lock, Reply, is_key_check};
use starling_node::{RoomAnswer, RoomCall, Unavailable};
use starling_protocol::RoomName;
use starling_runtime::clock;
use starling_stored_meetings::{Change, Origin, Schedule, ScheduleFields, Settings, StoredMeeting, TITLE_CHARS_MAX};

/// How guests enter a stored meeting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "StoredEntryMode"))]
pub(super) enum Entry {
    Open,
    Waiting,
}

impl Entry {
    pub(super) fn of(has_waiting_room: bool) -> Self {
        if has_waiting_room { Self::Waiting } else { Self::Open }
    }
}

/// New settings of a meeting; those that are missing stay as they are.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS), ts(optional_fields))]
pub(super) struct SettingsRequest {
    pub(super) title: Option<String>,
    pub(super) entry: Option<Entry>,
    pub(super) wait_for_host: Option<bool>,
    /// All locks for everybody; the others end.
    #[cfg_attr(test, ts(type = "Array<Lock>", optional))]
    pub(super) locks: Option<Vec<Lock>>,
    pub(super) webinar: Option<bool>,
    pub(super) keep_content: Option<bool>,
    /// Only for a new meeting, which is end-to-end encrypted with it.
    pub(super) key_check: Option<String>,
    /// `null` removes the date.
    #[serde(deserialize_with = "present")]
    #[cfg_attr(test, ts(type = "Schedule | null", optional))]
    pub(super) schedule: Option<Option<ScheduleFields>>,
    /// All co-owners; the others are removed. [`Self::change`] leaves them to the caller, who knows the present ones.
    pub(super) co_owners: Option<Vec<String>>,
}

fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(field: D) -> Result<Option<T>, D::Error> {
    T::deserialize(field).map(Some)
}

impl SettingsRequest {
    pub(super) fn change(self) -> Result<Change, Refusal> {
        if self.key_check.as_deref().is_some_and(|text| !is_key_check(text)) {
            let form = format!("{KEY_CHECK_DIGITS} hexadecimal digits in lower case");
            return Err(Refusal::Body(format!("key_check must have {form}")));
        }

        let locks = self.locks.map(|locks| Lock::ALL.map(|lock| (lock, locks.contains(&lock))));
        let schedule = self.schedule.map(|fields| fields.map(Schedule::try_from).transpose()).transpose();
        Ok(Change {
            schedule: schedule.map_err(|error| Refusal::Body(format!("schedule: {error}")))?,
            is_webinar: self.webinar,
            keeps_content: self.keep_content,
            key_check: self.key_check,
            title: self.title.as_deref().map(checked_title).transpose()?,
            has_waiting_room: self.entry.map(|entry| entry == Entry::Waiting),
            waits_for_host: self.wait_for_host,
            locks: locks.into_iter().flatten().collect(),
            ..Change::default()
        })
    }
}

/// A title without its outer spaces.
pub(super) fn checked_title(title: &str) -> Result<String, Refusal> {
    let title = title.trim().replace("\r\n", "\n");
    let length = title.chars().count();
    if !(1..=TITLE_CHARS_MAX).contains(&length) {
        return Err(Refusal::Body(format!("title has {length} characters, but must have 1 to {TITLE_CHARS_MAX}")));
    }
    if title.contains(|letter: char| letter.is_control() && letter != '\n') {
        return Err(Refusal::Body("title must have no control characters except line breaks".into()));
    }
    Ok(title)
}

/// The origin of a meeting that is first stored now.
pub(super) fn origin(owner: Option<String>) -> Origin {
    Origin { created_ms: clock::calendar().unix_ms, owner, is_reserved: false }
}

/// The `roomConfig` of a token, with which a new room has these settings.
pub(super) fn room_config(settings: &Settings) -> Option<Value> {
    Some(settings.tags()).filter(|tags| !tags.is_empty()).map(|tags| json!({ "tags": tags }))
}

/// Changes a meeting on all nodes, in its room if that is running, and in the storage.
pub(super) async fn change(
    state: &HttpState,
    room: &RoomName,
    owner: Option<String>,
    change: &Change,
) -> Result<StoredMeeting, MeetingRefusal> {
    let stored = state.stored_meetings().await?;
    // A form sends all settings. These must not undo what a host has chosen for the running meeting only.
    let before = stored.get(room).map(|meeting| meeting.settings()).unwrap_or_default();
    let change = &Change {
        is_webinar: change.is_webinar.filter(|new| *new != before.is_webinar),
        keeps_content: change.keeps_content.filter(|new| *new != before.keeps_content),
        ..change.clone()
    };
    if change.key_check.is_some() && change.key_check != before.key_check {
        return Err(Refusal::Body("key_check cannot be changed: create a new meeting".into()).into());
    }
    if before.key_check.is_some() {
        check_encryptable(change)?;
    }

    // The participants have seen that their chat is not kept.
    if change.keeps_content == Some(true)
        && !state.rooms()?.list_rooms(vec![room.to_owned()]).await.map_err(Refusal::from)?.is_empty()
    {
        return Err(MeetingRefusal::Running);
    }

    let meeting = change_or_claim(state, room, owner, change.clone()).await?;
    let apply = async {
        if has_foreign_room(state, &meeting).await? { Ok(()) } else { apply_to_room(state, room, change).await }
    };
    let (applied, is_stored) = tokio::join!(apply, stored.store());
    is_stored.map_err(Refusal::from)?;
    applied?;
    Ok(meeting)
}

/// Refuses settings that need the content of an encrypted meeting at the server.
pub(super) fn check_encryptable(change: &Change) -> Result<(), Refusal> {
    let needs = [(change.is_webinar, "webinar"), (change.keeps_content, "keep_content")];
    match needs.iter().find(|(is_on, _)| *is_on == Some(true)) {
        Some((_, field)) => Err(Refusal::Body(format!("{field} cannot be on in an end-to-end encrypted meeting"))),
        None => Ok(()),
    }
}

async fn apply_to_room(state: &HttpState, room: &RoomName, change: &Change) -> Result<(), Refusal> {
    let mut entry = serde_json::Map::new();
    entry.extend(change.has_waiting_room.map(|has_one| ("mode".to_owned(), json!(Entry::of(has_one)))));
    entry.extend(change.waits_for_host.map(|waits| ("wait_for_host".to_owned(), json!(waits))));

    let requests = [
        (!change.locks.is_empty()).then(|| (LocksMethod::Set.into(), json!({ "locks": change.locks }))),
        (!entry.is_empty()).then(|| (EntryMethod::Mode.into(), entry.into())),
        change.is_webinar.map(|is_on| (WebinarMethod::Mode.into(), json!({ "on": is_on }))),
        (change.keeps_content == Some(false)).then(|| (ContentMethod::Discard.into(), json!({}))),
    ];

    for (method, body) in requests.into_iter().flatten() {
        if let Some(reply) = ask_room(state, room, method, &body).await?.filter(|reply| !is_success(reply)) {
            let reason = String::from_utf8_lossy(&reply.body.bytes()).into_owned();
            return Err(Unavailable::new(format!("the change applies only from the next meeting on: {reason}")).into());
        }
    }

    Ok(())
}

/// Sends a request to a room with the rights of a host; `None` if the room is not running.
pub(super) async fn ask_room(
    state: &HttpState,
    room: &RoomName,
    method: Method,
    body: &Value,
) -> Result<Option<Reply>, Refusal> {
    let from = Caller { is_host: true, ..Caller::default() };
    let call = RoomCall::Meeting { from, method, body: body.to_string().into_bytes().into() };
    match state.rooms()?.call(room, call).await? {
        RoomAnswer::Meeting(reply) => Ok(Some(reply)),
        _ => Ok(None),
    }
}

pub(super) fn is_success(reply: &Reply) -> bool {
    StatusCode::from_u16(reply.status).is_ok_and(|status| status.is_success())
}
