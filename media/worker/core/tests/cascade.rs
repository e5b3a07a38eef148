//! Tests of a room whose peers are on two or three workers of one node.

use super::super::cascade::{RingReader, RingWriter, with_capacity};
use super::super::packet_ring;
use super::*;
use crate::codec::{Channel, Kind};
use crate::command::{MediaCommand, MediaEvent};
use crate::id::{RoomKey, TrackKey};
use crate::transport::testing;
use rand::RngExt;
use std::time::Duration;

impl World {
    /// Creates nodes that act as workers of one process.
    pub(super) fn cascade(seed: u64, nodes: usize) -> Self {
        Self::with_rings(seed, nodes, packet_ring)
    }

    /// Creates such nodes with rings for only `packets` packets.
    pub(super) fn narrow(seed: u64, nodes: usize, packets: usize) -> Self {
        Self::with_rings(seed, nodes, || with_capacity(packets, packets * 1_500))
    }

    fn with_rings(seed: u64, nodes: usize, ring: impl Fn() -> (RingWriter, RingReader)) -> Self {
        let mut world = Self::with(seed, nodes, |_| {});
        for one in 0..nodes {
            for other in one + 1..nodes {
                let (up, up_end) = ring();
                let (down, down_end) = ring();
                world.nodes[one].core.connect(one, other, up, down_end);
                world.nodes[other].core.connect(other, one, down, up_end);
            }
        }

        world
    }

    /// Delivers messages between the workers, except those that a test holds back.
    pub(super) fn carry_worker_messages(&mut self) {
        let now = self.now;
        for from in 0..self.nodes.len() {
            let first = from - from % self.workers_per_node;
            for to in first..first + self.workers_per_node {
                while let Some(message) = self.nodes[from].core.poll_worker_message(to - first) {
                    self.worker_messages += 1;
                    self.nodes[to].core.handle_worker_message(now, from - first, message);
                }
            }
        }
    }
}

/// Connects a publisher of audio and simulcast video at node 0 with a subscriber of both at each listed node.
fn meeting(seed: u64, nodes: usize, subscribers: &[usize]) -> World {
    meeting_in(World::cascade(seed, nodes), subscribers)
}

fn meeting_in(mut world: World, subscribers: &[usize]) -> World {
    world.join(0, 1, true);
    for node in subscribers {
        world.join(*node, 1, true);
    }

    let channels = world.clients.len() * 3;
    let open =
        |world: &World| world.events.iter().filter(|event| matches!(event, MediaEvent::ChannelOpen { .. })).count();
    assert!(world.run_until(10_000, |world| open(world) == channels));

    world.publish_audio(0, 10);
    world.publish_video(0, 11, &VIDEO_LAYERS);
    for client in 1..world.clients.len() {
        world.subscribe(client, 10, Kind::Audio);
        world.subscribe(client, 11, Kind::Video);
    }

    world.run(4_000);
    world
}

fn assert_flows(world: &mut World, client: usize) {
    let before = (world.clients[client].of(TrackKey(10)).len(), world.clients[client].of(TrackKey(11)).len());
    world.run(2_000);
    let after = (world.clients[client].of(TrackKey(10)).len(), world.clients[client].of(TrackKey(11)).len());
    assert!(after.0 >= before.0 + 95, "audio of {client}: {before:?} {after:?}");
    assert!(after.1 >= before.1 + 30, "video of {client}: {before:?} {after:?}");
}

fn assert_sound(world: &World, client: usize) {
    assert_whole(&in_order(&world.clients[client].of(TrackKey(10))));
    assert_decodable(&in_order(&world.clients[client].of(TrackKey(11))));
}

#[test]
fn subscribers_at_both_workers_receive_the_best_layer() {
    let mut world = meeting(70, 2, &[0, 1, 1]);
    for client in 1..4 {
        assert_flows(&mut world, client);
        assert_sound(&world, client);
        assert_eq!(world.clients[client].of(TrackKey(11)).last().unwrap().layer(), 2);
        assert!(world.clients[client].received_rtcp.sender_reports >= 5, "based on the publisher's clock");
    }

    let publisher_worker = world.inspect(0);
    let subscriber_worker = world.inspect(1);
    assert_eq!((publisher_worker.peers, subscriber_worker.peers, subscriber_worker.tracks), (2, 2, 0));
    assert_eq!((publisher_worker.handed_overflowed, subscriber_worker.packets_handed), (0, 0));

    // Two subscribers there, but each packet is sent once: half of the packets that they receive, plus the initial
    // layers.
    assert!(
        publisher_worker.packets_handed < subscriber_worker.packets_forwarded * 6 / 10,
        "{publisher_worker:?} {subscriber_worker:?}"
    );
}

