//! SRTP whose keys are in the session description (RFC 4568), as telephones use it: `AES_CM_128_HMAC_SHA1_80` or `_32`.

use super::srtp::{Keys, RtpEncryptor, Srtp, SrtpProfile};
use crate::packet::EncryptRtp;
use crate::packet::rtp::FIXED_HEADER_LENGTH;

/// SRTP in both directions.
#[derive(Debug)]
pub struct SdesSrtp {
    srtp: Srtp,
    encryptor: RtpEncryptor,
    mki_bytes: usize,
}

impl SdesSrtp {
    /// From the master key and salt of each side.
    #[must_use]
    pub fn new(local: &[u8; 30], remote: &[u8; 30]) -> Self {
        let keys =
            |both: &[u8; 30]| Keys::new(SrtpProfile::Aes128CmSha1_80, &std::array::from_fn(|at| both[at]), &both[16..]);
        let srtp = Srtp::new((keys(remote), keys(local)));
        Self { encryptor: srtp.encryptor(), srtp, mki_bytes: 0 }
    }

    /// Uses tags of 32 bits in both directions.
    pub const fn shorten_tags(&mut self) {
        self.srtp.inbound_rtp.shorten_tag();
        self.encryptor.cipher.shorten_tag();
    }

    /// Expects a master key identifier of this length in received packets.
    pub const fn expect_mki(&mut self, bytes: usize) {
        self.mki_bytes = bytes;
    }

    /// Encrypts a packet that has only the fixed header.
    pub fn encrypt(&self, packet: &mut Vec<u8>, index: u64) {
        packet.resize(packet.len() + self.encryptor.overhead(), 0);
        self.encryptor.encrypt(packet, FIXED_HEADER_LENGTH, index);
    }

    /// Decrypts a packet in place, and returns its length without the tag.
    pub fn decrypt(&mut self, packet: &mut [u8], header_length: usize) -> Option<usize> {
        // The MKI stands before the tag, which does not cover it (RFC 3711 §3.1).
        let tag_at = packet.len().checked_sub(self.encryptor.overhead())?;
        packet.copy_within(tag_at.., tag_at.checked_sub(self.mki_bytes)?);
        let length = packet.len() - self.mki_bytes;
        self.srtp.decrypt_rtp(&mut packet[..length], header_length).ok()
    }

    /// The highest received index of a source. Packets do not carry its rollover counter.
    #[must_use]
    pub fn index_of(&self, ssrc: u32) -> Option<u64> {
        self.srtp.rtp_sources.window(ssrc)?.highest()
    }

    /// Continues after an index that another node has received.
    pub fn continue_after(&mut self, ssrc: u32, index: u64) {
        self.srtp.rtp_sources.accept(ssrc, index, self.srtp.max_sources);
    }
}
