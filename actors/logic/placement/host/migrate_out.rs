//! The source's side of a migration (rule 11): the room is frozen for a bounded time, and then leaves or thaws
//! unchanged.

use crate::context::Context;
use crate::effect::{AttachRefusal, Effect, MessageRefusal, Table};
use crate::epoch::Epoch;
use crate::host::{Host, Phase};
use crate::limits::{ATTACHES_MAX, FROZEN_MAX, FROZEN_ROOMS_MAX, OFFER_EXPIRY};
use crate::message::{FreezeRefusal, Message};
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::time::Instant;

/// A room that migrates to another host.
#[derive(Debug)]
pub(super) struct Outgoing {
    to: MemberId,
    /// The room's epoch at the target. Its decider waits for [`Message::Synced`].
    epoch: Epoch,
    /// A frozen room thaws at this time. A thawed one accepts a late commit until then.
    until: Instant,
    frozen: Option<Frozen>,
}

#[derive(Debug, Default)]
struct Frozen {
    /// The target has every change.
    synced: bool,
    /// Sessions that wait for the outcome.
    attaches: Vec<u64>,
}

impl Outgoing {
    pub(super) fn epoch(&self) -> &Epoch {
        &self.epoch
    }
}

impl Host {
    /// The target has its replica: stop changes to the room and send the remaining ones.
    pub(crate) fn freeze(
        &mut self,
        context: &mut Context<'_>,
        from: &MemberId,
        room: RoomName,
        epoch: Epoch,
        to: MemberId,
    ) {
        if !self.is_valid_decider(context, from, &epoch) {
            return;
        }

        context.floors.raise(&room, &epoch.counter);
        let refusal = match self.outgoing.get(&room) {
            Some(hand) if hand.epoch == epoch => match &hand.frozen {
                Some(Frozen { synced: true, .. }) => return context.send(from, Message::Synced { room, epoch }),
                Some(_) => return,
                None => Some(FreezeRefusal::TooLate),
            },
            Some(hand) if hand.frozen.is_some() => Some(FreezeRefusal::Busy),
            _ => self.why_not_freeze(context, &room, &epoch, &to),
        };
        if let Some(why) = refusal {
            context.send(from, Message::FreezeFailed { room, epoch, why });
            return;
        }

        let frozen = Some(Frozen::default());
        // At least what the directory node adds to its own deadline, whose way to the target is no longer than by way of this node.
        let network = 3 * context.cluster.round_trip(from) + context.cluster.round_trip(&to);
        let hand = Outgoing { to: to.clone(), epoch: epoch.clone(), until: context.now + FROZEN_MAX + network, frozen };
        self.outgoing.insert(room.clone(), hand);
        context.effects.push(Effect::FreezeRoom { room, to, epoch });
    }

    fn why_not_freeze(
        &self,
        context: &Context<'_>,
        room: &RoomName,
        epoch: &Epoch,
        to: &MemberId,
    ) -> Option<FreezeRefusal> {
        let runs = self.rooms.get(room).is_some_and(|hosted| matches!(hosted.phase, Phase::Running));
        if !runs || to == context.me {
            return Some(FreezeRefusal::NotRunning);
        }
        if self.served.get(room).is_some_and(|served| epoch <= served) {
            return Some(FreezeRefusal::TooLate);
        }
        if !context.cluster.is_alive(to) {
            return Some(FreezeRefusal::UnknownTarget);
        }

        let frozen = self.outgoing.values().filter(|hand| hand.frozen.is_some()).count();
        (frozen >= FROZEN_ROOMS_MAX).then_some(FreezeRefusal::Busy)
    }

    /// The target has every change. The directory node may commit as long as the room stays frozen.
    pub(crate) fn synced(&mut self, context: &mut Context<'_>, room: RoomName, epoch: Epoch) {
        let Some(hand) = self.outgoing.get_mut(&room).filter(|hand| hand.epoch == epoch) else { return };
        let Some(frozen) = hand.frozen.as_mut() else { return };
        if context.now >= hand.until {
            return;
        }
        frozen.synced = true;
        let directory_node = epoch.decider.clone();
        context.send(&directory_node, Message::Synced { room, epoch });
    }

    /// The room's actor could not send the remaining changes.
    pub(crate) fn freeze_failed(&mut self, context: &mut Context<'_>, room: &RoomName, epoch: &Epoch) {
        if self.outgoing.get(room).is_some_and(|hand| hand.epoch == *epoch) {
            self.cancel_migration(context, room, FreezeRefusal::Failed);
        }
    }

