//! The core of a room as state machines: input and time go in, effects come out. This crate depends on neither tokio nor ractor, not
//! even indirectly. The actors in `actors/rooms` and the simulation in `chaos/sim` run the same code.
//!
//! [`HostedRoom`] is the entry: a room at its host, with [`RoomInput`]s and [`RoomEffect`]s. It contains the decisions of `room`, with
//! its `state` and `subjects`, and the replication and migration of `continuity`. Each member of a room has an `endpoint`.

mod agents;
mod calls;
mod client;
mod client_codecs;
mod config;
pub mod continuity;
mod effect;
mod endpoint;
mod error;
mod host;
mod input;
pub mod legacy;
pub mod permission;
mod recording;
mod room;
mod session_limit;
mod settings;
pub mod signal;
mod snapshot;
mod state;
mod subjects;
mod subrooms;
#[cfg(test)]
mod tests;
mod token_values;
mod track;
mod webhook;

pub use agents::{AgentCommand, AgentEvent, AgentKind, JobAcceptance, JobReport, Termination, check_deployment};
pub use calls::route::{CallEvent, CallRoute, CallStep};
pub use calls::survey::{HeldRoom, Holdings, MemberLosses, Survey};
pub use calls::wire::{Attempt, CallRefusal, HostReply, RoomAnswer, RoomCall};
pub use client::{Join, WHIP_CLIENT, WebSocket, supports_migration};
pub use client_codecs::{DisabledCodecs, replace_disabled_codecs};
pub use config::{IceServer, Limits, NodeIdentity, RoomRules, RoomsConfig, TRACK_CHOICES_MAX, TokenSigner};
pub use continuity::checkpoint_store::{
    CheckpointRefusal, CheckpointStore, Claimed, NewCheckpoint, SILENT_HOST_CHECKPOINTS_KEPT,
};
pub use continuity::document::{DOCUMENT_SESSIONS_MAX, Document, ParticipantRecord, TrackLabel, TrackRecord};
pub use continuity::early_messages::EarlyMessages;
pub use continuity::fencing::{Fencing, FencingEffect, FencingTerm, RevokeOutcome};
pub use continuity::late_replicas::{LATE_REPLICA_SEARCH, LateReplicas};
pub use continuity::output_commit::OutputCommit;
pub use continuity::position::{Cursor, Position};
pub use continuity::replicas::{DepartedRoom, HostLoss, ReplicaEffect, ReplicaRefusal, Replicas};
pub use continuity::replicator::{Failure, REPLICA_LAG_MAX};
pub use continuity::wire::CHANNELS;
pub use continuity::witness::{Side, Witness};
pub use effect::{RequestId, RoomEffect, RoomReply};
pub use endpoint::message::{
    ForwardMessage, ForwardedParticipant, FromEndpoint, Resume, SessionOrigin, SessionStart, ToEndpoint,
};
pub use error::JoinError;
pub use host::HostedRoom;
pub use input::{ImportedSession, MergeSource, RoomInput};
pub use recording::output::FileOutput;
pub use recording::plan::{Plan, requested_webhooks, set_layout};
pub use recording::plan_error::{PlanError, WEBHOOKS_MAX};
pub use recording::secrets::hide_secrets;
pub use recording::selection::Selection;
pub use recording::{
    CaptionEvent, EgressCommand, RecordingControl, Roster, RosterParticipant, StreamChange, cuts,
    encrypted_tracks_error, file_name, results, streams,
};
pub use room::RoomState;
pub use room::entry::is_waiting;
pub use room::info::{attributes_bytes, initial_metadata, server_info};
pub use room::join::{first_record, refused_resume};
pub use session_limit::{ReachedLimits, SessionLimit};
pub use settings::{MediaSettings, RoomSettings, sync_streams};
pub use snapshot::{ParticipantQuality, ParticipantSnapshot, RoomSnapshot, RoomsSnapshot};
pub use subjects::auto_egress::check_auto_egress;
pub use subjects::recovery::{RecoveryCause, RecoveryReport};
pub use subrooms::routing::{Routing, Surroundings, Ticket};
pub use subrooms::wire::{SubroomEvent, SubroomMessage};
pub use token_values::TokenValues;
pub use track::{TrackFacts, stream_of, temporal_layer};
pub use webhook::{PendingWebhook, mark_delivered, webhook_room_name};
