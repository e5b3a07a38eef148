//! Chat files. Their keys are `uploads/ROOM/ID/NAME`: `ROOM` is a hash of the room's name, and `ID` contains the time of the upload.

use crate::entry::{Description, Entry, Person};
use crate::keys::{Kind, room_folder, room_tag};
use crate::service::{Objects, now_ms};
use crate::writes::PutError;
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_runtime::ids::{Ids, is_sid};
use starling_storage::ObjectPart;
use std::io;
use std::time::Duration;
use tokio::time::timeout;

/// An upload is aborted if no data arrives for this time.
const UPLOAD_IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Prefix of a file's id. The time of the upload follows, seconds since the epoch in eight hexadecimal digits.
const ID_PREFIX: &str = "FI_";
/// Digits of that time.
const TIME_DIGITS: usize = 8;
/// Bytes of a file name; longer ones are truncated before their extension. File systems allow 255, but temporary names are longer.
const NAME_BYTES_MAX: usize = 200;
/// Files in the chat of one room; further uploads are refused.
const FILES_MAX: usize = 1_000;

/// Limits for chat files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UploadLimits {
    /// Bytes of a file; 0 = no uploads.
    pub bytes_max: u64,
    /// Bytes of all files of a room.
    pub room_bytes_max: u64,
    /// Allowed extensions in lower case; empty = any.
    pub types: Vec<String>,
    /// Retention of files. They always stay while their room runs.
    pub keep: Duration,
}

impl Default for UploadLimits {
    fn default() -> Self {
        let day = Duration::from_secs(24 * 3_600);
        Self { bytes_max: 50_000_000, room_bytes_max: 1_000_000_000, types: Vec::new(), keep: day }
    }
}

/// Body of an upload.
pub type FileBody = BoxStream<'static, io::Result<Bytes>>;

/// Request to upload a file to the chat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewFile {
    /// The room's name.
    pub room: String,
    /// Identity of the sender.
    pub identity: String,
    /// Name that the sender has given the file.
    pub name: String,
    /// Length according to the request's `Content-Length`.
    pub length: Option<u64>,
}

/// A file of a room's chat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChatFile {
    /// `FI_…`.
    pub id: String,
    /// Sanitized name.
    pub name: String,
    /// Length.
    pub bytes: u64,
}

/// Reasons for which an upload is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FileError {
    /// `bytes_max` is 0.
    #[error("this server does not accept files")]
    Disabled,
    /// The node has no storage.
    #[error("this node keeps no files: it has neither data_dir nor storage")]
    NoStorage,
    /// Nothing is left of the name after sanitizing.
    #[error("the file has no name")]
    Name,
    /// The extension is not allowed.
    #[error("files of this type are not accepted; accepted types: {accepted}")]
    Type {
        /// The allowed extensions.
        accepted: String,
    },
    /// The file is too large.
    #[error("the file is too large: the limit is {limit} bytes")]
    TooLarge {
        /// The limit.
        limit: u64,
    },
    /// All files of the room together are too large.
    #[error("the files of this room are too large together: the limit is {limit} bytes")]
    RoomFull {
        /// The limit.
        limit: u64,
    },
    /// The room has too many files.
    #[error("the room has {limit} files, which is the limit")]
    TooMany {
        /// The limit.
        limit: usize,
    },
    /// The sender is not in the room, or has no permission to publish data.
    #[error("only participants with permission to publish data can send files")]
    NotPermitted,
    /// The connection ended or stalled.
    #[error("the upload was not completed")]
    Incomplete,
    /// The storage has failed.
    #[error("the file could not be stored")]
    Storage,
    /// The room, or a node with its files, did not answer.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

impl Objects {
    /// Stores a file in the chat of a room: in the shared store, or on this node and one more. `is_permitted` tells whether the sender may
    /// publish data in the room; it is awaited only if the limits allow the file.
    ///
    /// # Errors
    /// [`FileError`]. Nothing of the file is stored then.
    pub async fn store_file(
        &self,
        new: NewFile,
        body: &mut FileBody,
        is_permitted: impl Future<Output = Result<bool, Unavailable>> + Send,
    ) -> Result<ChatFile, FileError> {
        let stored = self.receive_file(new, body, is_permitted).await;
        let result = if stored.is_ok() { "kept" } else { "refused" };
        metrics::counter!("starling_files_total", "result" => result).increment(1);
        stored
    }

