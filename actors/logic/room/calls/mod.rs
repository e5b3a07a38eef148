//! Calls of the server API for a room on any node. A call gets the room's true answer or
//! [`Unavailable`](starling_actor_types::unavailable::Unavailable), and a change is applied once
//! (`docs/design/cluster.md#calls-to-a-room`).
//!
//! At the calling node, `route` decides where a call goes next, and `survey` whether a room is absent from all nodes. At the host,
//! `call_log` recognizes repeated calls. `wire` defines calls and answers.

pub(crate) mod call_log;
mod released;
pub(crate) mod route;
pub(crate) mod survey;
pub(crate) mod wire;
