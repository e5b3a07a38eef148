//! The log of a recording: all RTP packets, sender reports and events that a recorder received, in order of arrival and unparsed.
//!
//! Each start of a recorder begins a new *epoch*. An epoch consists of segments of ten seconds, and each segment can be read alone
//! because it begins with the current participants and tracks. Every record has a checksum, so that damage loses only the records
//! that it hits.

mod event;
mod folder;
mod format;
mod reader;
mod room_state;
mod writer;

pub use event::Event;
pub use folder::{LogFolder, SegmentFile, segment_files};
pub use format::{PAYLOAD_BYTES_MAX, SegmentHeader, SegmentName};
pub use reader::{Content, Item, NoBeacon, Record, SegmentReader};
pub use room_state::RoomState;
pub use writer::{Epoch, LogWriter, RecordTooLong, SEGMENT_BYTES_MAX, Step};
