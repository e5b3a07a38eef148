//! Telephone calls into and out of rooms. A call is a client inside the node that has it, and continues at another node.
//!
//! - `settings`: the operator's providers
//! - `routing`: LiveKit's trunks and dispatch rules, which every node stores, and the choice among them
//! - `call_table`: the calls of the cluster, with the state from which a successor continues them
//! - `service`, `dial_out`, `dial_plan`, `node_calls`: the API, which every node has
//! - `gateway`: the SIP ports of a node, its registrations, and the calls that it takes or passes on
//! - `call`: one call between a phone and a room

mod call;
mod call_table;
mod destinations;
mod dial_out;
mod dial_plan;
mod error;
mod gateway;
mod meetings;
mod node_calls;
mod routing;
mod service;
mod settings;
mod shared;
mod threads;

pub use call_table::{CallStage, CallSummary};
pub use error::TelephoneError;
pub use gateway::{GatewayStatus, RegistrationStatus, Sockets};
pub use meetings::Meetings;
pub use routing::Routing;
pub use service::Telephone;
pub use settings::{Provider, Settings};
pub use starling_sip::Transport;
pub use starling_voice::Prompts;