    /// Checks limits and permission, then writes the body. An interrupted upload leaves no object.
    async fn receive_file(
        &self,
        new: NewFile,
        body: &mut FileBody,
        is_permitted: impl Future<Output = Result<bool, Unavailable>> + Send,
    ) -> Result<ChatFile, FileError> {
        let limits = &self.config.uploads;
        let name = limits.check(&new)?;
        self.home(Kind::File).map_err(|_| FileError::NoStorage)?;
        if !is_permitted.await? {
            return Err(FileError::NotPermitted);
        }
        self.complete().await?;
        let sizes: Vec<u64> =
            self.catalog().of_room(&new.room).filter(|it| it.kind() == Kind::File).map(Entry::bytes).collect();
        if sizes.len() >= FILES_MAX {
            return Err(FileError::TooMany { limit: FILES_MAX });
        }
        let left = limits.room_bytes_max.saturating_sub(sizes.iter().sum());
        if left == 0 || new.length.is_some_and(|length| length > left) {
            return Err(FileError::RoomFull { limit: limits.room_bytes_max });
        }
        let (id, time_ms, people) = (new_file_id(), now_ms(), vec![Person::with_identity(&new.identity)]);
        let key = format!("{}/{id}/{name}", room_folder(&new.room));
        let about = Description {
            version: 1,
            time_ms,
            kept_since_ms: time_ms,
            room: new.room,
            sender: new.identity,
            ..Description::default()
        };
        match self.put(Entry { people, ..Entry::new(key, about) }, &mut limited(body, limits.bytes_max.min(left))).await
        {
            Ok(bytes) => Ok(ChatFile { id, name, bytes }),
            Err(PutError::Body(error)) if error.kind() == io::ErrorKind::FileTooLarge => Err(limits.size_error(left)),
            Err(PutError::Body(_)) => Err(FileError::Incomplete),
            Err(PutError::Storage(_)) => Err(FileError::Storage),
        }
    }

    /// Finds a file of a room by its id.
    ///
    /// # Errors
    /// [`Unavailable`] if the file may be in a store or on a node that does not answer.
    pub async fn find_file(&self, room: &str, id: &str) -> Result<Option<ChatFile>, Unavailable> {
        if !is_sid(id, ID_PREFIX) {
            return Ok(None);
        }
        self.complete().await?;
        if self.entry(id).is_none() {
            self.import_folder(&format!("{}/{id}", room_folder(room))).await?;
        }
        let entry = self.entry(id).filter(|entry| !entry.is_deleted() && entry.room_tag() == room_tag(room));
        Ok(entry.map(|entry| ChatFile { id: id.into(), name: entry.file_name().into(), bytes: entry.bytes() }))
    }

    /// Reads a part of a file, beginning at byte `from`, from any node.
    pub async fn read_file(&self, file: &ChatFile, from: u64) -> Option<ObjectPart> {
        self.read(&self.entry(&file.id)?, from).await.ok()
    }
}

/// A body that fails when it stalls or grows too large.
fn limited(body: &mut FileBody, bytes_max: u64) -> BoxStream<'_, io::Result<Bytes>> {
    stream::try_unfold((body, bytes_max), |(body, left)| async move {
        let Some(bytes) = timeout(UPLOAD_IDLE_TIMEOUT, body.next()).await?.transpose()? else { return Ok(None) };
        let left = left.checked_sub(bytes.len() as u64).ok_or(io::ErrorKind::FileTooLarge)?;
        Ok(Some((bytes, (body, left))))
    })
    .boxed()
}

impl UploadLimits {
    /// Checks a request against the limits; returns the sanitized name.
    fn check(&self, new: &NewFile) -> Result<String, FileError> {
        if self.bytes_max == 0 {
            return Err(FileError::Disabled);
        }
        let name = sanitize_name(&new.name).ok_or(FileError::Name)?;
        let ending = name.rsplit_once('.').map(|(_, ending)| ending.to_lowercase()).unwrap_or_default();
        if !self.types.is_empty() && !self.types.contains(&ending) {
            return Err(FileError::Type { accepted: self.types.join(", ") });
        }
        if new.length.is_some_and(|length| length > self.bytes_max) {
            return Err(FileError::TooLarge { limit: self.bytes_max });
        }
        Ok(name)
    }

