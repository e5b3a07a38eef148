//! Egress: recordings of rooms. A recorder captures a room as a log of segments, a composer makes a video file of them.
//!
//! - `state` (with `composition_state`, `control`, `delivery_state`, `remote_log`, `retention`, `shared_store_state`, `stored_here`, `webhooks`): decides, without I/O
//! - `service`, `actor` (with `perform_effects`, `background_tasks`, `node_selection`): carries out what `state` decides
//! - `recorder`: captures one room
//! - `live`: feeds a stream to the node that composes it, and follows its destinations
//! - `cuts`, `hls`: cut segments and images from a stream, and serve it as HLS on every node
//! - `compose`, `gaps`, `delivery`: make the files of a recording, and upload them to the application's bucket
//! - `scheduling`, `cores`, `assist`, `progress`, `backlog_state`: share the cores among compositions, encode parts early and on other nodes, and estimate the ends
//! - `disk_store`, `shared_store`: recordings on this node's disk, and in the store that all nodes share
//! - `replication`, `evacuation`, `fetch_segments`, `node_calls`, `node_answers`: segments and statuses on other nodes
//! - `archive`, `archive_state`: hand recordings that have ended over to the catalog of objects
//! - `speech`: transcripts of recordings, and live captions
//! - `report`: fields of `EgressInfo` that follow from the stored ones
//! - `api`, `lists`: recordings of all nodes, for the server API and operators

mod actor;
mod api;
mod archive;
mod archive_state;
mod assist;
mod attachments;
mod background_tasks;
mod backlog_state;
mod compose;
mod composition_state;
mod config;
mod control;
mod cores;
mod cuts;
mod delivery;
mod delivery_state;
mod disk_store;
mod effect;
mod evacuation;
mod fetch_segments;
mod gaps;
mod hls;
mod lists;
mod live;
mod message;
mod node_answers;
mod node_calls;
mod node_selection;
mod perform_effects;
mod progress;
mod recorder;
mod recording;
#[cfg(test)]
mod released_tests;
mod remote_log;
mod replication;
mod report;
mod retention;
mod scheduling;
mod service;
mod shared_store;
mod shared_store_state;
mod speech;
mod state;
mod stored_here;
mod synced_files;
mod takeover_state;
#[cfg(test)]
mod tests;

mod webhooks;
mod wire;

pub use crate::api::{Egress, EgressError, EgressFilter};
pub use crate::config::{CaptureLimits, CompositionConfig, DeliveryConfig, EgressConfig, Retention};
pub use crate::control::PAUSED;
pub use crate::evacuation::RecordingEvacuation;
pub use crate::hls::{HlsFile, HlsRequest};
pub use crate::progress::RecordingWork;
pub use crate::recording::download_path;
pub use crate::report::reported;
pub use crate::speech::{TranscriptError, TranscriptionConfig};
pub use starling_live::VideoEncoder;
pub use starling_speech::Format as TranscriptFormat;
pub use starling_webhooks::requested_webhooks;
