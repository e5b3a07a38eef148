//! Requests between nodes about objects.

use crate::agreement::Vote;
use crate::chat_file::{ChatFile, NewFile};
use crate::conversion_queue::ConversionError;
use crate::quota::{QuotaError, Reservation};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use starling_runtime::blob::Blob;
use starling_storage::ObjectInfo;
use std::time::Duration;

/// Time for another node to answer a request about recordings or objects, with at most 1 MiB of a file.
pub const NODE_CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Bytes of an object in one answer.
pub(crate) const PART_BYTES_MAX: usize = 1 << 20;
/// A folder without objects. A node with a folder of its own lists it unless it leaves, and so do older nodes.
pub(crate) const STAYING: &str = "staying";

/// A request to another node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum StorageCall {
    /// List the objects in a folder. For `reports`, the answer has only those that ended last; older nodes list up to 20,000.
    List {
        /// Prefix of the keys.
        folder: String,
    },
    /// Read a part of an object, beginning at byte `from`.
    Read {
        /// Key of the object.
        key: String,
        /// Offset of the first byte.
        from: u64,
    },
    /// Between versions: store a copy of a chat file. The receiver reads it from the sender.
    Copy {
        /// Key of the object.
        key: String,
    },
    /// Merge a room's report, as JSON, into the receiver's report of the same room.
    Report {
        /// The sender's report.
        report: Blob,
    },
    /// Keep a verified copy of an object. Older nodes lack this request and the following ones.
    Keep {
        /// Its entry, as JSON.
        entry: Blob,
    },
    /// Look at the files of these objects.
    Confirm {
        /// Their ids.
        ids: Vec<String>,
    },
    /// Merge entries, and delete or rewrite the files accordingly.
    Apply {
        /// A JSON list.
        entries: Blob,
    },
    /// Reserve space for a chat file.
    Reserve {
        /// The upload.
        reservation: Reservation,
    },
    /// End the reservation of an upload that has failed.
    Release {
        /// The file's id.
        id: String,
    },
    /// Send the time and the retention of the receiver.
    Vote,
    /// Send the number of documents that the receiver is converting.
    Conversions,
    /// Store the PDF of a chat file.
    Convert {
        /// The document's id.
        id: String,
        /// Its name, and the sender of the PDF.
        new: NewFile,
    },
}

/// A [`StorageCall`] as one of the calls that `relay::wire::Call` in `actors/node` lists, by whose name the receiver finds its storage.
#[derive(Serialize)]
pub(crate) enum NodeCall {
    Storage { call: StorageCall },
}

/// The answer to a [`StorageCall`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum StorageAnswer {
    /// The listed objects.
    Objects(Vec<ObjectInfo>),
    /// Bytes of an object, and its total length.
    Part {
        /// At most 1 MiB; empty at the end of the object.
        bytes: Blob,
        /// Total length of the object.
        length: u64,
    },
    /// The merged report, as JSON.
    Report(Blob),
    /// The replica is stored.
    Done,
    /// The object does not exist, or the node has no storage. Older nodes also answer so after a failure.
    Nothing,
    /// The node's storage has failed. Older nodes cannot read this, and treat the node as silent.
    Failed,
    /// The entry with the receiver's claim, as JSON.
    Kept(Blob),
    /// The object is still being fetched.
    Busy,
    /// The checksum of each file that the node claims and has.
    Checksums(Vec<Option<u32>>),
    /// The decision about a reservation.
    Reserved(Result<(), QuotaError>),
    /// The time and the retention of the node.
    Vote(Vote),
    /// The number of conversions; `None` without LibreOffice.
    Conversions(Option<usize>),
    /// The PDF.
    Converted(Result<ChatFile, ConversionError>),
}

pub(crate) fn to_json(value: &impl Serialize) -> Blob {
    serde_json::to_vec(value).unwrap_or_default().into()
}

pub(crate) fn from_json<T: DeserializeOwned>(json: &Blob) -> Option<T> {
    serde_json::from_slice(&json.bytes()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn call_names_the_service_and_the_request() {
        let call = NodeCall::Storage { call: StorageCall::Read { key: "a".into(), from: 7 } };
        let expected = serde_json::json!({ "Storage": { "call": { "Read": { "key": "a", "from": 7 } } } });
        assert_eq!(serde_json::to_value(call).unwrap(), expected);
    }
}
