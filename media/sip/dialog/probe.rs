//! Finds out whether the other side still has a call. The requests change nothing there, since another node may have the call by now.

use super::{Dialog, DialogEvent, End};
use crate::message::Status;
use crate::transaction::{TIMEOUT, Transaction};
use std::time::{Duration, Instant};

/// Some providers ignore OPTIONS within a call, so an empty INFO follows after this time.
const OPTIONS_WAIT: Duration = Duration::from_secs(8);

pub(super) fn is_probe(method: &str) -> bool {
    matches!(method, "OPTIONS" | "INFO")
}

impl Dialog {
    /// Asks whether the other side still has the call. If not, [`DialogEvent::ProbeFailed`] follows within 32 s.
    pub fn probe(&mut self, now: Instant) {
        if self.is_established() && self.requests.is_empty() {
            self.send_probe("OPTIONS", OPTIONS_WAIT, now);
        }
    }

    /// Ends the call after a failed probe. No BYE follows, because it would end the call at a successor too.
    pub fn abandon(&mut self, status: Status) {
        self.end(End::Failed(status));
    }

    fn send_probe(&mut self, method: &str, wait: Duration, now: Instant) {
        let request = self.next_request(method);
        let mut probe = Transaction::new(self.state.peer.clone(), request, now);
        probe.deadline = Some(now + wait);
        self.requests.push(probe);
    }

    /// Any other status than these two shows that the call exists.
    pub(super) fn handle_probe_failure(&mut self, method: &str, status: Status, now: Instant) {
        match (method, status.0) {
            ("OPTIONS", 408) => self.send_probe("INFO", TIMEOUT - OPTIONS_WAIT, now),
            (_, 408 | 481) => self.events.push_back(DialogEvent::ProbeFailed(status)),
            _ => {}
        }
    }
}
