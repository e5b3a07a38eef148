//! Maps recent source packets to output numbers.
//!
//! Source packets lie on one line of *positions* that continues over layer switches. A position is reserved (its packet
//! has not arrived, its number waits), sent, padded (padding was sent in its place) or skipped (it gets no number, so
//! that the receiver sees no gap). Output numbers count the positions that are not skipped.

/// Positions kept. Packets and NACKs beyond it are ignored. Equal to the length of the video history.
pub(super) const WINDOW: u64 = 1024;
/// 64-bit words with one bit for each position.
const WORDS: usize = 16;

/// State of a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PositionState {
    /// Nothing was sent yet. The number waits for the packet.
    Reserved,
    /// The packet was sent with its number.
    Sent,
    /// The packet was filtered out and has no number.
    Skipped,
    /// Padding was sent with the number.
    Padded,
}

/// Positions and output numbers of the newest [`WINDOW`] source packets.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct SequenceWindow {
    /// Low bit of each position's state: sent or padded.
    low: [u64; WORDS],
    /// High bit of each position's state: skipped or padded.
    high: [u64; WORDS],
    /// Newest position.
    newest: u64,
    /// Oldest valid position.
    floor: u64,
    /// Output index of the next position.
    next_output: u64,
}

impl SequenceWindow {
    pub(super) fn new(first_output: u64) -> Self {
        Self { low: [0; WORDS], high: [0; WORDS], newest: WINDOW, floor: WINDOW + 1, next_output: first_output }
    }

    pub(super) fn newest(&self) -> u64 {
        self.newest
    }

    pub(super) fn next_output(&self) -> u64 {
        self.next_output
    }

    /// Whether the fields of an imported state are consistent and leave room to count.
    pub(super) fn is_valid(&self) -> bool {
        self.newest >= WINDOW
            && self.newest < 1 << 60
            && self.floor > WINDOW
            && self.floor <= self.newest + 1
            && self.next_output < 1 << 47
            // Every number of the window is at least 0.
            && self.next_output >= (self.newest + 1 - self.floor).min(WINDOW)
                - self.skipped_from(self.floor.max((self.newest + 1).saturating_sub(WINDOW)))
    }

    /// Appends positions up to `position`, each with its own number.
    pub(super) fn advance_to(&mut self, position: u64) {
        let count = position - self.newest;
        if count >= WINDOW {
            self.low = [0; WORDS];
            self.high = [0; WORDS];
        } else {
            for fresh in self.newest + 1..=position {
                let (word, bit) = word_and_bit(fresh);
                self.low[word] &= !bit;
                self.high[word] &= !bit;
            }
        }

        self.newest = position;
        self.next_output += count;
    }

    /// Releases the number of the newest position, for which nothing was sent.
    pub(super) fn skip_newest(&mut self) {
        self.set(self.newest, PositionState::Skipped);
        self.next_output -= 1;
    }

    /// Skips `count` output numbers and drops all positions, because another node may have used them.
    pub(super) fn skip_ahead(&mut self, count: u64) {
        self.next_output += count;
        self.floor = self.newest + 1;
        self.low = [0; WORDS];
        self.high = [0; WORDS];
    }

    pub(super) fn contains(&self, position: u64) -> bool {
        position >= self.floor && position <= self.newest && self.newest - position < WINDOW
    }

    pub(super) fn state(&self, position: u64) -> PositionState {
        let (word, bit) = word_and_bit(position);
        match (self.low[word] & bit != 0, self.high[word] & bit != 0) {
            (false, false) => PositionState::Reserved,
            (true, false) => PositionState::Sent,
            (false, true) => PositionState::Skipped,
            (true, true) => PositionState::Padded,
        }
    }

    pub(super) fn set(&mut self, position: u64, state: PositionState) {
        let (word, bit) = word_and_bit(position);
        let (low, high) = match state {
            PositionState::Reserved => (false, false),
            PositionState::Sent => (true, false),
            PositionState::Skipped => (false, true),
            PositionState::Padded => (true, true),
        };
        self.low[word] = if low { self.low[word] | bit } else { self.low[word] & !bit };
        self.high[word] = if high { self.high[word] | bit } else { self.high[word] & !bit };
    }

    /// Returns the output index of a position within the window that is not skipped.
    pub(super) fn output_of(&self, position: u64) -> u64 {
        self.next_output - (self.newest - position + 1 - self.skipped_from(position))
    }

    /// Returns the position of an output index, if the window still has it.
    pub(super) fn position_of(&self, output: u64) -> Option<u64> {
        let mut remaining = self.next_output.checked_sub(output).filter(|back| (1..=WINDOW).contains(back))?;
        let mut position = self.newest;
        while self.contains(position) {
            let (word, _) = word_and_bit(position);
            let bit = position & 63;
            let below = if bit == 63 { u64::MAX } else { (1 << (bit + 1)) - 1 };
            let mut numbered = !(self.high[word] & !self.low[word]) & below;
            let count = u64::from(numbered.count_ones());
            if count >= remaining {
                while remaining > 1 {
                    numbered &= !(1 << (63 - numbered.leading_zeros()));
                    remaining -= 1;
                }
                let found = position - bit + u64::from(63 - numbered.leading_zeros());
                return self.contains(found).then_some(found);
            }

            remaining -= count;
            position = (position - bit).checked_sub(1)?;
        }

        None
    }

    fn skipped_from(&self, position: u64) -> u64 {
        let mut at = position;
        let mut count = 0;
        while at <= self.newest {
            let (word, _) = word_and_bit(at);
            let bit = at & 63;
            let span = (64 - bit).min(self.newest - at + 1);
            let mask = if span == 64 { u64::MAX } else { ((1 << span) - 1) << bit };
            count += u64::from((self.high[word] & !self.low[word] & mask).count_ones());
            at += span;
        }

        count
    }
}

fn word_and_bit(position: u64) -> (usize, u64) {
    ((position >> 6) as usize % WORDS, 1 << (position & 63))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipped_positions_leave_no_gap_in_output_numbers() {
        let mut window = SequenceWindow::new(10);
        let first = window.newest() + 1;
        let mut expected = Vec::new();
        for offset in 0..3000 {
            window.advance_to(first + offset);
            if offset % 3 == 1 {
                window.skip_newest();
            } else {
                window.set(first + offset, PositionState::Sent);
                expected.push(first + offset);
            }
        }

        assert_eq!(window.next_output(), 10 + expected.len() as u64);
        for (count, position) in expected.iter().enumerate() {
            let output = 10 + count as u64;
            if window.contains(*position) {
                assert_eq!(window.output_of(*position), output);
                assert_eq!(window.position_of(output), Some(*position));
            } else {
                assert_eq!(window.position_of(output), None);
            }
        }

        assert!(window.is_valid());
    }

    #[test]
    fn output_numbers_outside_the_window_have_no_position() {
        let mut window = SequenceWindow::new(10);
        assert_eq!(window.position_of(9), None);
        window.advance_to(window.newest() + 4);
        assert_eq!(window.position_of(9), None);
        assert_eq!(window.position_of(10), Some(WINDOW + 1));
        assert_eq!(window.position_of(14), None);

        window.skip_ahead(100);
        window.advance_to(window.newest() + 1);
        assert_eq!(window.position_of(50), None, "skipped");
        assert_eq!(window.position_of(114), Some(window.newest()));
    }
}
