//! Backhauls extend the cascade to other nodes. The worker that receives a track on a backhaul acts as its publisher's worker, and the
//! worker that sends it on a backhaul as a subscribers' worker. A track that arrives on a backhaul never leaves on one.

mod commands;
mod incoming;
mod link;
mod outgoing;
mod receive;
mod routes;
mod send;
pub(super) mod table;
mod track_state;
