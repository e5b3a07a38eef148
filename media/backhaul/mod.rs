//! The protocol of backhauls, which carry media from a worker of one node to a worker of another: formats, encryption, and the
//! decisions about loss and congestion. `worker/core/cascade/backhauls` connects backhauls with tracks.

pub(crate) mod cipher;
mod command;
pub(crate) mod congestion;
pub mod fuzz;
pub(crate) mod losses;
pub(crate) mod media_header;
pub(crate) mod message;
pub(crate) mod parity;
pub(crate) mod shedding;

pub use command::{
    BackhaulCommand, BackhaulId, BackhaulKeys, BackhaulRoute, BackhaulSnapshot, BackhaulTable, BackhaulTraffic,
};
