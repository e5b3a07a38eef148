//! Encryption of a backhaul's datagrams with AES-128-GCM.
//!
//! A datagram is the direction (1 byte), the index of the worker that has to read it (1), the backhaul (4), a counter (6), the
//! encrypted content, and the tag (16). The counter is the nonce, and its upper half selects the key.

use super::command::BackhaulId;
use crate::transport::replay_window::ReplayWindow;
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, Prk, Salt};

/// Largest datagram: what every IPv6 path carries (RFC 8200 §5).
pub(crate) const DATAGRAM_BYTES_MAX: usize = 1_232;
const HEADER_BYTES: usize = 12;
const TAG_BYTES: usize = 16;
/// Bytes of a datagram besides its content.
pub(crate) const OVERHEAD: usize = HEADER_BYTES + TAG_BYTES;
/// Largest content of a datagram.
pub(crate) const CONTENT_BYTES_MAX: usize = DATAGRAM_BYTES_MAX - OVERHEAD;
/// A key encrypts 2²⁴ datagrams, a sixteenth of the limit for their size (RFC 9001, appendix B.1).
const EPOCH_SHIFT: u32 = 24;
const COUNTER_END: u64 = 1 << 48;

/// The first byte of a datagram. RFC 9443 assigns no protocol to 4 to 15.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    ToReceiver = 8,
    ToSender = 9,
}

/// The part of the header by which a datagram finds its backhaul.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    pub(crate) direction: Direction,
    pub(crate) worker: u8,
    pub(crate) backhaul: BackhaulId,
}

impl Address {
    /// Returns `None` for a datagram of another protocol. Nothing is authenticated yet.
    pub(crate) fn parse(datagram: &[u8]) -> Option<Self> {
        if datagram.len() <= OVERHEAD {
            return None;
        }
        let [first, worker, backhaul @ ..] = *datagram.first_chunk::<6>()?;
        let direction = [Direction::ToReceiver, Direction::ToSender].into_iter().find(|one| *one as u8 == first)?;
        Some(Self { direction, worker, backhaul: BackhaulId(u32::from_be_bytes(backhaul)) })
    }
}

fn extract(secret: &[u8; 16]) -> Prk {
    Salt::new(HKDF_SHA256, b"starling trunk").extract(secret)
}

fn key_of(secret: &Prk, epoch: u64) -> LessSafeKey {
    let epoch = epoch.to_be_bytes();
    let info = [&epoch[..]];
    LessSafeKey::new(UnboundKey::from(secret.expand(&info, &AES_128_GCM).expect("HKDF yields 16 bytes")))
}

fn nonce(counter: u64) -> Nonce {
    let mut nonce = [0; 12];
    nonce[4..].copy_from_slice(&counter.to_be_bytes());
    Nonce::assume_unique_for_key(nonce)
}

/// Encrypts the datagrams of one direction.
#[derive(Debug)]
pub(crate) struct Sealer {
    secret: Prk,
    key: LessSafeKey,
    next: u64,
}

impl Sealer {
    pub(crate) fn new(secret: &[u8; 16]) -> Self {
        let secret = extract(secret);
        Self { key: key_of(&secret, 0), secret, next: 0 }
    }

    /// Returns the counter of the next datagram.
    pub(crate) fn counter(&self) -> u64 {
        self.next
    }

    /// Fills `datagram`, which is [`OVERHEAD`] longer than the parts of the content. Returns `false` if the counter is used up.
    pub(crate) fn seal(&mut self, to: Address, content: &[&[u8]], datagram: &mut [u8]) -> bool {
        let counter = self.next;
        if counter >= COUNTER_END {
            return false;
        }

        let (header, rest) = datagram.split_at_mut(HEADER_BYTES);
        header[..2].copy_from_slice(&[to.direction as u8, to.worker]);
        header[2..6].copy_from_slice(&to.backhaul.0.to_be_bytes());
        header[6..].copy_from_slice(&counter.to_be_bytes()[2..]);

        let mut length = 0;
        for part in content {
            rest[length..length + part.len()].copy_from_slice(part);
            length += part.len();
        }

        let (body, place) = rest.split_at_mut(length);
        let Ok(tag) = self.key.seal_in_place_separate_tag(nonce(counter), Aad::from(&*header), body) else {
            return false;
        };

        place.copy_from_slice(tag.as_ref());
        self.next += 1;
        if self.next >> EPOCH_SHIFT != counter >> EPOCH_SHIFT {
            self.key = key_of(&self.secret, self.next >> EPOCH_SHIFT);
        }
        true
    }
}

