//! Requests between the egress services of two nodes. `egress` is always an encoded `lk::EgressInfo`.

use crate::assist::{AssistCall, EarlyProgress};
use crate::composition::progress::RecordingWork;
use crate::speech::sessions::{CaptionFeed, CaptionResults};
use serde::{Deserialize, Serialize};
use starling_runtime::blob::Blob;
use starling_runtime::requests;
use starling_runtime::service::{Confirmation, RELAY, Service};
use starling_streams::{StreamAnswer, StreamCall};

/// Bytes of a file in one answer.
pub(crate) const PART_BYTES_MAX: usize = 1 << 20;

const RECORDINGS: Service = Service::new("recordings", RELAY).in_group("Archive");
/// Live streams and captions have their own budget, because a rejected call interrupts them.
const LIVE: Service = Service::new("streams", RELAY).in_group("Archive");

requests! {
    RECORDINGS;
    ListFirst("List") -> Page;
    ListAfter("ListAfter") -> Page;
    GetStatus("Known") -> Option<Vec<Blob>> as "List" or "Nothing";
    ListWork("Work") -> Vec<(String, RecordingWork)> as "Work";
    ListQueue("Queue") -> Vec<(String, RecordingWork)> as "Work";
    HasRecording("Has") -> Confirmation;
    IsTranscribing("Transcribes") -> Confirmation;
    MarkStopped("Stopped") -> Confirmation;
    Retry("Retry") -> Confirmation;
    StoreReplica("Note") -> Confirmation;
    StoreLog("Hold") -> Confirmation;
    TakeOver("Inherit") -> Confirmation;
    Compose("Compose") -> Confirmation;
    CompositionResult("Made") -> Confirmation;
    ListFiles("Segments") -> Option<Vec<(String, u64)>> as "Segments" or "Nothing";
    ReadFile("Segment") -> Option<FilePart> as "Part" or "Nothing";
    ReadResult("Video") -> Option<FilePart> as "Part" or "Nothing";
    AppendFile("Keep") -> Confirmation;
    Assist("Assist") -> AssistAnswer;
}

requests! {
    LIVE;
    Stream("Stream") -> StreamAnswer as "Stream";
    CaptionFeed("Captions") -> Option<CaptionResults> as "Captions" or "Nothing";
}

/// Lists the recordings of the node, ordered by id.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ListFirst;

/// Continues that list after the recording with this id.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ListAfter {
    pub id: String,
}

/// As many recordings as fit into a message.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Page {
    #[serde(rename = "List")]
    Last(Vec<Blob>),
    #[serde(rename = "Page")]
    Partial(Vec<Blob>),
}

/// Reads the status of a recording. The list is empty if the node does not have it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct GetStatus {
    pub id: String,
}

/// Lists the recordings that the node captures or composes.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ListWork;

/// Lists the recordings that wait for a composer.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ListQueue;

/// Asks whether the node has the recording itself, not only a replica.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct HasRecording {
    pub id: String,
}

/// Asks whether the node makes the transcript of a recording.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct IsTranscribing {
    pub id: String,
}

/// The room has stopped the recording. Its host may die before it has updated the copies.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct MarkStopped {
    pub id: String,
}

/// Composes a recording again whose composition has failed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Retry {
    pub id: String,
}

/// Stores a recording's status as a replica. Its files follow by [`AppendFile`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct StoreReplica {
    pub egress: Blob,
}

/// Stores the log of the sender's recorder. Repeated each second while the recorder runs.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct StoreLog {
    pub egress: Blob,
}

/// Takes over a recording that has ended and whose log the receiver stores.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct TakeOver {
    pub egress: Blob,
}

/// Composes a recording, if a slot is free. The node sends a [`CompositionResult`] later.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Compose {
    pub egress: Blob,
}

/// The result of a composition that the receiver has requested.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct CompositionResult {
    pub egress: Blob,
}

/// Lists the names and lengths of a recording's files: segments and result.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ListFiles {
    pub id: String,
}

/// Reads a file of a recording, beginning at byte `from`.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReadFile {
    pub id: String,
    pub name: String,
    pub from: u64,
}

/// Reads the composed file, beginning at byte `from`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ReadResult {
    pub id: String,
    pub from: u64,
}

/// Bytes of a file, and its total length.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FilePart {
    pub bytes: Blob,
    pub length: u64,
}

/// Appends bytes to a file of a recording. `from` must be the length that the file has.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AppendFile {
    pub id: String,
    pub name: String,
    pub from: u64,
    pub bytes: Blob,
}

/// A request about the parts of a composition.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Assist {
    pub id: String,
    pub call: AssistCall,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum AssistAnswer {
    /// For [`AssistCall::EncodeEarly`].
    Early(EarlyProgress),
    /// The names of the finished parts.
    Parts(Vec<String>),
    /// For [`AssistCall::Read`].
    Part(FilePart),
    /// The node has no such job or part, or accepts no further job.
    #[serde(rename = "Nothing")]
    Refused,
}

/// A request about the live stream of an egress.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Stream {
    pub id: String,
    pub call: StreamCall,
}
