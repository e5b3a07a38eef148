//! Messages about the end of relayed sessions that could not be sent yet. Pure.

use crate::relay::frame_batcher::RELAY_RETRY_INTERVAL;
use crate::relay::wire::Cast;
use starling_cluster::member::MemberId;
use std::collections::VecDeque;
use std::time::Instant;

/// Messages that wait for space in a link's window; beyond the limit the oldest is dropped.
pub(crate) const RELAY_RETRIES_MAX: usize = 4_096;

/// Messages about the end of sessions that found a full window. They are sent again until the link accepts them or is
/// lost.
#[derive(Debug, Default)]
pub(crate) struct RetryQueue {
    waiting: VecDeque<(MemberId, Cast)>,
    at: Option<Instant>,
}

impl RetryQueue {
    /// Adds a message. Beyond the limit the oldest one is dropped: its receiver detects the end of the session when it
    /// sends the next frame and is answered that the session is unknown.
    pub(crate) fn push(&mut self, to: MemberId, cast: Cast, now: Instant) {
        if self.waiting.len() >= RELAY_RETRIES_MAX {
            self.waiting.pop_front();
        }
        self.waiting.push_back((to, cast));
        self.at.get_or_insert(now + RELAY_RETRY_INTERVAL);
    }

    /// Time at which [`RetryQueue::due`] returns something.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.at
    }

    /// Takes the messages to send now. The caller adds those that fail again.
    pub(crate) fn due(&mut self, now: Instant) -> Vec<(MemberId, Cast)> {
        if self.at.is_none_or(|at| at > now) {
            return Vec::new();
        }
        self.at = None;
        self.waiting.drain(..).collect()
    }

    /// Drops the messages to a member whose link is lost.
    pub(crate) fn remove_member(&mut self, member: &MemberId) {
        self.waiting.retain(|(to, _)| to != member);
        if self.waiting.is_empty() {
            self.at = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node: &str) -> MemberId {
        crate::tests::node_metadata(node).member
    }

    #[test]
    fn queued_message_is_retried_unless_its_link_is_lost() {
        let mut retries = RetryQueue::default();
        let now = starling_runtime::clock::now();
        let cast = |session| Cast::WebSocketClosed { session };
        retries.push(member("ND_a"), cast(1), now);
        retries.push(member("ND_b"), cast(2), now);
        assert!(retries.due(now).is_empty());

        retries.remove_member(&member("ND_a"));
        assert_eq!(retries.next_deadline(), Some(now + RELAY_RETRY_INTERVAL));
        assert_eq!(retries.due(now + RELAY_RETRY_INTERVAL), [(member("ND_b"), cast(2))]);
        assert_eq!(retries.next_deadline(), None);
    }

    #[test]
    fn full_retry_queue_drops_the_oldest_message() {
        let mut retries = RetryQueue::default();
        let now = starling_runtime::clock::now();
        for session in 0..=RELAY_RETRIES_MAX as u64 {
            retries.push(member("ND_a"), Cast::WebSocketClosed { session }, now);
        }
        let due = retries.due(now + RELAY_RETRY_INTERVAL);
        assert_eq!(due.len(), RELAY_RETRIES_MAX);
        assert_eq!(due[0].1, Cast::WebSocketClosed { session: 1 });
    }
}
