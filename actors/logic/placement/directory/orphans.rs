//! Rooms without a host, reported by a node with a replica (rule 8). They are placed again, preferably at that node.

use crate::context::Context;
use crate::directory::Directory;
use crate::directory::assign::next_epoch;
use crate::directory::claim::send_decision;
use crate::directory::records::{Orphan, Waiters};
use crate::effect::Table;
use crate::epoch::{Epoch, RoomHints};
use crate::limits::{ORPHAN_BACKOFF, ORPHAN_EXPIRY, ORPHANS_MAX};
use crate::message::Message;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use starling_protocol::subroom::is_subroom;

impl Directory {
    /// A node with a replica reports the loss of the room's host. This directory node may still consider that host
    /// alive, or may have placed the room at another one.
    pub(crate) fn report_orphan(
        &mut self,
        context: &mut Context<'_>,
        from: &MemberId,
        room: RoomName,
        epoch: Epoch,
        host: MemberId,
    ) {
        context.floors.raise(&room, &epoch.counter);
        if !may_place(context, &room, &host) || !context.cluster.is_alive(from) {
            return;
        }

        let later = self.entries.get(&room).filter(|entry| entry.epoch > epoch);
        if let Some(entry) = later.filter(|entry| self.is_active(context, &entry.host)) {
            context.send(from, Message::Placed { epoch: entry.epoch.clone(), room });
            return;
        }
        if self.raise_above_replica(context, from, &room, &epoch, &host) {
            return;
        }

        if self
            .orphans
            .get(&room)
            .is_some_and(|known| known.epoch > epoch && context.cluster.is_alive(&known.replica_node))
        {
            return;
        }

        if self.orphans.len() >= ORPHANS_MAX && !self.orphans.contains_key(&room) {
            context.full(Table::Orphans);
            return;
        }

        let orphan = Orphan {
            replica_node: from.clone(),
            epoch,
            host,
            until: context.now + ORPHAN_EXPIRY,
            retry_at: context.now,
        };
        self.orphans.insert(room.clone(), orphan);
        self.place_orphan(context, &room);
    }

    /// Raises the epoch of a served room above that of a reported replica, if the replica has the later one. This
    /// happens when the other side of a partition placed the room again, and that second host died. Without a higher
    /// epoch the node with the replica would refuse newer replicas, and could be neither the room's standby nor the
    /// target of a migration. Returns whether the epoch was raised.
    fn raise_above_replica(
        &mut self,
        context: &mut Context<'_>,
        replica_node: &MemberId,
        room: &RoomName,
        orphan: &Epoch,
        host: &MemberId,
    ) -> bool {
        let Some(entry) = self.entries.get(room) else { return false };
        let serves = entry.host != *host && self.is_active(context, &entry.host) && !self.is_active(context, host);
        if !serves || entry.epoch > *orphan {
            return false;
        }

        let epoch = next_epoch(context, room);
        let Some(entry) = self.entries.get_mut(room) else { return false };
        entry.epoch = epoch.clone();
        send_decision(context, &entry.host, room, entry);
        context.send(replica_node, Message::Placed { room: room.to_owned(), epoch });
        true
    }

    /// The living node with the best replica of the room: the one that reported the latest epoch, else the registered
    /// standby, else the previous host. A new directory node has none of these if its predecessor died together with
    /// the host. It then computes the lost host's standby, which may detect the loss only seconds later. Without that
    /// node the room would start empty. If a room has run before and no such node lives, the result is this node: a host that is
    /// given any node asks all of them for replicas.
    pub(super) fn find_replica_node(
        &self,
        context: &Context<'_>,
        room: &RoomName,
        waiters: &Waiters,
    ) -> Option<MemberId> {
        let reported = self.orphans.get(room).map(|orphan| &orphan.replica_node);
        let entry = self.entries.get(room);
        let registered = entry
            .and_then(|entry| entry.standby.as_ref())
            .filter(|replica_node| context.cluster.is_alive(replica_node));

        // A migrated room leaves a replica at its source.
        let known = reported.or(registered).or_else(|| entry?.previous_host.as_ref()).cloned();
        let lost_host = || waiters.values().find_map(|locate| locate.failed_host.as_ref());
        let replica_node = known.or_else(|| context.cluster.standby(room, lost_host()?));

        // The name of a subroom is used once, so an earlier epoch is one of this subroom.
        let is_earlier_subroom =
            is_subroom(room) && context.floor(room) > self.unplaced.get(room).copied().unwrap_or(0);
        let has_run = entry.is_some() || lost_host().is_some() || self.has_subrooms(room) || is_earlier_subroom;
        // A directory node that has died with the room's host and started again has only the word of the clients.
        let has_run = has_run || context.is_needed(room);
        let replica_node = replica_node.filter(|replica_node| context.cluster.is_alive(replica_node));
        replica_node.or_else(|| has_run.then(|| context.me.clone()))
    }

    pub(super) fn is_orphan(&self, room: &RoomName) -> bool {
        self.orphans.contains_key(room)
    }

    /// Tries again to place rooms that had to wait.
    pub(super) fn place_orphans(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        self.orphans.retain(|room, orphan| now < orphan.until && may_place(context, room, &orphan.host));
        let due = self.orphans.iter().filter(|(_, orphan)| orphan.retry_at <= now);
        let rooms: Vec<RoomName> = due.map(|(room, _)| room.clone()).collect();
        for room in rooms {
            self.place_orphan(context, &room);
        }
    }

    /// Places the room unless its host is alive. A living host registers within the settle window.
    fn place_orphan(&mut self, context: &mut Context<'_>, room: &RoomName) {
        let Some(orphan) = self.orphans.get(room) else { return };
        if !context.is_directory_of(room) {
            return;
        }

        let entry = self.entries.get(room);
        if let Some(entry) = entry.filter(|entry| self.is_active(context, &entry.host)) {
            if entry.epoch > orphan.epoch {
                context
                    .send(&orphan.replica_node, Message::Placed { room: room.to_owned(), epoch: entry.epoch.clone() });
                self.orphans.remove(room);
            }
            return;
        }

        // A node that was the directory node before the change has the room's entry, so no other host can register it.
        // A new directory node waits for registrations if a later epoch is recorded.
        let must_settle =
            entry.is_none() && self.settling.is_open(context.now) && context.floor(room) > orphan.epoch.counter;
        if self.is_active(context, &orphan.host) || must_settle || self.assignments.contains_key(room) {
            return;
        }

        if let Some(orphan) = self.orphans.get_mut(room) {
            orphan.retry_at = context.now + ORPHAN_BACKOFF;
        }

        let waiters: Waiters = self.waiting_for_settle.extract_if(.., |_, locate| locate.room == *room).collect();
        let hints = waiters.values().next().map_or(RoomHints::default(), |locate| locate.hints.clone());
        self.assign(context, room, hints, waiters);
    }
}

/// Whether this node is the room's directory node, or becomes it once it has detected the loss of the host too.
fn may_place(context: &Context<'_>, room: &RoomName, lost: &MemberId) -> bool {
    context.is_directory_of(room) || context.cluster.directory_and_successor(room) == [Some(lost), Some(context.me)]
}
