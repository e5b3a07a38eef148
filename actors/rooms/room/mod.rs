//! The room actor: the shell of [`starling_room_logic::HostedRoom`].

pub(crate) mod actor;
mod effects;
pub(crate) mod message;
mod relocate;
mod sessions;
pub(crate) mod state;
pub(crate) mod subrooms;
pub(crate) mod worker_assignment;
