//! Registrations of hosts, and the decision between two hosts of one room.

use crate::context::Context;
use crate::directory::Directory;
use crate::directory::assign::next_epoch;
use crate::directory::records::Entry;
use crate::effect::{MessageRefusal, MoveRefusal, PlacementEvent};
use crate::epoch::Epoch;
use crate::limits::{DECISION_REPEAT, ENTRY_OVERDUE};
use crate::message::{Message, Registration};
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::cmp::Reverse;

impl Directory {
    /// Rule 3: stores the rooms of a living host. For names of other directory nodes only the epochs are recorded.
    pub(crate) fn register_rooms(&mut self, context: &mut Context<'_>, from: &MemberId, rooms: Vec<Registration>) {
        if !context.cluster.is_alive(from) {
            context.refuse(from, MessageRefusal::UnknownProcess);
            return;
        }

        self.failed.remove(from);
        for registration in rooms {
            context.floors.raise(&registration.room, &registration.epoch.counter);
            self.selector.record_participants(&registration.room, registration.participants);

            // The acknowledgement decides a takeover. A conflict would go to the former host, whose connections are being claimed.
            // But a later epoch of that host shows that another directory node has decided for it since.
            let is_taken_over = self.assignments.get(&registration.room).is_some_and(|it| {
                let is_outdated = registration.epoch.counter > it.epoch.counter;
                it.replaces.as_ref().is_some_and(|former| (former == from && !is_outdated) || it.host == *from)
            });
            if context.is_directory_of(&registration.room) && !is_taken_over {
                let room = registration.room.clone();
                self.claim(context, from, registration);
                self.answer_waiters(context, &room);
            }
        }

        self.end_probe(context, from);
    }

    /// Stores one registration, or corrects the host if the entry is newer. With another living host in the entry, this
    /// node decides between the two.
    fn claim(&mut self, context: &mut Context<'_>, from: &MemberId, claim: Registration) {
        let Registration { room, epoch, participants, standby } = claim;
        match self.entries.get_mut(&room) {
            Some(entry) if entry.host == *from => {
                entry.registered_at = context.now;
                entry.participants = participants;
                entry.standby = standby;
                if epoch > entry.epoch {
                    entry.epoch = epoch;
                    entry.since = context.now;
                } else if epoch < entry.epoch && entry.epoch.decider == *context.me {
                    send_decision(context, from, &room, entry);
                }
            }
            Some(entry) if context.cluster.is_alive(&entry.host) && !self.failed.contains_key(&entry.host) => {
                if entry.previous_host.as_ref() == Some(from) && epoch < entry.epoch {
                    // The room was moved away from this host, which has not received the decision.
                    if entry.epoch.decider != *context.me {
                        // Hosts accept a decision only from the node that made it, so this node decides again instead
                        // of repeating another node's decision.
                        entry.epoch = next_epoch(context, &room);
                        send_decision(context, &entry.host, &room, entry);
                    }
                    send_decision(context, from, &room, entry);
                    return;
                }

                if context.now >= entry.registered_at + ENTRY_OVERDUE {
                    // The entry's host may have given the room away while this node was stalled or cut off. A decision for it would
                    // leave no host. If it still has the room, its next registration starts the conflict.
                    self.abort_contested_migration(context, &room);
                    self.insert_entry(context, from, Registration { room, epoch, participants, standby });
                    return;
                }

                self.resolve_conflict(context, from, Registration { room, epoch, participants, standby });
            }
            _ => self.insert_entry(context, from, Registration { room, epoch, participants, standby }),
        }
    }

    /// Rule 4: two living hosts serve the room. The one with more participants keeps it, then the one with the later
    /// epoch, then the one with the lower id. A host that recovers from a stall registers no participants, because they
    /// may have resumed at the host with the later epoch.
    fn resolve_conflict(&mut self, context: &mut Context<'_>, from: &MemberId, claim: Registration) {
        let Registration { room, epoch, participants, standby } = claim;
        let Some(entry) = self.entries.get_mut(&room) else { return };
        let is_fresh = entry.decided_at.is_some_and(|decided_at| context.now < decided_at + DECISION_REPEAT);
        if is_fresh && epoch < entry.epoch && entry.epoch.decider == *context.me {
            // The host has not received the decision, or the decision was lost.
            send_decision(context, from, &room, entry);
            return;
        }

        // A draining host with the earlier epoch has probably given the room away, under another directory node. It would not take the
        // room back, and no host would remain.
        let has_left = |host, own: &Epoch, other: &Epoch| context.cluster.is_member_draining(host) && own < other;
        let claims = (!has_left(from, &epoch, &entry.epoch), participants, &epoch, Reverse(from));
        let holds =
            (!has_left(&entry.host, &entry.epoch, &epoch), entry.participants, &entry.epoch, Reverse(&entry.host));

        let wins = claims > holds;
        let loser = if wins { entry.host.clone() } else { from.clone() };
        if wins {
            entry.host = from.clone();
            entry.participants = participants;
            entry.standby = standby;
        }

        entry.epoch = next_epoch(context, &room);
        entry.previous_host = None;
        entry.since = context.now;
        entry.registered_at = context.now;
        entry.decided_at = Some(context.now);
        send_decision(context, &loser, &room, entry);
        send_decision(context, &entry.host, &room, entry);

        let winner = entry.host.clone();
        let epoch = entry.epoch.clone();
        self.abort_contested_migration(context, &room);
        context.event(PlacementEvent::Conflict { room, winner, loser, epoch });
    }

    fn abort_contested_migration(&mut self, context: &mut Context<'_>, room: &RoomName) {
        let why = MoveRefusal::Aborted { why: "two nodes hosted the room".to_owned() };
        self.abort_migrations(context, &why, |of, _| of == room);
    }
}

/// Sends the decision that the entry represents.
pub(super) fn send_decision(context: &mut Context<'_>, to: &MemberId, room: &RoomName, entry: &Entry) {
    let winner: MemberId = entry.host.clone();
    let epoch: Epoch = entry.epoch.clone();
    context.send(to, Message::Decision { room: room.to_owned(), winner, epoch });
}
