//! Messages that arrive for a room before the room starts here: its former host may be faster than placement.

use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Messages that wait for rooms to start. Further ones are dropped and counted.
pub(crate) const EARLY_KEPT_MAX: usize = 256;
/// Time for which messages wait, from the first one on. Placement notifies both hosts at once, so the room normally starts
/// within milliseconds.
pub(crate) const EARLY_WAIT: Duration = Duration::from_secs(1);

/// Waiting messages, by room.
#[derive(Debug)]
pub struct EarlyMessages<T> {
    rooms: BTreeMap<RoomName, Waiting<T>>,
    kept: usize,
}

#[derive(Debug)]
struct Waiting<T> {
    until: Instant,
    messages: Vec<T>,
}

impl<T> Default for EarlyMessages<T> {
    fn default() -> Self {
        Self { rooms: BTreeMap::new(), kept: 0 }
    }
}

impl<T> EarlyMessages<T> {
    /// Queues a message. Returns it if the limit is reached.
    pub fn keep(&mut self, room: &RoomName, message: T, now: Instant) -> Result<(), T> {
        if self.kept >= EARLY_KEPT_MAX {
            return Err(message);
        }
        self.kept += 1;
        self.waiting_for(room, now).messages.push(message);
        Ok(())
    }

    /// Records that a room is starting.
    pub fn expect(&mut self, room: &RoomName, now: Instant) {
        self.waiting_for(room, now);
    }

    /// Whether a room is starting, or its former host has sent messages for it.
    #[must_use]
    pub fn expects(&self, room: &RoomName) -> bool {
        self.rooms.contains_key(room)
    }

    fn waiting_for(&mut self, room: &RoomName, now: Instant) -> &mut Waiting<T> {
        self.rooms.entry(room.clone()).or_insert_with(|| Waiting { until: now + EARLY_WAIT, messages: Vec::new() })
    }

    /// The room has started: returns its messages, oldest first.
    pub fn take(&mut self, room: &RoomName) -> Vec<T> {
        let messages = self.rooms.remove(room).map(|waiting| waiting.messages).unwrap_or_default();
        self.kept -= messages.len();
        messages
    }

    /// Drops messages of rooms that did not start. Returns their number.
    pub fn tick(&mut self, now: Instant) -> usize {
        let gone: usize = self
            .rooms
            .extract_if(.., |_, waiting| waiting.until <= now)
            .map(|(_, waiting)| waiting.messages.len())
            .sum();
        self.kept -= gone;
        gone
    }

    /// When to call [`EarlyMessages::tick`].
    pub fn next_deadline(&self) -> Option<Instant> {
        self.rooms.values().map(|waiting| waiting.until).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn early_messages_wait_in_order_for_their_room() {
        let mut early = EarlyMessages::default();
        let now = crate::tests::now();
        for (room, message) in [("a", 1), ("b", 2), ("a", 3)] {
            early.keep(&room.into(), message, now).unwrap();
        }
        assert_eq!(
            (early.take(&"a".into()), early.take(&"a".into()), early.take(&"c".into())),
            (vec![1, 3], vec![], vec![])
        );
        assert_eq!(early.take(&"b".into()), [2]);
        assert_eq!(early.next_deadline(), None);
    }

    #[test]
    fn early_messages_of_a_room_that_never_starts_are_dropped() {
        let mut early = EarlyMessages::default();
        let now = crate::tests::now();
        early.keep(&"a".into(), 1, now).unwrap();
        early.keep(&"a".into(), 2, now + EARLY_WAIT - Duration::from_millis(1)).unwrap();
        assert_eq!(early.tick(now + EARLY_WAIT - Duration::from_millis(1)), 0);
        assert_eq!(early.next_deadline(), Some(now + EARLY_WAIT));
        assert_eq!(early.tick(now + EARLY_WAIT), 2);
        assert!(early.take(&"a".into()).is_empty());
    }

    #[test]
    fn delivered_early_messages_make_room_for_others() {
        let mut early = EarlyMessages::default();
        let now = crate::tests::now();
        for number in 0..EARLY_KEPT_MAX {
            early.keep(&if number % 2 == 0 { "a" } else { "b" }.into(), number, now).unwrap();
        }
        assert_eq!(early.keep(&"c".into(), 7, now), Err(7));
        assert_eq!(early.take(&"b".into()).len(), EARLY_KEPT_MAX / 2);
        assert_eq!(early.keep(&"c".into(), 7, now), Ok(()));
    }

    #[test]
    fn room_is_expected_until_it_starts_or_the_wait_is_over() {
        let mut early = EarlyMessages::<u8>::default();
        let now = crate::tests::now();
        let started = RoomName::from("started");
        let failed = RoomName::from("failed");
        early.expect(&started, now);
        early.expect(&failed, now);

        assert_eq!(early.take(&started).len(), 0);
        assert!(early.expects(&failed) && !early.expects(&started));
        assert_eq!(early.tick(now + EARLY_WAIT), 0);
        assert!(!early.expects(&failed));
    }
}
