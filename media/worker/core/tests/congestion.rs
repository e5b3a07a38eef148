//! Tests of a path with little bandwidth: the estimate lowers the layer before the queue overflows, and recovers.

use super::*;
use crate::codec::Kind;
use crate::command::{MediaCommand, MediaEvent, Preference};
use crate::id::{ConnectionId, TrackKey};
use crate::worker::arena::Destination;

fn thin(allow_pause: bool, rate: u64) -> World {
    thin_for(None, allow_pause, rate)
}

/// Creates a path whose bandwidth drops. Client and node configure whether streams may be paused.
fn thin_for(client: Option<bool>, node: bool, rate: u64) -> World {
    let mut world = World::with(31, 2, |config| config.allow_pause = node);
    world.allow_pause = client;
    world.connected(2);
    world.publish_video(0, 11, &VIDEO_LAYERS);
    world.subscribe(1, 11, Kind::Video);
    world.run(5_000);
    assert_eq!(world.clients[1].received.last().unwrap().layer(), 2, "a wide link carries the best layer");

    world.pipes[1].1.rate = Some(rate);
    world.pipes[1].1.queue = std::time::Duration::from_millis(600);
    world
}

#[test]
fn layer_drops_on_a_path_of_400_kbit_and_recovers() {
    let mut world = thin(false, 400_000);
    world.run(4_000);
    assert_eq!(world.clients[1].received.last().unwrap().layer(), 0, "128 of 400 kbit/s");

    let dropped = world.pipes[1].1.dropped;
    let carried = world.pipes[1].1.carried;
    world.run(10_000);

    let pipe = &world.pipes[1].1;
    let dropped = pipe.dropped - dropped;
    let carried = pipe.carried - carried;
    assert!(dropped * 50 <= carried, "{dropped} of {} lost once settled", dropped + carried);
    assert!(!world.has(|event| matches!(event, MediaEvent::StreamPaused { .. })), "pausing is not allowed");

    world.pipes[1].1.rate = None;
    world.run(30_000);
    assert_eq!(world.clients[1].received.last().unwrap().layer(), 2, "{:?}", world.inspect(0).peer_details[1]);
}

#[test]
fn congestion_pauses_a_stream_only_if_allowed_and_resumes_it() {
    let mut world = thin(true, 70_000);
    world.run(15_000);
    assert!(world.has(|event| matches!(event, MediaEvent::StreamPaused { paused: true, .. })));

    world.pipes[1].1.rate = None;
    world.run(40_000);
    assert!(world.has(|event| matches!(event, MediaEvent::StreamPaused { paused: false, .. })));

    let last_pause_state = world.events.iter().rev().find_map(|event| match event {
        MediaEvent::StreamPaused { paused, .. } => Some(*paused),
        _ => None,
    });
    assert_eq!(last_pause_state, Some(false), "the stream stays resumed");

    let last = world.clients[1].received.last().unwrap().at;
    assert!(world.now - world.start - last < std::time::Duration::from_millis(300), "it flows again");
}

#[test]
fn clients_pause_setting_overrides_the_nodes_and_migrates() {
    let paused = |world: &World| world.has(|event| matches!(event, MediaEvent::StreamPaused { paused: true, .. }));
    for allowed in [true, false] {
        let mut world = thin_for(Some(allowed), !allowed, 70_000);
        world.move_all(&[0, 1], 1);
        world.run(15_000);
        assert_eq!(paused(&world), allowed);
    }
}

/// Returns the layers of two videos with these preferences, on a path that carries one low and one medium layer.
fn layers_with(preferences: [Preference; 2]) -> (u8, u8) {
    let mut world = World::with(32, 1, |_| {});
    world.connected(2);
    for (track, preference) in [11, 12].into_iter().zip(preferences) {
        world.publish_video(0, track, &VIDEO_LAYERS);
        world.subscribe(1, track, Kind::Video);
        let peer = world.clients[1].peer;
        let track = TrackKey(track);
        world.command(0, MediaCommand::SetPreference { peer, track, preference });
    }

    world.pipes[1].1.rate = Some(900_000);
    world.run(20_000);
    let layer = |track| world.clients[1].of(TrackKey(track)).last().unwrap().layer();
    (layer(11), layer(12))
}

