//! The JSON of past meetings. Times are seconds since the epoch.

use crate::http::egress_facts::RecordingState;
use crate::http::files::SentFile;
use crate::http::meetings::attendance::Person;
use serde::{Deserialize, Serialize};
use starling_protocol::RoomName;

#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct PastList {
    /// Newest first.
    pub past: Vec<PastRow>,
    /// The parameter `before` for the next page; `null` on the last one.
    pub next: Option<i64>,
}

/// The fields that the list and the page have in common.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Summary {
    pub id: String,
    #[cfg_attr(test, ts(as = "String"))]
    pub room: RoomName,
    pub title: String,
    pub started_at: i64,
    pub ended_at: Option<i64>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct PastRow {
    #[serde(flatten)]
    pub summary: Summary,
    /// The owner's page.
    pub path: String,
    pub recordings: usize,
    pub participants: Option<usize>,
    pub shared: bool,
}

/// The page of a past meeting.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct PastMeeting {
    #[serde(flatten)]
    pub summary: Summary,
    pub recordings: Vec<PastRecording>,
    pub rooms: Vec<RoomContent>,
    /// `null` once the report has expired, and for a link that does not include the attendance.
    pub(super) people: Option<Vec<Person>>,
    pub people_expire_at: Option<i64>,
    pub running: bool,
    /// Absent for the holder of a link; `false` for a co-owner, who deletes nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub is_owner: Option<bool>,
    /// Absent for the holder of a link; `null` while the page is not shared.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub link: Option<Option<SharedLink>>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct PastRecording {
    pub id: String,
    /// 0 for the main room.
    pub breakout: usize,
    pub started_at: i64,
    pub duration_s: Option<i64>,
    pub(super) status: RecordingState,
    /// The player, once the recording is ready.
    pub path: Option<String>,
    pub links_withdrawn: bool,
    pub expires_at: Option<i64>,
}

/// The public chat, notes, whiteboard, polls and questions of one room.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct RoomContent {
    /// 0 for the main room.
    pub breakout: usize,
    pub chat: Vec<PastPost>,
    /// Number of the public messages for which the room had no space.
    pub omitted_messages: usize,
    pub notes: String,
    /// A Yjs update in base64; empty for a blank whiteboard.
    pub whiteboard: String,
    pub polls: Vec<PastPoll>,
    pub questions: Vec<PastPost>,
    pub expires_at: Option<i64>,
}

/// A chat message or a question.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct PastPost {
    pub at: i64,
    pub name: String,
    pub text: String,
    /// The message's file, unless it was deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    pub(super) file: Option<SentFile>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct PastPoll {
    pub question: String,
    /// Each option with its votes.
    pub options: Vec<(String, usize)>,
    pub voters: usize,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct ShareRequest {
    /// Includes the attendance and the breakout rooms.
    pub complete: bool,
}

/// The link to the page of a past meeting.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct SharedLink {
    pub path: String,
    pub complete: bool,
}
