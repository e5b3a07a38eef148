//! SRTP and SRTCP: key derivation, encryption in place, and the receive state of each source (RFC 3711, RFC 7714, RFC
//! 5764 §4.2).
//!
//! rtc-srtp is not used, because its packet indices cannot be exported, and because it stores state for packets before
//! they are authenticated.

use super::error::SrtpError;
use super::limits;
use super::replay_window::ReplayWindow;
use super::srtp_cipher::{Cipher, Purpose};
use crate::packet::EncryptRtp;
use crate::prefetch::{prefetch, prefetch_slice};
use crate::reservation::Reservation;

/// Length of the unencrypted RTCP header.
const RTCP_HEADER: usize = 8;
/// Length of the shortest RTP header.
const RTP_HEADER: usize = 12;
/// Length of the E bit and index at the end of an SRTCP packet.
const RTCP_TRAILER: usize = 4;
/// The E bit: the payload is encrypted.
const ENCRYPTED: u32 = 1 << 31;
/// Packet indices have 48 bits (RFC 3711 §3.3.1).
pub(super) const INDEX_LIMIT: u64 = 1 << 48;

/// SRTP protection profiles (RFC 5764 §4.1.2, RFC 7714 §14.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum SrtpProfile {
    /// `SRTP_AEAD_AES_128_GCM`.
    AeadAes128Gcm,
    /// `SRTP_AES128_CM_HMAC_SHA1_80`.
    Aes128CmSha1_80,
}

impl SrtpProfile {
    /// Length of the master salt in bytes.
    const fn salt_length(self) -> usize {
        match self {
            Self::AeadAes128Gcm => 12,
            Self::Aes128CmSha1_80 => 14,
        }
    }

    /// Length of the keying material in bytes: two keys and two salts.
    pub(super) const fn keying_material_length(self) -> usize {
        2 * (16 + self.salt_length())
    }
}

/// Master key and salt of one direction.
pub(super) struct Keys {
    profile: SrtpProfile,
    key: [u8; 16],
    salt: Vec<u8>,
}

impl std::fmt::Debug for Keys {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Keys").field("profile", &self.profile).finish_non_exhaustive()
    }
}

impl Keys {
    pub(super) fn new(profile: SrtpProfile, key: &[u8; 16], salt: &[u8]) -> Self {
        Self { profile, key: *key, salt: salt.to_vec() }
    }

    fn cipher(&self, purpose: Purpose) -> Cipher {
        Cipher::derive(self.profile, &self.key, &self.salt, purpose)
    }

    /// Splits exporter output into the client's and the server's keys (RFC 5764 §4.2).
    pub(super) fn from_keying_material(profile: SrtpProfile, material: &[u8]) -> Option<(Self, Self)> {
        if material.len() != profile.keying_material_length() {
            return None;
        }
        let (client_key, rest) = material.split_first_chunk::<16>()?;
        let (server_key, rest) = rest.split_first_chunk::<16>()?;
        let (client_salt, server_salt) = rest.split_at(profile.salt_length());
        Some((Self::new(profile, client_key, client_salt), Self::new(profile, server_key, server_salt)))
    }
}

/// Encryptor of outgoing RTP. It holds its session keys itself: in a large room, each pointer to follow is a cache miss
/// for each packet.
#[derive(Debug)]
pub struct RtpEncryptor {
    pub(super) cipher: Cipher,
}

impl EncryptRtp for RtpEncryptor {
    fn overhead(&self) -> usize {
        self.cipher.tag_length()
    }

    fn encrypt(&self, packet: &mut [u8], header_length: usize, index: u64) {
        let ssrc = ssrc_at(packet, 8).expect("the caller passes a complete RTP header");
        let plain = packet.len().checked_sub(self.cipher.tag_length()).expect("the caller leaves room for the tag");
        let (message, tag) = packet.split_at_mut(plain);
        let (header, payload) = message.split_at_mut(header_length);
        self.cipher.encrypt_rtp(header, payload, tag, ssrc, index);
    }
}

