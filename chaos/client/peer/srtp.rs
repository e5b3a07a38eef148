//! SRTP and SRTCP with AEAD_AES_128_GCM (RFC 7714), in place. rtc-srtp allocates several times for each packet. Replays are
//! accepted: the receiver of a stream drops duplicates.

use aws_lc_rs::cipher::{AES_128, EncryptingKey, UnboundCipherKey};
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use starling_media::packet::rtp::{self, RtpHeader};
use starling_media::packet::sequence;

/// Lengths of a key and of a salt (RFC 7714 §12).
const KEY_BYTES: usize = 16;
const SALT_BYTES: usize = 12;
/// Length of the keying material: two keys, then two salts, the client's first (RFC 5764 §4.2).
pub(super) const MATERIAL_BYTES: usize = 2 * (KEY_BYTES + SALT_BYTES);
/// First labels of the session keys (RFC 3711 §4.3.2); that of the salt is two higher.
const RTP_LABEL: u8 = 0;
const RTCP_LABEL: u8 = 3;
/// Length of the RTCP header, which is not encrypted.
const RTCP_HEADER_BYTES: usize = 8;
/// The E bit in front of the SRTCP index.
const ENCRYPTED: u32 = 1 << 31;
/// SSRCs of each direction; packets of further ones are dropped.
const STREAMS_MAX: usize = 4_096;

struct SessionKey {
    key: LessSafeKey,
    salt: [u8; SALT_BYTES],
}

impl SessionKey {
    /// Derives key and salt (RFC 3711 §4.3.1). Each fits into one block of the key stream.
    fn derive(master_key: &[u8], master_salt: &[u8], label: u8) -> Option<Self> {
        let master = UnboundCipherKey::new(&AES_128, master_key).and_then(EncryptingKey::ecb).ok()?;
        let block = |label: u8| {
            let mut block = [0; 16];
            block[..SALT_BYTES].copy_from_slice(master_salt);
            block[7] ^= label;
            master.encrypt(&mut block).ok().map(|_| block)
        };
        let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &block(label)?).ok()?);
        Some(Self { key, salt: *block(label + 2)?.first_chunk()? })
    }

    fn nonce(&self, ssrc: u32, index: u64) -> Nonce {
        let mut nonce = self.salt;
        let mask = (u128::from(ssrc) << 48 | u128::from(index)).to_be_bytes();
        nonce.iter_mut().zip(&mask[4..]).for_each(|(byte, bits)| *byte ^= bits);
        Nonce::assume_unique_for_key(nonce)
    }
}

/// Highest packet index of each SSRC, sorted by SSRC.
#[derive(Default)]
struct Indices(Vec<(u32, u64)>);

impl Indices {
    /// Calls `apply` with the index of a packet, and stores the index if that succeeds.
    fn with<T>(&mut self, header: &RtpHeader, apply: impl FnOnce(u64) -> Option<T>) -> Option<T> {
        match self.0.binary_search_by_key(&header.ssrc, |(ssrc, _)| *ssrc) {
            Ok(at) => {
                let highest = &mut self.0[at].1;
                let index = sequence::unwrap(*highest, header.sequence);
                apply(index).inspect(|_| *highest = index.max(*highest))
            }
            Err(_) if self.0.len() >= STREAMS_MAX => None,
            Err(at) => {
                let index = header.sequence.into();
                apply(index).inspect(|_| self.0.insert(at, (header.ssrc, index)))
            }
        }
    }
}

/// Keys and indices of a DTLS client.
pub(super) struct Srtp {
    own_rtp: SessionKey,
    own_rtcp: SessionKey,
    server_rtp: SessionKey,
    server_rtcp: SessionKey,
    sent: Indices,
    received: Indices,
    rtcp_index: u32,
}

impl Srtp {
    pub(super) fn new(material: &[u8; MATERIAL_BYTES]) -> Option<Self> {
        let (keys, salts) = material.split_at(2 * KEY_BYTES);
        let ((own_key, server_key), (own_salt, server_salt)) = (keys.split_at(KEY_BYTES), salts.split_at(SALT_BYTES));
        Some(Self {
            own_rtp: SessionKey::derive(own_key, own_salt, RTP_LABEL)?,
            own_rtcp: SessionKey::derive(own_key, own_salt, RTCP_LABEL)?,
            server_rtp: SessionKey::derive(server_key, server_salt, RTP_LABEL)?,
            server_rtcp: SessionKey::derive(server_key, server_salt, RTCP_LABEL)?,
            sent: Indices::default(),
            received: Indices::default(),
            rtcp_index: 0,
        })
    }

    /// Appends the encrypted packet to `out`.
    pub(super) fn encrypt_rtp(&mut self, packet: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let (header, start, key) = (rtp::parse(packet).ok()?, out.len(), &self.own_rtp);
        out.extend_from_slice(packet);
        let (clear, payload) = out[start..].split_at_mut(header.length);
        let tag = self.sent.with(&header, |index| {
            key.key.seal_in_place_separate_tag(key.nonce(header.ssrc, index), Aad::from(&*clear), payload).ok()
        })?;
        out.extend_from_slice(tag.as_ref());
        Some(())
    }

