//! One room: participants, subscriptions, data messages, speakers and timeouts.
//!
//! The participant actor owns a session and its published tracks; the room stores what has been announced.

pub(crate) mod actor;
pub(crate) mod agent_jobs;
pub(crate) mod agents;
pub(crate) mod attendance;
pub(crate) mod auto_egress;
pub(crate) mod call_commit;
pub(crate) mod call_outputs;
pub(crate) mod change_tracker;
pub(crate) mod checkpoints;
pub(crate) mod client_codecs;
pub(crate) mod command;
pub(crate) mod data;
pub(crate) mod data_tracks;
pub(crate) mod dynacast;
pub(crate) mod entry;
pub(crate) mod forward;
pub(crate) mod info;
pub(crate) mod join;
pub(crate) mod meeting;
pub(crate) mod merge;
pub(crate) mod message;
pub(crate) mod microphones;
mod omitted_values;
pub mod preset;
pub(crate) mod quality;
pub(crate) mod recording;
pub(crate) mod reorder_buffer;
pub(crate) mod replica;
pub(crate) mod reservations;
pub(crate) mod restore;
pub(crate) mod roster;
pub(crate) mod server_api;
pub(crate) mod server_rpc;
pub(crate) mod snapshot;
pub(crate) mod state;
pub(crate) mod subscription;
#[cfg(test)]
mod tests;
pub(crate) mod tracks;
pub(crate) mod updates;
pub(crate) mod webhooks;
pub(crate) mod worker_assignment;

pub(crate) use crate::migration::stage::merge_into;

pub use crate::room::join::refused_resume;

pub(crate) use actor::{RoomActor, RoomArguments};
pub use auto_egress::check_auto_egress;
pub use forward::{ForwardMessage, ForwardedParticipant};
pub use info::{attributes_bytes, initial_metadata, server_info};
pub use message::{CheckpointStep, FromParticipant, MergeSource, RoomCommand, RoomMessage};
pub use preset::{merge as merge_settings, preset, settings_of, with_preset};
#[cfg(test)]
pub(crate) use roster::own_record;
pub(crate) use state::Joined;
#[cfg(feature = "simulation")]
pub(crate) use state::{RoomEffect, RoomState};
