//! One Starling node: configuration, sockets, HTTP and WebSocket, and the connections between the other crates.
//! Decisions about rooms, members and media are made in those crates.
//!
//! Start at [`Node`], which the binary and the tests run.

pub mod backup;
mod cluster;
pub mod config;
pub mod fd_store;
mod health;
pub mod http;
mod machine;
pub mod media;
mod monitoring;
mod node;
pub mod reload;
pub mod rooms;
mod start_check;
pub mod telemetry;
mod turn;

pub use cluster::{AdvertiseError, default_address};
pub use machine::local_address::machine_addresses;
pub use node::{DataError, ListenError, Node, StartError};
pub use start_check::{bucket_error, has_program, start_errors, start_warnings};

/// Version of Starling.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The abbreviated commit from which it was built, or `unknown`.
pub const COMMIT: &str = env!("STARLING_COMMIT");
