//! The two SRTP ciphers: derivation of session keys, and encryption of single packets with a given
//! index.

use aws_lc_rs::cipher::{AES_128, EncryptingKey, EncryptionContext, UnboundCipherKey};
use aws_lc_rs::constant_time;
use hmac::{KeyInit as _, Mac};
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};

use super::error::SrtpError;
use super::srtp::SrtpProfile;

const GCM_TAG: usize = 16;
const SHA1_TAG: usize = 10;
const SHORT_SHA1_TAG: u8 = 4;
const RTCP_HEADER: usize = 8;
const RTCP_TRAILER: usize = 4;

/// RustCrypto's HMAC: aws-lc-rs copies a context of over 1 kB for each tag, which takes longer than hashing an audio packet.
type HmacSha1 = hmac::Hmac<sha1::Sha1>;

/// Purpose of a session key; the value is its first label in RFC 3711 §4.3.2.
#[derive(Clone, Copy, Debug)]
pub(super) enum Purpose {
    Rtp = 0,
    Rtcp = 3,
}

/// Session keys for one direction and purpose.
pub(super) enum Cipher {
    /// AEAD_AES_128_GCM, by ring: its keys can be prefetched, while aws-lc-rs hides them behind a pointer.
    Gcm { key: LessSafeKey, salt: [u8; 12] },
    /// AES_CM_128_HMAC_SHA1_80, or its variant with a shorter tag.
    Cm { key: EncryptingKey, salt: [u8; 14], tag_length: u8, authentication: HmacSha1 },
}

impl std::fmt::Debug for Cipher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Gcm { .. } => "Gcm",
            Self::Cm { .. } => "Cm",
        })
    }
}

fn counter_mode(key: &[u8; 16]) -> EncryptingKey {
    UnboundCipherKey::new(&AES_128, key).and_then(EncryptingKey::ctr).expect("an AES-128 key has 16 bytes")
}

fn apply_counter_mode(key: &EncryptingKey, iv: [u8; 16], data: &mut [u8]) {
    if !data.is_empty() {
        let context = EncryptionContext::Iv128((&iv).into());
        key.less_safe_encrypt(data, context).expect("counter mode takes any length");
    }
}

/// Derives a session key with AES-CM and a key derivation rate of 0 (RFC 3711 §4.3.1). Shorter salts are padded (RFC
/// 7714 §11).
pub(super) fn derive_key(master: &EncryptingKey, salt: &[u8], label: u8, out: &mut [u8]) {
    let mut iv = [0; 16];
    iv[..salt.len()].copy_from_slice(salt);
    iv[7] ^= label;
    out.fill(0);
    apply_counter_mode(master, iv, out);
}

impl Cipher {
    pub(super) fn derive(profile: SrtpProfile, key: &[u8; 16], salt: &[u8], purpose: Purpose) -> Self {
        let master = counter_mode(key);
        let label = purpose as u8;
        let mut session = [0; 16];
        derive_key(&master, salt, label, &mut session);

        match profile {
            SrtpProfile::AeadAes128Gcm => {
                let mut session_salt = [0; 12];
                derive_key(&master, salt, label + 2, &mut session_salt);
                let key = UnboundKey::new(&AES_128_GCM, &session).expect("an AES-128 key has 16 bytes");
                Self::Gcm { key: LessSafeKey::new(key), salt: session_salt }
            }
            SrtpProfile::Aes128CmSha1_80 => {
                let mut session_salt = [0; 14];
                let mut authentication = [0; 20];
                derive_key(&master, salt, label + 1, &mut authentication);
                derive_key(&master, salt, label + 2, &mut session_salt);
                let authentication = HmacSha1::new_from_slice(&authentication).expect("HMAC takes keys of any length");
                Self::Cm { key: counter_mode(&session), salt: session_salt, tag_length: SHA1_TAG as u8, authentication }
            }
        }
    }

    /// Turns a cipher for RTP into AES_CM_128_HMAC_SHA1_32. RTCP keeps its tag in that suite (RFC 4568 §6.2.2).
    pub(super) const fn shorten_tag(&mut self) {
        if let Self::Cm { tag_length, .. } = self {
            *tag_length = SHORT_SHA1_TAG;
        }
    }

    /// Length of the authentication tag in bytes.
    pub(super) const fn tag_length(&self) -> usize {
        match self {
            Self::Gcm { .. } => GCM_TAG,
            Self::Cm { tag_length, .. } => *tag_length as usize,
        }
    }

