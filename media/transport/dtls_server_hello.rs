//! Removes the extension `supported_groups` from rtc-dtls's ServerHello. Only clients may send it (RFC 8422 §5.2), and version 4 of
//! Pion's DTLS, which LiveKit's Go SDK uses, ends the handshake when a server does.
//!
//! Both sides hash and sign the messages of the handshake, so the extension has to leave rtc-dtls's transcript as well as the datagram.

use std::borrow::Cow;
use std::sync::Arc;

use rtc_crypto::{
    ActiveKeyExchange, AeadAlgorithm, AeadCipher, CryptoAlgorithm, CryptoError, HashAlgorithm, HmacAlgorithm,
    KeyExchangeAlgorithm, Mac, PublicKey, RTCCrypto, RTCCryptoProvider, RTCRandom, SignatureScheme,
};

use super::dtls_record::{HANDSHAKE, HEADER, records};

/// Types of messages (RFC 5246 §7.4).
const CLIENT_HELLO: u8 = 1;
const SERVER_HELLO: u8 = 2;
/// Header of a handshake message (RFC 6347 §4.2.2).
const MESSAGE_HEADER: usize = 12;
/// Positions of the message's length and the fragment's length in that header, three bytes each.
const LENGTHS: [usize; 2] = [1, 9];
/// Position of the session id's length, after the version and the random number.
const SESSION_ID: usize = MESSAGE_HEADER + 34;
/// Bytes of the cipher suite and the compression method.
const ALGORITHMS: usize = 3;
const SUPPORTED_GROUPS: [u8; 2] = [0, 10];

/// A datagram of rtc-dtls as it is to be sent.
pub(super) fn corrected_datagram(datagram: &[u8]) -> Vec<u8> {
    let is_plain_handshake = |content_type: u8, epoch: u16| content_type == HANDSHAKE && epoch == 0;
    // A ServerHello is the first record of its flight.
    let first = records(datagram).next().filter(|record| is_plain_handshake(record.content_type, record.epoch));
    let Some(record) = first else { return datagram.to_vec() };
    let Some(hello) = without_groups(record.fragment) else { return datagram.to_vec() };

    let length = (hello.len() as u16).to_be_bytes();
    [&datagram[..HEADER - length.len()], &length, &hello, &datagram[HEADER + record.fragment.len()..]].concat()
}

/// The messages of a handshake as the client has seen them. Other data stay as they are.
fn corrected_transcript(data: &[u8]) -> Cow<'_, [u8]> {
    let correct = || {
        let (client_hello, rest) = split_message(data, CLIENT_HELLO)?;
        let (server_hello, rest) = split_message(rest, SERVER_HELLO)?;
        Some([client_hello, &without_groups(server_hello)?, rest].concat())
    };
    correct().map_or(Cow::Borrowed(data), Cow::Owned)
}

/// Splits a whole message of this type from the bytes that follow it.
fn split_message(bytes: &[u8], wanted: u8) -> Option<(&[u8], &[u8])> {
    let [kind, high, middle, low] = *bytes.first_chunk()?;
    if kind != wanted {
        return None;
    }
    bytes.split_at_checked(MESSAGE_HEADER + u32::from_be_bytes([0, high, middle, low]) as usize)
}

/// `None` unless the message is a whole ServerHello with extensions.
fn without_groups(message: &[u8]) -> Option<Vec<u8>> {
    let (message, []) = split_message(message, SERVER_HELLO)? else { return None };
    let session_id = usize::from(*message.get(SESSION_ID)?);
    let (head, extensions) = message.split_at_checked(SESSION_ID + 1 + session_id + ALGORITHMS)?;

    let mut rest = extensions.get(2..)?;
    let mut kept = Vec::new();
    while let [_, _, high, low, ..] = *rest {
        let extension = rest.split_off(..4 + usize::from(u16::from_be_bytes([high, low])))?;
        if !extension.starts_with(&SUPPORTED_GROUPS) {
            kept.extend_from_slice(extension);
        }
    }

    let mut hello = [head, &(kept.len() as u16).to_be_bytes(), &kept].concat();
    let length = ((hello.len() - MESSAGE_HEADER) as u32).to_be_bytes();
    for at in LENGTHS {
        hello[at..at + 3].copy_from_slice(&length[1..]);
    }
    Some(hello)
}

