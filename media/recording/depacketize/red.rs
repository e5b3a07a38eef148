//! Redundant audio (RFC 2198): a packet contains copies of earlier blocks and then its own block.

use crate::rtp::PayloadError;

/// Most redundant blocks in one payload; libwebrtc sends at most 10.
const BLOCKS_MAX: usize = 32;

pub(super) struct Block<'a> {
    /// Offset of the block's timestamp before the packet's, in ticks.
    pub(super) age: u16,
    pub(super) payload: &'a [u8],
}

/// The blocks of a payload, the oldest first.
pub(super) fn blocks(payload: &[u8]) -> Result<impl Iterator<Item = Block<'_>>, PayloadError> {
    let mut headers = payload;
    let mut sizes = Vec::new();
    loop {
        let (&first, rest) = headers.split_first().ok_or(PayloadError::Truncated)?;
        if first & 0x80 == 0 {
            headers = rest;
            break;
        }
        if sizes.len() == BLOCKS_MAX {
            return Err(PayloadError::Malformed("more than 32 redundant audio blocks"));
        }

        let (bytes, rest) = rest.split_first_chunk::<3>().ok_or(PayloadError::Truncated)?;
        let both = u32::from_be_bytes([0, bytes[0], bytes[1], bytes[2]]);
        sizes.push(((both >> 10) as u16, (both & 0x3ff) as usize));
        headers = rest;
    }

    let mut data = headers;
    let redundant = sizes.iter().map(|&(_, size)| size).sum();
    let own = data.get(redundant..).ok_or(PayloadError::Truncated)?;

    let older = sizes.into_iter().map(move |(age, size)| {
        let (payload, rest) = data.split_at(size);
        data = rest;
        Block { age, payload }
    });
    Ok(older.chain([Block { age: 0, payload: own }]))
}
