//! Reservations for participants that are moved or forwarded here. The check and the reservation are one step, so that two calls
//! cannot get the same place or identity.

use crate::calls::wire::CallRefusal;
use crate::room::state::RoomState;
use std::time::Instant;

impl RoomState {
    /// Reserves an identity and, with `takes_place`, a place.
    pub(crate) fn reserve(&mut self, identity: String, takes_place: bool, now: Instant) -> Result<(), CallRefusal> {
        if self.is_full_for(&identity) {
            return Err(CallRefusal::Full);
        }
        if self.identities.contains_key(&identity) || self.reservations.contains(&identity) {
            return Err(CallRefusal::IdentityTaken);
        }
        let until = self.reservations.add(identity, takes_place, now).ok_or(CallRefusal::TooMany)?;
        // A deserted room stays open for the participant.
        self.closes_at = self.closes_at.map(|at| at.max(until));
        self.changes.mark_room();
        Ok(())
    }

    /// Ends a reservation, because its participant has arrived or does not come.
    pub(crate) fn end_reservation(&mut self, identity: &str) {
        if self.reservations.remove(identity) {
            self.changes.mark_room();
        }
    }

    pub(crate) fn expire_reservations(&mut self, now: Instant) {
        if self.reservations.expire(now) {
            self.changes.mark_room();
        }
    }

    /// Whether other identities have taken or reserved all places.
    pub(crate) fn is_full_for(&self, identity: &str) -> bool {
        let limit = self.room.max_participants as usize;
        let independent = self.members.values().filter(|member| !member.dependent && !member.waits);
        let others = independent.filter(|member| member.info.identity != identity).count();
        limit > 0 && others + self.reservations.places_except(identity) >= limit
    }
}
