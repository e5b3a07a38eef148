//! Tests of a room that restarts on this node: its clients reconnect in any order, each to a new peer.

use super::*;
use crate::codec::{Channel, Channels, Kind};
use crate::command::{MediaCommand, MediaEvent};
use crate::id::TrackKey;

/// Creates one worker, or several workers of one node.
fn world(seed: u64, workers: usize) -> World {
    if workers == 1 { World::new(seed) } else { World::cascade(seed, workers) }
}

#[test]
fn subscription_before_its_publisher_starts_at_a_key_frame() {
    // (number of workers, the subscriber's worker, the publisher's worker)
    for (workers, at, publisher_at) in [(1, 0, 0), (2, 1, 0), (3, 1, 2)] {
        let mut world = world(80, workers);
        world.join(at, 1, false);
        world.subscribe(0, 10, Kind::Audio);
        world.subscribe(0, 11, Kind::Video);
        world.prefer(0, 11, 0, true);
        world.run(3_000);
        assert!(world.clients[0].srtp.is_some() && world.clients[0].received.is_empty());

        world.join(publisher_at, 1, false);
        world.publish_audio(1, 10);
        world.publish_video(1, 11, &VIDEO_LAYERS);

        // The publisher's encoder is already running, so a key frame comes only on request.
        for stream in &mut world.clients[1].streams {
            stream.key_wanted = false;
        }

        world.run(4_000);
        let audio = world.clients[0].of(TrackKey(10));
        let video = world.clients[0].of(TrackKey(11));
        assert!(audio.len() > 150 && video.len() > 60, "{workers} workers: {} {}", audio.len(), video.len());
        assert_whole(&in_order(&audio));
        assert_decodable(&in_order(&video));

        let first = &in_order(&video)[0];
        assert!(first.is_key() && first.starts_frame());
        assert!(video.iter().all(|packet| packet.layer() == 0), "the preference of before holds");
        assert!(world.clients[1].streams.iter().any(|stream| stream.key_requests > 0));
        assert!(!world.has(|event| matches!(event, MediaEvent::PeerEnded { .. })));
    }
}

#[test]
fn publisher_keeps_its_subscribers_with_a_new_peer() {
    for (workers, closes_first) in [(1, true), (1, false), (2, true), (2, false)] {
        let mut world = world(81, workers);
        for at in [0, workers - 1] {
            world.join(at, 1, false);
        }

        world.publish_audio(0, 10);
        world.publish_video(0, 11, &VIDEO_LAYERS);
        world.subscribe(1, 10, Kind::Audio);
        world.subscribe(1, 11, Kind::Video);
        world.run(3_000);

        if closes_first {
            world.close(0);
            world.run(500);
        }

        world.join(workers - 1, 1, false);
        world.publish_audio(2, 10);
        world.publish_video(2, 11, &VIDEO_LAYERS);
        world.run(500);

        if !closes_first {
            world.close(0);
        }

        world.run(2_000);
        let before = world.clients[1].received.len();
        let settled = world.now - world.start;
        world.run(1_000);
        assert!(world.clients[1].received.len() > before + 80, "{workers} {closes_first}");

        let [audio, video] = [10, 11].map(|track| world.clients[1].of(TrackKey(track)));
        // Sequence numbers never decrease; a source with a new numbering may skip a few.
        for packets in [in_order(&audio), in_order(&video)] {
            let steps = packets.windows(2).map(|pair| pair[1].sequence - pair[0].sequence);
            assert!(steps.clone().all(|step| step > 0), "{workers} workers, {closes_first}");
            assert!(steps.filter(|step| *step > 1).count() <= 2, "{workers} workers, {closes_first}");
        }

        let late = |packets: Vec<client::Received>| packets.into_iter().filter(|packet| packet.at > settled).collect();
        let [audio, video]: [Vec<client::Received>; 2] = [audio, video].map(late);
        assert_whole(&in_order(&audio));
        assert_decodable(&in_order(&video));
    }
}

#[test]
fn channels_set_after_opening_the_peer_carry_data() {
    let mut world = World::new(82);
    world.connected(1);
    let peer = world.clients[0].peer;
    let channels = vec![(0, Channel::Reliable), (2, Channel::Lossy)];
    world.command(0, MediaCommand::SetChannels { peer, channels });

    let open = |event: &MediaEvent| matches!(event, MediaEvent::ChannelOpen { channel: Channel::Lossy, .. });
    assert!(world.run_until(5_000, |world| world.has(open) && world.clients[0].dtls.up));
    world.run(500);

    let now = world.now;
    crate::transport::testing::write_channel(&mut world.clients[0].dtls, now, 0, b"up");
    world.send_data(0, &[0], Channel::Lossy, b"down");
    world.run(500);
    assert!(world.has(|event| matches!(event, MediaEvent::Data { payload, .. } if payload == "up")));
    assert!(crate::transport::testing::messages(&world.clients[0].dtls).contains(&(2, b"down".to_vec())));

    // A closed peer has no channels.
    let peer = crate::id::PeerId(99);
    world.command(0, MediaCommand::SetChannels { peer, channels: Vec::new() });
    let channels = Channels::Existing(Vec::new());
    let local = crate::codec::IceCredentials { ufrag: "none".to_owned(), pwd: "x".repeat(24) };
    let room = crate::id::RoomKey(1);
    let certificate = crate::transport::testing::certificate();
    let allow_pause = None;
    world.command(0, MediaCommand::OpenPeer { peer, room, local, generation: 0, certificate, channels, allow_pause });
    assert_eq!(world.inspect(0).peers, 2);
}
