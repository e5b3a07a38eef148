//! Access to the chat's files. A token does not prove that its holder is in the meeting: anybody with a link gets one.

use crate::request::{Caller, MeetingError, Reply, read};
use crate::{Lock, Meeting};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Body of [`crate::method::InternalMethod::FileAccess`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FileRequest {
    /// Id of the file to download; `None` for an upload.
    pub id: Option<String>,
    /// Whether the token comes from the meeting page rather than from an application, which chooses the holders of its tokens.
    pub is_page_token: bool,
}

/// Relation of a token's holder to the room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// In the room, in its waiting room, or in one of its breakout rooms.
    Connected,
    /// Was in the room, and may be reconnecting.
    Left,
    /// Has never entered.
    Never,
}

impl Meeting {
    /// Answers [`crate::method::InternalMethod::FileAccess`].
    pub fn file_access(&self, who: &Caller, presence: Presence, body: &[u8]) -> Reply {
        Reply::of(read(body).and_then(|request| self.check_file(who, presence, &request)).map(|()| json!({})))
    }

    /// Checks a download or an upload.
    ///
    /// # Errors
    /// [`MeetingError`] with the reason.
    pub fn check_file(&self, who: &Caller, presence: Presence, request: &FileRequest) -> Result<(), MeetingError> {
        if self.is_waiting(&who.identity) {
            return Err(MeetingError::Waits);
        }

        if presence != Presence::Connected {
            if self.is_removed(who) {
                return Err(MeetingError::Removed);
            }
            let is_stranger = presence == Presence::Never && request.is_page_token && !who.is_host;
            if is_stranger || !self.may_enter(who) {
                return Err(MeetingError::NotInMeeting);
            }
        }

        match &request.id {
            Some(id) if self.is_file_deleted(id) => Err(MeetingError::Deleted("file")),
            Some(_) => Ok(()),
            // Hosts upload slides also where the chat is turned off.
            None if who.is_host => who.require_write(),
            None => who.require_write().and_then(|()| self.require_unlocked(who, Lock::Chat)),
        }
    }
}