/// Receive state of one authenticated source.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Source {
    /// Its SSRC.
    pub(super) ssrc: u32,
    /// Replay window of packet indices.
    pub(super) window: ReplayWindow,
    /// Value of [`Sources::decrypted`] at the source's last packet.
    #[serde(rename = "last")]
    last_packet: u64,
}

/// Receive state of all sources, sorted by SSRC. Only authenticated packets add sources, up to [`Srtp::max_sources`].
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Sources {
    pub(super) entries: Vec<Source>,
    /// Number of decrypted packets of all sources.
    #[serde(rename = "opened")]
    decrypted: u64,
}

impl Sources {
    pub(super) fn window(&self, ssrc: u32) -> Option<&ReplayWindow> {
        let at = self.entries.binary_search_by_key(&ssrc, |source| source.ssrc).ok()?;
        Some(&self.entries[at].window)
    }

    /// The source that was idle for longest.
    fn idle_source(&self) -> Option<usize> {
        self.entries.iter().enumerate().min_by_key(|(_, source)| source.last_packet).map(|(at, _)| at)
    }

    pub(super) fn accept(&mut self, ssrc: u32, index: u64, max: usize) {
        self.decrypted += 1;
        let last_packet = self.decrypted;
        match self.entries.binary_search_by_key(&ssrc, |source| source.ssrc) {
            Ok(at) => {
                self.entries[at].last_packet = last_packet;
                self.entries[at].window.accept(index);
            }
            Err(_) => {
                if self.entries.len() >= max {
                    let Some(at) = self.idle_source() else { return };
                    self.entries.remove(at);
                }
                let mut window = ReplayWindow::default();
                window.accept(index);
                let at = self.entries.partition_point(|source| source.ssrc < ssrc);
                self.entries.insert(at, Source { ssrc, window, last_packet });
            }
        }
    }

    /// Number of decrypted packets.
    pub(super) fn decrypted(&self) -> u64 {
        self.decrypted
    }

    /// Whether an imported table is sorted and within its limits.
    pub(super) fn is_valid(&self, limit: u64) -> bool {
        self.entries.len() <= limits::MAX_SOURCES
            && self.entries.is_sorted_by(|one, other| one.ssrc < other.ssrc)
            && self.decrypted < u64::MAX / 2
            && self.entries.iter().all(|source| source.window.highest().is_some_and(|index| index < limit))
    }
}

/// SRTP of one transport: keys of both directions and all receive state.
#[derive(Debug)]
pub(super) struct Srtp {
    pub(super) inbound_rtp: Cipher,
    inbound_rtcp: Cipher,
    outbound_rtcp: Cipher,
    outbound: Keys,
    pub(super) rtp_sources: Sources,
    pub(super) rtcp_sources: Sources,
    pub(super) max_sources: usize,
    /// Index of the next outgoing SRTCP packet; all SSRCs of the server share one counter.
    pub(super) next_rtcp_index: u32,
    /// Range of SRTCP indices that no checkpoint uses.
    pub(super) reserved: Reservation,
}

impl Srtp {
    /// Creates the server's side from the keys of client and server.
    pub(super) fn new((client, server): (Keys, Keys)) -> Self {
        Self {
            inbound_rtp: client.cipher(Purpose::Rtp),
            inbound_rtcp: client.cipher(Purpose::Rtcp),
            outbound_rtcp: server.cipher(Purpose::Rtcp),
            outbound: server,
            rtp_sources: Sources::default(),
            rtcp_sources: Sources::default(),
            max_sources: limits::MAX_SOURCES,
            next_rtcp_index: 1,
            reserved: Reservation::default(),
        }
    }

    pub(super) fn encryptor(&self) -> RtpEncryptor {
        RtpEncryptor { cipher: self.outbound.cipher(Purpose::Rtp) }
    }

