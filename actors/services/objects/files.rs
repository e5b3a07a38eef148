//! Chat files. Their keys are `uploads/ROOM/ID/NAME`: `ROOM` is a hash of the room's name, and `ID` contains the time of the upload.

use crate::chat_file::{ChatFile, NewFile};
use crate::entry::{Description, Entry, Person};
use crate::keys::{Kind, room_folder, room_tag};
use crate::quota::{QuotaError, Reservation};
use crate::reservations::UploadSpace;
use crate::service::Objects;
use crate::writes::PutError;
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_runtime::calls::Unavailable;
use starling_runtime::ids::{Ids, is_sid};
use starling_storage::ObjectPart;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// Prefix of a file's id. The time of the upload follows, seconds since the epoch in eight hexadecimal digits.
const ID_PREFIX: &str = "FI_";
/// Digits of that time.
const TIME_DIGITS: usize = 8;
/// Bytes of a file name; longer ones are truncated before their extension. File systems allow 255, but temporary names are longer.
const NAME_BYTES_MAX: usize = 200;

/// Limits for chat files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UploadLimits {
    /// Bytes of a file; 0 = no uploads.
    pub bytes_max: u64,
    /// Bytes of all files of a meeting.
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

/// Body of an upload. Its source has the time limit.
pub type FileBody = BoxStream<'static, io::Result<Bytes>>;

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
    /// The meeting has no space for the file.
    #[error(transparent)]
    Quota(#[from] QuotaError),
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
        self: &Arc<Self>,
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
        self: &Arc<Self>,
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

        let id = new_file_id(self.time().latest_ms);
        let person = Person::with_identity(ParticipantIdentity::from_ref(&new.person));
        let meeting_start_ms = new.meeting_start_ms.unwrap_or_default();
        let reservation = Reservation {
            id: id.clone(),
            room: new.room.clone(),
            meeting_start_ms,
            person,
            is_host: new.is_host,
            bytes: new.length.unwrap_or_default(),
        };

        let mut space = UploadSpace::reserve(self, reservation).await?;

        // This node's clock may be behind that of the room's host.
        let time_ms = self.time().latest_ms.max(meeting_start_ms);
        let mut people = vec![Person::with_identity(&new.identity), person];
        people.sort_unstable();
        people.dedup();

        let key = format!("{}/{id}/{name}", room_folder(&new.room));
        let about = Description {
            version: 1,
            time_ms,
            kept_since_ms: time_ms,
            room: new.room,
            sender: new.identity.into(),
            ..Description::default()
        };

        let entry = Entry { people, ..Entry::new(key, about) };
        let stored = self.put(entry, &mut limited(body, limits.bytes_max, &mut space)).await;
        match stored {
            Ok(bytes) => {
                space.keep();
                Ok(ChatFile { id, name, bytes })
            }
            Err(PutError::Body(error)) => Err(error.downcast().unwrap_or(FileError::Incomplete)),
            Err(PutError::Storage(_)) => Err(FileError::Storage),
        }
    }

    /// Finds a file of a room by its id.
    ///
    /// # Errors
    /// [`Unavailable`] if the file may be in a store or on a node that does not answer.
    pub async fn find_file(&self, room: &RoomName, id: &str) -> Result<Option<ChatFile>, Unavailable> {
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

/// A body that fails with a [`FileError`] when it outgrows the limit of a file or the meeting's space.
fn limited<'a>(body: &'a mut FileBody, limit: u64, space: &'a mut UploadSpace) -> BoxStream<'a, io::Result<Bytes>> {
    let refused = |error: QuotaError| io::Error::other(FileError::Quota(error));
    stream::try_unfold((body, space, 0), move |(body, space, received)| async move {
        let Some(bytes) = body.next().await.transpose()? else {
            // This returns the margin, and reaches the successor of a node that has died with the reservation.
            space.resize(received).await.map_err(refused)?;
            return Ok(None);
        };

        let received = received + bytes.len() as u64;
        if received > limit {
            return Err(io::Error::other(FileError::TooLarge { limit }));
        }
        space.cover(received).await.map_err(refused)?;
        Ok(Some((bytes, (body, space, received))))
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

fn new_file_id(now_ms: i64) -> String {
    let seconds = now_ms / 1_000;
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
    use starling_runtime::clock;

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
        let new = |name: &str, length| NewFile { room: "r".into(), name: name.into(), length, ..NewFile::default() };
        assert_eq!(limits.check(&new("Plan.PDF", Some(10))).as_deref(), Ok("Plan.PDF"));
        assert_eq!(limits.check(&new("plan.exe", None)), Err(FileError::Type { accepted: "pdf, png".into() }));
        assert_eq!(limits.check(&new("plan.pdf", Some(11))), Err(FileError::TooLarge { limit: 10 }));
        assert_eq!(UploadLimits { bytes_max: 0, ..limits }.check(&new("a", None)), Err(FileError::Disabled));
    }

    #[test]
    fn key_of_a_file_contains_its_upload_time() {
        let key = format!("{}/{}/a.txt", room_folder(&"Besprechung".into()), new_file_id(clock::calendar().unix_ms));
        let age_ms = clock::calendar().unix_ms - uploaded_ms(&key).unwrap();
        assert!((0..2_000).contains(&age_ms), "{key}");
        assert_eq!(uploaded_ms("uploads/a/b/c"), None);
    }
}
