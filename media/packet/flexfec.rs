//! FlexFEC repair packets as libwebrtc sends them: draft-ietf-payload-flexible-fec-scheme-03, with a flexible mask and one
//! protected stream. A repair packet is the XOR of the packets that it protects.

use super::rtp::FIXED_HEADER_LENGTH;

/// Bytes of the three parts of the mask. The first bit of a part is set if no further part follows.
const MASK_PARTS: [usize; 3] = [2, 4, 8];

/// The payload of a repair packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repair<'a> {
    /// SSRC of the protected packets.
    pub ssrc: u32,
    /// Sequence number of the lowest bit of `mask`.
    pub base: u16,
    /// Bit `n` is set if the packet `base + n` is protected.
    pub mask: u128,
    /// XOR of the first 8 bytes of the packets, with the length after the fixed header in place of the sequence number.
    head: [u8; 8],
    /// XOR of the bytes after the fixed headers.
    body: &'a [u8],
}

impl<'a> Repair<'a> {
    /// Returns `None` for a truncated payload, a retransmission (R), a fixed mask (F) and several protected streams.
    #[must_use]
    pub fn parse(payload: &'a [u8]) -> Option<Self> {
        let (&head, rest) = payload.split_first_chunk::<8>()?;
        let (&[streams, _, _, _, s0, s1, s2, s3, b0, b1], mut body) = rest.split_first_chunk()?;
        if head[0] & 0xc0 != 0 || streams != 1 {
            return None;
        }

        let mut mask = 0;
        let mut offset = 0;
        for length in MASK_PARTS {
            let (part, rest) = body.split_at_checked(length)?;
            body = rest;
            let mut bits = part.iter().flat_map(|byte| (0..8).rev().map(move |shift| byte >> shift & 1));
            let is_last = bits.next() == Some(1);

            for bit in bits {
                mask |= u128::from(bit) << offset;
                offset += 1;
            }

            if is_last {
                let ssrc = u32::from_be_bytes([s0, s1, s2, s3]);
                let base = u16::from_be_bytes([b0, b1]);
                return Some(Self { ssrc, base, mask, head, body });
            }
        }

        None
    }

    /// Sequence numbers of the protected packets.
    pub fn protected(&self) -> impl Iterator<Item = u16> {
        (0..128_u16).filter(|offset| self.mask >> offset & 1 == 1).map(|offset| self.base.wrapping_add(offset))
    }

    /// Restores the packet `lost` from all other protected packets, which `received` returns by their sequence numbers.
    pub fn restore<'b>(&self, lost: u16, received: impl Fn(u16) -> Option<&'b [u8]>) -> Option<Vec<u8>> {
        let mut head = self.head;
        let mut body = self.body.to_vec();
        for sequence in self.protected().filter(|sequence| *sequence != lost) {
            let (&[first, second, _, _, t0, t1, t2, t3, ..], rest) =
                received(sequence)?.split_first_chunk::<FIXED_HEADER_LENGTH>()?;
            let [l0, l1] = u16::try_from(rest.len()).ok()?.to_be_bytes();
            xor(&mut head, &[first, second, l0, l1, t0, t1, t2, t3]);
            xor(&mut body, rest);
        }

        let [first, second, l0, l1, timestamp @ ..] = head;
        let body = body.get(..usize::from(u16::from_be_bytes([l0, l1])))?;
        let start: &[u8] = &[0x80 | first & 0x3f, second];
        Some([start, &lost.to_be_bytes(), &timestamp, &self.ssrc.to_be_bytes(), body].concat())
    }
}

fn xor(sum: &mut [u8], bytes: &[u8]) {
    sum.iter_mut().zip(bytes).for_each(|(sum, byte)| *sum ^= byte);
}
