//! Identities and places that are reserved for participants on their way from another room.

use starling_protocol::ParticipantIdentity;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Time for a participant to arrive: its client joins again, or the room moves to the forwarding node.
pub(crate) const RESERVATION_KEPT: Duration = Duration::from_secs(30);
/// Reservations of one room. Further ones are refused.
const RESERVATIONS_MAX: usize = 4_096;

/// Whether each identity takes one of the room's places, and when its reservation expires.
#[derive(Debug, Default)]
pub(crate) struct Reservations(BTreeMap<ParticipantIdentity, (bool, Instant)>);

impl Reservations {
    /// Returns the end of the new reservation, or `None` if there are too many.
    pub(crate) fn add(&mut self, identity: ParticipantIdentity, takes_place: bool, now: Instant) -> Option<Instant> {
        let until = now + RESERVATION_KEPT;
        (self.0.len() < RESERVATIONS_MAX).then(|| self.0.insert(identity, (takes_place, until))).map(|_| until)
    }

    pub(crate) fn remove(&mut self, identity: &ParticipantIdentity) {
        self.0.remove(identity);
    }

    pub(crate) fn contains(&self, identity: &ParticipantIdentity) -> bool {
        self.0.contains_key(identity)
    }

    /// Number of places that are reserved for other identities.
    pub(crate) fn places_except(&self, identity: &ParticipantIdentity) -> usize {
        self.0.iter().filter(|(other, (takes_place, _))| *takes_place && *other != identity).count()
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.0.values().map(|(_, until)| *until).min()
    }

    pub(crate) fn expire(&mut self, now: Instant) {
        self.0.retain(|_, (_, until)| *until > now);
    }

    /// The reservations for the room document.
    pub(crate) fn record(&self) -> BTreeMap<ParticipantIdentity, bool> {
        self.0.iter().map(|(identity, (takes_place, _))| (identity.clone(), *takes_place)).collect()
    }

    /// The reservations of a room document. Their time starts again.
    pub(crate) fn restore(record: BTreeMap<ParticipantIdentity, bool>, now: Instant) -> Self {
        let kept = record.into_iter().take(RESERVATIONS_MAX);
        Self(kept.map(|(identity, takes_place)| (identity, (takes_place, now + RESERVATION_KEPT))).collect())
    }
}
