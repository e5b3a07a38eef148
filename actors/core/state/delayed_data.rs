//! Data messages that wait until their receivers have the update about the sender.

use crate::effect::RoomEffect;
use std::collections::BTreeMap;
use std::time::Instant;

/// Size of the waiting messages of one room, with their lists of receivers. Beyond it, the first ones are sent early.
pub(crate) const DELAYED_BYTES_MAX: usize = 8 << 20;

#[derive(Debug, Default)]
pub(crate) struct DelayedData {
    /// Deliveries and their sizes, by due time and then in the order of their arrival.
    waiting: BTreeMap<(Instant, u64), (RoomEffect, usize)>,
    added: u64,
    bytes: usize,
}

impl DelayedData {
    pub(crate) fn push(&mut self, due: Instant, delivery: RoomEffect, bytes: usize) {
        let bytes = bytes + size_of::<RoomEffect>();
        self.added += 1;
        self.bytes += bytes;
        self.waiting.insert((due, self.added), (delivery, bytes));
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.waiting.keys().next().map(|(due, _)| *due)
    }

    /// The first delivery, if it is due or too much is waiting.
    pub(crate) fn pop_due(&mut self, now: Instant) -> Option<RoomEffect> {
        (self.poll_timeout()? <= now || self.bytes > DELAYED_BYTES_MAX).then(|| self.pop()).flatten()
    }

    pub(crate) fn pop(&mut self) -> Option<RoomEffect> {
        let (_, (delivery, bytes)) = self.waiting.pop_first()?;
        self.bytes -= bytes;
        Some(delivery)
    }
}
