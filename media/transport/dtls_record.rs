//! DTLS 1.2 record layer after the handshake, for TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256 (RFC 6347 §4.1, RFC 5288).
//! Its keys are derived from the session's secrets alone, so that a session can continue in another process.

use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::{hmac, rand};

use super::replay_window::ReplayWindow;
use crate::reservation::Reservation;

/// Length of the record header: type, version, epoch, sequence number, length.
pub(super) const HEADER: usize = 13;
/// Length of the nonce part that each record carries.
const EXPLICIT_NONCE: usize = 8;
const TAG: usize = 16;
const VERSION: [u8; 2] = [254, 253];
/// Record numbers have 48 bits.
pub(super) const SEQUENCE_LIMIT: u64 = 1 << 48;
/// Content types (RFC 5246 §6.2.1).
pub(super) const ALERT: u8 = 21;
pub(super) const HANDSHAKE: u8 = 22;
pub(super) const APPLICATION_DATA: u8 = 23;
/// `close_notify` at level warning.
pub(super) const CLOSE_NOTIFY: [u8; 2] = [1, 0];

/// Secrets from which all keys of a session are derived.
#[derive(Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Secrets {
    pub(super) master: Vec<u8>,
    pub(super) client_random: [u8; 32],
    pub(super) server_random: [u8; 32],
    /// Whether this side is the DTLS client.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_client: bool,
}

impl std::fmt::Debug for Secrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Secrets(..)")
    }
}

impl Secrets {
    /// Derives keying material for a label, without context (RFC 5705).
    pub(super) fn export_keying_material(&self, label: &str, length: usize) -> Vec<u8> {
        self.pseudo_random(label, &self.client_random, &self.server_random, length)
    }

    /// P_SHA256 (RFC 5246 §5).
    fn pseudo_random(&self, label: &str, first: &[u8], second: &[u8], length: usize) -> Vec<u8> {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &self.master);
        let seed = [label.as_bytes(), first, second].concat();
        let mut step = hmac::sign(&key, &seed);
        let mut out = Vec::with_capacity(length + 32);
        while out.len() < length {
            let block = [step.as_ref(), &seed].concat();
            out.extend_from_slice(hmac::sign(&key, &block).as_ref());
            step = hmac::sign(&key, step.as_ref());
        }

        out.truncate(length);
        out
    }
}

/// A parsed record whose content is still encrypted.
#[derive(Clone, Copy, Debug)]
pub(super) struct RawRecord<'a> {
    pub(super) content_type: u8,
    pub(super) epoch: u16,
    sequence: u64,
    header: &'a [u8],
    pub(super) fragment: &'a [u8],
}

/// Iterates over the records of a datagram; stops at a truncated one.
pub(super) fn records(mut datagram: &[u8]) -> impl Iterator<Item = RawRecord<'_>> {
    std::iter::from_fn(move || {
        let (header, rest) = datagram.split_at_checked(HEADER)?;
        let length = usize::from(u16::from_be_bytes([header[11], header[12]]));
        let (fragment, rest) = rest.split_at_checked(length)?;
        datagram = rest;

        let number = u64::from_be_bytes(*header[3..11].first_chunk()?);
        Some(RawRecord {
            content_type: header[0],
            epoch: (number >> 48) as u16,
            sequence: number & (SEQUENCE_LIMIT - 1),
            header,
            fragment,
        })
    })
}

struct Direction {
    key: LessSafeKey,
    implicit: [u8; 4],
}

impl Direction {
    fn new(key: &[u8], implicit: &[u8]) -> Self {
        let key = UnboundKey::new(&AES_128_GCM, key).expect("the key block gives 16 bytes");
        Self { key: LessSafeKey::new(key), implicit: *implicit.first_chunk().expect("the key block gives 4 bytes") }
    }

    fn nonce(&self, explicit: [u8; EXPLICIT_NONCE]) -> Nonce {
        let mut nonce = [0; 12];
        nonce[..4].copy_from_slice(&self.implicit);
        nonce[4..].copy_from_slice(&explicit);
        Nonce::assume_unique_for_key(nonce)
    }
}

