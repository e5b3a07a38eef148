//! Retransmission of a message until it is answered (RFC 3261 §17).

use crate::address::{Local, Peer, Transport};
use crate::digest::Credentials;
use crate::message::Message;
use starling_backoff::Backoff;
use std::time::{Duration, Instant};

/// T1 and T2.
const RESEND: Backoff = Backoff::from_millis(500, 4_000);
/// Timers B, F and H.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(32);
/// A proxy and a server may each ask for the password, before and after a 491, and one nonce may be stale.
const REPEATS_MAX: u8 = 6;

/// A request that awaits its response, or the final response to an INVITE that awaits its ACK.
#[derive(Debug)]
pub(crate) struct Transaction {
    pub(crate) peer: Peer,
    pub(crate) message: Message,
    pub(crate) deadline: Option<Instant>,
    pub(crate) send_at: Option<Instant>,
    sent: u32,
    repeats: u8,
}

impl Transaction {
    pub(crate) fn new(peer: Peer, message: Message, now: Instant) -> Self {
        Self { peer, message, deadline: Some(now + TIMEOUT), send_at: Some(now), sent: 0, repeats: 0 }
    }

    pub(crate) fn poll_transmit(&mut self, now: Instant) -> Option<(Peer, Message)> {
        self.send_at.take_if(|at| *at <= now)?;
        self.sent += 1;
        // No proxy repeats a 200 on a later hop over UDP.
        let repeats = self.peer.transport == Transport::Udp || self.message.code() == 200;
        self.send_at = repeats.then(|| now + RESEND.pause(self.sent));
        Some((self.peer.clone(), self.message.clone()))
    }

    pub(crate) const fn is_sent(&self) -> bool {
        self.sent > 0
    }

    pub(crate) fn has_expired(&self, now: Instant) -> bool {
        self.deadline.is_some_and(|at| at <= now)
    }

    pub(crate) fn is_answered_by(&self, response: &Message) -> bool {
        self.message.branch() == response.branch() && self.message.method == response.method
    }

    /// The request with a new branch and number.
    pub(crate) fn renewed(&self, local: Local, sequence: u32) -> Message {
        let mut message = Message { sequence, ..self.message.clone() };
        message.remove("Via");
        message.headers.insert(0, ("Via".into(), local.via()));
        message
    }

    /// The same request in a new transaction. It is challenged again, because a nonce may be valid only once.
    pub(crate) fn repeated(&self, local: Local, sequence: u32, at: Instant) -> Option<Self> {
        self.followed_by(self.renewed(local, sequence).without_authorization(), at)
    }

    /// The request with the answer to a challenge; `None` for other responses, and if the password was refused.
    pub(crate) fn authorized(
        &self,
        local: Local,
        sequence: u32,
        refusal: &Message,
        credentials: &Credentials,
        now: Instant,
    ) -> Option<Self> {
        let (name, value) = credentials.answer(&self.message, refusal)?;
        let mut message = self.renewed(local, sequence);
        message.remove(name);
        self.followed_by(message.with(name, value), now)
    }

    fn followed_by(&self, message: Message, at: Instant) -> Option<Self> {
        (self.repeats < REPEATS_MAX)
            .then(|| Self { repeats: self.repeats + 1, ..Self::new(self.peer.clone(), message, at) })
    }

    /// A CANCEL, or the ACK of a failure: both belong to the INVITE's transaction.
    pub(crate) fn companion(&self, method: &str, to: &Message) -> Message {
        let mut message = Message { method: method.into(), body: String::new(), ..self.message.clone() };
        message
            .headers
            .retain(|(name, _)| ["Via", "From", "Call-ID", "Route", "Max-Forwards"].contains(&name.as_str()));
        message.with("To", to.header("To").unwrap_or_default())
    }
}

/// A request with the headers that all have.
pub(crate) fn request(method: &str, uri: &str, sequence: u32, local: Local, [from, to, call_id]: [&str; 3]) -> Message {
    Message { method: method.into(), uri: uri.into(), sequence, ..Message::default() }
        .with("Via", local.via())
        .with("Max-Forwards", 70)
        .with("From", from)
        .with("To", to)
        .with("Call-ID", call_id)
        .with("User-Agent", "Starling")
}
