//! Sessions that enter a room of this node. After a stall, and while clients may not reach the node, they wait for the room to move.

use crate::context::Context;
use crate::effect::{AttachRefusal, Effect, Table};
use crate::epoch::Epoch;
use crate::host::{Host, Hosted, Phase, StartOptions};
use crate::limits::{ATTACHES_MAX, OUT_OF_SERVICE_WAIT};
use crate::message::Message;
use starling_protocol::RoomName;
use std::time::Instant;

/// A session that waits for the end of the recovery, and until `until`.
#[derive(Debug)]
pub(super) struct DelayedAttach {
    request: u64,
    room: RoomName,
    epoch: Option<Epoch>,
    until: Instant,
}

impl Host {
    /// Rules 5 and 6: a session enters a room, possibly with a later epoch than this host has recorded.
    pub(crate) fn attach(&mut self, context: &mut Context<'_>, request: u64, room: RoomName, epoch: Option<Epoch>) {
        let is_out_of_service = context.cluster.own_metadata().is_some_and(|own| own.health.is_out_of_service);
        if (is_out_of_service || self.is_link_in_doubt) && self.rooms.contains_key(&room) {
            let until = context.now + OUT_OF_SERVICE_WAIT;
            return self.delay_attach(context, DelayedAttach { request, room, epoch, until });
        }
        self.attach_now(context, request, room, epoch);
    }

    fn attach_now(&mut self, context: &mut Context<'_>, request: u64, room: RoomName, epoch: Option<Epoch>) {
        if self.delay_if_frozen(context, &room, request) {
            return;
        }
        if context.is_recovering && self.rooms.contains_key(&room) {
            let until = context.now;
            return self.delay_attach(context, DelayedAttach { request, room, epoch, until });
        }
        if let Some(hosted) = self.rooms.get_mut(&room) {
            attach_hosted(context, hosted, request);
            return;
        }

        if let Some(epoch) = epoch {
            let can = self.is_prepared(&room, &epoch) || (!context.cluster.is_draining() && !self.is_full(context));
            if can && self.accepts_epoch(context, &room, &epoch) {
                context.floors.raise(&room, &epoch.counter);
                // This node may have missed the commit of a migration and dropped its replica. The source still has one.
                let replica_at = (epoch.counter > 1).then(|| context.me.clone());
                self.start(context, room, epoch, StartOptions { assigned: None, attaches: vec![request], replica_at });
                return;
            }

            // The session has the epoch from an outdated directory entry, which this message removes.
            let highest_epoch = self.highest_epoch(context, &room).max(epoch);
            context.send_to_directory(&room, Message::Unregister { room: room.clone(), epoch: highest_epoch });
        }

        let refusal = match self.redirects.get(&room, context.now) {
            Some((winner, _)) if context.cluster.has_ended(winner) => AttachRefusal::NotHere,
            Some((winner, epoch)) => AttachRefusal::Moved { winner: winner.clone(), epoch: epoch.clone() },
            None => AttachRefusal::NotHere,
        };
        context.effects.push(Effect::Attached { request, result: Err(refusal) });
    }

    fn delay_attach(&mut self, context: &mut Context<'_>, attach: DelayedAttach) {
        let request = attach.request;
        if self.delayed_attaches.len() < ATTACHES_MAX {
            self.delayed_attaches.push(attach);
        } else {
            context.full(Table::Attaches);
            context.effects.push(Effect::Attached { request, result: Err(AttachRefusal::NotHere) });
        }
    }

    pub(crate) fn has_delayed_attaches(&self) -> bool {
        !self.delayed_attaches.is_empty()
    }

    /// Answers sessions whose room has moved away, and those whose wait has ended.
    pub(super) fn answer_delayed_attaches(&mut self, context: &mut Context<'_>) {
        let rooms = &self.rooms;
        let known = self.delayed_attaches.extract_if(.., |attach| {
            (!context.is_recovering && attach.until <= context.now) || !rooms.contains_key(&attach.room)
        });
        for DelayedAttach { request, room, epoch, .. } in known.collect::<Vec<_>>() {
            self.attach_now(context, request, room, epoch);
        }
    }
}

fn attach_hosted(context: &mut Context<'_>, hosted: &mut Hosted, request: u64) {
    let result = match &mut hosted.phase {
        Phase::Starting { attaches, .. } if attaches.len() < ATTACHES_MAX => {
            attaches.push(request);
            return;
        }
        Phase::Starting { .. } => {
            context.full(Table::Attaches);
            Err(AttachRefusal::NotHere)
        }
        Phase::Running => Ok(hosted.epoch.clone()),
    };
    context.effects.push(Effect::Attached { request, result });
}
