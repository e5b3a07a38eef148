//! One Starling node: configuration, sockets, HTTP and WebSocket, and the connections between the other crates.
//! Decisions about rooms, members and media are made in those crates.
//!
//! Start at [`Node`], which the binary and the tests run.

mod audit;
pub mod backup;
mod capacity;
mod cgroup;
mod cluster;
pub mod config;
mod cpu_time;
mod derived_keys;
pub mod fd_store;
mod health;
pub mod http;
mod http_servers;
mod https_certificate;
mod ingress;
mod load;
mod local_address;
mod machine;
pub mod media;
mod media_metrics;
mod member_events;
mod node;
pub mod reload;
mod restart;
pub mod room_backend;
pub mod rooms;
mod scaling;
mod start_check;
mod stored_meetings;
pub mod telemetry;
mod turn;
mod turn_credentials;
mod turn_port;
mod watchdog;

pub use cluster::{AdvertiseError, default_address};
pub use http_servers::ListenError;
pub use local_address::machine_addresses;
pub use node::{Node, StartError};
pub use start_check::{has_program, start_errors, start_warnings};

/// Version of Starling.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