    /// Decrypts an RTP packet in place and returns its length without the tag.
    pub(super) fn decrypt_rtp(&mut self, packet: &mut [u8], header_length: usize) -> Result<usize, SrtpError> {
        let length = packet.len();
        let plain = length.checked_sub(self.inbound_rtp.tag_length()).ok_or(SrtpError::TooShort(length))?;
        if header_length < RTP_HEADER || plain < header_length {
            return Err(SrtpError::TooShort(length));
        }

        let ssrc = ssrc_at(packet, 8).ok_or(SrtpError::TooShort(length))?;
        let sequence = u16::from_be_bytes([packet[2], packet[3]]);
        let window = self.rtp_sources.window(ssrc);
        let index = estimate_index(window.and_then(ReplayWindow::highest), sequence).ok_or(SrtpError::Replayed)?;
        if window.is_some_and(|window| !window.is_fresh(index)) {
            return Err(SrtpError::Replayed);
        }

        let (header, payload) = packet.split_at_mut(header_length);
        self.inbound_rtp.decrypt_rtp(header, payload, ssrc, index)?;
        self.rtp_sources.accept(ssrc, index, self.max_sources);
        Ok(plain)
    }

    /// Starts loading the keys and replay windows of incoming RTP or RTCP.
    pub(super) fn prefetch_inbound(&self, is_rtp: bool) {
        prefetch(if is_rtp { &self.inbound_rtp } else { &self.inbound_rtcp });
        prefetch_slice(if is_rtp { &self.rtp_sources.entries } else { &self.rtcp_sources.entries });
    }

    /// Decrypts an RTCP packet in place and returns its length without index and tag.
    pub(super) fn decrypt_rtcp(&mut self, packet: &mut [u8]) -> Result<usize, SrtpError> {
        let length = packet.len();
        let overhead = RTCP_TRAILER + self.inbound_rtcp.tag_length();
        let plain =
            length.checked_sub(overhead).filter(|plain| *plain >= RTCP_HEADER).ok_or(SrtpError::TooShort(length))?;
        let ssrc = ssrc_at(packet, 4).ok_or(SrtpError::TooShort(length))?;
        let trailer = self.inbound_rtcp.rtcp_trailer_offset(length);
        let word = ssrc_at(packet, trailer).ok_or(SrtpError::TooShort(length))?;
        if word & ENCRYPTED == 0 {
            return Err(SrtpError::NotEncrypted);
        }

        let index = u64::from(word & !ENCRYPTED);
        if self.rtcp_sources.window(ssrc).is_some_and(|window| !window.is_fresh(index)) {
            return Err(SrtpError::Replayed);
        }

        self.inbound_rtcp.decrypt_rtcp(packet, plain, ssrc, word)?;
        self.rtcp_sources.accept(ssrc, index, self.max_sources);
        Ok(plain)
    }

    /// Encrypts a compound RTCP packet with the next index.
    pub(super) fn encrypt_rtcp(&mut self, packet: &mut Vec<u8>) -> Result<(), SrtpError> {
        if packet.len() < RTCP_HEADER {
            return Err(SrtpError::TooShort(packet.len()));
        }

        let ssrc = ssrc_at(packet, 4).ok_or(SrtpError::TooShort(packet.len()))?;
        if self.next_rtcp_index >= ENCRYPTED || !self.reserved.allows(self.next_rtcp_index.into()) {
            return Err(SrtpError::IndexUsedUp);
        }

        let word = ENCRYPTED | self.next_rtcp_index;
        self.next_rtcp_index += 1;
        self.outbound_rtcp.encrypt_rtcp(packet, ssrc, word);
        Ok(())
    }
}

/// Reads a big-endian 32-bit number.
fn ssrc_at(packet: &[u8], offset: usize) -> Option<u32> {
    packet.get(offset..)?.first_chunk().map(|bytes| u32::from_be_bytes(*bytes))
}

/// Estimates the packet index from the highest one received (RFC 3711 appendix A). `None` if it would be negative.
fn estimate_index(highest: Option<u64>, sequence: u16) -> Option<u64> {
    let Some(highest) = highest else { return Some(u64::from(sequence)) };
    let rollover = highest >> 16;
    let last = i32::from(highest as u16);
    let distance = i32::from(sequence) - last;
    let rollover = match distance {
        i32::MIN..-0x8000 => rollover + 1,
        -0x8000..=0x8000 => rollover,
        _ => rollover.checked_sub(1)?,
    };
    let index = rollover << 16 | u64::from(sequence);

    (index < INDEX_LIMIT).then_some(index)
}

#[cfg(test)]
mod tests;
