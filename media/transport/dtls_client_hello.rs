//! Reassembly of the first ClientHello, to read the SRTP profiles that it offers. rtc-dtls must be configured with one
//! profile before it reads the first byte, and Chromium splits its ClientHello into two records.

use super::dtls_record::{self, records};
use super::limits;

/// Type of a ClientHello message (RFC 5246 §7.4).
const CLIENT_HELLO: u8 = 1;
/// Header of a handshake fragment (RFC 6347 §4.2.2).
const FRAGMENT_HEADER: usize = 12;
/// The `use_srtp` extension (RFC 5764 §4.1.1).
const USE_SRTP: usize = 14;
/// SRTP profiles read from one offer.
const MAX_PROFILES: usize = 16;

/// Fragments of an incomplete ClientHello, and the datagrams that contained them.
#[derive(Debug, Default)]
pub(super) struct ClientHelloReader {
    message: Vec<u8>,
    received: Vec<(usize, usize)>,
    held: Vec<Vec<u8>>,
}

/// A complete ClientHello.
#[derive(Debug)]
pub(super) struct ClientHello {
    /// Offered SRTP profiles, in the client's order.
    pub(super) profiles: Vec<u16>,
    /// Datagrams that contained the ClientHello, in order of arrival. rtc-dtls reads them next.
    pub(super) datagrams: Vec<Vec<u8>>,
}

impl ClientHelloReader {
    /// Adds a datagram; returns the ClientHello once it is complete.
    pub(super) fn feed(&mut self, datagram: &[u8]) -> Option<ClientHello> {
        if self.held.len() >= limits::MAX_HELLO_FRAGMENTS || self.received.len() >= limits::MAX_HELLO_FRAGMENTS {
            *self = Self::default();
        }

        let before = self.received.len();
        for record in records(datagram) {
            if record.content_type == dtls_record::HANDSHAKE && record.epoch == 0 {
                self.add_fragment(record.fragment);
            }
        }

        if self.received.len() == before {
            return None;
        }

        self.held.push(datagram.to_vec());
        if !self.is_complete() {
            return None;
        }
        let done = std::mem::take(self);
        Some(ClientHello { profiles: offered_profiles(&done.message).unwrap_or_default(), datagrams: done.held })
    }

    fn add_fragment(&mut self, fragment: &[u8]) -> Option<()> {
        let (header, body) = fragment.split_at_checked(FRAGMENT_HEADER)?;
        let number =
            |at: usize| usize::from(header[at]) << 16 | usize::from(header[at + 1]) << 8 | usize::from(header[at + 2]);
        let total = number(1);
        let offset = number(6);
        let length = number(9);
        let sane = header[0] == CLIENT_HELLO && total <= limits::MAX_CLIENT_HELLO && body.len() == length;
        if !sane || offset + length > total || self.received.len() >= limits::MAX_HELLO_FRAGMENTS {
            return None;
        }

        if self.message.len() != total {
            // This fragment belongs to another ClientHello: start over with the newer one.
            *self = Self { message: vec![0; total], ..Self::default() };
        }

        self.message[offset..offset + length].copy_from_slice(body);
        self.received.push((offset, offset + length));
        Some(())
    }

    fn is_complete(&mut self) -> bool {
        self.received.sort_unstable();
        let end = self.received.iter().fold(0, |end, (from, to)| if *from <= end { end.max(*to) } else { end });
        !self.message.is_empty() && end == self.message.len()
    }
}

/// Returns the profiles in the `use_srtp` extension; `None` if it is missing or malformed.
fn offered_profiles(message: &[u8]) -> Option<Vec<u16>> {
    let short = |at: usize| Some(usize::from(u16::from_be_bytes(*message.get(at..)?.first_chunk()?)));
    let byte = |at: usize| message.get(at).map(|value| usize::from(*value));
    let mut at = 34;
    at += 1 + byte(at)?; // session id
    at += 1 + byte(at)?; // cookie
    at += 2 + short(at)?; // cipher suites
    at += 1 + byte(at)?; // compression methods

    let end = at + 2 + short(at)?;
    at += 2;
    while at + 4 <= end {
        let kind = short(at)?;
        let length = short(at + 2)?;
        if kind == USE_SRTP {
            let count = (short(at + 4)? / 2).min(MAX_PROFILES);
            return (0..count).map(|index| short(at + 6 + 2 * index).map(|profile| profile as u16)).collect();
        }
        at += 4 + length;
    }

    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn fragment(total: usize, offset: usize, body: &[u8]) -> Vec<u8> {
        let mut bytes = vec![dtls_record::HANDSHAKE, 254, 253, 0, 0, 0, 0, 0, 0, 0, offset as u8];
        bytes.extend_from_slice(&((FRAGMENT_HEADER + body.len()) as u16).to_be_bytes());
        bytes.push(CLIENT_HELLO);
        bytes.extend_from_slice(&(total as u32).to_be_bytes()[1..]);
        bytes.extend_from_slice(&[0, 0]);
        bytes.extend_from_slice(&(offset as u32).to_be_bytes()[1..]);
        bytes.extend_from_slice(&(body.len() as u32).to_be_bytes()[1..]);
        bytes.extend_from_slice(body);
        bytes
    }

    fn client_hello() -> Vec<u8> {
        let mut body = vec![0; 34];
        body.extend_from_slice(&[0, 0, 0, 2, 0xc0, 0x2b, 1, 0]);
        let extensions = [0, 23, 0, 0, 0, 14, 0, 9, 0, 6, 0, 1, 0, 8, 0, 7, 0];
        body.extend_from_slice(&(extensions.len() as u16).to_be_bytes());
        body.extend_from_slice(&extensions);
        body
    }

    #[test]
    fn client_hello_fragments_are_joined_in_any_order() {
        let body = client_hello();
        let first = fragment(body.len(), 0, &body[..30]);
        let second = fragment(body.len(), 30, &body[30..]);
        for order in [[&first, &second], [&second, &first]] {
            let mut peek = ClientHelloReader::default();
            assert!(peek.feed(order[0]).is_none());
            assert!(peek.feed(order[0]).is_none());
            let hello = peek.feed(order[1]).unwrap();
            assert_eq!(hello.profiles, [1, 8, 7]);
            assert_eq!(hello.datagrams.len(), 3);
        }
    }

    #[test]
    fn client_hello_is_read_after_too_many_fragments() {
        let mut peek = ClientHelloReader::default();
        for offset in 0..200 {
            assert!(peek.feed(&fragment(8_000, offset * 2, &[7])).is_none());
            assert!(peek.held.len() <= limits::MAX_HELLO_FRAGMENTS);
        }
        let body = client_hello();
        assert!(peek.feed(&fragment(body.len(), 0, &body)).is_some());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(200))]
        #[test]
        fn mutated_client_hellos_never_panic(at in 0usize..80, value in any::<u8>(), cut in 0usize..90) {
            let body = client_hello();
            let mut bytes = fragment(body.len(), 0, &body);
            let length = bytes.len();
            bytes[at % length] = value;
            bytes.truncate(length - cut % length);
            if let Some(hello) = ClientHelloReader::default().feed(&bytes) {
                prop_assert!(hello.profiles.len() <= MAX_PROFILES);
            }
        }
    }
}
