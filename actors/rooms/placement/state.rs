//! Callers that wait for a reply of the placement core.

use std::collections::BTreeMap;

/// Waiting callers by request number, in order of arrival.
#[derive(Debug)]
pub(crate) struct Callers<T> {
    waiting: BTreeMap<u64, T>,
    next: u64,
    max: usize,
}

impl<T> Callers<T> {
    /// An empty table for at most `max` callers.
    pub(crate) fn new(max: usize) -> Self {
        Self { waiting: BTreeMap::new(), next: 0, max }
    }

    /// Stores a caller and returns its request number.
    ///
    /// # Errors
    /// Returns the caller when `max` callers wait.
    pub(crate) fn add(&mut self, caller: T) -> Result<u64, T> {
        if self.waiting.len() >= self.max {
            return Err(caller);
        }
        self.next += 1;
        self.waiting.insert(self.next, caller);
        Ok(self.next)
    }

    /// Removes and returns the caller of a request.
    pub(crate) fn take(&mut self, number: u64) -> Option<T> {
        self.waiting.remove(&number)
    }

    /// Removes callers that no longer wait and returns their request numbers.
    pub(crate) fn take_closed(&mut self, is_closed: impl Fn(&T) -> bool) -> Vec<u64> {
        let closed: Vec<u64> =
            self.waiting.iter().filter(|(_, caller)| is_closed(caller)).map(|(number, _)| *number).collect();
        for number in &closed {
            self.waiting.remove(number);
        }
        closed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn callers_are_limited_and_each_is_taken_once() {
        let mut callers = Callers::new(2);
        let one = callers.add("one").unwrap();
        let two = callers.add("two").unwrap();
        assert_eq!(callers.add("three"), Err("three"));
        assert_eq!((callers.take(one), callers.take(one)), (Some("one"), None));
        let three = callers.add("three").unwrap();
        assert!(three > two, "request numbers are unique");
    }

    #[test]
    fn closed_callers_are_returned_once() {
        let mut callers = Callers::new(9);
        let one = callers.add(1).unwrap();
        callers.add(2).unwrap();
        assert_eq!(callers.take_closed(|caller| *caller == 1), [one]);
        assert!(callers.take_closed(|caller| *caller == 1).is_empty());
    }
}
