//! Tests of one subscription: start, stop, layer filtering, reports, export and import.

mod properties;

use super::testing::{RecordingSink, TestPeerSender, audio, peer_sender, read, section, start};
use super::*;
use crate::codec::{Codec, Kind};
use crate::packet::rtcp::ReportBlock;
use crate::packet::{PayloadInfo, SourcePacket};
use std::time::Duration;

#[test]
fn audio_starts_at_once_and_needs_rtx_for_retransmission() {
    let now = start();
    let mut peer_sender = peer_sender(now);
    let mut sink = RecordingSink::default();
    let mut subscription = Subscription::new(&section(Kind::Audio), now);
    assert!(subscription.forward(now, 0, &audio(65_536, b"one"), &mut peer_sender, &mut sink).sent);
    assert_eq!(subscription.wants_key_frame(now), None);

    let first = read(&sink.sent[0]);
    assert_eq!((first.payload_type, first.payload.as_slice()), (111, &b"one"[..]));
    let again = |_, _| Some(audio(65_536, b"one"));
    assert!(!subscription.retransmit(now, first.sequence, again, &mut peer_sender, &mut sink));

    subscription.pause();
    assert!(!subscription.forward(now, 0, &audio(65_537, b"two"), &mut peer_sender, &mut sink).sent);
    subscription.resume();
    assert!(subscription.forward(now, 0, &audio(65_540, b"three"), &mut peer_sender, &mut sink).sent);
    assert_eq!(read(&sink.sent[1]).sequence, first.sequence.wrapping_add(1));
}

#[test]
fn congested_path_carries_no_repairs_of_a_replaced_layer() {
    let now = start();
    let mut peer_sender = peer_sender(now);
    let mut sink = RecordingSink::default();
    let mut subscription = Subscription::new(&section(Kind::Video), now);
    let info = PayloadInfo { key_frame: true, frame_start: true, frame_end: true, ..PayloadInfo::default() };
    let packet = || SourcePacket { codec: Codec::H264, info, ..audio(65_536, b"picture") };

    for layer in [1, 0] {
        subscription.set_target(Some(LayerTarget::simulcast(layer, LayerTarget::ALL)));
        assert!(subscription.forward(now, layer, &packet(), &mut peer_sender, &mut sink).sent);
    }

    let [replaced, current] = [0, 1].map(|sent: usize| read(&sink.sent[sent]).sequence);
    peer_sender.bwe.congest(now);
    assert!(!subscription.retransmit(now, replaced, |_, _| Some(packet()), &mut peer_sender, &mut sink));
    assert!(subscription.retransmit(now, current, |_, _| Some(packet()), &mut peer_sender, &mut sink));

    let later = now + Duration::from_secs(5);
    assert!(subscription.retransmit(later, replaced, |_, _| Some(packet()), &mut peer_sender, &mut sink));
}

#[test]
fn red_is_unwrapped_for_a_receiver_without_red() {
    let now = start();
    let mut peer_sender = peer_sender(now);
    let mut sink = RecordingSink::default();
    let mut subscription = Subscription::new(&section(Kind::Audio), now);
    let red = SourcePacket { codec: Codec::Red, ..audio(65_536, &[111 | 0x80, 0, 0, 2, 111, 1, 1, 9]) };
    assert!(subscription.forward(now, 0, &red, &mut peer_sender, &mut sink).sent);
    assert_eq!(read(&sink.sent[0]).payload, [9]);
    let broken = SourcePacket { codec: Codec::Red, ..audio(65_537, &[111 | 0x80, 0]) };
    assert!(!subscription.forward(now, 0, &broken, &mut peer_sender, &mut sink).sent);
}

