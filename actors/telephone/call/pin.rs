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
            '#' => {}
            _ => self.digits.push(key),
        }
        *deadline = if key == '#' || self.digits.len() > PIN_DIGITS_MAX { now } else { now + NEXT_KEY_WAIT };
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
