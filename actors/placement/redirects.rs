//! Redirects: the new hosts of rooms that left this node.

use crate::epoch::Epoch;
use crate::limits::{REDIRECT_EXPIRY, REDIRECTS_MAX};
use starling_cluster_types::member::MemberId;
use std::collections::BTreeMap;
use std::time::Instant;

/// The new hosts of rooms that left this node.
#[derive(Debug, Default)]
pub(super) struct Redirects {
    rooms: BTreeMap<String, Redirect>,
    /// Rooms by age, oldest first; the number distinguishes redirects of the same instant.
    order: BTreeMap<(Instant, u64), String>,
    made: u64,
}

#[derive(Debug)]
struct Redirect {
    winner: MemberId,
    epoch: Epoch,
    place: (Instant, u64),
}

impl Redirects {
    pub(super) fn len(&self) -> usize {
        self.rooms.len()
    }

    pub(super) fn get(&self, room: &str, now: Instant) -> Option<(&MemberId, &Epoch)> {
        let redirect = self.rooms.get(room).filter(|redirect| now < redirect.place.0 + REDIRECT_EXPIRY)?;
        Some((&redirect.winner, &redirect.epoch))
    }

    pub(super) fn insert(&mut self, room: &str, winner: MemberId, epoch: Epoch, now: Instant) {
        self.remove(room);
        self.made += 1;
        let place = (now, self.made);
        self.order.insert(place, room.to_owned());
        self.rooms.insert(room.to_owned(), Redirect { winner, epoch, place });
        while self.rooms.len() > REDIRECTS_MAX {
            self.remove_oldest();
        }
    }

    pub(super) fn remove(&mut self, room: &str) {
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