    /// Returns the header, and the length of the packet without its tag.
    pub(super) fn decrypt_rtp(&mut self, datagram: &mut [u8]) -> Option<(RtpHeader, usize)> {
        let (header, key) = (rtp::parse(datagram).ok()?, &self.server_rtp);
        let (clear, sealed) = datagram.split_at_mut(header.length);
        self.received.with(&header, |index| {
            let payload = key.key.open_in_place(key.nonce(header.ssrc, index), Aad::from(&*clear), sealed).ok()?;
            Some((header, header.length + payload.len()))
        })
    }

    /// Appends the encrypted compound packet to `out`.
    pub(super) fn encrypt_rtcp(&mut self, packet: &[u8], out: &mut Vec<u8>) -> Option<()> {
        self.rtcp_index = Some(self.rtcp_index + 1).filter(|index| *index < ENCRYPTED)?;
        let (trailer, start) = ((ENCRYPTED | self.rtcp_index).to_be_bytes(), out.len());
        let (nonce, aad) = rtcp_input(&self.own_rtcp, packet, trailer)?;
        out.extend_from_slice(packet);
        let tag =
            self.own_rtcp.key.seal_in_place_separate_tag(nonce, aad, &mut out[start + RTCP_HEADER_BYTES..]).ok()?;
        out.extend_from_slice(tag.as_ref());
        out.extend_from_slice(&trailer);
        Some(())
    }

    /// Returns the length of the packet without tag and index.
    pub(super) fn decrypt_rtcp(&self, datagram: &mut [u8]) -> Option<usize> {
        let (packet, trailer) = datagram.split_last_chunk_mut()?;
        let (nonce, aad) = rtcp_input(&self.server_rtcp, packet, *trailer)?;
        let payload = self.server_rtcp.key.open_in_place(nonce, aad, &mut packet[RTCP_HEADER_BYTES..]).ok()?;
        Some(RTCP_HEADER_BYTES + payload.len())
    }
}

/// Nonce and additional data of an SRTCP packet (RFC 7714 §9).
fn rtcp_input(key: &SessionKey, packet: &[u8], trailer: [u8; 4]) -> Option<(Nonce, Aad<[u8; 12]>)> {
    let header: &[u8; RTCP_HEADER_BYTES] = packet.first_chunk()?;
    let mut aad = [0; 12];
    aad[..RTCP_HEADER_BYTES].copy_from_slice(header);
    aad[RTCP_HEADER_BYTES..].copy_from_slice(&trailer);
    let (ssrc, index) = (u32::from_be_bytes(*header.last_chunk()?), u32::from_be_bytes(trailer) & !ENCRYPTED);
    Some((key.nonce(ssrc, index.into()), Aad::from(aad)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rtc_srtp::context::Context;
    use rtc_srtp::protection_profile::ProtectionProfile;

    #[test]
    fn rtc_srtp_exchanges_packets_with_it_across_a_rollover() {
        let material: [u8; MATERIAL_BYTES] = std::array::from_fn(|at| at as u8);
        let crypto = rtc_crypto::default_provider().unwrap();
        let context =
            |key, salt| Context::new(key, salt, ProtectionProfile::AeadAes128Gcm, None, None, crypto.crypto());
        let mut reader = context(&material[..16], &material[32..44]).unwrap();
        let mut writer = context(&material[16..32], &material[44..]).unwrap();
        let mut srtp = Srtp::new(&material).unwrap();
        for [high, low] in [65_534_u16, 65_535, 0, 1].map(u16::to_be_bytes) {
            let (packet, mut sent) = ([0x80, 96, high, low, 0, 0, 0, 0, 0, 0, 0, 7, 1, 2, 3], Vec::new());
            srtp.encrypt_rtp(&packet, &mut sent).unwrap();
            assert_eq!(reader.decrypt_rtp(&sent).unwrap()[..], packet);
            let mut received = writer.encrypt_rtp(&packet).unwrap();
            let (_, length) = srtp.decrypt_rtp(&mut received).unwrap();
            assert_eq!(received[..length], packet);
            assert!(srtp.decrypt_rtp(&mut sent).is_none(), "the client's own key is not the server's");
        }
        let (packet, mut sent) = ([0x81, 206, 0, 2, 0, 0, 0, 1, 0, 0, 0, 7], Vec::new());
        srtp.encrypt_rtcp(&packet, &mut sent).unwrap();
        assert_eq!(reader.decrypt_rtcp(&sent).unwrap()[..], packet);
        let mut received = writer.encrypt_rtcp(&packet).unwrap();
        let length = srtp.decrypt_rtcp(&mut received).unwrap();
        assert_eq!(received[..length], packet);
        assert!((0..32).all(|length| srtp.decrypt_rtcp(&mut sent[..length]).is_none()));
    }
}
