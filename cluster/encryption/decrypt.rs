//! Decrypts the datagrams of other nodes, each one once.

use super::GossipKey;
use super::header::{HEADER_BYTES, Header, HeaderError, Kind, OVERHEAD_BYTES, SenderId, TAG_BYTES};
use super::replay::{ReplayError, ReplayWindow};
use crate::key::ClusterKeys;
use crate::limits::{DATAGRAM_BYTES_MAX, SENDER_SILENCE_MAX, SENDERS_MAX, UNKNOWN_SENDERS_PER_SECOND_MAX};
use crate::member::MemberId;
use aws_lc_rs::aead::{Aad, LessSafeKey};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Reasons why a datagram was refused. None of them is answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum DecryptError {
    /// Shorter than an encrypted datagram without payload.
    #[error("datagram of {0} bytes is too short")]
    TooShort(usize),
    /// Longer than the limit.
    #[error("datagram of {0} bytes is too long")]
    TooLong(usize),
    /// Another version of the format.
    #[error("datagram of version {0}")]
    Version(u8),
    /// Neither a foca nor a chitchat datagram.
    #[error("datagram of unknown kind {0}")]
    Kind(u8),
    /// Encrypted under a key that this node does not have.
    #[error("datagram under unknown key {0}")]
    Key(u8),
    /// This process's own datagram came back.
    #[error("datagram was sent by this process")]
    Own,
    /// A datagram with this counter was accepted before.
    #[error("datagram of {0} was replayed")]
    Replayed(SenderId),
    /// Older than the replay window.
    #[error("datagram of {0} is too old")]
    TooOld(SenderId),
    /// Too many datagrams of unknown senders in this second.
    #[error("too many unknown senders")]
    Busy,
    /// Damaged, or not encrypted with the cluster key for a cluster of this name.
    #[error("datagram cannot be decrypted")]
    Forged,
}

impl DecryptError {
    /// Label of the error in metrics.
    #[must_use]
    pub fn label(&self) -> &'static str {
        match self {
            Self::TooShort(_) => "too_short",
            Self::TooLong(_) => "too_long",
            Self::Version(_) => "version",
            Self::Kind(_) => "kind",
            Self::Key(_) => "key",
            Self::Own => "own",
            Self::Replayed(_) => "replayed",
            Self::TooOld(_) => "too_old",
            Self::Busy => "busy",
            Self::Forged => "forged",
        }
    }
}

/// A decrypted datagram.
#[derive(Debug, PartialEq, Eq)]
pub struct Decrypted<'a> {
    /// The protocol of the payload.
    pub kind: Kind,
    /// The sender.
    pub sender: SenderId,
    /// The payload.
    pub payload: &'a [u8],
}

/// Counters since the start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DecryptorCounts {
    /// Decrypted datagrams.
    pub decrypted: u64,
    /// Refused datagrams, by [`DecryptError::label`].
    pub refused: BTreeMap<&'static str, u64>,
}

/// Decrypts datagrams, and remembers their counters to refuse replays.
pub struct Decryptor {
    keys: Vec<GossipKey>,
    this_process: Option<SenderId>,
    /// Only datagrams that were decrypted create entries.
    senders: BTreeMap<SenderId, Sender>,
    unknown_senders: UnknownSenders,
    plain: Vec<u8>,
    counts: DecryptorCounts,
}

/// A process of a node from which a datagram was accepted.
struct Sender {
    key: LessSafeKey,
    key_id: u8,
    window: ReplayWindow,
    last_received: Instant,
}

/// Limits the key derivations for unknown senders in each second.
#[derive(Default)]
struct UnknownSenders {
    since: Option<Instant>,
    tried: u32,
}

impl std::fmt::Debug for Decryptor {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Decryptor").field("senders", &self.senders.len()).field("counts", &self.counts).finish()
    }
}

impl Decryptor {
    /// Decrypts datagrams that were encrypted with one of the keys for the cluster of that name.
    #[must_use]
    pub fn new(keys: &ClusterKeys, cluster_name: &str) -> Self {
        Self {
            keys: keys.iter().map(|key| GossipKey::new(key, cluster_name)).collect(),
            this_process: None,
            senders: BTreeMap::new(),
            unknown_senders: UnknownSenders::default(),
            plain: Vec::new(),
            counts: DecryptorCounts::default(),
        }
    }

    /// Refuses datagrams of this process, in case the network returns them.
    #[must_use]
    pub fn refusing(mut self, me: &MemberId) -> Self {
        self.this_process = Some(SenderId::of(me));
        self
    }

