//! One session of a participant: signalling, negotiation, published tracks and received tracks.
//!
//! The room decides which tracks the participant receives and which participants are notified of its changes.

pub(crate) mod actor;
pub(crate) mod checkpoint;
pub(crate) mod describe;
pub(crate) mod description;
pub(crate) mod early_offer;
pub(crate) mod leave;
pub(crate) mod locks;
pub(crate) mod media;
pub(crate) mod message;
mod mute;
pub(crate) mod negotiate;
pub(crate) mod publish;
pub(crate) mod record;
pub(crate) mod rejoin;
pub(crate) mod request;
pub(crate) mod restore;
pub(crate) mod stale_transports;
pub(crate) mod standby_path;
pub(crate) mod state;
pub(crate) mod subscribe;
#[cfg(test)]
mod tests;
