//! Requests between the egress services of two nodes. Each `rename` is the name that released nodes send.

use crate::assist::{AssistCall, EarlyProgress};
use crate::progress::RecordingWork;
use crate::speech::sessions::{CaptionFeed, CaptionResults};
use serde::{Deserialize, Serialize};
use starling_runtime::blob::Blob;
use starling_streams::{StreamAnswer, StreamCall};

/// Bytes of a file in one answer.
pub(crate) const PART_BYTES_MAX: usize = 1 << 20;

/// A request to another node. `egress` is an encoded `lk::EgressInfo`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum EgressCall {
    /// List all recordings of the node.
    List,
    /// Continue a list after the last recording of an [`EgressAnswer::Page`].
    ListAfter { id: String },
    /// List the files of a recording: segments and result.
    Segments { id: String },
    /// Read a file of a recording, beginning at byte `from`.
    Segment { id: String, name: String, from: u64 },
    /// Store a recording's status as a replica. Its files follow by [`Self::AppendFile`].
    #[serde(rename = "Note")]
    StoreReplica { egress: Blob },
    /// Append bytes to a file of a recording. `from` must be the length that the file has.
    #[serde(rename = "Keep")]
    AppendFile { id: String, name: String, from: u64, bytes: Blob },
    /// Store the log of the sender's recorder. Repeated each second while the recorder runs.
    #[serde(rename = "Hold")]
    StoreLog { egress: Blob },
    /// Take over a recording that has ended and whose log the receiver stores.
    #[serde(rename = "Inherit")]
    TakeOver { egress: Blob },
    /// List the recordings that the node captures or composes.
    Work,
    /// Compose a recording, if a slot is free. The node sends the result by [`Self::CompositionResult`].
    Compose { egress: Blob },
    /// Result of a composition that the receiver requested.
    #[serde(rename = "Made")]
    CompositionResult { egress: Blob },
    /// Compose a recording again whose composition has failed.
    Retry { id: String },
    /// Check whether the node has the recording itself, not only a replica.
    Has { id: String },
    /// The room has stopped the recording. Its host may die before it has updated the copies.
    Stopped { id: String },
    /// Delete a recording that has ended.
    #[serde(rename = "Discard")]
    Delete { id: String },
    /// Delete recordings that were deleted while the receiver was down.
    #[serde(rename = "Discarded")]
    DeleteAll { ids: Vec<String> },
    /// Read the status of a recording.
    #[serde(rename = "Known")]
    Status { id: String },
    /// Read the composed file, beginning at byte `from`.
    #[serde(rename = "Video")]
    ResultFile { id: String, from: u64 },
    /// A request about the live stream of an egress.
    Stream { id: String, call: StreamCall },
    /// Check whether the node makes the transcript of a recording.
    Transcribes { id: String },
    /// Make the captions of a room.
    Captions(CaptionFeed),
    /// A request about the parts of a composition. Released nodes do not know it.
    Assist { id: String, call: AssistCall },
    /// List the recordings that wait for a composer. Released nodes do not know it.
    Queue,
}

/// An [`EgressCall`] as one of the calls that `relay::wire::Call` in `actors/node` lists, by whose name the receiver finds its egress
/// service.
#[derive(Serialize)]
pub(crate) enum NodeCall {
    Archive { call: EgressCall },
}

/// The answer to an [`EgressCall`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum EgressAnswer {
    /// An encoded `lk::EgressInfo` for each recording.
    List(Vec<Blob>),
    /// The beginning of a list that is too long for one message, ordered by id. Older nodes cannot read it, nor receive so long a list.
    Page(Vec<Blob>),
    /// Work of the node, with the recording's id.
    Work(Vec<(String, RecordingWork)>),
    /// Names and lengths of files.
    Segments(Vec<(String, u64)>),
    /// Bytes of a file, and its total length.
    Part { bytes: Blob, length: u64 },
    /// The request was carried out, or the answer is yes.
    Done,
    /// The recording is not there, the request was refused, or the answer is no.
    Nothing,
    /// The node's disk has refused a deletion. Older nodes do not read the answer to that request.
    Failed,
    /// The answer to [`EgressCall::Stream`].
    Stream(StreamAnswer),
    /// The answer to [`EgressCall::Captions`].
    Captions(CaptionResults),
    /// The answer to [`AssistCall::EncodeEarly`].
    Early(EarlyProgress),
    /// Names of the parts that an assistant has finished.
    Parts(Vec<String>),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn call_names_the_service_and_the_request() {
        let call = NodeCall::Archive { call: EgressCall::Has { id: "EG_a".into() } };
        let expected = serde_json::json!({ "Archive": { "call": { "Has": { "id": "EG_a" } } } });
        assert_eq!(serde_json::to_value(call).unwrap(), expected);
    }
}
