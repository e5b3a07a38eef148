//! Access to the chat's files. A token does not prove that its holder is in the meeting: anybody with a link gets one.

use crate::file_id::is_file_id;
use crate::request::{Caller, MeetingError, Reply, read};
use crate::{Lock, Meeting};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;

/// Pictures of one whiteboard: as many as a room has chat files.
const PICTURES_MAX: usize = 1_000;

/// Body of [`crate::method::InternalMethod::FileAccess`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FileRequest {
    /// Id of the file to download; `None` for an upload.
    pub id: Option<String>,
    /// Whether the token comes from the meeting page rather than from an application, which chooses the holders of its tokens.
    pub is_page_token: bool,
    /// The use of an upload.
    pub used_for: FileUse,
}

/// The use of an upload, as its sender states it. A false one gains nothing: the room drops chat messages with a locked file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FileUse {
    /// A message.
    #[default]
    Chat,
    /// A presentation.
    Slides,
    /// A picture or a document on the whiteboard.
    Whiteboard,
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
    /// The ids of the chat files on a whiteboard. They are strings in JSON, which Yjs stores as plain UTF-8.
    pub(crate) fn pictures_on(&self, whiteboard: &[u8]) -> BTreeSet<String> {
        let ids = whiteboard.split(|byte| *byte == b'"').filter(|id| is_file_id(id));
        let ids = ids.filter_map(|id| String::from_utf8(id.to_vec()).ok());
        ids.filter(|id| !self.is_file_deleted(id)).take(PICTURES_MAX).collect()
    }

    /// Answers [`crate::method::InternalMethod::FileAccess`].
    pub fn file_access(&self, who: &Caller, presence: Presence, body: &[u8]) -> Reply {
        let checked = read(body).and_then(|request| {
            self.check_file(who, presence, &request)?;
            self.check_use(who, &request)
        });
        Reply::of(checked.map(|()| json!({})))
    }

    /// Refuses an upload under the lock for files, unless it is for a feature that the sender may use.
    fn check_use(&self, who: &Caller, request: &FileRequest) -> Result<(), MeetingError> {
        self.require_unencrypted("files")?;
        if request.id.is_none() && request.used_for == FileUse::Chat {
            self.require_unlocked(who, Lock::Chat)?;
        }

        let locks = self.locks_of(who);
        let is_exempt = match request.used_for {
            FileUse::Chat => false,
            FileUse::Slides => !locks.has(Lock::Screen),
            FileUse::Whiteboard => !locks.has(Lock::Whiteboard),
        };
        if request.id.is_some() || is_exempt { Ok(()) } else { self.require_unlocked(who, Lock::Files) }
    }

    /// Checks a download or an upload, whatever its use.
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