#[test]
fn allocation_that_needs_no_new_layer_reads_no_other_subscriber() {
    let mut world = meeting(70, 3, &[1, 1]);
    let now = world.now;
    let core = &mut world.nodes[1].core;
    assert!(!core.has_worker_messages());
    core.allocate(now, 0);
    assert!(!core.has_worker_messages(), "an update of the interest would read all subscribers");
}

#[test]
fn only_requested_layers_are_sent_to_another_worker() {
    let mut world = meeting(71, 2, &[1]);
    world.prefer(1, 11, 0, true);
    world.run(2_000);

    let before = world.inspect(0).packets_handed;
    world.run(2_000);
    let handed = world.inspect(0).packets_handed - before;

    // 50 audio packets and 20 packets of the lowest layer per second.
    assert!((120..=170).contains(&handed), "{handed}");
    world.prefer(1, 11, 0, false);
    world.run(500);

    let before = world.inspect(0).packets_handed;
    world.run(2_000);
    let handed = world.inspect(0).packets_handed - before;
    assert!((95..=105).contains(&handed), "audio alone: {handed}");
}

#[test]
fn layer_switch_requests_a_key_frame_from_the_publishers_worker() {
    let mut world = meeting(72, 2, &[1]);
    for (step, wanted) in [0, 2, 1, 0, 1, 2].into_iter().enumerate() {
        let before = world.clients[0].streams[usize::from(wanted) + 1].key_requests;
        world.prefer(1, 11, wanted, true);
        world.run(2_500);
        assert_eq!(world.clients[1].of(TrackKey(11)).last().unwrap().layer(), wanted, "step {step}");
        assert!(world.clients[0].streams[usize::from(wanted) + 1].key_requests > before, "step {step}");
    }

    assert_sound(&world, 1);
    assert!(world.worker_messages < 400, "{} messages in 20 s", world.worker_messages);
}

#[test]
fn loss_to_a_client_is_repaired_by_the_subscribers_worker() {
    let mut world = meeting(73, 2, &[1]);
    world.pipes[1].1.loss = 0.05;
    world.run(8_000);

    let handed = world.inspect(0).packets_handed;
    let asked = world.clients[0].received_rtcp.nacked;
    world.pipes[1].1.loss = 0.0;
    world.run(1_000);
    assert_eq!(asked, 0, "no NACK reaches the publisher");
    assert!(handed > 0 && world.inspect(1).retransmissions > 10);
    assert_eq!(world.inspect(0).retransmissions, 0);
    assert_decodable(&in_order(&world.clients[1].of(TrackKey(11))));

    let recovered = world.clients[1].of(TrackKey(11)).iter().filter(|packet| packet.recovered).count();
    assert!(recovered >= 5, "{recovered}");
}

#[test]
fn packets_dropped_by_a_full_ring_are_counted_and_repaired() {
    let mut world = meeting_in(World::narrow(74, 2, 24), &[1, 0]);
    let before = world.inspect(0).handed_overflowed;
    world.asleep = vec![1];
    world.run(200);
    world.asleep.clear();
    world.run(3_000);

    let publisher_worker = world.inspect(0);
    assert!(publisher_worker.handed_overflowed > before + 5, "{publisher_worker:?}");
    assert_flows(&mut world, 1);
    assert_decodable(&in_order(&world.clients[1].of(TrackKey(11))));
    assert_sound(&world, 2);
}

