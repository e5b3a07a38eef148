//! Reservations for participants that are moved or forwarded here. The check and the reservation are one step, so that two calls
//! cannot get the same place or identity.

use crate::DOCUMENT_SESSIONS_MAX;
use crate::calls::wire::CallRefusal;
use crate::room::RoomState;
use crate::state::member::Member;
use starling_protocol::ParticipantIdentity;
use std::time::Instant;

impl RoomState {
    /// Reserves an identity and, with `takes_place`, a place.
    pub(crate) fn reserve(
        &mut self,
        identity: ParticipantIdentity,
        takes_place: bool,
        now: Instant,
    ) -> Result<(), CallRefusal> {
        if self.is_full_for(&identity) || self.is_at_maximum_for(&identity) {
            return Err(CallRefusal::Full);
        }
        if self.members.has_identity(&identity) || self.room.reservations.contains(&identity) {
            return Err(CallRefusal::IdentityTaken);
        }

        let until = self.room.reservations.add(identity, takes_place, now).ok_or(CallRefusal::TooMany)?;
        // A deserted room stays open for the participant.
        self.closes_at = self.closes_at.map(|at| at.max(until));
        Ok(())
    }

    /// Ends a reservation, because its participant has arrived or does not come.
    pub(crate) fn end_reservation(&mut self, identity: &ParticipantIdentity) {
        if self.room.reservations.contains(identity) {
            self.room.reservations.remove(identity);
        }
    }

    /// Whether others fill the room's document, whatever `max_participants` allows. Agents and people who wait count too: a replica
    /// would drop any further session.
    pub(crate) fn is_at_maximum_for(&self, identity: &ParticipantIdentity) -> bool {
        let others = self.members.counts().participants - usize::from(self.members.has_identity(identity));
        others + self.admitted_except(identity) + self.room.reservations.places_except(identity)
            >= DOCUMENT_SESSIONS_MAX
    }

    /// Whether other identities have taken or reserved all places.
    pub(crate) fn is_full_for(&self, identity: &ParticipantIdentity) -> bool {
        let limit = self.room.settings.max_participants as usize;
        let has_place = self.members.by_identity(identity).is_some_and(Member::takes_place);
        let others = self.members.counts().places - usize::from(has_place);
        limit > 0 && others + self.admitted_except(identity) + self.room.reservations.places_except(identity) >= limit
    }
}
