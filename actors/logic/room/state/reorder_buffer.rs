//! Messages of one sender that arrived before an earlier one.

use starling_protocol::livekit as lk;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Maximum wait for a missing message.
pub(crate) const REORDER_WAIT: Duration = Duration::from_millis(250);

/// Time after a migration or takeover for which a missing message may come from the former host. It covers a pause or cut of 2 s
/// and the TCP retransmission after it.
pub(crate) const RELAYED_WAIT: Duration = Duration::from_secs(5);

/// Messages that wait in one buffer. A full buffer no longer waits for missing ones.
pub(crate) const REORDER_MESSAGES_MAX: usize = 256;

/// Messages that arrived before an earlier one.
#[derive(Debug, Default)]
pub(crate) struct ReorderBuffer {
    pub waiting: BTreeMap<u32, lk::DataPacket>,
    /// Time at which the messages are forwarded without the missing one.
    pub deadline: Option<Instant>,
    /// Whether the sender's first message may be on its way from a former host.
    pub awaits_first: bool,
    /// No message is given up before this time.
    pub relayed_until: Option<Instant>,
}

impl ReorderBuffer {
    /// Stores a message that is ahead of the next one after `last`. Returns any other message for immediate delivery.
    pub(crate) fn insert(&mut self, last: u32, packet: lk::DataPacket, now: Instant) -> Option<lk::DataPacket> {
        // The first sequence number of a new sender is unknown.
        if (last == 0 && !self.awaits_first) || packet.sequence <= last.saturating_add(1) {
            return Some(packet);
        }
        self.waiting.insert(packet.sequence, packet);
        let is_full = self.waiting.len() >= REORDER_MESSAGES_MAX;
        self.deadline =
            if is_full { Some(now) } else { self.deadline.or(self.relayed_until.max(Some(now + REORDER_WAIT))) };
        None
    }

    /// The first message, if it is the next after `last` or the wait has ended.
    pub(crate) fn pop(&mut self, last: u32, now: Instant) -> Option<lk::DataPacket> {
        let is_over = self.deadline.is_some_and(|until| until <= now);
        let first = self.waiting.first_entry().filter(|first| is_over || *first.key() <= last.saturating_add(1));
        let packet = first.map(std::collections::btree_map::OccupiedEntry::remove);
        if self.waiting.is_empty() {
            self.deadline = None;
        }
        packet
    }
}