    /// The error for a file that is larger than allowed, if the room has `left` bytes left.
    fn size_error(&self, left: u64) -> FileError {
        if left < self.bytes_max {
            FileError::RoomFull { limit: self.room_bytes_max }
        } else {
            FileError::TooLarge { limit: self.bytes_max }
        }
    }
}

/// Makes a name valid on all file systems: removes folders, replaces forbidden characters, truncates it before the extension.
fn sanitize_name(name: &str) -> Option<String> {
    let last = name.rsplit(['/', '\\']).next().unwrap_or_default().trim();
    let letter = |letter: char| if letter.is_control() || "\"#%*:<>?|".contains(letter) { '_' } else { letter };
    // Marks that change the direction of writing could hide the extension.
    let turns =
        |letter: &char| matches!(letter, '\u{200e}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let name: String = last.chars().filter(|letter| !turns(letter)).map(letter).collect();
    let name = name.trim_matches(['.', ' ']);
    let (stem, ending) = match name.rsplit_once('.') {
        Some((stem, ending)) if ending.len() <= NAME_BYTES_MAX / 4 => (stem, format!(".{ending}")),
        _ => (name, String::new()),
    };
    let mut end = stem.len().min(NAME_BYTES_MAX - ending.len());
    while !stem.is_char_boundary(end) {
        end -= 1;
    }
    let name = format!("{}{ending}", &stem[..end]);
    (!name.is_empty()).then_some(name)
}

fn new_file_id() -> String {
    let seconds = clock::calendar().unix_ms / 1_000;
    format!("{ID_PREFIX}{seconds:0TIME_DIGITS$x}{}", Ids::random().sid(""))
}

/// Time of a file's upload according to its key, milliseconds since the epoch.
pub(crate) fn uploaded_ms(key: &str) -> Option<i64> {
    let time = key.split('/').nth(2)?.strip_prefix(ID_PREFIX)?.get(..TIME_DIGITS)?;
    i64::from_str_radix(time, 16).ok().map(|seconds| seconds * 1_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_become_valid_on_all_file_systems() {
        let of = |name: &str| sanitize_name(name).unwrap_or_default();
        assert_eq!(of("../../etc/passwd"), "passwd");
        assert_eq!(of("C:\\docs\\Plan #3: Übersicht?.pdf"), "Plan _3_ Übersicht_.pdf");
        assert_eq!(of("a\r\nb\u{202e}gpj.exe"), "a__bgpj.exe");
        assert_eq!((sanitize_name(" .. "), sanitize_name("")), (None, None));
        let long = of(&format!("{}.webm", "ü".repeat(300)));
        assert!(long.len() <= NAME_BYTES_MAX && long.ends_with("ü.webm"), "{long}");
        assert!(of(&"x".repeat(999)).len() <= NAME_BYTES_MAX);
    }

    #[test]
    fn refused_uploads_have_a_reason() {
        let limits = UploadLimits { bytes_max: 10, types: vec!["pdf".into(), "png".into()], ..UploadLimits::default() };
        let new = |name: &str, length| NewFile { room: "r".into(), identity: "ada".into(), name: name.into(), length };
        assert_eq!(limits.check(&new("Plan.PDF", Some(10))).as_deref(), Ok("Plan.PDF"));
        assert_eq!(limits.check(&new("plan.exe", None)), Err(FileError::Type { accepted: "pdf, png".into() }));
        assert_eq!(limits.check(&new("plan.pdf", Some(11))), Err(FileError::TooLarge { limit: 10 }));
        assert_eq!(UploadLimits { bytes_max: 0, ..limits }.check(&new("a", None)), Err(FileError::Disabled));
    }

    #[test]
    fn key_of_a_file_contains_its_upload_time() {
        let key = format!("{}/{}/a.txt", room_folder("Besprechung"), new_file_id());
        let age_ms = clock::calendar().unix_ms - uploaded_ms(&key).unwrap();
        assert!((0..2_000).contains(&age_ms), "{key}");
        assert_eq!(uploaded_ms("uploads/a/b/c"), None);
    }
}
