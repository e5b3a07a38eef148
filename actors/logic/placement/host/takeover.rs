//! Rooms taken from an unresponsive host (rule 8). If that host returns, it has lost them, however many participants it counts: their
//! connections continue here. The new host tells it so, because the returning host may be the room's directory node again.

use crate::context::Context;
use crate::effect::PlacementEvent;
use crate::epoch::Epoch;
use crate::host::Host;
use crate::limits::TAKEOVER_NOTICE_PERIOD;
use crate::message::Message;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::time::Instant;

/// The former host of a room, which may still serve it.
#[derive(Debug)]
pub(super) struct Takeover {
    from: MemberId,
    epoch: Epoch,
    /// The membership has confirmed the loss, or the takeover was counted as needless.
    is_judged: bool,
    returned_at: Option<Instant>,
}

impl Host {
    /// The assignment of this epoch has replaced an unresponsive host.
    pub(crate) fn replaces(&mut self, room: &RoomName, epoch: Epoch, from: MemberId) {
        if let Some(hosted) = self.rooms.get_mut(room).filter(|hosted| hosted.epoch == epoch) {
            // A repeated assignment changes nothing.
            hosted.takeover.take_if(|known| known.epoch != epoch);
            hosted.takeover.get_or_insert(Takeover { from, epoch, is_judged: false, returned_at: None });
        }
    }

    /// Notifies former hosts that have returned. This precedes the registrations, which would otherwise cause a conflict there.
    pub(super) fn notify_former_hosts(&mut self, context: &mut Context<'_>) {
        for (room, hosted) in &mut self.rooms {
            let Some(takeover) = &mut hosted.takeover else { continue };
            if !context.cluster.is_alive(&takeover.from) {
                takeover.is_judged |= !context.cluster.is_unresponsive(&takeover.from);
                takeover.returned_at = None;
                continue;
            }

            if !std::mem::replace(&mut takeover.is_judged, true) {
                context.event(PlacementEvent::NeedlessTakeover { room: room.clone(), from: takeover.from.clone() });
            }

            context.send(&takeover.from, Message::TakenOver { room: room.clone(), epoch: takeover.epoch.clone() });
            if *takeover.returned_at.get_or_insert(context.now) + TAKEOVER_NOTICE_PERIOD <= context.now {
                hosted.takeover = None;
            }
        }
    }

    /// Another node has taken the room while this one was unresponsive.
    pub(crate) fn taken_over(&mut self, context: &mut Context<'_>, by: &MemberId, room: RoomName, epoch: Epoch) {
        let lost = self.rooms.get(&room).filter(|hosted| hosted.epoch < epoch && context.cluster.is_alive(by));
        let Some(lost) = lost else { return };
        context.send_to_directory(&room, Message::Unregister { room: room.clone(), epoch: lost.epoch.clone() });
        self.retire(context, room, by.clone(), epoch);
    }
}
