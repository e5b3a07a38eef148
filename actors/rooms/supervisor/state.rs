//! Rooms of this node.

use crate::room::message::RoomMessage;
use ractor::{ActorId, ActorRef};
use serde_json::{Value, json};
use starling_cluster::member::MemberId;
use starling_media::id::RoomKey;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::HeldRoom;
use std::collections::BTreeMap;
use tokio::sync::watch;

/// A running room.
#[derive(Clone, Debug)]
pub(crate) struct RoomSlot {
    pub key: RoomKey,
    pub actor: ActorRef<RoomMessage>,
    /// Tells the search for late replicas the room's next host.
    pub moved_to: watch::Sender<Option<MemberId>>,
}

#[derive(Debug, Default)]
pub(crate) struct SupervisorState {
    pub rooms: BTreeMap<RoomName, RoomSlot>,
    /// Rooms whose document is being searched, with the placements that wait for them.
    pub starting: BTreeMap<RoomName, Vec<Epoch>>,
    /// Rooms that moved to another node during the search, by name and first placement, with their new host and epoch.
    pub moved_while_starting: BTreeMap<(RoomName, Epoch), (MemberId, Epoch)>,
    /// Rooms that moved to another node and still forward media to clients that have not followed.
    pub retired: BTreeMap<ActorId, RoomKey>,
    pub is_closing: bool,
    /// Number of rooms started so far; selects the media worker of the next one.
    created: usize,
}

impl SupervisorState {
    /// The media worker for the next room, in rotation.
    pub(crate) fn next_worker(&mut self, workers: usize) -> usize {
        let worker = self.created % workers.max(1);
        self.created = self.created.wrapping_add(1);
        worker
    }

    /// The key of a room, by the id of its actor.
    pub(crate) fn key_of(&self, id: ActorId) -> Option<RoomKey> {
        let running = self.rooms.values().find(|slot| slot.actor.get_id() == id).map(|slot| slot.key);
        running.or_else(|| self.retired.get(&id).copied())
    }

    /// The running or starting room with this name, or all of them.
    pub(crate) fn held(&self, name: Option<&RoomName>) -> Vec<HeldRoom> {
        let rooms = self.rooms.keys().map(|room| (room, false)).chain(self.starting.keys().map(|room| (room, true)));
        let wanted = rooms.filter(|(room, _)| name.is_none_or(|name| name == *room));
        wanted.map(|(room, is_starting)| HeldRoom { name: room.clone(), replica_of: None, is_starting }).collect()
    }

    /// State for operators.
    pub(crate) fn describe(&self) -> Value {
        json!({
            "rooms": self.rooms.iter().map(|(name, slot)| (name, slot.actor.get_id().to_string())).collect::<BTreeMap<_, _>>(),
            "starting": self.starting.keys().collect::<Vec<_>>(),
            "retired": self.retired.keys().map(ToString::to_string).collect::<Vec<_>>(),
            "is_closing": self.is_closing,
        })
    }

    /// Removes the room of an actor that ended.
    pub(crate) fn remove(&mut self, id: ActorId) -> Option<(RoomName, RoomSlot)> {
        let name = self.rooms.iter().find(|(_, slot)| slot.actor.get_id() == id)?.0.clone();
        let slot = self.rooms.remove(&name)?;
        Some((name, slot))
    }
}
