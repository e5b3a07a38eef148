//! A node's replica store, driven without its actor.

use super::{Replica, ReplicationMessage};
use starling_cluster_types::View;
use starling_cluster_types::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::{DepartedRoom, ReplicaEffect, Replicas};
use std::time::Instant;

/// An output of the replica store.
#[derive(Clone, Debug)]
pub(crate) enum ReplicaStoreOutput {
    /// Send a message to a host, or call [`ReplicaStore::unsent`] if there is no link.
    Send {
        /// The receiver.
        to: MemberId,
        /// The message.
        message: ReplicationMessage,
    },
    /// The host of a replicated room is lost.
    Orphaned {
        /// The room's name.
        room: RoomName,
        /// The epoch of the replica.
        epoch: Epoch,
        /// The lost host.
        host: MemberId,
    },
    /// The replica for a migration exists.
    Prepared {
        /// The room's name.
        room: RoomName,
        /// The epoch of the migration.
        epoch: Epoch,
    },
    /// The replica for a migration could not be created.
    PrepareFailed {
        /// The room's name.
        room: RoomName,
        /// The epoch of the migration.
        epoch: Epoch,
    },
}

/// The replicas of a node.
#[derive(Debug, Default)]
pub(crate) struct ReplicaStore {
    pub(super) replicas: Replicas,
}

impl ReplicaStore {
    /// Handles a message from the host of a replicated room.
    pub(crate) fn receive(&mut self, from: &MemberId, message: ReplicationMessage, now: Instant) {
        // An effect sends the reason to the host.
        let _ = self.replicas.receive(from, message.0, now);
    }

    /// Requests a replica of a room at `from`, for a migration.
    pub(crate) fn prepare_migration(&mut self, room: &RoomName, epoch: &Epoch, from: &MemberId, now: Instant) {
        self.replicas.prepare_migration(room, epoch, from, now);
    }

    /// Stores the document of a room that left this node.
    pub(crate) fn keep_departed(&mut self, departed: DepartedRoom, now: Instant) {
        self.replicas.keep_departed(departed, now);
    }

    /// Ends the migration of a room to this node.
    pub(crate) fn end_migration(&mut self, room: &RoomName, epoch: &Epoch) {
        self.replicas.end_migration(room, epoch, false);
    }

    /// A message could not be sent.
    pub(crate) fn unsent(&mut self, message: &ReplicationMessage) {
        if let starling_room_logic::continuity::wire::Message::NeedSnapshot { room, epoch } = &message.0 {
            self.replicas.end_migration(room, epoch, true);
        }
    }

    /// Takes the replica of a room that starts here; `is_rescued` = its host was lost.
    pub(crate) fn take(&mut self, room: &RoomName, is_rescued: bool) -> Option<Replica> {
        let (epoch, document) = self.replicas.take(room, is_rescued)?;
        Some(Replica { epoch, document: Box::new(document) })
    }

    /// The replica of `former` that one of another host has replaced. That other host may have dropped its own since.
    pub(crate) fn superseded(&self, room: &RoomName, former: &MemberId, now: Instant) -> Option<Replica> {
        if self.replicas.fetch(room).is_none() {
            return self.copy_before(room, &Epoch { counter: u64::MAX, decider: former.clone() }, former);
        }
        let host = self.held(room, now).pop()?.replica_of?;
        self.copy_before(room, &self.replicas.fetch(room)?.0, &host)
    }

    /// The cluster changed.
    pub(crate) fn view_changed(&mut self, view: &View, now: Instant) {
        self.replicas.view_changed(view, now);
    }

    /// The time at which [`ReplicaStore::tick`] is needed.
    #[must_use]
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.replicas.next_deadline()
    }

    /// Handles timeouts.
    pub(crate) fn tick(&mut self, now: Instant) {
        self.replicas.tick(now);
    }

    /// Takes the outputs of the last inputs.
    pub(crate) fn take_outputs(&mut self) -> Vec<ReplicaStoreOutput> {
        let output = |effect| match effect {
            ReplicaEffect::Send { to, message } => {
                ReplicaStoreOutput::Send { to, message: ReplicationMessage(message) }
            }
            ReplicaEffect::Orphaned { room, epoch, host } => ReplicaStoreOutput::Orphaned { room, epoch, host },
            ReplicaEffect::Prepared { room, epoch } => ReplicaStoreOutput::Prepared { room, epoch },
            ReplicaEffect::PrepareFailed { room, epoch } => ReplicaStoreOutput::PrepareFailed { room, epoch },
        };
        self.replicas.take_effects().into_iter().map(output).collect()
    }
}
