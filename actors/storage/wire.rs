//! Requests between nodes without a shared store, each of which stores objects in a folder of its own.

use crate::store::ObjectInfo;
use serde::{Deserialize, Serialize};
use starling_runtime::blob::Blob;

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
    /// Store a replica of an object. The receiver reads it from the sender.
    Copy {
        /// Key of the object.
        key: String,
    },
    /// Merge a room's report, as JSON, into the receiver's report of the same room.
    Report {
        /// The sender's report.
        report: Blob,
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
