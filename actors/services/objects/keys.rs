//! Ids and keys of objects. A key is the object's path in a store.

use sha2::{Digest, Sha256};
use starling_protocol::RoomName;
use starling_runtime::ids::is_sid;

pub(crate) const UPLOADS: &str = "uploads";
pub(crate) const REPORTS: &str = "reports";
pub(crate) const CONNECTIONS: &str = "connections";
pub(crate) const TRANSCRIPTS: &str = "transcripts";
pub(crate) const CONTENT: &str = "content";
/// End of the id of the part with a room's chat, notes and polls.
pub(crate) const CONTENT_PART: &str = "-sharedcontent";
/// Stands between the id of a recording and the name of an attachment.
pub(crate) const ATTACHMENT_MARK: &str = "-00";
/// Name of the attachment by which a recording shows the chat of its room.
pub(crate) const TIMELINE: &str = "recordedtimes";
pub(crate) const RECORDINGS: &str = "recordings";

/// The kind of an object, which follows from its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// `EG_…`: the file of an egress that has ended. A live stream has an entry without content.
    Recording,
    /// `FI_…`: a file of a chat.
    File,
    /// `RM_…`: the report of a room.
    Report,
    /// `RM_…-…`: a part of a report: the connections that one host has logged, or the room's shared content.
    Connections,
    /// `EG_…-…`: one version of the transcript of a recording, or an attachment.
    Transcript,
}

impl Kind {
    /// `None` for an invalid id.
    #[must_use]
    pub fn of(id: &str) -> Option<Self> {
        if let Some((whole, part)) = id.split_once('-') {
            let kinds = [("RM_", Self::Connections), ("EG_", Self::Transcript)];
            return kinds.into_iter().find(|(prefix, _)| is_sid(whole, prefix) && is_sid(part, "")).map(|it| it.1);
        }
        let kinds = [("EG_", Self::Recording), ("FI_", Self::File), ("RM_", Self::Report)];
        kinds.into_iter().find(|(prefix, _)| is_sid(id, prefix)).map(|(_, kind)| kind)
    }

    /// Whether it belongs to another object, with which it is counted and deleted.
    #[must_use]
    pub fn is_part(self) -> bool {
        matches!(self, Self::Connections | Self::Transcript)
    }

    /// Whether the content is a `Report`, of which two versions can be merged.
    pub(crate) fn is_report(self) -> bool {
        matches!(self, Self::Report | Self::Connections)
    }
}

/// The id in a key; `None` unless it is the key of an object.
pub(crate) fn id_of(key: &str) -> Option<&str> {
    let (id, kind) = match key.split('/').collect::<Vec<_>>()[..] {
        [UPLOADS, room, id, _] if room.len() == 32 && u128::from_str_radix(room, 16).is_ok() => (id, Kind::File),
        [REPORTS, name] => (name.strip_suffix(".json")?, Kind::Report),
        [TRANSCRIPTS, name] => (name.strip_suffix(".json")?, Kind::Transcript),
        [CONNECTIONS | CONTENT, name] => (name.strip_suffix(".json")?, Kind::Connections),
        [RECORDINGS, id, "result"] => (id, Kind::Recording),
        _ => return None,
    };
    (Kind::of(id) == Some(kind)).then_some(id)
}

pub(crate) fn report_key(id: &str) -> String {
    let parts = if id.ends_with(CONTENT_PART) { CONTENT } else { CONNECTIONS };
    format!("{}/{id}.json", if id.contains('-') { parts } else { REPORTS })
}

pub(crate) fn recording_key(id: &str) -> String {
    format!("{RECORDINGS}/{id}/result")
}

/// The key of the status beside a recording's file.
pub fn status_key(id: &str) -> String {
    format!("{RECORDINGS}/{id}/egress.json")
}

pub(crate) fn parent(key: &str) -> &str {
    key.rsplit_once('/').map_or(key, |(folder, _)| folder)
}

/// A hash of a room's name. Chat files of older versions have nothing else.
#[must_use]
pub fn room_tag(room: &RoomName) -> u128 {
    Sha256::digest(room.as_str()).first_chunk().copied().map_or(0, u128::from_be_bytes)
}

/// The folder of a room's chat files.
pub(crate) fn room_folder(room: &RoomName) -> String {
    format!("{UPLOADS}/{:032x}", room_tag(room))
}
