//! An outgoing call tries the server's next address when one is silent, unreachable or unavailable (RFC 3263 §4.3), and
//! plain RTP when SRTP is refused.

use super::{Dialog, End};
use crate::address::Peer;
use crate::message::Message;
use crate::transaction::Transaction;
use std::time::{Duration, Instant};

/// Wait for the first response while another address is left. The usual 32 s would take half of the time for ringing.
const FIRST_RESPONSE_WAIT: Duration = Duration::from_secs(4);

impl Dialog {
    /// Sets the addresses that an outgoing call tries after its first.
    #[must_use]
    pub fn with_fallbacks(self, peers: Vec<Peer>) -> Self {
        Self { fallbacks: peers.into(), ..self }
    }

    pub(super) fn limit_wait(&mut self, now: Instant) {
        if let Some(at) = self.own_invite()
            && !self.fallbacks.is_empty()
        {
            self.requests[at].deadline = Some(now + FIRST_RESPONSE_WAIT);
        }
    }

    pub(super) fn fall_back(&mut self, peer: Peer, invite: &Transaction, now: Instant) {
        self.state.peer = peer;
        self.state.sequence += 1;
        self.is_proceeding = false;
        self.send(invite.renewed(self.local, self.state.sequence).without_authorization(), now);
        self.limit_wait(now);
    }

    /// Repeats a refused INVITE without SRTP if that is allowed, and otherwise ends the call.
    pub(super) fn handle_refused_offer(&mut self, invite: &Transaction, now: Instant) {
        if !self.state.negotiation.give_up_srtp() {
            let policy = &self.state.negotiation.policy;
            return self.end(End::NoMedia(format!("the other side refuses the offer of {policy}")));
        }

        self.state.sequence += 1;
        let again = invite.renewed(self.local, self.state.sequence).without_authorization();
        let body = self.state.negotiation.offer();
        self.send(Message { body, ..again }, now);
    }

    /// Ends the call at an address that was only slow. Returns whether the response is from one.
    pub(super) fn dismiss_late_response(&mut self, response: &Message, now: Instant) -> bool {
        let Some(invite) = self.abandoned.iter().find(|invite| invite.is_answered_by(response)) else { return false };
        let peer = invite.peer.clone();
        match response.code() {
            ..200 if self.requests.iter().any(|cancel| cancel.message.branch() == response.branch()) => {}
            ..200 => self.requests.push(Transaction::new(peer, invite.companion("CANCEL", &invite.message), now)),
            200..300 => self.handle_further_answer(peer, response, now),
            _ => self.outbox.push_back((peer, invite.companion("ACK", response))),
        }
        true
    }
}
