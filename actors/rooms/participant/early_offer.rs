//! Offers that are answered later: those of a resuming client that arrive before its SyncState, because only SyncState shows which
//! section belongs to which track, and those in the join requests of Go's SDK.

use crate::participant::negotiate::ufrag_of;
use crate::participant::state::ParticipantState;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::client_info::Sdk;
use std::time::Duration;
use std::time::Instant;

/// Time that an offer from before the client's ICE restart waits for the next one, which follows SyncState at once.
pub(crate) const RESTART_OFFER_WAIT: Duration = Duration::from_millis(500);
/// Longest time that the offer in a join request waits for the first ICE candidate of a client with Go's SDK.
pub(crate) const FIRST_CANDIDATE_WAIT: Duration = Duration::from_millis(500);

impl ParticipantState {
    /// Handles the offer in a join request. Go's SDK sets it as its local description only after it has begun to read
    /// responses, and loses an answer that arrives before (`OnJoinResponse` in engine.go of server-sdk-go 2.20). Its first ICE
    /// candidate shows that the description is set.
    pub(crate) fn client_offered_in_join(&mut self, offer: lk::SessionDescription, now: Instant) {
        if self.sdk == Sdk::Go as i32 {
            self.join_offer = Some((offer, now + FIRST_CANDIDATE_WAIT));
        } else {
            self.client_offered(&offer, now);
        }
    }

    pub(crate) fn join_offer_deadline(&self) -> Option<Instant> {
        self.join_offer.as_ref().map(|(_, until)| *until)
    }

    /// The client has set its offer, or has had time to do so.
    pub(crate) fn answer_join_offer(&mut self, now: Instant) {
        if let Some((offer, _)) = self.join_offer.take() {
            self.client_offered(&offer, now);
        }
    }

    /// Queues an offer that arrives before SyncState. Answered earlier, its sections would get other tracks than before.
    /// Returns an offer that can be answered now.
    pub(crate) fn hold_offer<'a>(&mut self, offer: &'a lk::SessionDescription) -> Option<&'a lk::SessionDescription> {
        let Some(client_return) = &mut self.client_return else { return Some(offer) };
        // A newer offer replaces the queued one.
        client_return.offer = None;
        client_return.offer_by = None;
        if client_return.is_synced {
            return Some(offer);
        }
        client_return.offer = Some(offer.clone());
        None
    }

    /// Answers a queued offer. If its ICE credentials are those of the client's `current` description, it precedes the ICE
    /// restart with which every client resumes: then it waits `RESTART_OFFER_WAIT` for the next offer.
    pub(crate) fn answer_held_offer(&mut self, current: Option<&str>, now: Instant) {
        let Some((client_return, offer)) = self
            .client_return
            .as_mut()
            .and_then(|client_return| client_return.offer.take().map(|offer| (client_return, offer)))
        else {
            return;
        };

        if current.is_some() && ufrag_of(&offer.sdp).as_deref() == current {
            client_return.offer = Some(offer);
            client_return.offer_by = Some(now + RESTART_OFFER_WAIT);
        } else {
            self.client_offered(&offer, now);
        }
    }

    pub(crate) fn held_offer_deadline(&self) -> Option<Instant> {
        self.client_return.as_ref().and_then(|client_return| client_return.offer_by)
    }

    /// No newer offer arrived in time.
    pub(crate) fn held_offer_due(&mut self, now: Instant) {
        self.answer_held_offer(None, now);
    }
}
