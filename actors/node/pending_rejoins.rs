//! Participants whose clients received `Leave{RECONNECT}` and have not joined again yet. After such a join, the host
//! delays the subscriptions (`actors/rooms/participant/rejoin.rs`). The signal node has the list, because clients
//! return to the same address, whereas their room may move to any node. A host has two more, for its admission.

use crate::node_report::ParticipantKey;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::response::EncodedResponse;
use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

/// Most participants in the list. Beyond it the oldest one is removed; its subscriptions are not delayed, so that the
/// application may miss tracks.
const PENDING_MAX: usize = 10_000;
/// Time for which a participant is in the list; a client that joins later has started a new session.
pub(crate) const PENDING_TIMEOUT: Duration = Duration::from_secs(60);

/// Participants that are expected to join again, with the time of the `Leave`.
#[derive(Debug, Default)]
pub struct PendingRejoins {
    added_at: HashMap<ParticipantKey, Instant>,
    order: VecDeque<(Instant, ParticipantKey)>,
}

impl PendingRejoins {
    /// Adds a participant.
    pub fn add(&mut self, participant: ParticipantKey, now: Instant) {
        self.remove_expired(now);
        while self.order.len() >= PENDING_MAX {
            self.remove_oldest();
        }
        self.added_at.insert(participant.clone(), now);
        self.order.push_back((now, participant));
    }

    /// Removes a participant; returns whether the list had it.
    pub fn take(&mut self, participant: &ParticipantKey, now: Instant) -> bool {
        self.remove_expired(now);
        self.added_at.remove(participant).is_some()
    }

    pub(crate) fn was_added(&self, participant: &ParticipantKey, within: Duration, now: Instant) -> bool {
        self.added_at.get(participant).is_some_and(|at| now < *at + within)
    }

    fn remove_expired(&mut self, now: Instant) {
        while self.order.front().is_some_and(|(at, _)| now >= *at + PENDING_TIMEOUT) {
            self.remove_oldest();
        }
    }

    fn remove_oldest(&mut self) {
        if let Some((at, participant)) = self.order.pop_front()
            && self.added_at.get(&participant) == Some(&at)
        {
            self.added_at.remove(&participant);
        }
    }
}

/// Whether a response requests the client to join again.
pub fn is_rejoin_request(response: &EncodedResponse) -> bool {
    response.leave().is_some_and(|leave| leave.action() == Action::Reconnect)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::disallowed_methods, reason = "a base for virtual time")]

    use super::*;

    fn participant(identity: &str) -> ParticipantKey {
        ("room".into(), identity.into())
    }

    #[test]
    fn participant_is_returned_once_and_within_a_minute() {
        let mut rejoins = PendingRejoins::default();
        let now = Instant::now();
        rejoins.add(participant("ada"), now);
        assert!(!rejoins.take(&participant("bob"), now));
        assert!(rejoins.take(&participant("ada"), now));
        assert!(!rejoins.take(&participant("ada"), now), "returned once");
        rejoins.add(participant("ada"), now);
        assert!(!rejoins.take(&participant("ada"), now + PENDING_TIMEOUT));
    }

    #[test]
    fn second_leave_restarts_the_time_limit() {
        let mut rejoins = PendingRejoins::default();
        let now = Instant::now();
        rejoins.add(participant("ada"), now);
        let later = now + PENDING_TIMEOUT / 2;
        rejoins.add(participant("ada"), later);
        assert!(rejoins.take(&participant("ada"), now + PENDING_TIMEOUT));
    }

    #[test]
    fn list_from_which_nothing_is_taken_does_not_grow() {
        let mut rejoins = PendingRejoins::default();
        let now = Instant::now();
        rejoins.add(participant("ada"), now);
        rejoins.add(participant("bob"), now + PENDING_TIMEOUT);
        assert_eq!((rejoins.order.len(), rejoins.added_at.len()), (1, 1));
    }

    #[test]
    fn oldest_participant_is_removed_from_a_full_list() {
        let mut rejoins = PendingRejoins::default();
        let now = Instant::now();
        for number in 0..=PENDING_MAX {
            rejoins.add(participant(&number.to_string()), now);
        }
        assert!(!rejoins.take(&participant("0"), now));
        assert!(rejoins.take(&participant("1"), now));
        assert!(rejoins.order.len() <= PENDING_MAX && rejoins.added_at.len() < PENDING_MAX);
    }
}
