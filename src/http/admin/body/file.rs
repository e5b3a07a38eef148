//! Responses about chat files.

use serde::{Deserialize, Serialize};
use starling_objects::Entry;
use utoipa::ToSchema;

/// A page of chat files, the newest first.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct FilesBody {
    pub(crate) files: Vec<FileBody>,
    /// `after` for the next page; null on the last one.
    pub(crate) next: Option<String>,
}

/// A chat file. Room and sender are empty if an older version has stored it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct FileBody {
    pub id: String,
    pub name: String,
    pub bytes: u64,
    pub room: String,
    /// Of the room's stored meeting.
    pub title: Option<String>,
    /// Identity of the participant who sent it.
    pub sender: String,
    /// Milliseconds since the epoch.
    pub uploaded_ms: i64,
}

impl FileBody {
    pub(crate) fn of(title: Option<String>, entry: Entry) -> Self {
        let name = entry.file_name().to_owned();
        let bytes = entry.bytes();
        let about = entry.about;
        Self {
            id: entry.id,
            name,
            bytes,
            room: about.room.into(),
            title,
            sender: about.sender,
            uploaded_ms: about.time_ms,
        }
    }
}
