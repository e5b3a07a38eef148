//! Replication between nodes: `send` takes the messages of a host's rooms to their followers, whose `replica_store` applies them;
//! `replica_search` finds the latest replica of a room whose host was lost.

pub(crate) mod message;
pub(crate) mod replica_search;
pub(crate) mod replica_store;
pub(crate) mod send;
pub(crate) mod serve;
pub(crate) mod wire;