/// Additional authenticated data: epoch and sequence number, type, version, plaintext length (RFC 5246 §6.2.3.3).
fn additional_data(header: &[u8], length: usize) -> [u8; HEADER] {
    let mut data = [0; HEADER];
    data[..8].copy_from_slice(&header[3..11]);
    data[8..11].copy_from_slice(&header[..3]);
    data[11..].copy_from_slice(&(length as u16).to_be_bytes());
    data
}

/// Record layer of the server.
pub(super) struct RecordLayer {
    inbound: Direction,
    outbound: Direction,
    /// Number of the next record to send.
    pub(super) next_sequence: u64,
    /// Record numbers that are left while a standby has a checkpoint.
    pub(super) reserved: Reservation,
    /// Replay window of received records.
    pub(super) window: ReplayWindow,
}

impl std::fmt::Debug for RecordLayer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RecordLayer").field("next_sequence", &self.next_sequence).finish_non_exhaustive()
    }
}

impl RecordLayer {
    /// Derives the server's keys (RFC 5246 §6.3).
    pub(super) fn new(secrets: &Secrets, next_sequence: u64, window: ReplayWindow) -> Self {
        let block = secrets.pseudo_random("key expansion", &secrets.server_random, &secrets.client_random, 40);
        let client = Direction::new(&block[..16], &block[32..36]);
        let server = Direction::new(&block[16..32], &block[36..]);
        let (inbound, outbound) = if secrets.is_client { (server, client) } else { (client, server) };
        Self { inbound, outbound, next_sequence, reserved: Reservation::default(), window }
    }

    /// Encrypts one record. `None` if no record number is left or the payload is too long. SCTP repeats what was not
    /// sent.
    pub(super) fn encrypt(&mut self, content_type: u8, payload: &[u8]) -> Option<Vec<u8>> {
        if self.next_sequence >= SEQUENCE_LIMIT || !self.reserved.allows(self.next_sequence) || payload.len() > 1 << 14
        {
            return None;
        }
        self.next_sequence += 1;
        self.seal(self.next_sequence - 1, content_type, payload)
    }

    /// A `close_notify` with the last record number, which the client accepts whatever it has received before.
    pub(super) fn close_alert(&self) -> Option<Vec<u8>> {
        self.seal(SEQUENCE_LIMIT - 1, ALERT, &CLOSE_NOTIFY)
    }

    fn seal(&self, sequence: u64, content_type: u8, payload: &[u8]) -> Option<Vec<u8>> {
        // A random explicit nonce keeps the nonce unique even if a record number were used twice.
        let mut explicit = [0; EXPLICIT_NONCE];
        rand::fill(&mut explicit).ok()?;
        let mut record = Vec::with_capacity(HEADER + EXPLICIT_NONCE + payload.len() + TAG);
        record.push(content_type);
        record.extend_from_slice(&VERSION);
        record.extend_from_slice(&(1 << 48 | sequence).to_be_bytes());

        let data = additional_data(&[&record[..], &[0, 0]].concat(), payload.len());
        record.extend_from_slice(&((EXPLICIT_NONCE + payload.len() + TAG) as u16).to_be_bytes());
        record.extend_from_slice(&explicit);
        record.extend_from_slice(payload);

        let ciphertext = &mut record[HEADER + EXPLICIT_NONCE..];
        let nonce = self.outbound.nonce(explicit);
        let tag = self.outbound.key.seal_in_place_separate_tag(nonce, Aad::from(data), ciphertext).ok()?;
        record.extend_from_slice(tag.as_ref());
        Some(record)
    }

    /// Decrypts one record of epoch 1. `None` if it is a replay or not authentic.
    pub(super) fn decrypt(&mut self, record: &RawRecord<'_>) -> Option<Vec<u8>> {
        if record.epoch != 1 || !self.window.is_fresh(record.sequence) {
            return None;
        }

        let (explicit, ciphertext) = record.fragment.split_first_chunk::<EXPLICIT_NONCE>()?;
        let plain = ciphertext.len().checked_sub(TAG)?;
        let mut bytes = ciphertext.to_vec();
        let data = additional_data(record.header, plain);
        self.inbound.key.open_in_place(self.inbound.nonce(*explicit), Aad::from(data), &mut bytes).ok()?;
        self.window.accept(record.sequence);
        bytes.truncate(plain);

        Some(bytes)
    }
}