#[test]
fn publisher_that_leaves_ends_its_tracks_at_every_worker() {
    let mut world = meeting(75, 3, &[1, 2]);
    world.close(0);
    world.run(200);

    let before: Vec<usize> = (1..3).map(|client| world.clients[client].received.len()).collect();
    world.run(1_000);
    let after: Vec<usize> = (1..3).map(|client| world.clients[client].received.len()).collect();
    assert_eq!(before, after);

    for client in 1..3 {
        world.unsubscribe(client, 10);
        world.unsubscribe(client, 11);
        world.close(client);
    }

    world.run(1_500);
    for node in 0..3 {
        world.assert_empty(node);
        assert!(world.nodes[node].core.has_no_cascade_state(), "node {node}");
    }
}

#[test]
fn track_republished_at_a_third_worker_continues_at_a_key_frame() {
    let mut world = meeting(76, 3, &[1, 2]);
    world.unpublish(0, 11);
    world.run(300);
    let before = world.clients[1].of(TrackKey(11)).len();
    world.publish_video(2, 11, &[]);
    world.run(2_000);
    assert!(world.clients[1].of(TrackKey(11)).len() > before + 20);
    assert_decodable(&in_order(&world.clients[1].of(TrackKey(11))));
}

#[test]
fn mute_and_unmute_reach_the_other_worker() {
    let mut world = meeting(77, 2, &[1]);
    world.mute(0, 10, true);
    world.mute(0, 11, true);
    world.run(100);

    let before = world.clients[1].received.len();
    world.run(1_000);
    assert_eq!(world.clients[1].received.len(), before);

    world.mute(0, 10, false);
    world.mute(0, 11, false);
    world.run(500);
    assert_flows(&mut world, 1);
    assert_sound(&world, 1);
}

#[test]
fn data_reaches_the_peers_of_both_workers() {
    let mut world = meeting(78, 2, &[0, 1]);
    world.send_data(0, &[1], Channel::Reliable, b"here");
    world.send_data(1, &[2], Channel::Reliable, b"there");
    world.run(300);
    assert!(testing::messages(&world.clients[1].dtls).contains(&(1, b"here".to_vec())));
    assert!(testing::messages(&world.clients[2].dtls).contains(&(1, b"there".to_vec())));

    let now = world.now;
    testing::write_channel(&mut world.clients[2].dtls, now, 1, b"up");
    world.run(300);
    assert!(world.has(|event| matches!(event, MediaEvent::Data { payload, .. } if payload == "up")));
}

#[test]
fn home_worker_reports_the_speakers_of_all_workers() {
    let mut world = meeting(79, 2, &[1]);
    world.publish_audio(1, 20);
    for node in 0..2 {
        world.command(node, MediaCommand::SetHomeWorker { room: RoomKey(1), worker: 0 });
    }

    world.clients[0].streams[0].level = 10;
    world.clients[1].streams[0].level = 20;
    world.run(2_000);
    world.events.clear();
    world.run(5_000);

    let speaker_updates = |world: &World| -> Vec<Vec<u64>> {
        let levels = world.events.iter().filter_map(|event| match event {
            MediaEvent::Speakers { levels, .. } => Some(levels.iter().map(|level| level.track.0).collect()),
            _ => None,
        });
        levels.collect()
    };

    let reports = speaker_updates(&world);
    assert!((9..=11).contains(&reports.len()), "one every 500 ms: {}", reports.len());
    assert!(reports.iter().all(|tracks| *tracks == [10, 20]), "{reports:?}");

    world.events.clear();
    world.clients[0].streams[0].level = 127;
    world.close(1);
    world.run(4_000);

    assert_eq!(
        speaker_updates(&world).last(),
        Some(&Vec::new()),
        "the end of speech is reported, also for a speaker that has left"
    );
}

#[test]
fn speakers_video_comes_first_at_another_worker() {
    let mut world = World::cascade(83, 2);
    for node in [0, 0, 1] {
        world.join(node, 1, false);
    }
    assert!(world.run_until(10_000, |world| world.clients.iter().all(|client| client.srtp.is_some())));

    for (client, audio) in [(0, 10), (1, 20)] {
        world.publish_audio(client, audio);
        world.publish_video(client, audio + 1, &VIDEO_LAYERS);
        world.subscribe(2, audio + 1, Kind::Video);
    }

    world.pipes[2].1.rate = Some(900_000);
    for (speaker, silent) in [(0, 1), (1, 0)] {
        world.clients[speaker].streams[0].level = 10;
        world.clients[silent].streams[0].level = 127;
        world.run(20_000);
        let layer = |client: usize| world.clients[2].of(TrackKey(client as u64 * 10 + 11)).last().unwrap().layer();
        assert_eq!((layer(speaker), layer(silent)), (1, 0));
    }
}

