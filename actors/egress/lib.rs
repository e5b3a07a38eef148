//! Egress: recordings of rooms. A recorder captures a room as a log of segments, a composer makes a video file of them.
//!
//! - `state`, `recording`, `effect`: decide, without I/O
//! - `service`, `actor` (with `perform_effects`, `background_tasks`): carry out what `state` decides
//! - `recorder`: captures one room
//! - `store`: the files on this node's disk, and in the store that all nodes share
//! - `composition`: makes the files of a recording; `assist` encodes parts early and on other nodes
//! - `live`: feeds a stream to the node that composes it, and follows its destinations
//! - `cuts`, `hls`: cut segments and images from a stream, and serve it as HLS on every node
//! - `speech`: transcripts of recordings, and live captions
//! - `nodes`: segments and statuses on other nodes
//! - `api`, `lists`, `report`: recordings of all nodes, for the server API and operators
//!
//! Each kind of output implements [`starling_room_logic::results::Output`].

mod actor;
mod api;
mod assist;
mod background_tasks;
mod composition;
mod config;
mod cuts;
mod dependencies;
mod effect;
mod hls;
mod lists;
mod live;
mod message;
mod nodes;
mod perform_effects;
mod recorder;
mod recording;
mod report;
mod service;
mod speech;
mod state;
mod store;
#[cfg(test)]
mod tests;

pub use crate::api::{Egress, EgressError, EgressFilter};
pub use crate::composition::progress::RecordingWork;
pub use crate::config::{CaptureLimits, CompositionConfig, DeliveryConfig, EgressConfig, Retention};
pub use crate::hls::{HlsFile, HlsRequest};
pub use crate::nodes::evacuation::RecordingEvacuation;
pub use crate::recording::download_path;
pub use crate::report::reported;
pub use crate::speech::{TranscriptError, TranscriptionConfig};
pub use crate::state::control::PAUSED;
pub use starling_live::VideoEncoder;
pub use starling_speech::Format as TranscriptFormat;
pub use starling_webhooks::requested_webhooks;
