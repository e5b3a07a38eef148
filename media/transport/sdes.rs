//! SRTP whose keys are in the session description (RFC 4568), as telephones use it: `AES_CM_128_HMAC_SHA1_80`.

use super::srtp::{Keys, RtpEncryptor, Srtp, SrtpProfile};
use crate::packet::EncryptRtp;
use crate::packet::rtp::FIXED_HEADER_LENGTH;

/// SRTP in both directions.
#[derive(Debug)]
pub struct SdesSrtp {
    srtp: Srtp,
    encryptor: RtpEncryptor,
}

impl SdesSrtp {
    /// From the master key and salt of each side.
    #[must_use]
    pub fn new(local: &[u8; 30], remote: &[u8; 30]) -> Self {
        let keys =
            |both: &[u8; 30]| Keys::new(SrtpProfile::Aes128CmSha1_80, &std::array::from_fn(|at| both[at]), &both[16..]);
        let srtp = Srtp::new((keys(remote), keys(local)));
        Self { encryptor: srtp.encryptor(), srtp }
    }

    /// Encrypts a packet that has only the fixed header.
    pub fn encrypt(&self, packet: &mut Vec<u8>, index: u64) {
        packet.resize(packet.len() + self.encryptor.overhead(), 0);
        self.encryptor.encrypt(packet, FIXED_HEADER_LENGTH, index);
    }

    /// Decrypts a packet in place, and returns its length without the tag.
    pub fn decrypt(&mut self, packet: &mut [u8], header_length: usize) -> Option<usize> {
        self.srtp.decrypt_rtp(packet, header_length).ok()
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