#[test]
fn subscriber_keeps_its_subscriptions_at_another_worker() {
    let mut world = meeting(80, 2, &[0, 0]);
    for (up, down) in &mut world.pipes {
        up.latency = Duration::from_millis(1);
        down.latency = Duration::from_millis(1);
    }

    world.run(1_000);
    world.move_all(&[1], 1);
    world.run(300);

    for client in 1..3 {
        assert_flows(&mut world, client);
        assert_sound(&world, client);
    }

    world.move_all(&[1], 0);
    world.run(300);
    assert_flows(&mut world, 1);
    assert_sound(&world, 1);
    assert!(world.clients[1].observer.counts().0 > 400);
}

#[test]
fn publisher_keeps_its_subscribers_at_another_worker() {
    let mut world = meeting(81, 3, &[0, 1, 2]);
    for (up, down) in &mut world.pipes {
        up.latency = Duration::from_millis(1);
        down.latency = Duration::from_millis(1);
    }

    world.run(1_000);
    for node in [1, 2, 0] {
        world.move_all(&[0], node);
        world.run(500);
        for client in 1..4 {
            assert_flows(&mut world, client);
        }
    }

    for client in &world.clients[1..4] {
        assert_decodable(&in_order(&client.of(TrackKey(11))));
    }
}

#[test]
fn worker_restarts_after_a_panic_with_its_subscriptions() {
    let mut world = meeting(82, 2, &[0, 1]);
    world.nodes[1].core.reset_after_panic();
    world.home[2] = None;
    world.clients[2].gone = true;
    world.run(500);
    assert_flows(&mut world, 1);

    let handed = world.inspect(0).packets_handed;
    world.run(500);
    assert_eq!(world.inspect(0).packets_handed, handed, "the other worker requests no track");

    let client = world.join(1, 1, false);
    assert!(world.run_until(5_000, |world| world.clients[client].srtp.is_some()));
    world.subscribe(client, 10, Kind::Audio);
    world.subscribe(client, 11, Kind::Video);
    world.run(1_500);
    assert_flows(&mut world, client);
    assert_sound(&world, client);
}

#[test]
fn no_nonce_is_reused_with_random_migrations_between_workers() {
    for seed in 0..8 {
        let mut world = meeting(900 + seed, 3, &[0, 1, 2]);
        for (up, down) in &mut world.pipes {
            up.loss = 0.03;
            down.loss = 0.05;
            up.jitter = Duration::from_millis(8);
            down.jitter = Duration::from_millis(8);
        }

        for _ in 0..25 {
            let client = world.random.random_range(0..4);
            match world.random.random_range(0..6) {
                0 => {
                    let layer = world.random.random_range(0..3);
                    let enabled = world.random.random_bool(0.8);
                    world.prefer(client.max(1), 11, layer, enabled);
                }
                1 => {
                    let track = world.random.random_range(10..12);
                    let muted = world.random.random_bool(0.3);
                    world.mute(0, track, muted);
                }
                2 => {
                    let ssrc = world.fresh_ssrc();
                    world.clients[0].streams[3].change_ssrc(ssrc);
                }
                _ => {
                    let from = world.home[client];
                    let to = world.random.random_range(0..3);
                    if from == Some(world.clients[client].node) && from != Some(to) {
                        world.move_all(&[client], to);
                    }
                }
            }

            let pause = world.random.random_range(5..300);
            world.run(pause);
        }

        for (up, down) in &mut world.pipes {
            up.loss = 0.0;
            down.loss = 0.0;
        }

        world.mute(0, 10, false);
        world.mute(0, 11, false);
        for client in 1..4 {
            world.prefer(client, 11, 2, true);
        }

        world.run(4_000);
        for client in 1..4 {
            assert_flows(&mut world, client);
            assert_eq!(world.clients[client].of(TrackKey(11)).last().unwrap().layer(), 2, "seed {seed}");
        }
    }
}
