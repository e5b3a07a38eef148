//! Delivery of payloads over simulated links, and their handling at the receiving node.

use crate::event::Event;
use crate::payload::Payload;
use crate::world::World;
use starling_placement::Input;
use starling_room_logic::RoomInput;
use std::collections::BTreeSet;

/// Retry interval for a payload on a link that a partition blocks, milliseconds.
pub(crate) const HELD_MS: u64 = 50;

impl World {
    /// Sends a payload to a process of another node, or to this one; returns whether it is on its way.
    pub(crate) fn relay(&mut self, from: usize, to: usize, boot: u64, payload: Payload) -> bool {
        if from == to {
            self.schedule(self.now, Event::Local { node: to, boot, payload });
            return true;
        }

        let seen = self.nodes[from].peers[to].boot;
        // Links end with their process, so a later process does not receive its payloads.
        let lives = self.nodes[to].up && self.nodes[to].boot == boot;
        if !self.network.is_linked(from, to, self.now) || seen != Some(boot) || !lives {
            self.undeliverable(&payload);
            return false;
        }

        let generation = self.network.generation(from, to);
        let at = self.network.arrival(from, to, self.now, &mut self.random);
        self.report.messages += 1;
        self.schedule(at, Event::Deliver { from, to, boot, generation, payload });
        true
    }

    /// Delivers a payload. A partition delays it, the end of the link loses it.
    pub(crate) fn deliver(&mut self, from: usize, to: usize, boot: u64, generation: u64, payload: Payload) {
        if self.network.generation(from, to) != generation {
            self.undeliverable(&payload);
            return;
        }

        let is_first = self.network.held(from, to).is_empty();
        if !is_first || !self.network.same_side(from, to) {
            self.network.held(from, to).push_back((boot, generation, payload));
            if is_first {
                self.schedule(self.now + HELD_MS, Event::Release { from, to });
            }
            return;
        }

        let held = |payload| Event::Deliver { from, to, boot, generation, payload };
        if let Some(payload) = self.hold_if_paused(to, boot, held, payload) {
            self.handle_payload(to, payload);
        }
    }

    /// Tries again to deliver the payloads that a partition has held.
    pub(crate) fn release(&mut self, from: usize, to: usize) {
        for (boot, generation, payload) in std::mem::take(self.network.held(from, to)) {
            self.deliver(from, to, boot, generation, payload);
        }
    }

    /// Returns the payload if the node can handle it now. A paused node handles it later and in order; a later process
    /// never does.
    pub(crate) fn hold_if_paused(
        &mut self,
        node: usize,
        boot: u64,
        again: impl Fn(Payload) -> Event,
        payload: Payload,
    ) -> Option<Payload> {
        if !self.nodes[node].up || self.nodes[node].boot != boot {
            self.undeliverable(&payload);
            return None;
        }
        if self.is_held(node) {
            self.nodes[node].held.push(again(payload));
            return None;
        }
        Some(payload)
    }

    pub(crate) fn handle_payload(&mut self, node: usize, payload: Payload) {
        match payload {
            Payload::Input(input) => {
                if let Input::LinkLost(member) = &input {
                    self.link_lost(node, member);
                }
                self.input(node, input);
            }
            Payload::Replication { from, message } => self.receive_replication(node, &from, message),
            Payload::Request { room, request } => self.receive_request(node, &room, request),
            Payload::Call { request, room, attempt, call } => self.receive_call(node, request, room, attempt, call),
            Payload::ToPart { from, message } => self.receive_for_part(node, from, message),
            Payload::Fencing { from, part, message } => self.receive_fencing(node, &from, &part, message),
            Payload::CallReply { request, reply } => self.receive_call_reply(request, reply),
            Payload::Fetch { from, room, epoch } => self.fetch(node, &from, room, epoch),
            Payload::Fetched { from, room, epoch, replica } => self.fetched(node, from, &room, &epoch, replica),
            Payload::FetchEnds { room, epoch, is_last } => self.fetch_ends(node, &room, &epoch, is_last),
            Payload::Merge { from, call, room, replica } => self.merge(node, from, call, &room, replica),
            Payload::MergeLate { room, replica } => {
                self.merge_late(node, &room, replica, starling_room_logic::MergeSource::BeforeMove)
            }
            Payload::Merged { call } => self.with_retired(node, call, |core, now| {
                core.input(RoomInput::Depart { transferred: BTreeSet::new() }, now)
            }),
        }
    }
}
