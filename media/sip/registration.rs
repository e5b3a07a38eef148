//! The binding of an account to this node (RFC 3261 §10).

use crate::address::{Local, Peer, Uri, parameter};
use crate::digest::Credentials;
use crate::message::{Message, Status};
use crate::transaction::{Transaction, request};
use std::time::{Duration, Instant};

/// The binding of a dead node stays for this long, seconds, unless the registrar demands more.
const EXPIRES_S: u32 = 120;

/// The REGISTER requests of one account, which share their Call-ID.
#[derive(Debug)]
pub struct Registration {
    account: Uri,
    credentials: Credentials,
    local: Local,
    /// The tag in `From`, by which responses find the registration.
    pub tag: String,
    sequence: u32,
    expires_s: u32,
    pending: Option<Transaction>,
}

impl Registration {
    /// An account that is not registered yet.
    #[must_use]
    pub fn new(account: Uri, credentials: Credentials, local: Local) -> Self {
        Self {
            account,
            credentials,
            local,
            tag: crate::random_token(),
            sequence: 0,
            expires_s: EXPIRES_S,
            pending: None,
        }
    }

    /// Starts to add or renew the binding, or to remove it.
    pub fn start(&mut self, registrar: Peer, is_wanted: bool, now: Instant) {
        self.sequence += 1;
        let to = format!("<{}>", self.account);
        let domain = self.account.with_user("").to_string();
        let message = request(
            "REGISTER",
            &domain,
            self.sequence,
            self.local,
            [&format!("{to};tag={}", self.tag), &to, &self.tag],
        )
        .with("Contact", self.local.contact(&self.account.user))
        .with("Expires", if is_wanted { self.expires_s } else { 0 });
        self.pending = Some(Transaction::new(registrar, message, now));
    }

    /// Handles a response. A final one gives the binding's lifetime, or the refusal.
    pub fn handle(&mut self, response: &Message, now: Instant) -> Option<Result<Duration, Status>> {
        let pending = self.pending.take_if(|it| it.is_answered_by(response) && response.code() >= 200)?;
        if response.code() < 300 {
            let own = response.list("Contact").find(|contact| contact.contains(&format!("@{}", self.local.address)));
            let granted = own.and_then(|own| parameter(own, "expires")).or_else(|| response.header("Expires"));
            let seconds = granted.and_then(|text| text.parse().ok()).unwrap_or(self.expires_s);
            return Some(Ok(Duration::from_secs(seconds.clamp(10, self.expires_s).into())));
        }

        let least = response.header("Min-Expires").and_then(|text| text.parse().ok());
        if let Some(least) = least.filter(|least| response.code() == 423 && *least > self.expires_s) {
            self.expires_s = least;
            self.start(pending.peer, true, now);
            return None;
        }

        self.sequence += 1;
        self.pending =
            pending.repeated(self.local, self.sequence, now).and_then(|it| it.authorized(response, &self.credentials));
        if self.pending.is_none() { response.status.clone().map(Err) } else { None }
    }

    /// The request, if it is due.
    pub fn poll_transmit(&mut self, now: Instant) -> Option<(Peer, Message)> {
        self.pending.as_mut()?.poll_transmit(now)
    }

    /// The time at which it is due next.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.pending.as_ref()?.send_at
    }
}
