//! The end of each payload. Servers rewrite headers and payload descriptors, and add or remove redundancy, but keep the end.

/// Last bytes of a stamp.
const MARK: [u8; 3] = *b"lod";

/// Origin and time of a packet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Stamp {
    /// Seat of the publisher.
    pub(crate) seat: u32,
    /// Number among the packets of the layer.
    pub(crate) number: u32,
    /// Low bits of the time of sending.
    pub(crate) sent_us: u32,
    pub(crate) layer: u8,
}

impl Stamp {
    pub(crate) const BYTES: usize = 16;

    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        [self.seat, self.number, self.sent_us].iter().for_each(|word| out.extend_from_slice(&word.to_be_bytes()));
        out.push(self.layer);
        out.extend_from_slice(&MARK);
    }

    /// `None` for padding, and for the payloads of other programs.
    pub(crate) fn read(payload: &[u8]) -> Option<Self> {
        let bytes: &[u8; 13] = payload.strip_suffix(&MARK)?.last_chunk()?;
        let word = |at: usize| u32::from_be_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]]);
        Some(Self { seat: word(0), number: word(4), sent_us: word(8), layer: bytes[12] })
    }

    /// Time on the way; 0 if the sender's clock is ahead.
    pub(crate) fn delay_us(&self, arrival_us: i64) -> u32 {
        (arrival_us as u32).wrapping_sub(self.sent_us).cast_signed().max(0).cast_unsigned()
    }
}
