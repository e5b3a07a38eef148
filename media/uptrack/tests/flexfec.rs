//! Recovery by FlexFEC. `tests/browser/stories/network/flexfec.spec.mjs` has Chromium as the sender.

use super::*;
use crate::codec::FlexFec;

const STREAMS: FlexFec = FlexFec { pt: 49, ssrc: 8, protected_ssrc: 7 };
/// The sequence numbers wrap within each test.
const BASE: u16 = 65_534;

fn bench() -> Bench {
    let protected = ReceiveSection { flexfec: Some(STREAMS), ..section("0", VIDEO, Codec::Vp8, 96, Some(97)) };
    let mut bench = Bench::new(vec![protected]);
    bench.rtp(&media(0, 1)).unwrap();
    bench
}

/// The packet `BASE + offset`, whose length and content depend on the offset.
fn media(offset: u8, transport_number: u8) -> Vec<u8> {
    let extensions: [(u8, &[u8]); 2] = [(MID, b"0"), (TRANSPORT, &[0, transport_number])];
    let payload = [DELTA, &vec![offset; offset.into()]].concat();
    packet(96, BASE.wrapping_add(offset.into()), STREAMS.protected_ssrc, &extensions, &payload)
}

fn repair(offsets: &[u8], mask: &[u8]) -> Vec<u8> {
    let mut sum = [0; 200];
    for mut protected in offsets.iter().map(|offset| media(*offset, 0)) {
        let length = protected.len() as u16 - 12;
        protected[2..4].copy_from_slice(&length.to_be_bytes());
        sum.iter_mut().zip(protected).for_each(|(sum, byte)| *sum ^= byte);
    }
    sum[0] &= 0x3f;
    let payload = [&sum[..8], &[1, 0, 0, 0, 0, 0, 0, 7], &BASE.to_be_bytes(), mask, &sum[12..]].concat();
    packet(STREAMS.pt, 1, STREAMS.ssrc, &[(MID, b"0")], &payload)
}

fn restored(bench: &mut Bench, arrives: &[u8]) -> Vec<Vec<u8>> {
    bench.rtp(arrives);
    let now = bench.now();
    std::iter::from_fn(|| bench.uptracks.recover_protected(now)).map(|(_, packet)| packet).collect()
}

#[test]
fn a_lost_packet_is_restored_with_each_length_of_the_mask() {
    let masks: [(u8, &[u8]); 3] =
        [(14, &[0xc0, 1]), (45, &[0x40, 0, 0x80, 0, 0, 1]), (108, &[0x40, 0, 0, 0, 0, 0, 0x80, 0, 0, 0, 0, 0, 0, 1])];
    for (lost, mask) in masks {
        assert_eq!(restored(&mut bench(), &repair(&[0, lost], mask)), [media(lost, 0)]);
    }
}

#[test]
fn a_restored_packet_restores_the_next_and_neither_is_requested() {
    let mut bench = bench();
    bench.rtp(&media(3, 4));
    assert!(restored(&mut bench, &repair(&[1, 2], &[0b1011_0000, 0])).is_empty());
    assert_eq!(restored(&mut bench, &repair(&[2, 3], &[0b1001_1000, 0])), [media(2, 0), media(1, 0)]);
    bench.at_ms = 100;
    assert!(bench.nacked().is_empty());
    assert!(bench.rtp(&media(1, 2)).is_none(), "the late original is a duplicate");
}

#[test]
fn an_old_repair_packet_is_dropped() {
    let mut bench = bench();
    bench.rtp(&repair(&[1, 2], &[0b1011_0000, 0]));
    bench.rtp(&media(140, 2));
    assert!(restored(&mut bench, &media(1, 3)).is_empty());
}

#[test]
fn recovery_continues_after_a_migration() {
    let mut bench = bench();
    bench.uptracks = Uptracks::import(bench.now(), bench.uptracks.export(bench.now()), Duration::ZERO).unwrap();
    bench.rtp(&media(2, 3));
    assert_eq!(restored(&mut bench, &repair(&[1, 2], &[0b1011_0000, 0])), [media(1, 0)]);
}

#[test]
fn truncated_repair_packets_restore_nothing() {
    let whole = repair(&[0, 14], &[0xc0, 1]);
    for length in 20..60 {
        assert!(restored(&mut bench(), &whole[..length]).is_empty(), "{length} bytes");
    }
}
