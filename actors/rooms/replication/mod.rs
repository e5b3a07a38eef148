//! Replication of rooms: a room's host streams the room document to a standby, which continues the room if the host is lost.
//! The document contains everything that outlives the host. Values that are only valid at one node, such as peers, workers and
//! track keys, are not in it.
//!
//! At the host, `replicator` tracks which node has which version. At the other nodes, `replica_store` receives the changes and
//! keeps them in `replicas`. `record` defines the document and its changes.

pub(crate) mod early_messages;
pub(crate) mod estimated_size;
pub(crate) mod late_replicas;
pub(crate) mod message;
pub(crate) mod record;
pub(crate) mod replica_search;
pub(crate) mod replica_store;
pub(crate) mod replicas;
pub(crate) mod replicator;
pub(crate) mod wire;

pub(crate) use crate::replication::message::ReplicaStoreMessage;
pub(crate) use crate::replication::record::{
    Change, DataRecord, Document, OmittedValues, ParticipantRecord, ReliableMessage, ReliableMessageBody, RoomRecord,
    SessionRecord, TrackRecord, record_nonce, retain,
};
pub(crate) use crate::replication::replica_search::{SearchResult, age, merge_late_replicas, search};
pub(crate) use crate::replication::replica_store::{ReplicaStoreActor, ReplicaStoreArguments};
