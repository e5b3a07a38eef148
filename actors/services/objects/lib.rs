//! Objects: recordings, chat files and reports. Each is in the bucket or on two nodes, and a table on every node, the catalog, has its
//! size, its checksum and its copies. `docs/design/storage.md#objects` explains the rules.
//!
//! - `entry` with `sparse`, `catalog`, `keys`: that table, and the names of objects
//! - `plan`: decides what happens to a copy, without I/O
//! - `service`: the state of a node
//! - `own_copies`, `reads`, `writes`, `transfers`, `deletion`, `restore`: operations on objects of any kind
//! - `repair`: the loop that compares disks with the catalog; `evacuation`: the same for a node that leaves
//! - `agreement`: the time and retention on which nodes agree, without I/O; `retention` applies them
//! - `import`: adds objects that the catalog lacks
//! - `files` with `chat_file`, `reports` with `report_json`, `recordings`, `transcripts`, `attachments`: the kinds
//! - `quota`: decides whether a chat file fits; `reservations` asks the node that decides for its room
//! - `conversions`: PDFs of chat files that are Office documents, one after the other by `conversion_queue`
//! - `wire`, `answers`: calls between nodes

mod agreement;
mod answers;
mod attachments;
mod catalog;
mod chat_file;
mod conversion_queue;
mod conversions;
mod deletion;
mod entry;
mod evacuation;
mod files;
mod import;
mod keys;
mod own_copies;
mod plan;
mod quota;
mod reads;
mod recordings;
mod repair;
mod report_json;
mod reports;
mod reservations;
mod restore;
mod retention;
mod service;
mod sparse;
#[cfg(test)]
mod tests;
mod transcripts;
mod transfers;
mod wire;
mod writes;

pub use agreement::{ALONE_TIME, Retention, Vote};
pub use attachments::{CaptionTrack, Captions, Chat, ChatMessage, Previews, Timeline};
pub use catalog::{Catalog, Position, TOMBSTONE_KEPT_MS};
pub use chat_file::{ChatFile, NewFile};
pub use conversion_queue::ConversionError;
pub use conversions::is_office_document;
pub use entry::{Content, Description, Entry, Person, TranscriptJob, TranscriptState, user_of};
pub use evacuation::{Evacuation, Unsecured};
pub use files::{FileBody, FileError, UploadLimits};
pub use keys::{Kind, room_tag, status_key};
pub use plan::Shortage;
pub use quota::{QuotaError, Reservation};
pub use recordings::EndedRecording;
pub use repair::{CopyStatus, RunningRooms};
pub use retention::VOTE_INTERVAL;
pub use service::{Objects, ObjectsConfig};
pub use starling_actor_types::connection_log::{ConnectionEvent, ConnectionLog, Sample};
pub use starling_actor_types::report::{Act, Attendance, Report, TrackUse};
pub use starling_actor_types::shared_content::{Post, SharedContent};
pub use wire::{GetVote, KeepAnswer, KeepCopy, NODE_CALL_TIMEOUT};
pub use writes::PutError;
