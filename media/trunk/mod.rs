//! The protocol of trunks, which carry media from a worker of one node to a worker of another: formats, encryption, and the
//! decisions about loss and congestion. `worker/core/cascade/trunks` connects trunks with tracks.

pub(crate) mod cipher;
mod command;
pub(crate) mod congestion;
pub mod fuzz;
pub(crate) mod losses;
pub(crate) mod media_header;
pub(crate) mod message;
pub(crate) mod parity;
pub(crate) mod shedding;

pub use command::{TrunkCommand, TrunkId, TrunkKeys, TrunkRoute, TrunkSnapshot, TrunkTable, TrunkTraffic};
