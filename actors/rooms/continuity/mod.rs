//! Continuity: how a room outlives its host. These modules connect the state machines in `starling_room_logic::continuity` to other nodes and
//! to the media workers. `replication` keeps the room's document at a standby, `migration` moves a room with its connections, and
//! `checkpoint` lets the standby continue the connections of a lost host.

pub(crate) mod awaited_connections;
pub(crate) mod checkpoint;
pub(crate) mod former_peers;
pub(crate) mod losing_host;
pub(crate) mod migration;
pub(crate) mod replication;