#[test]
fn filtered_spatial_layer_moves_the_marker_and_returns_at_key_frame() {
    let now = start();
    let mut peer_sender = peer_sender(now);
    let mut sink = RecordingSink::default();
    let mut subscription = Subscription::new(&section(Kind::Video), now);
    subscription.set_target(Some(LayerTarget::scalable(1, LayerTarget::ALL)));

    let mut sequence = 65_536;
    let mut picture = |subscription: &mut Subscription, sink: &mut RecordingSink, timestamp, key| {
        for spatial in 0..3 {
            let info =
                PayloadInfo { key_frame: key, frame_start: true, frame_end: true, spatial, ..PayloadInfo::default() };
            let payload = [spatial];
            let packet =
                SourcePacket { timestamp, marker: spatial == 2, codec: Codec::Vp9, info, ..audio(sequence, &payload) };
            subscription.forward(now, 0, &packet, &mut peer_sender, sink);
            sequence += 1;
        }
    };
    picture(&mut subscription, &mut sink, 1, true);
    picture(&mut subscription, &mut sink, 2, false);
    subscription.set_target(Some(LayerTarget::scalable(2, LayerTarget::ALL)));
    picture(&mut subscription, &mut sink, 3, false);
    assert_eq!(subscription.wants_key_frame(now), Some(0));

    picture(&mut subscription, &mut sink, 4, true);
    assert_eq!(subscription.wants_key_frame(now), None);
    subscription.set_target(Some(LayerTarget::scalable(0, LayerTarget::ALL)));
    picture(&mut subscription, &mut sink, 5, false);

    let received: Vec<_> = sink.sent.iter().map(|packet| read(packet)).collect();
    let shape: Vec<(u32, u8, bool)> = received.iter().map(|it| (it.timestamp, it.payload[0], it.marker)).collect();
    assert_eq!(
        shape,
        [
            (1, 0, false),
            (1, 1, true),
            (2, 0, false),
            (2, 1, true),
            (3, 0, false),
            (3, 1, true),
            (4, 0, false),
            (4, 1, false),
            (4, 2, true),
            (5, 0, true),
        ]
    );
    assert!(received.windows(2).all(|pair| pair[1].sequence == pair[0].sequence.wrapping_add(1)));
}

#[test]
fn subscription_follows_a_source_with_new_numbering() {
    let now = start();
    let mut peer_sender = peer_sender(now);
    let mut sink = RecordingSink::default();
    let mut subscription = Subscription::new(&section(Kind::Audio), now);
    for sequence in 900_000..900_010 {
        subscription.forward(now, 0, &audio(sequence, b"a"), &mut peer_sender, &mut sink);
    }
    for sequence in 65_536..65_636 {
        subscription.forward(now, 0, &audio(sequence, b"b"), &mut peer_sender, &mut sink);
    }
    assert_eq!(sink.sent.len(), 10 + 36, "after 64 packets from long ago");

    let sequences: Vec<u16> = sink.sent.iter().map(|packet| read(packet).sequence).collect();
    assert!(sequences.windows(2).all(|pair| pair[1] == pair[0].wrapping_add(1)));
}

#[test]
fn sender_reports_use_the_publishers_clock_and_measure_rtt() {
    let now = start();
    let mut peer_sender = peer_sender(now);
    let mut sink = RecordingSink::default();
    let mut subscription = Subscription::new(&section(Kind::Audio), now);
    let mut report = Vec::new();
    subscription.sender_report(now, 1 << 40, &mut report);
    assert!(report.is_empty(), "nothing was sent");

    subscription.forward(now, 0, &audio(65_536, b"one"), &mut peer_sender, &mut sink);
    subscription.sender_report(now, 1 << 40, &mut report);
    assert!(report.is_empty(), "the publisher's clock is waited for");

    subscription.handle_source_report(now, 0, 7 << 32, 65_536 * 960);
    let later = now + Duration::from_secs(1);
    subscription.sender_report(later, 1 << 40, &mut report);
    assert_eq!(report.len(), 28);
    assert_eq!(u64::from_be_bytes(report[8..16].try_into().unwrap()), 8 << 32);
    assert_eq!(u32::from_be_bytes(report[16..20].try_into().unwrap()), 65_536 * 960 + 48_000);

    let block = ReportBlock { fraction_lost: 64, last_sr: 8 << 16, delay: 65_536 / 2, ..ReportBlock::default() };
    let reported = subscription.handle_report_block(later + Duration::from_millis(580), &block);
    assert_eq!(reported.rtt, Some(Duration::from_millis(80)));
    assert!((reported.loss - 0.25).abs() < 1e-6);
}