/// Decrypts the datagrams of one direction, each once.
#[derive(Debug)]
pub(crate) struct Opener {
    secret: Prk,
    /// Keys of `first_epoch` and the two after it. A forged counter therefore never causes a derivation.
    keys: [LessSafeKey; 3],
    first_epoch: u64,
    window: ReplayWindow,
}

impl Opener {
    pub(crate) fn new(secret: &[u8; 16]) -> Self {
        let secret = extract(secret);
        let keys = [0, 1, 2].map(|epoch| key_of(&secret, epoch));
        Self { secret, keys, first_epoch: 0, window: ReplayWindow::default() }
    }

    /// Returns the number of datagrams that the other end has sent, as far as this end knows.
    pub(crate) fn expected(&self) -> u64 {
        self.window.highest().map_or(0, |highest| highest + 1)
    }

    /// Returns the counter and the content of an authentic, new datagram.
    pub(crate) fn open<'a>(&mut self, datagram: &'a mut [u8]) -> Option<(u64, &'a [u8])> {
        let (header, body) = datagram.split_at_mut_checked(HEADER_BYTES)?;
        let counter = header[6..].iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte));
        let place = (counter >> EPOCH_SHIFT).checked_sub(self.first_epoch)?;
        let key = self.keys.get(place as usize)?;

        if !self.window.is_fresh(counter) {
            return None;
        }

        let content = key.open_in_place(nonce(counter), Aad::from(&*header), body).ok()?;
        self.window.accept(counter);
        if place == 2 {
            self.first_epoch += 1;
            self.keys.rotate_left(1);
            self.keys[2] = key_of(&self.secret, self.first_epoch + 2);
        }

        Some((counter, content))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TO: Address = Address { direction: Direction::ToReceiver, worker: 3, backhaul: BackhaulId(77) };

    fn sealed(sealer: &mut Sealer) -> Vec<u8> {
        let mut datagram = vec![0; OVERHEAD + 5];
        assert!(sealer.seal(TO, &[b"me", b"dia"], &mut datagram));
        datagram
    }

    #[test]
    fn datagram_opens_once_and_only_unchanged() {
        let datagram = sealed(&mut Sealer::new(&[1; 16]));
        let mut opener = Opener::new(&[1; 16]);
        assert_eq!(Address::parse(&datagram), Some(TO));

        for place in 0..datagram.len() {
            let mut changed = datagram.clone();
            changed[place] ^= 1;
            assert_eq!(opener.open(&mut changed), None, "byte {place}");
        }

        assert_eq!(Opener::new(&[2; 16]).open(&mut datagram.clone()), None);
        assert_eq!(opener.open(&mut datagram.clone()), Some((0, &b"media"[..])));
        assert_eq!(opener.open(&mut { datagram }), None);
    }

    #[test]
    fn keys_change_without_losing_reordered_datagrams() {
        let mut sealer = Sealer::new(&[1; 16]);
        let mut opener = Opener::new(&[1; 16]);
        for epoch in 1..6 {
            sealer.next = (epoch << EPOCH_SHIFT) - 1;
            let mut last = sealed(&mut sealer);
            let mut first = sealed(&mut sealer);
            let (header, body) = first.split_at(HEADER_BYTES);
            let former = key_of(&sealer.secret, epoch - 1);
            assert!(former.open_in_place(nonce(epoch << EPOCH_SHIFT), Aad::from(header), &mut body.to_vec()).is_err());
            assert!(opener.open(&mut first).is_some() && opener.open(&mut last).is_some(), "epoch {epoch}");
        }

        sealer.next = COUNTER_END;
        assert!(!sealer.seal(TO, &[], &mut [0; OVERHEAD]));
    }
}
