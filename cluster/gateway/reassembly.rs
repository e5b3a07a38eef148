//! Reassembles a large message from its parts. One message at a time, since a sender completes one before it starts the
//! next.

use crate::limits;
use bytes::{Bytes, BytesMut};

/// Bytes that encoding adds to the largest body.
pub(crate) const FRAMING_BYTES: usize = 64;

/// A partly received message. Its buffer grows with the received bytes, not with the announced size.
#[derive(Debug, Default)]
pub(crate) struct Reassembly {
    bytes: BytesMut,
    total: usize,
}

/// Reasons why a part does not fit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PartError {
    /// The announced size exceeds the limit.
    #[error("message of {total} bytes exceeds the limit of {limit}")]
    TooLarge { total: usize, limit: usize },
    /// The part does not continue the received ones.
    #[error("part at offset {offset} of {total} bytes after {expected} of {announced} bytes")]
    Misplaced { offset: usize, total: usize, expected: usize, announced: usize },
}

impl Reassembly {
    /// Adds the next part. Returns the complete message with the last one.
    pub(crate) fn push(&mut self, offset: usize, total: usize, part: &[u8]) -> Result<Option<Bytes>, PartError> {
        let limit = limits::BODY_BYTES_MAX + FRAMING_BYTES;
        if total > limit {
            self.clear();
            return Err(PartError::TooLarge { total, limit });
        }

        if offset == 0 {
            self.clear();
            self.total = total;
        }

        let expected = self.bytes.len();
        let announced = self.total;
        if offset != expected || total != announced || part.is_empty() || offset + part.len() > total {
            self.clear();
            return Err(PartError::Misplaced { offset, total, expected, announced });
        }

        self.bytes.extend_from_slice(part);
        Ok((self.bytes.len() == total).then(|| std::mem::take(self).bytes.freeze()))
    }

    fn clear(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_in_order_make_the_whole_message() {
        let mut reassembly = Reassembly::default();
        assert_eq!(reassembly.push(0, 5, b"ab"), Ok(None));
        assert_eq!(reassembly.push(2, 5, b"cde"), Ok(Some(Bytes::from_static(b"abcde"))));
        assert_eq!(reassembly.push(0, 1, b"x"), Ok(Some(Bytes::from_static(b"x"))));
    }

    #[test]
    fn a_misplaced_part_discards_the_message() {
        let misplaced =
            |offset, total, expected, announced| Err(PartError::Misplaced { offset, total, expected, announced });
        let mut reassembly = Reassembly::default();
        assert_eq!(reassembly.push(2, 5, b"c"), misplaced(2, 5, 0, 0));
        assert_eq!(reassembly.push(0, 5, b"ab"), Ok(None));
        assert_eq!(reassembly.push(3, 5, b"d"), misplaced(3, 5, 2, 5));
        assert_eq!(reassembly.push(2, 5, b"cde"), misplaced(2, 5, 0, 0));
        assert_eq!(reassembly.push(0, 2, b"abc"), misplaced(0, 2, 0, 2));
    }

    #[test]
    fn the_announced_size_allocates_nothing_and_is_limited() {
        let mut reassembly = Reassembly::default();
        let limit = limits::BODY_BYTES_MAX + FRAMING_BYTES;
        assert_eq!(reassembly.push(0, limit + 1, b"a"), Err(PartError::TooLarge { total: limit + 1, limit }));
        assert_eq!(reassembly.push(0, limit, b"a"), Ok(None));
        assert!(reassembly.bytes.capacity() < 1_024);
    }
}
