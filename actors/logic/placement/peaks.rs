//! The most participants that rooms of each name have had.

use crate::limits::PEAKS_MAX;
use crate::rendezvous::RoomKey;
use starling_protocol::RoomName;
use std::collections::BTreeMap;

/// Peaks by the hash of the name: most names are used once, and the names themselves would take twenty times the memory.
#[derive(Debug, Default)]
pub(super) struct Peaks {
    recent: BTreeMap<RoomKey, u32>,
    /// Replaced by `recent` when that is full.
    older: BTreeMap<RoomKey, u32>,
}

impl Peaks {
    pub(super) fn get(&self, room: &RoomName) -> Option<u32> {
        let key = RoomKey::of(room);
        self.recent.get(&key).or_else(|| self.older.get(&key)).copied()
    }

    pub(super) fn raise(&mut self, room: &RoomName, participants: u32) {
        let peak = participants.max(self.get(room).unwrap_or(0));
        self.recent.insert(RoomKey::of(room), peak);
        if self.recent.len() >= PEAKS_MAX {
            self.older = std::mem::take(&mut self.recent);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_in_use_keeps_its_peak_and_an_unused_one_is_dropped() {
        let weekly = RoomName::from("weekly");
        let once = RoomName::from("once");
        let mut peaks = Peaks::default();
        peaks.raise(&weekly, 50);
        peaks.raise(&once, 7);

        for number in 0..3 * PEAKS_MAX {
            peaks.raise(&format!("call-{number}").into(), 2);
            if number % (PEAKS_MAX - 1) == 0 {
                peaks.raise(&weekly, 3);
            }
        }

        assert_eq!(peaks.get(&weekly), Some(50));
        assert_eq!(peaks.get(&once), None);
        assert!(peaks.recent.len() + peaks.older.len() < 2 * PEAKS_MAX);
    }
}
