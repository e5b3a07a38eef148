//! Target of a migration: whether the sessions have arrived. A room that left again before that could not import them, so their
//! clients would have to resume, and lose the messages that they have sent meanwhile.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Time from the start of a migrated room in which its sessions usually arrive.
const TRANSFER_WAIT: Duration = Duration::from_secs(2);
/// Time from the source's departure in which the WebSockets follow their sessions. One that was lost meanwhile never does.
const ATTACH_WAIT: Duration = Duration::from_millis(500);

/// Progress of the transfer of a room's sessions.
#[derive(Debug)]
pub(crate) struct Arrival {
    until: Instant,
    /// The source has transferred all that it could. Sources of version 0.2.0 and older do not always say so.
    has_source_departed: bool,
    /// Sids of the imported sessions that have no WebSocket yet.
    unattached: BTreeSet<String>,
}

impl Arrival {
    pub(crate) fn new(now: Instant) -> Self {
        Self { until: now + TRANSFER_WAIT, has_source_departed: false, unattached: BTreeSet::new() }
    }

    /// The time after which nothing more is expected.
    pub(crate) fn deadline(&self) -> Instant {
        self.until
    }

    pub(crate) fn sessions_imported(&mut self, sids: &[String]) {
        self.unattached.extend(sids.iter().cloned());
    }

    /// A session's WebSocket has followed it, or its client has opened a new one.
    pub(crate) fn websocket_arrived(&mut self, sid: &str) {
        self.unattached.remove(sid);
    }

    pub(crate) fn source_departed(&mut self, now: Instant) {
        self.has_source_departed = true;
        self.until = self.until.min(now + ATTACH_WAIT);
    }

    /// Whether a session or a WebSocket may be on its way. `lacks_sessions` tells whether a client has neither moved nor resumed.
    pub(crate) fn is_under_way(&self, lacks_sessions: impl FnOnce() -> bool) -> bool {
        !self.unattached.is_empty() || (!self.has_source_departed && lacks_sessions())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_runtime::clock;

    #[test]
    fn arrival_lasts_until_the_websockets_have_followed() {
        let mut arrival = Arrival::new(clock::now());
        assert!(arrival.is_under_way(|| true));

        arrival.sessions_imported(&["PA_a".into(), "PA_b".into()]);
        arrival.websocket_arrived("PA_a");
        assert!(arrival.is_under_way(|| false));

        arrival.websocket_arrived("PA_b");
        assert!(!arrival.is_under_way(|| false));
    }

    #[test]
    fn session_that_the_source_left_out_is_not_awaited() {
        let now = clock::now();
        let mut arrival = Arrival::new(now);
        arrival.source_departed(now);
        assert!(!arrival.is_under_way(|| true));
        assert_eq!(arrival.deadline(), now + ATTACH_WAIT);
    }
}
