//! Tests of backhauls between nodes of two workers each. Worker `2n` belongs to node `n`, as does worker `2n + 1`, which has the backhauls.

use super::super::packet_ring;
use super::pipe::Pipe;
use super::*;
use crate::backhaul::cipher::DATAGRAM_BYTES_MAX;
use crate::backhaul::{BackhaulCommand, BackhaulId, BackhaulKeys, BackhaulRoute, BackhaulTable, BackhaulTraffic};
use crate::codec::Kind;
use crate::command::MediaCommand;
use crate::id::TrackKey;
use crate::worker::core::WorkerRoutes;
use crate::worker::route_table::RouteTable;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

const AUDIO: TrackKey = TrackKey(10);
const VIDEO: TrackKey = TrackKey(11);

/// Returns the address of a worker.
pub(super) fn address_of(worker: usize) -> SocketAddr {
    ([203, 0, 113, 1], worker as u16).into()
}

fn backhaul_id(from: usize, to: usize) -> BackhaulId {
    BackhaulId((from * 10 + to) as u32)
}

impl World {
    /// Creates nodes with backhauls between all of them. The first address that each backhaul tries leads nowhere.
    fn backhauled(seed: u64, nodes: usize) -> Self {
        let mut world = Self::with(seed, nodes * 2, |_| {});
        for first in (0..nodes).map(|node| node * 2) {
            let (up, up_end) = packet_ring();
            let (down, down_end) = packet_ring();
            world.nodes[first].core.connect(0, 1, up, down_end);
            world.nodes[first + 1].core.connect(1, 0, down, up_end);
        }

        world.workers_per_node = 2;
        for (from, to) in (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to))).filter(|(a, b)| a != b) {
            world.open_backhaul(from, to);
        }
        (0..nodes).for_each(|node| world.route(node, None));
        world
    }

    fn open_backhaul(&mut self, from: usize, to: usize) {
        let backhaul = backhaul_id(from, to);
        let keys = BackhaulKeys::random();
        let remote_worker = 1;
        let addresses = vec![([203, 0, 113, 2], 1).into(), address_of(from * 2 + 1)];
        self.backhaul_pipes.entry((from * 2 + 1, to * 2 + 1)).or_default();
        self.command(
            to * 2 + 1,
            MediaCommand::Backhaul(BackhaulCommand::OpenIncoming { backhaul, keys: keys.clone() }),
        );
        self.command(
            from * 2 + 1,
            MediaCommand::Backhaul(BackhaulCommand::OpenOutgoing { backhaul, keys, remote_worker }),
        );
        self.command(
            to * 2 + 1,
            MediaCommand::Backhaul(BackhaulCommand::Connect { backhaul, remote_worker, addresses }),
        );
    }

    /// Tells a node from which other node both tracks come.
    fn route(&mut self, node: usize, from: Option<usize>) {
        let route = from.map(|from| BackhaulRoute { worker: 1, backhaul: backhaul_id(from, node) });
        let routes = [AUDIO, VIDEO].into_iter().filter_map(|track| Some((track, route?))).collect();
        let table = Arc::new(BackhaulTable { open: (0..30).map(BackhaulId).collect(), routes });
        for worker in [node * 2, node * 2 + 1] {
            self.command(worker, MediaCommand::Backhaul(BackhaulCommand::SetTable(Arc::clone(&table))));
        }
    }

    /// Returns the counts of the sending and of the receiving end.
    fn traffic(&mut self, from: usize, to: usize) -> [BackhaulTraffic; 2] {
        [from, to].map(|node| {
            let (reply, mut answer) = tokio::sync::oneshot::channel();
            self.command(node * 2 + 1, MediaCommand::Backhaul(BackhaulCommand::Report(reply)));
            answer.try_recv().unwrap().iter().find(|one| one.backhaul == backhaul_id(from, to)).unwrap().traffic
        })
    }

    fn packets_in_two_seconds(&mut self, from: usize, to: usize) -> u64 {
        let before = self.traffic(from, to)[0].packets;
        self.run(2_000);
        self.traffic(from, to)[0].packets - before
    }

    fn shape_backhauls(&mut self, change: impl Fn(&mut Pipe)) {
        self.backhaul_pipes.values_mut().for_each(change);
    }

    /// Returns the layer that a client receives now.
    fn layer(&self, client: usize) -> u8 {
        let last = self.clients[client].of(VIDEO).pop().unwrap();
        assert!(
            self.now - self.start - last.at < Duration::from_millis(400),
            "video of {client} ended at {:?}",
            last.at
        );
        last.layer()
    }

    fn assert_intact(&self, client: usize) {
        assert_whole(&in_order(&self.clients[client].of(AUDIO)));
        assert_decodable(&in_order(&self.clients[client].of(VIDEO)));
    }
}

/// Connects a publisher at the first of these workers, which belongs to node 0, with a subscriber in another room at each other one.
fn meeting(seed: u64, nodes: usize, workers: &[usize]) -> World {
    meeting_in(World::backhauled(seed, nodes), workers)
}