#[test]
fn import_of_another_streams_state_is_refused() {
    let now = start();
    let section = section(Kind::Video);
    let state = Subscription::new(&section, now).export();
    let other = crate::codec::SendSection { ssrc: 5, ..section.clone() };
    let age = Duration::ZERO;
    assert!(matches!(Subscription::import(&other, state.clone(), age, now), Err(ImportError::Ssrc { .. })));
    assert!(Subscription::import(&section, state, age, now).is_ok());
}

#[test]
fn subscription_stops_before_the_indices_of_its_checkpoint() {
    let now = start();
    let mut peer_sender = peer_sender(now);
    let mut sink = RecordingSink::default();
    let mut subscription = Subscription::new(&section(Kind::Audio), now);
    let send =
        |subscription: &mut Subscription, peer_sender: &mut TestPeerSender, sink: &mut RecordingSink, numbers| {
            let sent = |number| subscription.forward(now, 0, &audio(number, b"one"), peer_sender, sink).sent;
            std::ops::Range::map(numbers, sent).filter(|sent| *sent).count()
        };
    assert_eq!(send(&mut subscription, &mut peer_sender, &mut sink, 65_536..65_546), 10);

    let mut checkpoint = subscription.export();
    subscription.reserve_for_checkpoint(&mut checkpoint);
    assert_eq!(send(&mut subscription, &mut peer_sender, &mut sink, 65_546..69_000), 3_454);
    assert!(!subscription.needs_checkpoint());

    let sent = send(&mut subscription, &mut peer_sender, &mut sink, 69_000..90_000);
    assert!(subscription.needs_checkpoint() && (3_000..5_000).contains(&sent), "{sent}");
    let ends = subscription.numbering_for_tests().next_output();
    let other = Subscription::import(&section(Kind::Audio), checkpoint, Duration::ZERO, now).unwrap();
    assert!(other.numbering_for_tests().next_output() >= ends);

    subscription.clear_reservation();
    assert_eq!(send(&mut subscription, &mut peer_sender, &mut sink, 90_000..90_010), 10);
}

#[test]
fn subscription_size_is_limited() {
    assert!(size_of::<Subscription>() <= 1280, "{}", size_of::<Subscription>());
    assert!(size_of::<TestPeerSender>() <= 1536, "{}", size_of::<TestPeerSender>());
}

#[test]
fn section_without_transport_feedback_gets_no_transport_numbers() {
    let now = start();
    let mut peer_sender = peer_sender(now);
    let mut sink = RecordingSink::default();
    let mut section = section(Kind::Audio);
    let mut sent = |section: &crate::codec::SendSection| {
        Subscription::new(section, now).forward(now, 0, &audio(65_536, b"one"), &mut peer_sender, &mut sink);
        (peer_sender.export().transport_sequence, sink.sent.last().unwrap().len())
    };
    let (numbered, length) = sent(&section);

    section.ssrc += 1;
    section.payloads[0].transport_cc = false;
    let (unnumbered, shorter) = sent(&section);
    assert_eq!((numbered, unnumbered), (1, 1));
    assert!(shorter < length, "the header extension is omitted");
}