/// The cryptography of a server's handshake. It hashes and verifies the corrected transcript.
pub(super) struct ServerCrypto(pub(super) Arc<dyn RTCCryptoProvider>);

impl RTCCryptoProvider for ServerCrypto {
    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn crypto(&self) -> &dyn RTCCrypto {
        self
    }

    fn random(&self) -> &dyn RTCRandom {
        self.0.random()
    }
}

/// The other methods are for cipher suites that the server does not offer.
impl RTCCrypto for ServerCrypto {
    fn supports(&self, algorithm: CryptoAlgorithm) -> bool {
        self.0.crypto().supports(algorithm)
    }

    fn hash(&self, algorithm: HashAlgorithm, data: &[u8]) -> Result<Vec<u8>, CryptoError> {
        self.0.crypto().hash(algorithm, &corrected_transcript(data))
    }

    fn verify_signature(
        &self,
        scheme: SignatureScheme,
        public_key: PublicKey<'_>,
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), CryptoError> {
        self.0.crypto().verify_signature(scheme, public_key, &corrected_transcript(message), signature)
    }

    fn new_hmac(&self, algorithm: HmacAlgorithm, key: &[u8]) -> Result<Box<dyn Mac>, CryptoError> {
        self.0.crypto().new_hmac(algorithm, key)
    }

    fn new_aead(&self, algorithm: AeadAlgorithm, key: &[u8]) -> Result<Box<dyn AeadCipher>, CryptoError> {
        self.0.crypto().new_aead(algorithm, key)
    }

    fn start_key_exchange(&self, algorithm: KeyExchangeAlgorithm) -> Result<Box<dyn ActiveKeyExchange>, CryptoError> {
        self.0.crypto().start_key_exchange(algorithm)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const GROUPS: &[u8] = &[0, 10, 0, 4, 0, 2, 0, 23];
    const SECRET: &[u8] = &[0, 23, 0, 0];
    const POINTS: &[u8] = &[0, 11, 0, 2, 1, 0];

    fn message(kind: u8, body: &[u8]) -> Vec<u8> {
        let length = body.len() as u8;
        [&[kind, 0, 0, length, 0, 1, 0, 0, 0, 0, 0, length], body].concat()
    }

    fn server_hello(extensions: &[&[u8]]) -> Vec<u8> {
        let extensions = extensions.concat();
        let session_id = [2, 9, 9];
        let rest = [0xc0, 0x2b, 0, 0, extensions.len() as u8];
        message(SERVER_HELLO, &[&[7; 34][..], &session_id, &rest, &extensions].concat())
    }

    fn record(epoch: u8, message: &[u8]) -> Vec<u8> {
        [&[HANDSHAKE, 254, 253, 0, epoch, 0, 0, 0, 0, 0, 1, 0, message.len() as u8], message].concat()
    }

    #[test]
    fn groups_leave_the_datagram_and_the_transcript() {
        let hellos = [server_hello(&[SECRET, GROUPS, POINTS]), server_hello(&[SECRET, POINTS])];
        let certificate = message(11, GROUPS);

        let [written, sent] = hellos.each_ref().map(|hello| [record(0, hello), record(0, &certificate)].concat());
        assert_eq!(corrected_datagram(&written), sent);

        let client_hello = message(CLIENT_HELLO, GROUPS);
        let [kept, seen] = hellos.map(|hello| [&client_hello[..], &hello, &certificate].concat());
        assert_eq!(corrected_transcript(&kept), seen);
    }

    #[test]
    fn other_messages_and_encrypted_records_stay() {
        for datagram in [record(1, &server_hello(&[GROUPS])), record(0, &message(CLIENT_HELLO, GROUPS))] {
            assert_eq!(corrected_datagram(&datagram), datagram);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(200))]
        #[test]
        fn mutated_transcripts_never_panic(at in 0usize..90, value in any::<u8>(), cut in 0usize..90) {
            let mut bytes = [message(CLIENT_HELLO, &[]), server_hello(&[SECRET, GROUPS, POINTS])].concat();
            let length = bytes.len();
            bytes[at % length] = value;
            bytes.truncate(length - cut % length);
            prop_assert!(corrected_transcript(&bytes).len() <= bytes.len());
        }
    }
}