fn meeting_in(mut world: World, workers: &[usize]) -> World {
    let nodes = world.nodes.len() / 2;
    for (room, worker) in workers.iter().enumerate() {
        world.join(*worker, room as u64, false);
    }
    assert!(world.run_until(10_000, |world| world.clients.iter().all(|client| client.srtp.is_some())));

    world.route(1, Some(0));
    for client in 1..workers.len() {
        world.subscribe(client, AUDIO.0, Kind::Audio);
        world.subscribe(client, VIDEO.0, Kind::Video);
    }

    world.run(100);
    (2..nodes).for_each(|node| world.route(node, Some(0)));
    world.publish_audio(0, AUDIO.0);
    world.publish_video(0, VIDEO.0, &VIDEO_LAYERS);
    world.run(7_000);
    world
}

#[test]
fn each_needed_layer_crosses_once_and_only_while_it_is_subscribed() {
    let mut world = meeting(1, 3, &[0, 2, 3, 4, 1]);
    for client in 1..5 {
        assert_eq!(world.layer(client), 2);
        world.assert_intact(client);
        assert!(world.clients[client].received_rtcp.sender_reports >= 5);
    }

    world.prefer(3, VIDEO.0, 0, true);
    world.run(6_000);

    // Each second has 50 audio packets, 120 of the highest layer and 20 of the lowest.
    assert_eq!([1, 2].map(|node| world.packets_in_two_seconds(0, node)), [340, 140]);
    assert_eq!(world.traffic(0, 1).map(|end| (end.tracks, end.layers, end.lost)), [(2, 2, 0); 2]);
    world.prefer(3, VIDEO.0, 1, true);
    world.run(1_200);
    assert_eq!(world.layer(3), 1);

    (1..5).for_each(|client| world.close(client));
    world.run(100);
    assert_eq!([1, 2].map(|node| world.packets_in_two_seconds(0, node)), [0, 0]);
    (1..6).for_each(|worker| world.assert_empty(worker));
}

#[test]
fn loss_on_a_long_path_is_repaired_without_key_frames_or_fewer_layers() {
    let mut world = World::backhauled(2, 2);
    world.shape_backhauls(|pipe| {
        pipe.latency = Duration::from_millis(75);
        pipe.jitter = Duration::from_millis(3);
        pipe.loss = 0.02;
        pipe.duplicate = 0.01;
    });

    let mut world = meeting_in(world, &[1, 2, 3]);
    world.clients[0].streams[3].size = 1_300;
    world.run(3_000);

    let since = world.now - world.start;
    let key_frames = world.clients[0].streams[3].key_frames;
    world.run(25_000);
    world.shape_backhauls(|pipe| pipe.loss = 0.0);
    world.run(1_000);

    let [sent, received] = world.traffic(0, 1);
    assert!(received.repaired > 100 && received.unrepaired == 0 && !sent.is_congested, "{received:?}");
    assert_eq!((world.layer(1), world.clients[0].streams[3].key_frames), (2, key_frames));

    let recent = |track| -> Vec<_> {
        let until = world.now - world.start - Duration::from_millis(500);
        world.clients[1].of(track).into_iter().filter(|packet| (since..until).contains(&packet.at)).collect()
    };
    let audio = recent(AUDIO);
    let video = recent(VIDEO);
    let audio = in_order(&audio);
    let video = in_order(&video);

    assert_whole(&audio[20..audio.len() - 20]);
    assert_decodable(&video[50..video.len() - 50]);
    let late = audio.windows(2).filter(|pair| pair[1].at > pair[0].at + Duration::from_millis(60)).count();
    assert!(late * 200 < audio.len(), "{late} of {} audio packets took a round trip more", audio.len());

    let late = video.windows(2).filter(|pair| pair[1].at > pair[0].at + Duration::from_millis(100)).count();
    assert_eq!(late, 0, "video packets that took a round trip more");
    assert!(world.largest_backhaul_datagram <= DATAGRAM_BYTES_MAX);
}

#[test]
fn congested_backhaul_gives_up_layers_keeps_sound_and_recovers() {
    let mut world = meeting(3, 2, &[0, 2]);
    world.shape_backhauls(|pipe| pipe.rate = Some(750_000));
    world.run(3_000);
    assert!(world.layer(1) < 2);
    assert!(world.traffic(0, 1).iter().all(|end| end.is_congested && end.withheld_layers > 0));

    world.shape_backhauls(|pipe| pipe.rate = Some(150_000));
    world.run(10_000);
    assert_whole(&in_order(&world.clients[1].of(AUDIO))[..800]);

    world.shape_backhauls(|pipe| pipe.rate = None);
    world.run(35_000);
    assert!(world.layer(1) == 2 && !world.traffic(0, 1)[0].is_congested);
}

