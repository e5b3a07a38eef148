//! The rooms of the whole cluster, as one node sees them.
//!
//! [`Rooms`] is the interface for the rest of the program. It starts the actors of this node's rooms, the egress service
//! and the object storage, and forwards joins and calls for rooms of other nodes.

mod breakouts;
mod census;
mod colocation;
mod config;
mod drain;
mod files;
mod host_search;
mod joins;
mod load_history;
mod local_session;
mod moves;
mod node_report;
pub mod operator;
mod overload;
mod pending_rejoins;
mod quality;
mod recordings;
mod relay;
mod room_calls;
mod room_lists;
mod room_logs;
mod room_traffic;
mod rooms;
mod server_api;
mod session_reattach;
mod stalls;
mod start;
mod subrooms;
#[cfg(test)]
mod tests;

pub use census::ClusterCensus;
pub use config::NodeConfig;
pub use drain::{DataLeft, DrainPlan, DrainProgress, DrainStage, PlannedMove, RemainingRoom, StreamGuard};
pub use load_history::LoadMinute;
pub use local_session::LocalSession;
pub use moves::{Transfer, TransferError};
pub use node_report::{ActorCount, ActorEntry, Census, ParticipantKey};
pub use operator::{
    ActorList, Cordon, Drain, Forget, ForgetOutcome, GetActor, GetLoadHistory, GetProgress, GetSettings, ListActors,
    ListBackhauls, ListEvents, MovedRoom, Operator, OperatorError, PreviewDrain, SetRoles, Undrain,
};
pub use pending_rejoins::{PendingRejoins, is_rejoin_request};
pub use relay::isolation::BALANCER_NOTICE;
pub use rooms::Rooms;
pub use starling_backhaul::{BackhaulReport, BackhaulTraffic};
pub use starling_room_logic::{CallRefusal, ParticipantQuality, RoomAnswer, RoomCall};
pub use starling_runtime::calls::Unavailable;
