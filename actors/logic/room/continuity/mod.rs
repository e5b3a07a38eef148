//! Continuity: how a room outlives its host. These are its state machines; `host` drives them for one room, and
//! `actors/rooms/continuity` connects them to other nodes and to the media workers.
//!
//! - **Replication.** The host streams the room `document` to a standby. At the host, `replicator` tracks which node has which version;
//!   elsewhere, `replicas` applies the changes. `output_commit` holds a session's outputs until the standby has its record.
//! - **Migration** makes the target a follower, freezes the room (`host/stage.rs`) and starts it from that replica.
//! - **Checkpoints** of the connections wait in the standby's `checkpoint_store`. `fencing` and the `witness` let only one node use them.

pub(crate) mod checkpoint_store;
pub(crate) mod document;
pub(crate) mod early_messages;
pub(crate) mod estimated_size;
pub(crate) mod fencing;
pub(crate) mod late_replicas;
pub(crate) mod output_commit;
pub(crate) mod position;
pub(crate) mod reliable_message;
pub(crate) mod replicas;
pub(crate) mod replicator;
pub mod wire;
pub(crate) mod witness;
