//! Active speakers of the room.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

/// Active speakers of the room.
#[derive(Debug, Default)]
pub(crate) struct Speakers {
    pub current: BTreeMap<String, f32>,
    /// Participants that began or ceased to speak since their attendance was counted.
    pub changed: BTreeSet<String>,
    pub simulated: BTreeMap<String, Instant>,
    /// Clients whose speaker state may be outdated after a resume or migration, with the time at which they receive all
    /// states.
    pub resyncs: BTreeSet<(Instant, String)>,
}

impl Speakers {
    /// Replaces the current speakers.
    pub(crate) fn set(&mut self, speaking: BTreeMap<String, f32>) {
        let all = self.current.keys().chain(speaking.keys());
        self.changed.extend(all.filter(|sid| self.current.contains_key(*sid) != speaking.contains_key(*sid)).cloned());
        self.current = speaking;
    }

    /// Whether a participant is speaking.
    pub(crate) fn is_speaking(&self, sid: &str) -> bool {
        self.current.contains_key(sid)
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.simulated.values().chain(self.resyncs.first().map(|(at, _)| at)).copied().min()
    }
}
