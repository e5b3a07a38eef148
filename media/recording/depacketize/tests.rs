//! Packetized frames are reassembled unchanged.

use super::*;
use crate::testing::packetize;
use proptest::prelude::*;

const VIDEO: [Codec; 5] = [Codec::H265, Codec::Vp8, Codec::Vp9, Codec::H264, Codec::Av1];

/// A frame with valid outer structure of the codec around arbitrary `bytes`.
fn frame(codec: Codec, is_key: bool, bytes: &[u8]) -> Vec<u8> {
    match codec {
        Codec::Vp8 => [&[u8::from(!is_key)], bytes].concat(),
        Codec::H264 => {
            let parameters: &[u8] = if is_key { &[0, 0, 0, 2, 0x67, 1, 0, 0, 0, 2, 0x68, 2] } else { &[] };
            let length = (bytes.len() as u32 + 1).to_be_bytes();
            [parameters, &length, &[if is_key { 0x65 } else { 0x41 }], bytes].concat()
        }
        Codec::Av1 => {
            let sequence: &[u8] = if is_key { &[0x0a, 0x81, 0x80, 0x80, 0, 9] } else { &[] };
            let mut out = [sequence, &[0x36, 0x40]].concat();
            out.extend(
                (0..4).map(|index| (bytes.len() >> (7 * index)) as u8 & 0x7f | if index < 3 { 0x80 } else { 0 }),
            );
            [&out, bytes].concat()
        }
        Codec::H265 => {
            let parameters: &[u8] = if is_key { &[0, 0, 0, 3, 0x40, 1, 1] } else { &[] };
            [parameters, &(bytes.len() as u32 + 2).to_be_bytes(), &[if is_key { 0x26 } else { 2 }, 1], bytes].concat()
        }
        Codec::Vp9 | Codec::Opus | Codec::Red | Codec::Pcmu | Codec::Pcma => bytes.to_vec(),
    }
}

fn unpack(codec: Codec, packets: &[(i64, bool, Vec<u8>)], lost: Option<usize>) -> Vec<Frame> {
    let mut depacketizer = Depacketizer::new(codec);
    let mut frames = Vec::new();
    for (index, (timestamp, marker, payload)) in packets.iter().enumerate() {
        if lost == Some(index) {
            depacketizer.lost();
        } else {
            depacketizer.packet(*timestamp, *marker, payload, &mut frames).unwrap();
        }
    }

    frames
}

proptest! {
    #[test]
    fn frames_round_trip_and_a_loss_yields_no_corrupt_frame(
        codec in proptest::sample::select(&VIDEO[..]),
        contents in proptest::collection::vec((any::<bool>(), proptest::collection::vec(any::<u8>(), 1..90)), 1..8),
        size in 8usize..40,
        lost in any::<proptest::sample::Index>(),
        has_markers: bool,
    ) {
        let mut sent = Vec::new();
        let mut packets = Vec::new();
        for (index, (key, bytes)) in contents.iter().enumerate() {
            let data = frame(codec, *key, bytes);
            let timestamp = 3000 * index as i64;
            let payloads = packetize(codec, &data, *key, size);
            let last = payloads.len() - 1;
            packets.extend(payloads.into_iter().enumerate().map(|(at, payload)| (timestamp, has_markers && at == last, payload)));
            sent.push(Frame { timestamp, key: *key, data });
        }

        // Without a marker bit a frame is returned only when the next one starts.
        let expected = if has_markers { &sent[..] } else { &sent[..sent.len() - 1] };
        prop_assert_eq!(&unpack(codec, &packets, None)[..], expected);
        let rest = unpack(codec, &packets, Some(lost.index(packets.len())));
        prop_assert!(rest.iter().all(|frame| sent.contains(frame)), "{:?}", rest);

        // A loss may drop the frame that it hits, the next one if its start is unmarked, and the one before if its end was unmarked.
        let hit = if has_markers { 2 } else { 3 };
        prop_assert!(rest.len() + hit >= expected.len());
    }

    #[test]
    fn arbitrary_payloads_do_not_panic(codec in proptest::sample::select(&Codec::ALL[..]), payloads in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..30), 0..20)) {
        let mut depacketizer = Depacketizer::new(codec);
let mut frames = Vec::new();
        for (index, payload) in payloads.iter().enumerate() {
            let _ = depacketizer.packet(index as i64 / 4, index % 4 == 3, payload, &mut frames);
        }
        for frame in frames {
            let _ = video_parameters(codec, &frame.data);
        }
    }
}

