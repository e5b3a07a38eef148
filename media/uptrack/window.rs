//! Received sequence numbers of one stream: extends 16-bit numbers, and detects duplicates, gaps and restarts.

use crate::packet::sequence;
use std::ops::Range;

/// Sequence numbers kept below the highest one.
const WINDOW: u64 = 4096;
/// 64-bit words with one bit for each number of the window.
const WORDS: usize = (WINDOW / 64) as usize;
/// A jump further than this restarts the window: about a second of a 20 Mbit/s stream.
const JUMP_MAX: u64 = 2000;

/// Classification of one received sequence number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Arrival {
    /// The number is new.
    New {
        /// The extended number.
        sequence: u64,
        /// Numbers skipped between the previous highest number and this one.
        gap: Range<u64>,
        /// Whether this is now the highest number.
        newest: bool,
        /// Whether the stream restarted with this number.
        restarted: bool,
    },
    /// The number was received before.
    Duplicate,
    /// The number is older than the stream or the window.
    Old,
}

#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub(super) struct ReceiveWindow {
    started: bool,
    highest: u64,
    /// First number since the start or the last restart.
    base: u64,
    /// One bit for each number of the window.
    seen: Vec<u64>,
    /// Successor of a number that was far below the window. If it arrives next, the window restarts (RFC 3550 A.1).
    resync: Option<u16>,
}

impl ReceiveWindow {
    pub(super) fn new() -> Self {
        Self { started: false, highest: 0, base: 0, seen: vec![0; WORDS], resync: None }
    }

    /// Whether an imported window has the size that this version uses.
    pub(super) fn is_valid(&self) -> bool {
        self.seen.len() == WORDS && self.base <= self.highest
    }

    pub(super) const fn highest(&self) -> u64 {
        self.highest
    }

    /// Count of sequence numbers from the first to the highest one.
    pub(super) const fn expected(&self) -> u64 {
        if self.started { self.highest - self.base + 1 } else { 0 }
    }

    /// Records one number. A `recovered` packet never restarts the window.
    pub(super) fn insert(&mut self, wire: u16, recovered: bool) -> Arrival {
        if !self.started {
            if recovered {
                return Arrival::Old;
            }
            self.started = true;
            self.restart(sequence::first(wire));
            return Arrival::New { sequence: self.highest, gap: 0..0, newest: true, restarted: false };
        }

        let number = sequence::unwrap(self.highest, wire);
        if number > self.highest {
            return self.advance(number, recovered);
        }
        if number + JUMP_MAX < self.highest {
            return self.insert_far_behind(number, wire, recovered);
        }
        if number < self.base {
            return Arrival::Old;
        }
        if self.is_seen(number) {
            return Arrival::Duplicate;
        }

        self.set(number, true);
        Arrival::New { sequence: number, gap: 0..0, newest: false, restarted: false }
    }

    fn advance(&mut self, number: u64, recovered: bool) -> Arrival {
        let gap = self.highest + 1..number;
        if number - self.highest > JUMP_MAX {
            if recovered {
                return Arrival::Old;
            }
            self.restart(number);
            return Arrival::New { sequence: number, gap: 0..0, newest: true, restarted: true };
        }

        for skipped in gap.clone() {
            self.set(skipped, false);
        }

        self.set(number, true);
        self.highest = number;
        self.resync = None;
        Arrival::New { sequence: number, gap, newest: true, restarted: false }
    }

    fn insert_far_behind(&mut self, number: u64, wire: u16, recovered: bool) -> Arrival {
        if recovered {
            return Arrival::Old;
        }
        if self.resync != Some(wire) {
            self.resync = Some(wire.wrapping_add(1));
            return Arrival::Old;
        }

        // The highest number must never decrease, so continue one cycle of 2¹⁶ higher.
        let number = number + (1 << 16);
        self.restart(number);
        Arrival::New { sequence: number, gap: 0..0, newest: true, restarted: true }
    }

    fn restart(&mut self, number: u64) {
        self.seen.fill(0);
        self.highest = number;
        self.base = number;
        self.resync = None;
        self.set(number, true);
    }

    pub(super) fn is_seen(&self, number: u64) -> bool {
        let (word, bit) = place(number);
        self.seen.get(word).is_some_and(|word| word & bit != 0)
    }

    fn set(&mut self, number: u64, value: bool) {
        let (word, bit) = place(number);
        if let Some(word) = self.seen.get_mut(word) {
            if value { *word |= bit } else { *word &= !bit }
        }
    }
}

const fn place(number: u64) -> (usize, u64) {
    ((number % WINDOW / 64) as usize, 1 << (number % 64))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn number(arrival: &Arrival) -> Option<u64> {
        if let Arrival::New { sequence, .. } = arrival { Some(*sequence) } else { None }
    }

    #[test]
    fn gap_is_reported_once_and_a_late_packet_fills_it() {
        let mut window = ReceiveWindow::new();
        assert_eq!(number(&window.insert(0xffff, false)), Some(0x1_ffff));
        assert_eq!(
            window.insert(2, false),
            Arrival::New { sequence: 0x2_0002, gap: 0x2_0000..0x2_0002, newest: true, restarted: false }
        );
        assert_eq!(number(&window.insert(0, true)), Some(0x2_0000));
        assert_eq!(window.insert(0, false), Arrival::Duplicate);
        assert_eq!(window.insert(0xfffe, false), Arrival::Old);
        assert_eq!(window.expected(), 4);
    }

    #[test]
    fn long_jump_forward_restarts_unless_it_is_a_retransmission() {
        let mut window = ReceiveWindow::new();
        window.insert(0, false);
        assert_eq!(window.insert(3000, true), Arrival::Old);
        assert!(matches!(window.insert(3000, false), Arrival::New { restarted: true, .. }));
        assert_eq!(window.expected(), 1);
    }

    #[test]
    fn two_old_numbers_in_order_restart_the_window() {
        let mut window = ReceiveWindow::new();
        window.insert(20_000, false);
        assert_eq!(window.insert(100, false), Arrival::Old);
        let Arrival::New { sequence, restarted: true, .. } = window.insert(101, false) else { panic!("no restart") };
        assert_eq!(sequence, 2 * 65_536 + 101);
    }

    proptest! {
        #[test]
        fn sequence_number_is_new_only_once(wires in proptest::collection::vec((any::<u16>(), any::<bool>()), 1..400), near: bool) {
            let mut window = ReceiveWindow::new();
            let mut seen = std::collections::BTreeSet::new();
            for (wire, recovered) in wires {
                let wire = if near { wire % 700 } else { wire };
                if let Some(sequence) = number(&window.insert(wire, recovered)) {
                    prop_assert!(seen.insert(sequence));
                    prop_assert_eq!(sequence::low(sequence), wire);
                }
            }
        }
    }
}
