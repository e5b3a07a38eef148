//! Encrypts this node's datagrams, each with the next counter.

use super::GossipKey;
use super::header::{HEADER_BYTES, Header, Kind, OVERHEAD_BYTES, SenderId};
use crate::key::ClusterKeys;
use crate::limits::DATAGRAM_BYTES_MAX;
use crate::member::MemberId;
use aws_lc_rs::aead::{Aad, LessSafeKey, Tag};

/// Reasons why a payload cannot be encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncryptError {
    /// Larger than a UDP datagram allows.
    #[error("a payload of {bytes} bytes exceeds the limit of {limit}")]
    TooLarge {
        /// Size found, bytes.
        bytes: usize,
        /// Largest allowed size, bytes.
        limit: usize,
    },
    /// The counter has reached its end: this process can encrypt no more datagrams.
    #[error("the datagram counter of this process is exhausted")]
    Exhausted,
    /// The operating system returned no random bytes for the first counter.
    #[error("no random bytes for the first counter")]
    NoRandomness,
}

/// Encrypts the datagrams of this process. Use one per process, because two would repeat nonces.
pub struct Encryptor {
    key: LessSafeKey,
    key_id: u8,
    sender: SenderId,
    next_counter: u64,
}

impl std::fmt::Debug for Encryptor {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("Encryptor")
            .field("sender", &self.sender)
            .field("next_counter", &self.next_counter)
            .finish()
    }
}

impl Encryptor {
    /// Encrypts with the primary key. The first counter is random, so that nonces differ even if a boot id repeats
    /// (without a data directory, after the clock was set back).
    ///
    /// # Errors
    /// [`EncryptError::NoRandomness`].
    pub fn new(keys: &ClusterKeys, cluster_name: &str, me: &MemberId) -> Result<Self, EncryptError> {
        let mut random = [0; 4];
        aws_lc_rs::rand::fill(&mut random).map_err(|_| EncryptError::NoRandomness)?;
        // The random bits fill the upper half without its top bit: so two starts are at least 2^32 datagrams apart, and
        // the end of the counter 2^63.
        let first = u64::from(u32::from_be_bytes(random) >> 1) << 32;
        Ok(Self::starting_at(keys, cluster_name, me, first))
    }

    /// Encrypts with the primary key, starting at the given counter; for simulations.
    #[must_use]
    pub fn starting_at(keys: &ClusterKeys, cluster_name: &str, me: &MemberId, first_counter: u64) -> Self {
        let gossip = GossipKey::new(&keys.primary, cluster_name);
        let sender = SenderId::of(me);
        Self { key: gossip.for_sender(sender), key_id: gossip.id, sender, next_counter: first_counter }
    }

    /// The name of this process in datagrams.
    #[must_use]
    pub fn sender(&self) -> SenderId {
        self.sender
    }

    /// Replaces the content of `datagram` by the encrypted datagram, so that its memory is reused.
    ///
    /// # Errors
    /// [`EncryptError`] when the payload is too large or the counter is exhausted; `datagram` is then empty.
    pub fn encrypt(&mut self, kind: Kind, payload: &[u8], datagram: &mut Vec<u8>) -> Result<(), EncryptError> {
        datagram.clear();
        let limit = DATAGRAM_BYTES_MAX - OVERHEAD_BYTES;
        if payload.len() > limit {
            return Err(EncryptError::TooLarge { bytes: payload.len(), limit });
        }

        let header = Header { kind, key_id: self.key_id, sender: self.sender, counter: self.next_counter };
        self.next_counter = self.next_counter.checked_add(1).ok_or(EncryptError::Exhausted)?;
        let plain = header.to_bytes();
        datagram.extend_from_slice(&plain);
        datagram.extend_from_slice(payload);

        let tag = self.encrypt_in_place(&header, plain, &mut datagram[HEADER_BYTES..]);
        datagram.extend_from_slice(tag.as_ref());
        Ok(())
    }

    fn encrypt_in_place(&self, header: &Header, plain: [u8; HEADER_BYTES], payload: &mut [u8]) -> Tag {
        let tag = self.key.seal_in_place_separate_tag(header.nonce(), Aad::from(plain), payload);
        tag.expect("ChaCha20-Poly1305 encrypts up to 256 GiB")
    }
}