    /// The room stays here, and the directory node is informed.
    pub(super) fn cancel_migration(&mut self, context: &mut Context<'_>, room: &RoomName, why: FreezeRefusal) {
        let Some(hand) = self.outgoing.get(room).filter(|hand| hand.frozen.is_some()) else { return };
        let epoch = hand.epoch.clone();
        self.thaw(context, room);
        let directory_node = epoch.decider.clone();
        context.send(&directory_node, Message::FreezeFailed { room: room.to_owned(), epoch, why });
    }

    /// The directory node cancelled the migration. Source and target continue as before.
    pub(crate) fn aborted(&mut self, context: &mut Context<'_>, from: &MemberId, room: &RoomName, epoch: &Epoch) {
        if !self.is_valid_decider(context, from, epoch) {
            return;
        }
        context.floors.raise(room, &epoch.counter);
        self.drop_prepared_if(context, room, |prepared| prepared == epoch);
        if self.outgoing.get(room).is_some_and(|hand| hand.epoch == *epoch) {
            self.thaw(context, room);
            self.outgoing.remove(room);
        }
    }

    /// The target serves the room. This replaces the directory node's decision if that is lost.
    pub(crate) fn migrated(&mut self, context: &mut Context<'_>, from: &MemberId, room: RoomName, epoch: Epoch) {
        self.redirects.set_unconfirmed(&room, from, &epoch, false);
        let offered = self.outgoing.get(&room).is_some_and(|hand| hand.to == *from && hand.epoch == epoch);
        let is_greater = self.served.get(&room).is_none_or(|served| epoch > *served);
        if offered && is_greater && context.cluster.is_alive(from) {
            self.retire(context, room, from.clone(), epoch);
        } else if self.served.get(&room).is_none_or(|served| *served < epoch) {
            context.refuse(from, MessageRefusal::Unsolicited);
        }
    }

    /// Thaws rooms that were frozen for too long: the directory node can no longer commit, or its decision was lost.
    pub(super) fn tick_outgoing(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        self.outgoing.retain(|_, hand| hand.frozen.is_some() || now < hand.until);
        let overdue = self.outgoing.iter().filter(|(_, hand)| hand.until <= now);
        let overdue: Vec<RoomName> = overdue.map(|(room, _)| room.clone()).collect();
        for room in overdue {
            self.cancel_migration(context, &room, FreezeRefusal::TooLate);
        }
    }

    pub(super) fn outgoing_deadline(&self) -> Option<Instant> {
        self.outgoing.values().map(|hand| hand.until).min()
    }

    /// Queues a session at a frozen room until the outcome; returns whether it did.
    pub(super) fn delay_if_frozen(&mut self, context: &mut Context<'_>, room: &RoomName, request: u64) -> bool {
        let Some(frozen) = self.outgoing.get_mut(room).and_then(|hand| hand.frozen.as_mut()) else { return false };
        if frozen.attaches.len() < ATTACHES_MAX {
            frozen.attaches.push(request);
        } else {
            context.full(Table::Attaches);
            context.effects.push(Effect::Attached { request, result: Err(AttachRefusal::NotHere) });
        }
        true
    }

    /// The room has left this node: ends its migration and answers the waiting sessions.
    pub(super) fn end_outgoing(&mut self, context: &mut Context<'_>, room: &RoomName, why: &AttachRefusal) {
        let frozen = self.outgoing.remove(room).and_then(|hand| hand.frozen).unwrap_or_default();
        for request in frozen.attaches {
            context.effects.push(Effect::Attached { request, result: Err(why.clone()) });
        }
    }

    /// Thaws the room. The migration stays recorded, because the target's [`Message::Migrated`] may be on its way.
    fn thaw(&mut self, context: &mut Context<'_>, room: &RoomName) {
        let Some(hand) = self.outgoing.get_mut(room) else { return };
        let Some(frozen) = hand.frozen.take() else { return };
        hand.until = context.now + OFFER_EXPIRY;
        let epoch = hand.epoch.clone();
        context.effects.push(Effect::ThawRoom { room: room.to_owned(), epoch });
        let here = self.rooms.get(room).map(|hosted| hosted.epoch.clone()).ok_or(AttachRefusal::NotHere);
        for request in frozen.attaches {
            context.effects.push(Effect::Attached { request, result: here.clone() });
        }
    }
}