/// A VP9 key frame or delta frame in one packet, with a dependency descriptor.
fn vp9_frame(number: u64, key: bool, sent: impl FnOnce(&SourcePacket<'_>)) {
    let id = (number as u16 & 0x7fff | 0x8000).to_be_bytes();
    let payload = [if key { 0xa8 } else { 0xe8 }, id[0], id[1], 0, number as u8, 0xaa];
    let descriptor = (number as u16).to_be_bytes();
    let extension_bytes = [1, 3, 0xc0, descriptor[0], descriptor[1]];
    let mut info = crate::packet::vp9::info(&payload).unwrap();
    info.frame_end = true;
    info.frame_number = Some(number as u16);

    sent(&SourcePacket {
        codec: Codec::Vp9,
        info,
        extension_bytes: &extension_bytes,
        ..audio(65_536 + number, &payload)
    });
}

#[test]
fn frame_numbers_continue_after_a_long_pause_and_keep_gaps() {
    let now = start();
    let mut peer_sender = peer_sender(now);
    let mut sink = RecordingSink::default();
    peer_sender.extensions =
        crate::codec::ExtensionIds { dependency_descriptor: Some(12), ..crate::codec::ExtensionIds::default() };

    let mut subscription = Subscription::new(&section(Kind::Video), now);
    // Frame number of the descriptor, picture id and TL0PICIDX of the newest packet.
    let ids = |sink: &RecordingSink| {
        let packet = sink.sent.last().unwrap();
        let payload = read(packet).payload;
        let id = u16::from_be_bytes([payload[1] & 0x7f, payload[2]]);
        (u16::from_be_bytes([packet[18], packet[19]]), id, payload[4])
    };

    let mut frame = |subscription: &mut Subscription, number, key| {
        vp9_frame(number, key, |packet| {
            subscription.forward(now, 0, packet, &mut peer_sender, &mut sink);
        });
        ids(&sink)
    };

    subscription.set_target(Some(LayerTarget::WHOLE));
    assert_eq!(frame(&mut subscription, 100, true), (100, 100, 100));
    assert_eq!(frame(&mut subscription, 102, false), (102, 102, 102), "the gap of a filtered frame stays");

    subscription.set_target(None);
    frame(&mut subscription, 103, false);
    subscription.set_target(Some(LayerTarget::WHOLE));

    // With the source's numbers, this frame would look older than the last one.
    assert_eq!(frame(&mut subscription, 102 + 40_000, true), (103, 103, 103));
    assert_eq!(frame(&mut subscription, 103 + 40_000, false), (104, 104, 104));
    let state = subscription.export();
    let mut subscription = Subscription::import(&section(Kind::Video), state, Duration::ZERO, now).unwrap();
    assert_eq!(frame(&mut subscription, 105 + 40_000, false), (106, 106, 106));

    vp9_frame(103 + 40_000, false, |packet| {
        let sequence = subscription.numbering_for_tests().next_output() as u16;
        let history = |_, source| (source == packet.sequence).then_some(*packet);
        assert!(subscription.retransmit(now, sequence.wrapping_sub(3), history, &mut peer_sender, &mut sink));
    });

    let retransmission = sink.sent.last().unwrap();
    assert_eq!(retransmission[18..20], 104_u16.to_be_bytes());
    assert_eq!(read(retransmission).payload[3..7], [0x80, 104, 0, 104]);
}

#[test]
fn late_rtx_packets_and_the_media_after_them_have_the_mid() {
    let now = start();
    let mut peer_sender = peer_sender(now);
    let mut sink = RecordingSink::default();
    let mut subscription = Subscription::new(&section(Kind::Video), now);
    subscription.set_target(Some(LayerTarget::WHOLE));

    let picture = |sequence| SourcePacket { codec: Codec::H264, ..audio(sequence, b"picture") };
    let last_has_mid = |sink: &RecordingSink| {
        let packet = sink.sent.last().unwrap();
        crate::packet::rtp::parse(packet).unwrap().extension(packet, 4) == Some(b"3")
    };

    for (round, has_history) in [(1_000, true), (1_001, false), (1_002, true)] {
        for count in 0..100 {
            assert!(subscription.forward(now, 0, &picture(100 * round + count), &mut peer_sender, &mut sink).sent);
            assert_eq!(last_has_mid(&sink), count < 50);
        }
        subscription.probe(now, |_, sequence| has_history.then(|| picture(sequence)), &mut peer_sender, &mut sink);
        let probe = read(sink.sent.last().unwrap());
        assert_eq!((probe.ssrc, probe.padding, last_has_mid(&sink)), (0x2222, !has_history, true));
    }
}