#[test]
fn vp8_descriptor_is_parsed_for_each_packet_alone() {
    let mut frames = Vec::new();
    let mut depacketizer = Depacketizer::new(Codec::Vp8);
    depacketizer.packet(1, true, &[0x90, 0xf0, 0x92, 0x34, 0x56, 0xa7, 0x10, 0], &mut frames).unwrap();
    depacketizer.packet(2, true, &[0x10, 0xbb], &mut frames).unwrap();
    let all: Vec<_> = frames.iter().map(|frame| (frame.key, &frame.data[..])).collect();
    assert_eq!(all, [(true, &[0x10, 0][..]), (false, &[0xbb])]);
}

#[test]
fn malformed_payloads_are_refused() {
    let mut frames = Vec::new();
    for (codec, payload) in [
        (Codec::H264, &[0x18, 0, 1, 0xaa, 0][..]),
        (Codec::H264, &[0x1c, 0x05, 1]),
        (Codec::Av1, &[0x1c, 0x7e]),
        (Codec::Av1, &[0x80, 1, 0x30]),
        (Codec::Vp9, &[0x8a, 0x80]),
        (Codec::Red, &[0xef, 0, 0, 9, 0x6f, 1]),
    ] {
        let result = Depacketizer::new(codec).packet(1, true, payload, &mut frames);
        assert!(result.is_err() || frames.is_empty(), "{codec:?} {payload:x?}: {frames:?}");
    }
}

#[test]
fn endless_frame_is_dropped_at_the_size_limit() {
    for (codec, first, next) in [(Codec::H264, [0x7c, 0x85], [0x7c, 0x05]), (Codec::Av1, [0x50, 0x30], [0xd0, 0x30])] {
        let mut depacketizer = Depacketizer::new(codec);
        let mut frames = Vec::new();
        let part = |head: [u8; 2]| [&head[..], &[0; 60_000]].concat();
        depacketizer.packet(1, false, &part(first), &mut frames).unwrap();
        let results: Vec<_> = (0..300).map(|_| depacketizer.packet(1, false, &part(next), &mut frames)).collect();
        assert!(results.contains(&Err(PayloadError::TooLong(FRAME_BYTES_MAX))), "{codec:?}");
        assert!(depacketizer.assembly.data.len() <= FRAME_BYTES_MAX);
    }
}

#[test]
fn vp9_layers_of_a_picture_become_a_superframe() {
    let mut depacketizer = Depacketizer::new(Codec::Vp9);
    let mut frames = Vec::new();
    // Descriptor with layer indices (L) in flexible mode (F), without references because it is a key picture.
    depacketizer.packet(1, false, &[0x3c, 0x00, 1, 2], &mut frames).unwrap();
    depacketizer.packet(1, true, &[0x3c, 0x03, 3, 4, 5], &mut frames).unwrap();
    assert_eq!(
        frames,
        [Frame { timestamp: 1, key: true, data: vec![1, 2, 3, 4, 5, 0xd9, 2, 0, 0, 0, 3, 0, 0, 0, 0xd9] }]
    );
}

#[test]
fn redundant_blocks_replace_only_lost_packets() {
    let mut depacketizer = Depacketizer::new(Codec::Red);
    let mut frames = Vec::new();

    // Blocks of 20 ms each: a packet without redundancy, then one with its two predecessors.
    let alone = [0x6f, 0xf8, 1];
    let redundant = [0xef, 0x1e, 0, 2, 0xef, 0x0f, 0, 2, 0x6f, 0xf8, 1, 0xf8, 2, 0xf8, 3];
    depacketizer.packet(0, false, &alone, &mut frames).unwrap();
    depacketizer.lost();
    depacketizer.packet(1920, false, &redundant, &mut frames).unwrap();
    let audio: Vec<_> = frames.iter().map(|frame| (frame.timestamp, frame.data[1])).collect();

    assert_eq!(audio, [(0, 1), (960, 2), (1920, 3)]);
}

#[test]
fn opus_packet_duration_follows_its_toc_byte() {
    for (packet, ticks) in
        [(&[0xf8][..], 960), (&[0xfb, 3], 2880), (&[0x08], 960), (&[0x60], 480), (&[0x80], 120), (&[], 0)]
    {
        assert_eq!(opus_ticks(packet), ticks, "{packet:x?}");
    }
}
