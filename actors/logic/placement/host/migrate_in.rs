//! The target's side of a migration (rule 11): a replica that serves no clients until the directory node commits.

use crate::context::Context;
use crate::effect::Effect;
use crate::epoch::Epoch;
use crate::host::Host;
use crate::limits::{OFFER_EXPIRY, PREPARED_MAX};
use crate::message::{Message, PrepareRefusal};
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::time::Instant;

/// A replica of a room that runs at another node.
#[derive(Debug)]
pub(super) struct Prepared {
    epoch: Epoch,
    source: MemberId,
    is_ready: bool,
    /// The replica is dropped then: the directory node has cancelled the migration, or its decision was lost.
    ends_at: Instant,
}

/// A room that migrated to this node. Its source may not have received the decision.
#[derive(Debug)]
pub(super) struct Arrival {
    source: MemberId,
    epoch: Epoch,
    until: Instant,
}

impl Host {
    /// A directory node wants to move the room to this node.
    pub(crate) fn prepare(
        &mut self,
        context: &mut Context<'_>,
        from: &MemberId,
        room: RoomName,
        epoch: Epoch,
        source: MemberId,
    ) {
        if !self.is_valid_decider(context, from, &epoch) {
            return;
        }

        if let Some(prepared) = self.prepared.get(&room).filter(|prepared| prepared.epoch == epoch) {
            if prepared.is_ready {
                context.send(from, Message::Prepared { room, epoch });
            }
            return;
        }

        if let Some(why) = self.why_not_prepare(context, &room, &epoch, &source) {
            context.send(from, Message::PrepareRefused { room, epoch, why });
            return;
        }

        self.drop_prepared_if(context, &room, |_| true);
        context.floors.raise(&room, &epoch.counter);

        let ends_at = context.now + PREPARED_MAX;
        let prepared = Prepared { epoch: epoch.clone(), source: source.clone(), is_ready: false, ends_at };
        self.prepared.insert(room.clone(), prepared);
        context.effects.push(Effect::PrepareRoom { room, epoch, from: source });
    }

    fn why_not_prepare(
        &self,
        context: &mut Context<'_>,
        room: &RoomName,
        epoch: &Epoch,
        source: &MemberId,
    ) -> Option<PrepareRefusal> {
        let newer = self.prepared.get(room).filter(|prepared| prepared.epoch > *epoch);
        let known = self.highest_epoch(context, room).counter.max(newer.map_or(0, |prepared| prepared.epoch.counter));
        if self.rooms.contains_key(room) {
            Some(PrepareRefusal::AlreadyHost)
        } else if newer.is_some() || !self.accepts_epoch(context, room, epoch) {
            Some(PrepareRefusal::EpochTooLow { known })
        } else if context.cluster.is_draining() {
            Some(PrepareRefusal::Draining)
        } else if !context.cluster.is_alive(source) || source == context.me {
            Some(PrepareRefusal::UnknownSource)
        } else {
            let full = !self.prepared.contains_key(room)
                && (self.is_full(context) || Self::exhausted_resource(context).is_some());
            full.then_some(PrepareRefusal::Full)
        }
    }

    /// The replica exists and receives changes from the source.
    pub(crate) fn prepared(&mut self, context: &mut Context<'_>, room: RoomName, epoch: Epoch) {
        let Some(prepared) = self.prepared.get_mut(&room).filter(|prepared| prepared.epoch == epoch) else { return };
        prepared.is_ready = true;
        let directory_node = epoch.decider.clone();
        context.send(&directory_node, Message::Prepared { room, epoch });
    }

    /// The replica could not be created.
    pub(crate) fn prepare_refused(
        &mut self,
        context: &mut Context<'_>,
        room: RoomName,
        epoch: Epoch,
        why: PrepareRefusal,
    ) {
        if self.prepared.get(&room).is_some_and(|prepared| prepared.epoch == epoch) {
            self.prepared.remove(&room);
            let directory_node = epoch.decider.clone();
            context.send(&directory_node, Message::PrepareRefused { room, epoch, why });
        }
    }

    pub(super) fn is_prepared(&self, room: &RoomName, epoch: &Epoch) -> bool {
        self.prepared.get(room).is_some_and(|prepared| prepared.is_ready && prepared.epoch == *epoch)
    }

    /// Whether this node has prepared a migration from `node`.
    pub(super) fn is_source(&self, node: &MemberId, room: &RoomName, epoch: &Epoch) -> bool {
        self.is_prepared(room, epoch) && self.prepared.get(room).is_some_and(|prepared| prepared.source == *node)
    }

    /// Starts the room: from the replica that was prepared for this epoch, or anew.
    pub(super) fn start_or_serve(
        &mut self,
        context: &mut Context<'_>,
        room: RoomName,
        epoch: Epoch,
        replica_at: Option<MemberId>,
    ) {
        if !self.is_prepared(&room, &epoch) {
            self.drop_prepared_if(context, &room, |_| true);
            context.effects.push(Effect::StartRoom { room, epoch, replica_at });
            return;
        }

        if let Some(prepared) = self.prepared.remove(&room) {
            self.moved_at = Some(context.now);
            context.effects.push(Effect::ServeRoom { room: room.clone(), epoch: epoch.clone() });
            context.send(&prepared.source, Message::Migrated { room: room.clone(), epoch: epoch.clone() });
            self.arrivals.insert(room, Arrival { source: prepared.source, epoch, until: context.now + OFFER_EXPIRY });
        }
    }

    /// Repeats [`Message::Migrated`] to the sources of arrived rooms: the directory node may have died before its
    /// decision reached them.
    pub(super) fn notify_sources(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        let rooms = &self.rooms;
        self.arrivals.retain(|room, arrival| now < arrival.until && rooms.contains_key(room));
        for (room, Arrival { source, epoch, .. }) in &self.arrivals {
            context.send(source, Message::Migrated { room: room.clone(), epoch: epoch.clone() });
        }
    }

    pub(super) fn drop_prepared_if(
        &mut self,
        context: &mut Context<'_>,
        room: &RoomName,
        is_meant: impl Fn(&Epoch) -> bool,
    ) {
        if self.prepared.get(room).is_some_and(|prepared| is_meant(&prepared.epoch))
            && let Some(prepared) = self.prepared.remove(room)
        {
            context.effects.push(Effect::DropPrepared { room: room.to_owned(), epoch: prepared.epoch });
        }
    }

    /// Drops replicas without a commit. If the commit was lost, `Unregister` removes the directory entry that names
    /// this node.
    pub(super) fn tick_prepared(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        let room_ended: Vec<_> = self.prepared.extract_if(.., |_, prepared| prepared.ends_at <= now).collect();
        for (room, Prepared { epoch, .. }) in room_ended {
            context.effects.push(Effect::DropPrepared { room: room.clone(), epoch: epoch.clone() });
            context.send_to_directory(&room, Message::Unregister { room: room.clone(), epoch });
        }
    }

    pub(super) fn prepared_deadline(&self) -> Option<Instant> {
        self.prepared.values().map(|prepared| prepared.ends_at).min()
    }
}
