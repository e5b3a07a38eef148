//! Parser of redundant audio (RFC 2198).

use super::PayloadInfo;
use super::cursor::{Cursor, PayloadError};
use super::opus::AUDIO;
use std::ops::Range;

/// Blocks of one payload; libwebrtc writes at most 10, LiveKit's clients 2 or 3.
pub const BLOCKS_MAX: usize = 32;

/// One block of a redundant payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Block<'a> {
    /// Payload type of the block.
    pub payload_type: u8,
    /// Age of the block relative to the packet's timestamp, in clock units; 0 for the primary block.
    pub timestamp_offset: u16,
    /// Content of the block.
    pub payload: &'a [u8],
}

/// Iterator over the blocks, oldest first. The last one is the primary block.
#[derive(Clone, Debug)]
pub struct Blocks<'a> {
    headers: &'a [u8],
    data: &'a [u8],
}

impl<'a> Iterator for Blocks<'a> {
    type Item = Block<'a>;

    fn next(&mut self) -> Option<Block<'a>> {
        let first = *self.headers.first()?;
        let payload_type = first & 0x7f;
        if first & 0x80 == 0 {
            self.headers = &[];
            return Some(Block { payload_type, timestamp_offset: 0, payload: self.data });
        }

        let (&[_, a, b, c], headers) = self.headers.split_first_chunk::<4>()?;
        let (payload, data) = self.data.split_at_checked(block_length(b, c))?;
        self.headers = headers;
        self.data = data;
        Some(Block { payload_type, timestamp_offset: u16::from_be_bytes([a, b]) >> 2, payload })
    }
}

const fn block_length(b: u8, c: u8) -> usize {
    ((b as usize & 3) << 8) | c as usize
}

/// Checks the block headers and returns the blocks.
pub fn blocks(payload: &[u8]) -> Result<Blocks<'_>, PayloadError> {
    let mut cursor = Cursor::new(payload);
    let mut redundant = 0;
    for _ in 0..BLOCKS_MAX {
        if cursor.byte()? & 0x80 == 0 {
            let (headers, data) = payload.split_at(cursor.position());
            if redundant > data.len() {
                return Err(PayloadError::Truncated { length: payload.len(), needed: cursor.position() + redundant });
            }
            return Ok(Blocks { headers, data });
        }
        let &[_, b, c] = cursor.take(3)? else { return Err(PayloadError::Malformed("a short red block header")) };
        redundant += block_length(b, c);
    }

    Err(PayloadError::Malformed("more than 32 red blocks"))
}

/// Returns the primary block, which is sent to subscribers without RED.
pub fn primary(payload: &[u8]) -> Result<&[u8], PayloadError> {
    blocks(payload)?.last().map(|block| block.payload).ok_or(PayloadError::Malformed("no primary red block"))
}

/// A block that repeats an earlier packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Redundant {
    /// Number of packets between the repeated one and the packet with the block. Senders repeat consecutive packets
    /// (libwebrtc, LiveKit).
    pub distance: u64,
    /// Age of the block relative to the packet's timestamp, in clock units.
    pub timestamp_offset: u16,
    /// Position of the content in the payload.
    pub range: Range<usize>,
}

/// Iterates over the redundant blocks of a valid payload, oldest first. Empty blocks are skipped.
pub fn redundant(payload: &[u8]) -> impl Iterator<Item = Redundant> {
    let blocks = blocks(payload).ok();
    let mut start = blocks.as_ref().map_or(0, |blocks| payload.len() - blocks.data.len());
    let mut distance = blocks.clone().map_or(0, |blocks| blocks.count() as u64);
    blocks.into_iter().flatten().filter_map(move |block| {
        let range = start..start + block.payload.len();
        start = range.end;
        distance = distance.saturating_sub(1);
        let timestamp_offset = block.timestamp_offset;
        (distance > 0 && !range.is_empty()).then_some(Redundant { distance, timestamp_offset, range })
    })
}

/// Checks a redundant payload.
pub fn info(payload: &[u8]) -> Result<PayloadInfo, PayloadError> {
    blocks(payload).map(|_| AUDIO)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payload_is_split_into_blocks_with_the_primary_last() {
        let payload = [0x80 | 111, 0x0f, 0x00, 2, 111, 1, 2, 3, 4, 5];
        let all: Vec<_> = blocks(&payload).unwrap().collect();
        assert_eq!(all[0], Block { payload_type: 111, timestamp_offset: 960, payload: &[1, 2] });
        assert_eq!(all[1], Block { payload_type: 111, timestamp_offset: 0, payload: &[3, 4, 5] });
        assert_eq!(primary(&payload), Ok(&[3, 4, 5][..]));
    }

    #[test]
    fn redundant_blocks_name_their_packet() {
        let payload = [0x80 | 111, 0x1e, 0x00, 2, 0x80 | 111, 0x0f, 0x00, 0, 111, 1, 2, 3, 4, 5];
        let all: Vec<_> = redundant(&payload).collect();
        assert_eq!(all, [Redundant { distance: 2, timestamp_offset: 1920, range: 9..11 }], "one block is empty");
        assert_eq!(redundant(&[111, 9, 9]).count(), 0);
    }

    #[test]
    fn single_primary_block_has_a_one_byte_header() {
        assert_eq!(primary(&[111, 9, 9]), Ok(&[9, 9][..]));
    }

    #[test]
    fn blocks_beyond_the_payload_or_the_limit_are_refused() {
        assert!(blocks(&[0x80 | 111, 0, 0, 9, 111, 1]).is_err());
        assert!(blocks(&[0x80 | 111, 0]).is_err());
        assert!(blocks(&[]).is_err());
        assert_eq!(blocks(&[0x80; 400]).err(), Some(PayloadError::Malformed("more than 32 red blocks")));
    }
}