    /// Encrypts an RTP payload and writes its tag.
    pub(super) fn encrypt_rtp(&self, header: &[u8], payload: &mut [u8], tag: &mut [u8], ssrc: u32, index: u64) {
        match self {
            Self::Gcm { key, salt } => {
                let sealed = key
                    .seal_in_place_separate_tag(gcm_nonce(salt, ssrc, index), Aad::from(header), payload)
                    .expect("a packet is shorter than the AEAD's limit");
                tag.copy_from_slice(sealed.as_ref());
            }
            Self::Cm { key, salt, authentication, .. } => {
                apply_counter_mode(key, cm_iv(salt, ssrc, index), payload);
                let rollover = ((index >> 16) as u32).to_be_bytes();
                tag.copy_from_slice(&sha1_tag(authentication, &[header, payload, &rollover])[..tag.len()]);
            }
        }
    }

    /// Decrypts an RTP payload that ends with its tag.
    pub(super) fn decrypt_rtp(&self, header: &[u8], sealed: &mut [u8], ssrc: u32, index: u64) -> Result<(), SrtpError> {
        match self {
            Self::Gcm { key, salt } => {
                key.open_in_place(gcm_nonce(salt, ssrc, index), Aad::from(header), sealed)
                    .map_err(|_| SrtpError::Unauthenticated)?;
            }
            Self::Cm { key, salt, authentication, .. } => {
                let at = sealed.len().checked_sub(self.tag_length()).ok_or(SrtpError::TooShort(sealed.len()))?;
                let (payload, tag) = sealed.split_at_mut(at);
                let rollover = ((index >> 16) as u32).to_be_bytes();
                check(&sha1_tag(authentication, &[header, payload, &rollover])[..tag.len()], tag)?;
                apply_counter_mode(key, cm_iv(salt, ssrc, index), payload);
            }
        }

        Ok(())
    }

    /// Offset of the E bit and index in an SRTCP packet of `length` bytes: at the end for GCM, before the tag for
    /// AES-CM.
    pub(super) const fn rtcp_trailer_offset(&self, length: usize) -> usize {
        match self {
            Self::Gcm { .. } => length - RTCP_TRAILER,
            Self::Cm { .. } => length - RTCP_TRAILER - SHA1_TAG,
        }
    }

    /// Encrypts an RTCP packet; `word` is the E bit and the index.
    pub(super) fn encrypt_rtcp(&self, packet: &mut Vec<u8>, ssrc: u32, word: u32) {
        let trailer = word.to_be_bytes();
        let index = u64::from(word & 0x7fff_ffff);
        let payload = RTCP_HEADER..packet.len();
        match self {
            Self::Gcm { key, salt } => {
                let aad = rtcp_aad(packet, trailer);
                let tag = key
                    .seal_in_place_separate_tag(gcm_nonce(salt, ssrc, index), Aad::from(aad), &mut packet[payload])
                    .expect("a packet is shorter than the AEAD's limit");
                packet.extend_from_slice(tag.as_ref());
                packet.extend_from_slice(&trailer);
            }
            Self::Cm { key, salt, authentication, .. } => {
                apply_counter_mode(key, cm_iv(salt, ssrc, index), &mut packet[payload]);
                packet.extend_from_slice(&trailer);
                let tag = sha1_tag(authentication, &[packet]);
                packet.extend_from_slice(&tag);
            }
        }
    }

    /// Decrypts an SRTCP packet; its first `plain` bytes are the RTCP packet.
    pub(super) fn decrypt_rtcp(&self, packet: &mut [u8], plain: usize, ssrc: u32, word: u32) -> Result<(), SrtpError> {
        let index = u64::from(word & 0x7fff_ffff);
        match self {
            Self::Gcm { key, salt } => {
                let aad = rtcp_aad(packet, word.to_be_bytes());
                let sealed = &mut packet[RTCP_HEADER..plain + GCM_TAG];
                key.open_in_place(gcm_nonce(salt, ssrc, index), Aad::from(aad), sealed)
                    .map_err(|_| SrtpError::Unauthenticated)?;
            }
            Self::Cm { key, salt, authentication, .. } => {
                let (message, tag) = packet.split_at_mut(plain + RTCP_TRAILER);
                check(&sha1_tag(authentication, &[message]), tag)?;
                apply_counter_mode(key, cm_iv(salt, ssrc, index), &mut message[RTCP_HEADER..plain]);
            }
        }

        Ok(())
    }
}

