//! Positions of reliable messages, and cursors between them. Both mean the same at every host and in every part of a room.

use serde::{Deserialize, Serialize};

/// Origins in one cursor. A log has no more messages than this.
const ORIGINS_MAX: usize = super::document::RELIABLE_CACHE_MESSAGES;

/// The place of a message among those that one host has accepted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "(u64, u64)", into = "(u64, u64)")]
pub struct Position {
    /// Random for each start of a room or subroom at a host.
    pub origin: u64,
    /// Counts the origin's messages, from 1.
    pub number: u64,
}

impl From<(u64, u64)> for Position {
    fn from((origin, number): (u64, u64)) -> Self {
        Self { origin, number }
    }
}

impl From<Position> for (u64, u64) {
    fn from(position: Position) -> Self {
        (position.origin, position.number)
    }
}

/// A version vector: the last position of each origin, sorted by origin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Cursor(Vec<Position>);

impl Cursor {
    /// Whether the message at this position lies before the cursor.
    pub(crate) fn has_passed(&self, position: Position) -> bool {
        self.find(position).is_ok_and(|index| position.number <= self.0[index].number)
    }

    /// Moves the cursor past a position, but never back.
    pub(crate) fn pass(&mut self, position: Position) {
        match self.find(position) {
            Ok(index) => self.0[index].number = self.0[index].number.max(position.number),
            Err(index) if self.0.len() < ORIGINS_MAX => self.0.insert(index, position),
            Err(_) => {}
        }
    }

    /// Moves the cursor past everything that another one has passed.
    pub(crate) fn advance_to(&mut self, other: &Self) {
        other.0.iter().for_each(|position| self.pass(*position));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn bytes(&self) -> usize {
        size_of_val(self.0.as_slice())
    }

    fn find(&self, position: Position) -> Result<usize, usize> {
        self.0.binary_search_by_key(&position.origin, |known| known.origin)
    }
}

impl FromIterator<Position> for Cursor {
    fn from_iter<I: IntoIterator<Item = Position>>(positions: I) -> Self {
        let mut cursor = Self::default();
        positions.into_iter().for_each(|position| cursor.pass(position));
        cursor
    }
}
