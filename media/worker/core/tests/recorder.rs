//! Tests of a recorder's peer, which receives the same packets as a client, unencrypted.

use super::client::payloads;
use super::*;
use crate::codec::{Channels, ExtensionIds, Kind, SendSection};
use crate::command::MediaCommand;
use crate::id::{PeerId, RoomKey, TrackKey};
use crate::packet::rtcp::{self, RtcpItem};
use crate::transport::testing;
use crate::worker::{Capture, capture};

const RECORDER: PeerId = PeerId(900);

/// Opens the recorder's peer in room 1 and subscribes it to these tracks with the SSRCs 1, 2, …
fn record(world: &mut World, tracks: &[(u64, Kind)]) -> Capture {
    let (writer, capture) = capture(world.start);
    let local = crate::codec::IceCredentials { ufrag: "recorder".into(), pwd: "p".repeat(24) };
    let open = MediaCommand::OpenPeer {
        peer: RECORDER,
        room: RoomKey(1),
        local,
        generation: 0,
        certificate: testing::certificate(),
        channels: Channels::OpenedByClient,
        allow_pause: None,
    };
    world.command(0, MediaCommand::Batch(vec![open, MediaCommand::Record { peer: RECORDER, capture: writer }]));

    let section = |(number, (track, kind)): (usize, &(u64, Kind))| SendSection {
        mid: String::new(),
        track: TrackKey(*track),
        kind: *kind,
        ssrc: number as u32 + 1,
        rtx_ssrc: number as u32 + 1_001,
        payloads: payloads(*kind),
        may_build_red: false,
        playout_delay: None,
        strips_trailers: false,
    };

    let sections = tracks.iter().enumerate().map(section).collect();
    world.command(0, MediaCommand::SetSenders { peer: RECORDER, extensions: ExtensionIds::default(), sections });
    capture
}

/// Returns sequence number, timestamp and payload of the RTP packets with an SSRC, and the number of its sender
/// reports.
fn of(world: &mut World, capture: &mut Capture, ssrc: u32) -> (Vec<(u16, u32, Vec<u8>)>, usize) {
    world.nodes[0].arena.flush();
    let (packets, lost) = capture.take();
    assert_eq!(lost, 0);

    let mut media = Vec::new();
    let mut reports = 0;
    for (_, packet) in packets {
        if (64..96).contains(&(packet[1] & 0x7f)) {
            let count =
                |item| reports += usize::from(matches!(item, RtcpItem::SenderReport { ssrc: of, .. } if of == ssrc));
            rtcp::visit(packet, count).unwrap();
            continue;
        }

        let header = crate::packet::rtp::parse(packet).unwrap();
        if header.ssrc == ssrc {
            media.push((header.sequence, header.timestamp, packet[header.length..].to_vec()));
        }
    }

    (media, reports)
}

#[test]
fn recorder_receives_the_clients_packets_and_sender_reports() {
    let mut world = World::new(50);
    world.connected(1);
    world.publish_audio(0, 10);
    world.publish_video(0, 11, &VIDEO_LAYERS);

    let mut capture = record(&mut world, &[(10, Kind::Audio), (11, Kind::Video)]);
    world.run(4_000);
    let all = |world: &mut World, capture: &mut Capture| {
        world.nodes[0].arena.flush();
        capture.take().0.map(|(_, packet)| packet.to_vec()).collect::<Vec<_>>()
    };
    let packets = all(&mut world, &mut capture);
    assert!(packets.len() > 400, "{}", packets.len());

    world.run(2_000);
    let (video, reports) = of(&mut world, &mut capture, 2);
    assert!(video.len() > 40 && reports >= 1, "{} packets, {reports} reports", video.len());
    for pair in video.windows(2) {
        assert_eq!(pair[1].0, pair[0].0.wrapping_add(1), "a hole");
    }
    assert_eq!(video.last().unwrap().2[7], 2, "the highest layer");

    world.command(0, MediaCommand::ClosePeer { peer: RECORDER });
    world.close(0);
    world.run(10);
    world.assert_empty(0);
}

#[test]
fn recorder_receives_its_first_sender_report_within_250_ms() {
    let mut world = World::new(50);
    world.connected(1);
    world.publish_audio(0, 10);
    world.run(2_300);
    let mut capture = record(&mut world, &[(10, Kind::Audio)]);
    world.run(240);
    assert_eq!(of(&mut world, &mut capture, 1).1, 1);
    world.run(600);
    assert_eq!(of(&mut world, &mut capture, 1).1, 0, "later ones come each second");
}

#[test]
fn recorder_can_request_a_key_frame() {
    let mut world = World::new(51);
    world.connected(1);
    world.publish_video(0, 11, &[]);

    let mut capture = record(&mut world, &[(11, Kind::Video)]);
    world.run(2_000);
    of(&mut world, &mut capture, 1);

    let before = world.clients[0].received_rtcp.key_requests;
    world.command(0, MediaCommand::RequestKeyFrame { peer: RECORDER, ssrc: 1 });
    world.run(1_000);
    assert!(world.clients[0].received_rtcp.key_requests > before);

    let (video, _) = of(&mut world, &mut capture, 1);
    assert!(video.iter().any(|(.., payload)| payload[6] & 1 == 0 && payload[0] & 0x10 != 0), "a key frame");
}
