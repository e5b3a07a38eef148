//! Entry point for fuzzing: no input may cause a panic or unbounded growth.

use super::cipher::{Address, Opener};
use super::media_header::{MEDIA_HEADER_BYTES, ParsedMedia, Reassembly};
use super::message::{Notice, Request, decode};
use super::parity::{Parity, ParityDecoder};

/// Reads `bytes` as a stranger's datagram, and as the decrypted content of a datagram in each direction.
pub fn fuzz_backhaul(bytes: &[u8]) {
    if Address::parse(bytes).is_some() {
        assert!(Opener::new(&[7; 16]).open(&mut bytes.to_vec()).is_none(), "only the key's owner can seal");
    }

    let messages = decode::<Request>(bytes).count() + decode::<Notice>(bytes).count();
    assert!(messages <= bytes.len(), "each message takes bytes");
    if let Some(parity) = Parity::parse(bytes) {
        let restored = ParityDecoder::default().restore(u64::from(bytes[6]) + 1, &parity);
        assert!(restored.iter().all(|(_, content)| content.len() < bytes.len()));
    }

    let Some((parsed, rest)) = ParsedMedia::parse(bytes) else { return };
    let mut joined = Vec::new();
    if let Some(packet) =
        Reassembly::default().add(&parsed.header, rest, &mut joined).and_then(|all| parsed.packet(all))
    {
        assert!(packet.extensions().count() + packet.payload.len() + MEDIA_HEADER_BYTES <= bytes.len());
        let written = parsed.header.write(&packet);
        assert_eq!(ParsedMedia::parse(&written).map(|(again, _)| again.header), Some(parsed.header));
    }
}

#[cfg(test)]
mod tests {
    use super::super::message::{Feedback, encode};
    use super::*;
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    #[test]
    fn changed_datagrams_never_panic() {
        let mut random = SmallRng::seed_from_u64(45);
        let requests = encode(&[Request::Feedback(Feedback::default()), Request::Repeat(vec![1, 1 << 40])]).remove(0);
        let seeds = [requests, [&[1][..], &[0; 80]].concat(), vec![8; 60]];
        for round in 0..3_000 {
            let mut bytes = seeds[round % seeds.len()].clone();
            for _ in 0..random.random_range(0..8) {
                let place = random.random_range(0..bytes.len());
                bytes[place] = random.random();
            }
            bytes.truncate(random.random_range(0..bytes.len() * 2));
            fuzz_backhaul(&bytes);
        }
    }
}
