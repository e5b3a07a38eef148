//! Released nodes lack the table of events. They keep those of their closed rooms in the memory of one other node.

use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_protocol::RoomName;
use starling_room_logic::{PendingWebhook, webhook_room_name};
use std::collections::BTreeMap;

/// Copies that a node keeps for another one.
pub(crate) const COPIES_MAX: usize = 1_000;

/// Message to the node with the copies: one byte of version, then MessagePack with field names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum BackupMessage {
    /// Keep these events. `room` is a number of the sending process, by which the copies are ordered.
    Keep { room: u64, events: Vec<PendingWebhook> },
    /// All events with this number are delivered.
    Forget { room: u64 },
}

/// The events that this node keeps for released nodes, with the names of their rooms.
#[derive(Debug, Default)]
pub(crate) struct Copies(BTreeMap<(MemberId, u64), (String, Vec<PendingWebhook>)>);

impl Copies {
    /// Handles a message of another node. Returns whether there was space for its events.
    pub(crate) fn receive(&mut self, from: &MemberId, message: BackupMessage) -> bool {
        let rooms = self.0.range((from.clone(), 0)..=(from.clone(), u64::MAX)).map(|((_, room), _)| *room);
        match message {
            BackupMessage::Keep { room, .. } if rooms.filter(|other| *other != room).count() >= COPIES_MAX => {
                return false;
            }
            BackupMessage::Keep { room, events } => {
                let first = events.first().and_then(|first| first.event.read().ok()).unwrap_or_default();
                self.0.insert((from.clone(), room), (webhook_room_name(&first).to_owned(), events));
            }
            BackupMessage::Forget { room } => drop(self.0.remove(&(from.clone(), room))),
        }

        true
    }

    /// Removes and returns the events of nodes that are not living.
    pub(crate) fn take_lost(&mut self, is_sending: impl Fn(&MemberId) -> bool) -> Vec<PendingWebhook> {
        self.0.extract_if(.., |(from, _), _| !is_sending(from)).flat_map(|(_, (_, events))| events).collect()
    }

    /// Nodes for which this one keeps events of a room with this name that was created before `created_ms`.
    pub(crate) fn senders(&self, room_name: &RoomName, created_ms: i64) -> impl Iterator<Item = &MemberId> {
        let found = self.0.iter().filter(move |(_, (name, events))| {
            name == room_name && events.first().is_some_and(|first| first.room_created_ms < created_ms)
        });
        found.map(|((sender, _), _)| sender)
    }
}
