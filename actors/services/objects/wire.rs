//! Requests between nodes about objects. A node without storage, and one that is leaving, gives most of them the answer `Nothing`.

use crate::agreement::Vote;
use crate::chat_file::{ChatFile, NewFile};
use crate::conversion_queue::ConversionError;
use crate::quota::{QuotaError, Reservation};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use starling_runtime::blob::Blob;
use starling_runtime::requests;
use starling_runtime::service::{Confirmation, RELAY, Service};
use std::time::Duration;

/// Time for another node to answer a request about recordings or objects, with at most 1 MiB of a file.
pub const NODE_CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Bytes of an object in one answer.
pub(crate) const PART_BYTES_MAX: usize = 1 << 20;

const STORAGE: Service = Service::new("storage", RELAY).in_group("Storage");

requests! {
    STORAGE;
    IsStaying("List") -> Option<Vec<()>> as "Objects" or "Nothing";
    ReadPart("Read") -> PartAnswer;
    AddReport("Report") -> ReportAnswer;
    KeepCopy("Keep") -> KeepAnswer;
    ConfirmCopies("Confirm") -> Option<Vec<Option<u32>>> as "Checksums" or "Nothing";
    ApplyEntries("Apply") -> ApplyAnswer;
    Reserve("Reserve") -> Option<Result<(), QuotaError>> as "Reserved" or "Failed";
    Release("Release") -> Confirmation;
    GetVote("Vote") -> Vote as "Vote";
    CountConversions("Conversions") -> Option<usize> as "Conversions" or "Nothing";
    Convert("Convert") -> Option<Result<ChatFile, ConversionError>> as "Converted" or "Nothing";
}

/// Asks whether the node stores objects, and does not leave. An empty list means yes.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct IsStaying {
    /// 0.3.0 takes the request for the listing of an empty folder with this name.
    folder: String,
}

impl Default for IsStaying {
    fn default() -> Self {
        Self { folder: "staying".into() }
    }
}

/// Reads a part of an object, beginning at byte `from`.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReadPart {
    pub key: String,
    pub from: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum PartAnswer {
    /// At most 1 MiB, which is empty at the end of the object, and the object's length.
    Part { bytes: Blob, length: u64 },
    /// The node has no good copy.
    #[serde(rename = "Nothing")]
    Absent,
    /// The node's storage has failed.
    Failed,
}

/// Merges a room's report, as JSON, into the receiver's report of the same room.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AddReport {
    pub report: Blob,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ReportAnswer {
    /// The bytes are not used.
    #[serde(rename = "Report")]
    Added(Blob),
    #[serde(rename = "Nothing")]
    Leaving,
    Failed,
}

/// Makes the receiver keep a verified copy of an object.
#[derive(Debug, Serialize, Deserialize)]
pub struct KeepCopy {
    /// Its entry, as JSON.
    pub(crate) entry: Blob,
}

/// The answer to [`KeepCopy`].
#[derive(Debug, Serialize, Deserialize)]
pub enum KeepAnswer {
    /// The entry with the receiver's claim, as JSON.
    Kept(Blob),
    /// The object is still being fetched.
    #[serde(rename = "Busy")]
    Fetching,
    /// The node is leaving, or has no storage.
    #[serde(rename = "Nothing")]
    Leaving,
    /// The node's storage has failed.
    Failed,
}

/// Asks for the checksum of each of these objects that the node claims and has.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ConfirmCopies {
    pub ids: Vec<String>,
}

/// Merges entries, given as a JSON list, and deletes or rewrites the files accordingly.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ApplyEntries {
    pub entries: Blob,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ApplyAnswer {
    Done,
    Failed,
}

/// Reserves space for a chat file. There is no decision while the node lacks the catalog.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Reserve {
    pub reservation: Reservation,
}

/// Ends the reservation of an upload that has failed.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Release {
    pub id: String,
}

/// Asks for the time and the retention of the receiver.
#[derive(Debug, Serialize, Deserialize)]
pub struct GetVote;

/// Asks for the number of documents that the receiver is converting; `None` if it converts none, as without LibreOffice.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct CountConversions;

/// Stores the PDF of a chat file. `new` has the document's name, and the sender of the PDF.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Convert {
    pub id: String,
    pub new: NewFile,
}

pub(crate) fn to_json(value: &impl Serialize) -> Blob {
    serde_json::to_vec(value).unwrap_or_default().into()
}

pub(crate) fn from_json<T: DeserializeOwned>(json: &Blob) -> Option<T> {
    serde_json::from_slice(&json.bytes()).ok()
}
