//! The entry of a PIN.

use crate::routing::checks::PIN_DIGITS_MAX;
use std::time::{Duration, Instant};

const ATTEMPTS_MAX: u8 = 3;
/// Time for the prompt and the first key.
const FIRST_KEY_WAIT: Duration = Duration::from_secs(20);
/// A pause of this length ends the PIN like `#`.
const NEXT_KEY_WAIT: Duration = Duration::from_secs(8);

pub(super) struct PinEntry {
    digits: String,
    attempts: u8,
    /// `None` while a PIN is being checked.
    deadline: Option<Instant>,
}

impl PinEntry {
    pub(super) fn new(now: Instant) -> Self {
        Self { digits: String::new(), attempts: 1, deadline: Some(now + FIRST_KEY_WAIT) }
    }

    /// `*` starts over.
    pub(super) fn press(&mut self, key: char, now: Instant) {
        let Some(deadline) = self.deadline.as_mut().filter(|deadline| **deadline > now) else { return };
        match key {
            '*' => self.digits.clear(),
            _ if key == '#' || self.digits.len() > PIN_DIGITS_MAX => {}
            _ => self.digits.push(key),
        }
        *deadline = if key == '#' { now } else { now + NEXT_KEY_WAIT };
    }

    /// The PIN once it is complete; empty if the caller has pressed nothing.
    pub(super) fn poll(&mut self, now: Instant) -> Option<String> {
        self.deadline.take_if(|deadline| *deadline <= now).map(|_| std::mem::take(&mut self.digits))
    }

    /// Returns whether the caller has another attempt.
    pub(super) fn retry(&mut self, now: Instant) -> bool {
        *self = Self { attempts: self.attempts + 1, ..Self::new(now) };
        self.attempts <= ATTEMPTS_MAX
    }

    pub(super) fn is_untouched(&self) -> bool {
        self.digits.is_empty() && self.deadline.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlong_entry_is_one_wrong_pin() {
        let now = starling_runtime::clock::now();
        let mut entry = PinEntry::new(now);
        for _ in 0..3 * PIN_DIGITS_MAX {
            entry.press('1', now);
            assert_eq!(entry.poll(now), None);
        }
        entry.press('#', now);
        assert_eq!(entry.poll(now), Some("1".repeat(PIN_DIGITS_MAX + 1)));
    }
}
