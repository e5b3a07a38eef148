//! Rooms of one node: their participants, published tracks and subscriptions, and how rooms outlive their host.
//!
//! [`RoomActors::start`] starts the actors. A supervisor starts the room and participant actors, and handles their
//! panics; the placement actor decides which node hosts a room. Decisions are pure state machines, whose effects the
//! actors perform. Media packets do not pass through here: actors send `MediaCommand`s to the media workers and receive
//! `MediaEvent`s.

mod actors;
mod agents;
mod calls;
mod checkpoint;
mod config;
mod dispatcher;
mod error;
mod journal;
mod legacy;
mod media_event_router;
mod migration;
mod node_context;
mod participant;
mod permission;
mod placement;
mod recording;
#[cfg(test)]
mod released_tests;
mod replication;
mod revocation;
mod room;
mod session;
pub mod signal;
#[cfg(feature = "simulation")]
pub mod simulation;
mod snapshot;
mod supervisor;
#[cfg(test)]
mod tests;
mod token_values;
mod track;
mod turn;
mod webhook;

pub use actors::{InspectedRoomActor, RoomActors};
pub use agents::{AgentCommand, AgentEvent, AgentKind, InvalidDeployment, JobReport, Termination, check_deployment};
pub use calls::route::{CallEvent, CallRoute, CallStep};
pub use calls::survey::{HeldRoom, Survey};
pub use calls::wire::{Attempt, CallRefusal, HostReply, RoomAnswer, RoomCall};
pub use config::{Limits, MediaSettings, NodeIdentity, RoomSettings, RoomsConfig, TokenSigner};
pub use dispatcher::{Dispatcher, OVERLOADED, Reply, answer, count_dropped};
pub use error::{JoinError, RelocateError, StartError};
pub use journal::{EventFacts, EventKind, Journal, JournalEntry};
pub use migration::session_migration::DETACHED_MAX;
pub use migration::supports_migration;
pub use node_context::{BreakoutCommand, Failures, NodeContext, ParticipantEntry, PeerEntry, RoomEntry, WantedRoom};
pub use permission::source_name;
pub use placement::PlacementMessage;
pub use placement::actor::PLACEMENT_TIMEOUT;
pub use recording::{
    EgressCommand, Plan, PlanError, RecordingControl, Roster, RosterParticipant, Selection, encrypted_tracks_error,
    file_name, set_layout,
};
pub use replication::record::DOCUMENT_SESSIONS_MAX;
pub use replication::replicator::REPLICA_LAG_MAX;
pub use replication::wire::CHANNELS;
pub use revocation::{Revocation, TooManyLinks};
pub use room::{
    CheckpointStep, ForwardMessage, ForwardedParticipant, FromParticipant, MergeSource, RoomCommand, RoomMessage,
    attributes_bytes, check_auto_egress, initial_metadata, merge_settings, preset, refused_resume, server_info,
    settings_of, with_preset,
};
pub use session::{
    Admission, Join, SESSION_REQUESTS_MAX, SESSION_RESPONSES_MAX, Session, SessionError, SessionInput, SessionOutput,
    Successor, SuccessorAnswer,
};
pub use snapshot::{ParticipantQuality, ParticipantSnapshot, RoomSnapshot, RoomsSnapshot};
pub use supervisor::SupervisorMessage;
pub use track::TrackFacts;
pub use turn::{TurnCredentials, TurnServer};
pub use webhook::{EarlierEvents, OrderQuery, PendingWebhook, WebhookMessage, webhook_room_name};
