//! Redirects: the new hosts of rooms that left this node.

use crate::epoch::Epoch;
use crate::limits::{REDIRECT_EXPIRY, REDIRECTS_MAX, UNCONFIRMED_MAX};
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::Instant;

/// The new hosts of rooms that left this node.
#[derive(Debug, Default)]
pub(super) struct Redirects {
    rooms: BTreeMap<RoomName, Redirect>,
    /// Rooms by age, oldest first; the number distinguishes redirects of the same instant.
    order: BTreeMap<(Instant, u64), RoomName>,
    made: u64,
}

#[derive(Debug)]
struct Redirect {
    winner: MemberId,
    epoch: Epoch,
    place: (Instant, u64),
    /// A migration was committed, but its target has not reported that it serves the room.
    is_unconfirmed: bool,
}

impl Redirects {
    pub(super) fn len(&self) -> usize {
        self.rooms.len()
    }

    pub(super) fn get(&self, room: &RoomName, now: Instant) -> Option<(&MemberId, &Epoch)> {
        let redirect = self.rooms.get(room).filter(|redirect| now < redirect.place.0 + REDIRECT_EXPIRY)?;
        Some((&redirect.winner, &redirect.epoch))
    }

    pub(super) fn insert(&mut self, room: &RoomName, winner: MemberId, epoch: Epoch, now: Instant) {
        self.remove(room);
        self.made += 1;
        let place = (now, self.made);
        self.order.insert(place, room.to_owned());
        self.rooms.insert(room.to_owned(), Redirect { winner, epoch, place, is_unconfirmed: false });
        while self.rooms.len() > REDIRECTS_MAX {
            self.remove_oldest();
        }
    }

    /// Records whether `winner` has yet to confirm the migration under `epoch`.
    pub(super) fn set_unconfirmed(&mut self, room: &RoomName, winner: &MemberId, epoch: &Epoch, is_unconfirmed: bool) {
        if let Some(redirect) = self.rooms.get_mut(room).filter(|it| it.winner == *winner && it.epoch == *epoch) {
            redirect.is_unconfirmed = is_unconfirmed;
        }
    }

    /// The rooms and targets of recent migrations that are not confirmed.
    pub(super) fn unconfirmed(&self, now: Instant) -> impl Iterator<Item = (&RoomName, &MemberId)> {
        let recent = self.order.iter().rev().take_while(move |((at, _), _)| now < *at + UNCONFIRMED_MAX);
        recent.filter_map(|(_, room)| Some((room, &self.rooms.get(room).filter(|it| it.is_unconfirmed)?.winner)))
    }

    pub(super) fn remove(&mut self, room: &RoomName) {
        if let Some(redirect) = self.rooms.remove(room) {
            self.order.remove(&redirect.place);
        }
    }

    pub(super) fn expire(&mut self, now: Instant) {
        while self.order.first_key_value().is_some_and(|((made, _), _)| *made + REDIRECT_EXPIRY <= now) {
            self.remove_oldest();
        }
    }

    fn remove_oldest(&mut self) {
        if let Some((_, room)) = self.order.pop_first() {
            self.rooms.remove(&room);
        }
    }
}
