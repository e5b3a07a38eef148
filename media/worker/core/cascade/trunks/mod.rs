//! Trunks extend the cascade to other nodes. The worker that receives a track on a trunk acts as its publisher's worker, and the
//! worker that sends it on a trunk as a subscribers' worker. A track that arrives on a trunk never leaves on one.

mod commands;
mod incoming;
mod link;
mod outgoing;
mod receive;
mod routes;
mod send;
pub(super) mod table;
mod track_state;