#[test]
fn subscriptions_continue_without_a_key_frame_when_the_publisher_moves() {
    // Subscribers are at the former node, at the new one, and at a third one.
    for (routes_first, target) in [(false, 2), (true, 3)] {
        let mut world = meeting(4, 3, &[0, 0, 1, 2, 3, 4, 5]);
        let key_frames = world.clients[0].streams[3].key_frames;
        let reroute = |world: &mut World| [(0, Some(1)), (2, Some(1))].map(|(node, from)| world.route(node, from));
        world.move_all(&[0], target);

        if routes_first {
            reroute(&mut world);
        }

        world.run(200);
        world.route(1, None);
        world.run(if routes_first { 0 } else { 100 });
        reroute(&mut world);
        world.run(2_000);

        for client in 1..7 {
            assert_eq!(world.layer(client), 2);
            assert_decodable(&in_order(&world.clients[client].of(VIDEO)));
            let audio = world.clients[client].of(AUDIO);
            let audio = in_order(&audio);
            // The harness drops what the publisher sends to its former worker before it is redirected.
            assert!(audio.last().unwrap().sequence - audio[0].sequence < audio.len() as u64 + 2, "client {client}");
        }

        assert_eq!(world.clients[0].streams[3].key_frames, key_frames);
    }
}

#[test]
fn route_wins_over_a_publisher_here_until_it_ends() {
    let mut world = meeting(5, 3, &[0, 0, 1, 4]);
    let second = world.join(2, 9, false);
    assert!(world.run_until(5_000, |world| world.clients[second].srtp.is_some()));

    world.publish_video(second, VIDEO.0, &[]);
    for (node, from) in [(0, Some(1)), (1, None), (2, Some(1))] {
        world.route(node, from);
    }

    world.run(2_000);
    assert_eq!([1, 2, 3].map(|client| world.layer(client)), [0; 3], "the only layer of the second publisher");
    for (node, from) in [(0, None), (1, Some(0)), (2, Some(0))] {
        world.route(node, from);
    }

    world.run(8_000);
    for client in 1..4 {
        assert_eq!(world.layer(client), 2);
        assert_decodable(&in_order(&world.clients[client].of(VIDEO)));
    }

    (0..5).for_each(|client| world.close(client));
    world.run(1_500);
    (0..6).for_each(|worker| world.assert_empty(worker));
}

#[test]
fn mute_and_speech_cross() {
    let mut world = meeting(6, 2, &[0, 2]);
    world.clients[0].streams[0].level = 10;
    world.run(2_000);
    world.mute(0, VIDEO.0, true);
    world.run(100);

    let track = |world: &World, key| {
        let core = &world.nodes[2].core;
        (core.tracks[core.track_by_key[&key]].muted, core.tracks[core.track_by_key[&key]].speech.is_some())
    };
    assert_eq!([AUDIO, VIDEO].map(|key| track(&world, key)), [(false, true), (true, true)]);

    world.mute(0, VIDEO.0, false);
    world.run(2_000);
    assert_eq!(world.layer(1), 2);
    world.assert_intact(1);
}

#[test]
fn media_continue_on_a_new_backhaul_after_a_workers_restart() {
    let mut world = meeting(7, 2, &[0, 2]);
    for worker in [1, 3] {
        world.nodes[worker].core.reset_after_panic();
        world.run(500);
    }
    world.open_backhaul(0, 1);
    world.run(2_000);
    assert_eq!(world.layer(1), 2);
}

#[test]
fn datagram_at_the_wrong_worker_is_handed_over() {
    let mut world = World::backhauled(8, 2);
    let routes = WorkerRoutes::for_workers(&Arc::new(RouteTable::new(2, Vec::new(), world.now)));
    for (node, routes) in world.nodes.iter_mut().zip(routes) {
        node.core.set_routes(routes);
        node.arena.sockets.imitates_shared_port = true;
    }
    world.misdelivered = Some((1, 0));
    world.run(1_000);
    assert!(world.inspect(0).datagrams_handed_over > 0 && world.traffic(0, 1)[1].bytes > 0);
}

#[test]
fn forged_and_replayed_datagrams_get_no_answer() {
    let mut world = World::backhauled(9, 2);
    world.run(1_000);
    let (worker, genuine) = world.last_backhaul_datagram.clone().unwrap();
    world.run(20);

    let mut forged = genuine.clone();
    forged[10] ^= 0x10;
    for mut datagram in [genuine, forged, vec![8; 100], vec![9; 29]] {
        let now = world.now;
        let node = &mut world.nodes[worker];
        let refused = node.core.counters.datagrams_refused;
        let path = crate::id::Path::Udp { socket: 0, remote: address_of(99) };
        node.core.handle_datagram(now, path, &mut datagram, &mut node.arena);
        node.core.handle_timeout(now, 0, &mut node.arena);
        assert!(node.arena.take_captured().is_empty() && node.core.counters.datagrams_refused == refused + 1);
    }
}
