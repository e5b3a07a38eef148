//! Reserved packet numbers: they keep a host and its standby from encrypting two packets with the same number.
//!
//! The standby stores a checkpoint of each connection, and continues from it if the host dies. A checkpoint's numbers
//! start behind a reserved range, and the host stops sending before it reaches the start of any checkpoint that a node
//! may still use. This holds under any clock skew, delay or network partition.

/// Reserved range of one counter; by default it has no end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Reservation {
    /// Start of the earliest checkpoint that may still be in use.
    end: Option<u64>,
    /// Start of the latest checkpoint.
    #[serde(rename = "promised")]
    latest: u64,
}

impl Reservation {
    /// Records a checkpoint that starts at `start` and is about to be sent. Earlier checkpoints may still be in use.
    pub fn reserve_until(&mut self, start: u64) {
        self.end.get_or_insert(start);
        self.latest = start;
    }

    /// Extends the range to the latest checkpoint, once it has replaced all earlier ones.
    pub fn extend(&mut self) {
        self.end = self.end.map(|_| self.latest);
    }

    /// Removes the limit, once no checkpoint is in use.
    pub fn clear(&mut self) {
        *self = Self::default();
    }

    /// Whether the host may use `index`.
    #[inline]
    #[must_use]
    pub fn allows(&self, index: u64) -> bool {
        self.end.is_none_or(|end| index < end)
    }

    /// Whether fewer than `left` numbers remain after `next`.
    #[must_use]
    pub fn is_low(&self, next: u64, left: u64) -> bool {
        !self.allows(next.saturating_add(left))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_ends_at_the_earliest_checkpoint_in_use() {
        let mut reservation = Reservation::default();
        assert!(reservation.allows(u64::MAX) && !reservation.is_low(u64::MAX, 1));
        reservation.reserve_until(100);
        assert!(reservation.allows(99) && !reservation.allows(100));

        reservation.reserve_until(200);
        assert!(!reservation.allows(100), "the standby may still have the first checkpoint");
        assert!(reservation.is_low(60, 50) && !reservation.is_low(40, 50));

        reservation.extend();
        assert!(reservation.allows(199) && !reservation.allows(200));
        reservation.clear();
        assert!(reservation.allows(200));

        reservation.extend();
        assert!(reservation.allows(200), "a late acknowledgement sets no limit");
    }
}
