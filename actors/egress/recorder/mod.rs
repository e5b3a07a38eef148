//! Recorder: subscribes to a room's tracks like a client, and writes the packets and events to a log in the order of arrival. Packets are
//! not decoded until the recording is composed.

pub(crate) mod actor;
pub(crate) mod log;
pub(crate) mod loss;
pub(crate) mod message;
pub(crate) mod peer;
pub(crate) mod state;
#[cfg(test)]
mod tests;
mod tile_layers;

pub(crate) use crate::recorder::actor::{RecorderActor, RecorderArguments};
pub(crate) use crate::recorder::log::LogTarget;
pub(crate) use crate::recorder::message::RecorderMessage;
pub(crate) use crate::recorder::peer::Peer;
pub(crate) use crate::recorder::state::RecorderState;
