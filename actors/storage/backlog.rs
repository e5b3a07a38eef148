//! Objects that wait for their replication.

use std::collections::VecDeque;

/// Keys in a [`Backlog`]. A scan finds further ones.
const BACKLOG_MAX: usize = 1_000;

/// Keys of objects that are still to be sent.
#[derive(Debug, Default)]
pub(crate) struct Backlog {
    pub keys: VecDeque<String>,
    /// Keys were left out.
    pub has_overflowed: bool,
}

impl Backlog {
    pub(crate) fn may_contain(&self, key: &str) -> bool {
        self.has_overflowed || self.keys.iter().any(|waiting| waiting == key)
    }

    pub(crate) fn push(&mut self, key: String) {
        if self.keys.len() < BACKLOG_MAX { self.keys.push_back(key) } else { self.has_overflowed = true }
    }
}
