//! Rooms whose host died and of which this node has a replica. The node reports each to its directory node until the
//! room has a new host.

use crate::context::Context;
use crate::epoch::Epoch;
use crate::limits::{ORPHAN_REPORT_MAX, ORPHAN_RETRY, ORPHANS_MAX};
use crate::message::Message;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::Instant;

/// Rooms without a host of which this node has a replica.
#[derive(Debug, Default)]
pub(super) struct OrphanReports {
    rooms: BTreeMap<RoomName, Orphan>,
}

#[derive(Debug)]
struct Orphan {
    epoch: Epoch,
    host: MemberId,
    report_at: Instant,
    ends_at: Instant,
}

impl OrphanReports {
    pub(super) fn is_busy(&self) -> bool {
        !self.rooms.is_empty()
    }

    /// The rooms that still wait for a host.
    pub(super) fn rooms(&self) -> impl Iterator<Item = &RoomName> {
        self.rooms.keys()
    }

    /// The host of a replicated room is lost.
    pub(super) fn add(&mut self, context: &mut Context<'_>, room: RoomName, epoch: Epoch, host: MemberId) {
        if self.rooms.len() >= ORPHANS_MAX && !self.rooms.contains_key(&room) {
            context.full(crate::effect::Table::Orphans);
            return;
        }
        let orphan =
            Orphan { epoch, host, report_at: context.now + ORPHAN_RETRY, ends_at: context.now + ORPHAN_REPORT_MAX };
        send_report(context, &room, &orphan);
        self.rooms.insert(room, orphan);
    }

    /// The room has a host, under a later epoch than that of the replica.
    pub(super) fn placed(&mut self, room: &RoomName, epoch: &Epoch) {
        if self.rooms.get(room).is_some_and(|orphan| orphan.epoch < *epoch) {
            self.rooms.remove(room);
        }
    }

    /// Repeats all reports, for a directory node that is new or has just been linked.
    pub(super) fn report_now(&mut self, context: &mut Context<'_>) {
        for (room, orphan) in &mut self.rooms {
            orphan.report_at = context.now + ORPHAN_RETRY;
            send_report(context, room, orphan);
        }
    }

    pub(super) fn tick(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        // A host that is alive after all still has its room.
        self.rooms.retain(|_, orphan| now < orphan.ends_at && !context.cluster.is_alive(&orphan.host));
        for (room, orphan) in self.rooms.iter_mut().filter(|(_, orphan)| orphan.report_at <= now) {
            orphan.report_at = now + ORPHAN_RETRY;
            send_report(context, room, orphan);
        }
    }
}

fn send_report(context: &mut Context<'_>, room: &RoomName, orphan: &Orphan) {
    let epoch = orphan.epoch.clone();
    let host = orphan.host.clone();
    context.send_to_directory(room, Message::Orphaned { room: room.to_owned(), epoch, host });
}
