//! State that the roles of a node share while the core handles one input.

use crate::effect::{Effect, MessageRefusal, PlacementEvent, Table};
use crate::lru_map::LruMap;
use crate::membership::Membership;
use crate::message::Message;
use crate::rests::Rests;
use starling_cluster_types::Urgency;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::collections::VecDeque;
use std::time::Instant;

/// The surroundings of one input. The roles never call each other: they send messages. A message that a node sends to
/// itself is handled before the input ends.
pub(super) struct Context<'a> {
    pub(super) now: Instant,
    pub(super) me: &'a MemberId,
    pub(super) cluster: &'a Membership,
    /// This node recovers from a stall (`stall_guard`): other nodes may have placed its rooms again meanwhile.
    pub(super) is_recovering: bool,
    /// Greatest epoch counter recorded per room name: the next placement must be above it (rule 2).
    pub(super) floors: &'a mut LruMap<u64>,
    /// Rooms that a full node takes, until this time.
    pub(super) needed: &'a mut LruMap<Instant>,
    pub(super) rests: &'a mut Rests,
    pub(super) effects: &'a mut Vec<Effect>,
    pub(super) to_self: &'a mut VecDeque<Message>,
}

impl Context<'_> {
    pub(super) fn send(&mut self, to: &MemberId, message: Message) {
        self.send_with(to, message, Urgency::Needed);
    }

    pub(super) fn send_with(&mut self, to: &MemberId, message: Message, urgency: Urgency) {
        if to == self.me {
            self.to_self.push_back(message);
        } else {
            self.effects.push(Effect::Send { to: to.clone(), message, urgency });
        }
    }

    pub(super) fn send_to_directory(&mut self, room: &RoomName, message: Message) {
        let cluster = self.cluster;
        if let Some(owner) = cluster.directory_node(room) {
            self.send(owner, message);
        }
    }

    pub(super) fn event(&mut self, event: PlacementEvent) {
        self.effects.push(Effect::Event(event));
    }

    /// Reports a message that this node ignores.
    pub(super) fn refuse(&mut self, from: &MemberId, why: MessageRefusal) {
        self.event(PlacementEvent::Refused { from: from.clone(), why });
    }

    /// Reports a table that has no space for a further entry.
    pub(super) fn full(&mut self, table: Table) {
        self.event(PlacementEvent::Full { table });
    }

    pub(super) fn is_directory_of(&self, room: &RoomName) -> bool {
        self.cluster.directory_node(room) == Some(self.me)
    }

    pub(super) fn is_needed(&self, room: &RoomName) -> bool {
        self.needed.get(room).is_some_and(|until| self.now < *until)
    }

    pub(super) fn floor(&self, room: &RoomName) -> u64 {
        self.floors.get(room).copied().unwrap_or_default()
    }
}