#[test]
fn screen_share_keeps_its_layer_and_the_camera_gives_way() {
    let camera = Preference::default();
    assert_eq!(layers_with([camera, Preference { is_screen: true, ..camera }]), (0, 1));
}

#[test]
fn track_with_priority_1_goes_before_one_with_priority_2() {
    assert_eq!(layers_with([2, 1].map(|priority| Preference { priority, ..Preference::default() })), (0, 1));
}

#[test]
fn largest_tile_goes_before_a_smaller_one() {
    assert_eq!(layers_with([1, 2].map(|spatial_max| Preference { spatial_max, ..Preference::default() })), (0, 1));
}

#[test]
fn key_frame_on_a_thin_path_waits_in_the_pacer_and_delays_no_audio() {
    let mut world = thin(false, 800_000);
    world.publish_audio(0, 10);
    world.subscribe(1, 10, Kind::Audio);
    world.prefer(1, 11, 1, true);
    world.run(20_000);

    let before = world.clients[1].of(TrackKey(10)).len();
    world.clients[0].streams.iter_mut().for_each(|stream| stream.key_wanted = true);
    world.run(1_000);

    let video = world.clients[1].of(TrackKey(11));
    let key = video.iter().rfind(|packet| packet.starts_frame() && packet.is_key()).unwrap();
    let last = video.iter().rfind(|packet| packet.timestamp == key.timestamp).unwrap();
    let audio = &world.clients[1].of(TrackKey(10))[before..];
    let gap = audio.windows(2).map(|pair| pair[1].at - pair[0].at).max().unwrap();
    assert_eq!(key.layer(), 1);
    assert!(last.at - key.at > gap, "a key frame of {:?} has interrupted audio for {gap:?}", last.at - key.at);
}

#[test]
fn video_without_layers_loses_its_pacer_once_the_path_has_recovered() {
    let mut world = World::new(34);
    world.connected(2);
    world.publish_video(0, 11, &[]);
    world.subscribe(1, 11, Kind::Video);
    world.run(3_000);
    world.pipes[1].1.rate = Some(100_000);
    world.run(3_000);
    assert!(world.nodes[0].core.pacing.is_paced(1));

    world.pipes[1].1.rate = None;
    world.run(15_000);
    assert!(!world.nodes[0].core.pacing.is_paced(1));
}

#[test]
fn tcp_connection_that_is_behind_gets_only_audio_and_then_a_key_frame() {
    let mut world = World::new(33);
    world.connected(2);
    world.publish_video(0, 11, &VIDEO_LAYERS);
    world.publish_audio(0, 10);
    world.subscribe(1, 11, Kind::Video);
    world.subscribe(1, 10, Kind::Audio);
    world.run(3_000);

    let connection = ConnectionId(world.clients[1].address.port().into());
    let (writer, mut queue) = tokio::sync::mpsc::channel(64);
    while writer.try_send(bytes::Bytes::new()).is_ok() {}

    let node = &mut world.nodes[0];
    node.arena.connections.open(connection, writer);
    let index = node.core.by_id[&world.clients[1].peer];
    node.core.peer_senders[index].as_mut().unwrap().destination = Destination::Tcp(connection);

    let counts = |world: &World| [11, 10].map(|track| world.clients[1].of(TrackKey(track)).len());
    world.run(400);
    let [video, audio] = counts(&world);
    world.run(1_000);
    assert_eq!(counts(&world), [video, audio + 50]);

    while queue.try_recv().is_ok() {}
    world.run(1_500);
    assert!(world.clients[1].of(TrackKey(11))[video].is_key());
}