    /// Decrypts a datagram and remembers its counter, so that a replay is refused.
    ///
    /// # Errors
    /// [`DecryptError`], which is also counted. The caller must not answer the datagram.
    pub fn decrypt(&mut self, datagram: &[u8], now: Instant) -> Result<Decrypted<'_>, DecryptError> {
        match self.decrypt_payload(datagram, now) {
            Ok(header) => {
                self.counts.decrypted += 1;
                Ok(Decrypted { kind: header.kind, sender: header.sender, payload: &self.plain })
            }
            Err(error) => {
                *self.counts.refused.entry(error.label()).or_default() += 1;
                Err(error)
            }
        }
    }

    /// The counters since the start.
    #[must_use]
    pub fn counts(&self) -> &DecryptorCounts {
        &self.counts
    }

    /// Number of remembered senders.
    #[must_use]
    pub fn senders(&self) -> usize {
        self.senders.len()
    }

    /// Checks a datagram and decrypts it into `plain`. Cryptography comes last, because the other checks cost less.
    fn decrypt_payload(&mut self, datagram: &[u8], now: Instant) -> Result<Header, DecryptError> {
        if datagram.len() > DATAGRAM_BYTES_MAX {
            return Err(DecryptError::TooLong(datagram.len()));
        }

        let too_short = || DecryptError::TooShort(datagram.len());
        let (plain, encrypted) = datagram.split_first_chunk::<HEADER_BYTES>().ok_or_else(too_short)?;
        let length = encrypted.len().checked_sub(TAG_BYTES).ok_or_else(too_short)?;
        debug_assert_eq!(length + OVERHEAD_BYTES, datagram.len());

        let header = Header::read(plain).map_err(|error| match error {
            HeaderError::Version(version) => DecryptError::Version(version),
            HeaderError::Kind(kind) => DecryptError::Kind(kind),
        })?;
        if self.this_process == Some(header.sender) {
            return Err(DecryptError::Own);
        }

        self.remove_if_silent(header.sender, now);
        self.check_header(&header)?;
        self.plain.resize(length, 0);

        let encrypted = Encrypted { header: &header, plain, bytes: encrypted };
        match self.senders.get(&header.sender) {
            Some(known) if known.key_id == header.key_id => {
                if !encrypted.decrypt(&known.key, &mut self.plain) {
                    return self.try_unknown_sender(&encrypted, now).map(|()| header);
                }
                if let Some(known) = self.senders.get_mut(&header.sender) {
                    known.window.accept(header.counter);
                    known.last_received = now;
                }
            }
            _ => self.try_unknown_sender(&encrypted, now)?,
        }

        Ok(header)
    }

    fn remove_if_silent(&mut self, id: SenderId, now: Instant) {
        let silent = |sender: &Sender| now.saturating_duration_since(sender.last_received) >= SENDER_SILENCE_MAX;
        if self.senders.get(&id).is_some_and(silent) {
            self.senders.remove(&id);
        }
    }

    /// Checks the key id and the counter, before any cryptography.
    fn check_header(&self, header: &Header) -> Result<(), DecryptError> {
        let sender = header.sender;
        if !self.keys.iter().any(|key| key.id == header.key_id) {
            return Err(DecryptError::Key(header.key_id));
        }
        let Some(known) = self.senders.get(&sender) else { return Ok(()) };
        known.window.check(header.counter).map_err(|seen| match seen {
            ReplayError::Replayed => DecryptError::Replayed(sender),
            ReplayError::TooOld => DecryptError::TooOld(sender),
        })
    }

    /// Derives the sender's key from each cluster key with the header's key id. If one of them decrypts the datagram,
    /// the sender is remembered.
    fn try_unknown_sender(&mut self, encrypted: &Encrypted<'_>, now: Instant) -> Result<(), DecryptError> {
        let header = encrypted.header;
        let known = self.senders.get(&header.sender);
        let only_one_key = self.keys.iter().filter(|key| key.id == header.key_id).count() == 1;
        if only_one_key && known.is_some_and(|known| known.key_id == header.key_id) {
            return Err(DecryptError::Forged);
        }

        for key in self.keys.iter().filter(|key| key.id == header.key_id) {
            if !self.unknown_senders.may_try(now) {
                return Err(DecryptError::Busy);
            }

            let derived = key.for_sender(header.sender);
            if !encrypted.decrypt(&derived, &mut self.plain) {
                continue;
            }

            let window = match known {
                Some(known) => {
                    let mut window = known.window.clone();
                    window.accept(header.counter);
                    window
                }
                None => ReplayWindow::starting_with(header.counter),
            };

            let sender = Sender { key: derived, key_id: header.key_id, window, last_received: now };
            self.remember(header.sender, sender);
            return Ok(());
        }

        Err(DecryptError::Forged)
    }

    fn remember(&mut self, id: SenderId, sender: Sender) {
        self.senders.insert(id, sender);
        if self.senders.len() <= SENDERS_MAX {
            return;
        }

        let longest_silent = self
            .senders
            .iter()
            .filter(|(other, _)| **other != id)
            .min_by_key(|(_, sender)| sender.last_received)
            .map(|(id, _)| *id);
        longest_silent.and_then(|id| self.senders.remove(&id));
    }
}

/// The parts of an encrypted datagram.
struct Encrypted<'a> {
    header: &'a Header,
    plain: &'a [u8; HEADER_BYTES],
    bytes: &'a [u8],
}

impl Encrypted<'_> {
    fn decrypt(&self, key: &LessSafeKey, out: &mut [u8]) -> bool {
        let (cipher, tag) = self.bytes.split_at(out.len());
        key.open_separate_gather(self.header.nonce(), Aad::from(*self.plain), cipher, tag, out).is_ok()
    }
}

impl UnknownSenders {
    fn may_try(&mut self, now: Instant) -> bool {
        let second_over = |since| now.saturating_duration_since(since) >= Duration::from_secs(1);
        if self.since.is_none_or(second_over) {
            *self = Self { since: Some(now), tried: 0 };
        }
        self.tried = self.tried.saturating_add(1);
        self.tried <= UNKNOWN_SENDERS_PER_SECOND_MAX
    }
}