/// Additional authenticated data: the unencrypted header, then E bit and index (RFC 7714 §9.2).
fn rtcp_aad(packet: &[u8], trailer: [u8; 4]) -> [u8; RTCP_HEADER + RTCP_TRAILER] {
    let mut aad = [0; RTCP_HEADER + RTCP_TRAILER];
    aad[..RTCP_HEADER].copy_from_slice(&packet[..RTCP_HEADER]);
    aad[RTCP_HEADER..].copy_from_slice(&trailer);
    aad
}

/// Nonce: SSRC and 48-bit index, XORed with the salt (RFC 7714 §8.1, §9.1). SRTCP indices have 31 bits.
fn gcm_nonce(salt: &[u8; 12], ssrc: u32, index: u64) -> Nonce {
    let mut nonce = *salt;
    mask(&mut nonce[2..6], &ssrc.to_be_bytes());
    mask(&mut nonce[6..], &index.to_be_bytes()[2..]);
    Nonce::assume_unique_for_key(nonce)
}

/// Initialisation vector: salt · 2¹⁶ ⊕ SSRC · 2⁶⁴ ⊕ index · 2¹⁶ (RFC 3711 §4.1.1).
fn cm_iv(salt: &[u8; 14], ssrc: u32, index: u64) -> [u8; 16] {
    let mut iv = [0; 16];
    iv[..14].copy_from_slice(salt);
    mask(&mut iv[4..8], &ssrc.to_be_bytes());
    mask(&mut iv[8..14], &index.to_be_bytes()[2..]);
    iv
}

fn mask(target: &mut [u8], bits: &[u8]) {
    target.iter_mut().zip(bits).for_each(|(byte, bit)| *byte ^= bit);
}

fn sha1_tag(key: &HmacSha1, parts: &[&[u8]]) -> [u8; SHA1_TAG] {
    let mut context = key.clone();
    parts.iter().for_each(|part| context.update(part));
    let tag = context.finalize().into_bytes();
    *tag.first_chunk().expect("HMAC-SHA1 gives 20 bytes")
}

fn check(expected: &[u8], found: &[u8]) -> Result<(), SrtpError> {
    constant_time::verify_slices_are_equal(expected, found).map_err(|_| SrtpError::Unauthenticated)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes(digits: &str) -> Vec<u8> {
        hex::decode(digits).unwrap()
    }

    #[test]
    fn session_keys_match_the_vectors_of_rfc_3711_b3() {
        let key = bytes("E1F97A0D3E018BE0D64FA32C06DE4139");
        let master = counter_mode(key.as_slice().try_into().unwrap());
        let salt = bytes("0EC675AD498AFEEBB6960B3AABE6");
        let derive = |label, length| {
            let mut out = vec![0; length];
            derive_key(&master, &salt, label, &mut out);
            out
        };
        assert_eq!(derive(0, 16), bytes("C61E7A93744F39EE10734AFE3FF7A087"));
        assert_eq!(derive(2, 14), bytes("30CBBC08863D8C85D49DB34A9AE1"));

        let authentication = bytes(
            "CEBE321F6FF7716B6FD4AB49AF256A156D38BAA48F0A0ACF3C34E2359E6CDBCEE049646C43D9327AD175578EF72270986371C10C9A369AC2F94A8C5FBCDDDC256D6E919A48B610EF17C2041E474035766B68642C59BBFC2F34DB60DBDFB2DC68",
        );
        assert_eq!(derive(1, 94), authentication[..94]);
    }

    #[test]
    fn the_counter_keystream_matches_the_vector_of_rfc_3711_b2() {
        let key = bytes("2B7E151628AED2A6ABF7158809CF4F3C");
        let salt: [u8; 14] = bytes("F0F1F2F3F4F5F6F7F8F9FAFBFCFD").try_into().unwrap();
        let mut stream = [0; 32];
        apply_counter_mode(&counter_mode(key.as_slice().try_into().unwrap()), cm_iv(&salt, 0, 0), &mut stream);
        assert_eq!(stream.to_vec(), bytes("E03EAD0935C95E80E166B16DD92B4EB4D23513162B02D0F72A43A2FE4A5F97AB"));
    }
}
