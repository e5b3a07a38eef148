//! Tests of simulcast: which layer is sent, and that a layer switch leaves no trace in the numbering.

use super::*;
use crate::codec::Kind;
use crate::command::{MediaCommand, MediaEvent, Preference, Quality};
use crate::id::TrackKey;
use std::time::Duration;

fn simulcast(seed: u64) -> World {
    let mut world = World::new(seed);
    world.connected(2);
    world.publish_video(0, 11, &VIDEO_LAYERS);
    world.subscribe(1, 11, Kind::Video);
    world.run(4_000);
    world
}

#[test]
fn best_simulcast_layer_is_sent() {
    let world = simulcast(1);
    for layer in 0..3 {
        let started = |event: &MediaEvent| matches!(event, MediaEvent::LayerStarted { layer: of, .. } if *of == layer);
        assert_eq!(world.events.iter().filter(|event| started(event)).count(), 1);
    }
    assert_eq!(world.clients[1].received.last().unwrap().layer(), 2);
    assert_decodable(&in_order(&world.clients[1].received));
}

#[test]
fn preference_switches_layers_at_key_frames_without_gaps() {
    let mut world = simulcast(2);
    for (step, wanted) in [0, 2, 1, 0, 1, 2, 0, 2].into_iter().enumerate() {
        world.prefer(1, 11, wanted, true);
        world.run(2_500);
        assert_eq!(world.clients[1].received.last().unwrap().layer(), wanted, "step {step}");
    }
    assert_decodable(&in_order(&world.clients[1].received));
}

#[test]
fn disabled_subscription_stops_and_resumes_at_a_key_frame() {
    let mut world = simulcast(3);
    world.prefer(1, 11, 2, false);
    world.run(100);

    let before = world.clients[1].received.len();
    world.run(2_000);
    assert_eq!(world.clients[1].received.len(), before);
    assert!(
        !world.has(|event| matches!(event, MediaEvent::StreamPaused { .. })),
        "a disabled subscription is not paused by congestion"
    );

    world.prefer(1, 11, 1, true);
    world.run(2_500);
    assert_eq!(world.clients[1].received.last().unwrap().layer(), 1);
    assert_decodable(&in_order(&world.clients[1].received));
}

#[test]
fn stopped_layer_is_replaced_by_a_flowing_one() {
    let mut world = simulcast(4);
    world.clients[0].streams[2].active = false;
    world.run(4_000);
    assert_eq!(world.clients[1].received.last().unwrap().layer(), 1);
    world.clients[0].streams[2].active = true;
    world.run(7_000);
    assert_eq!(world.clients[1].received.last().unwrap().layer(), 2);
    assert_decodable(&in_order(&world.clients[1].received));
}

#[test]
fn viewer_does_not_follow_a_layer_that_comes_and_goes() {
    let mut world = simulcast(4);
    world.clients[0].streams[2].active = false;
    world.run(2_000);

    let before = world.clients[1].received.len();
    for is_active in [true, false].repeat(5) {
        let stream = &mut world.clients[0].streams[2];
        stream.active = is_active;
        stream.key_wanted = is_active;
        world.run(2_000);
    }

    let received = &world.clients[1].received[before..];
    assert!(!received.is_empty() && received.iter().all(|packet| packet.layer() == 1));
}

#[test]
fn top_layer_that_follows_the_others_after_a_pause_is_sent_at_once() {
    let mut world = simulcast(4);
    world.clients[0].streams.iter_mut().for_each(|stream| stream.active = false);
    world.run(3_000);
    for stream in 0..3 {
        world.clients[0].streams[stream].active = true;
        world.run(1_500);
    }
    assert_eq!(world.clients[1].received.last().unwrap().layer(), 2);
}

#[test]
fn key_frame_of_a_resumed_layer_needs_no_second_one() {
    for delay in [0, 70, 140] {
        let mut world = simulcast(4);
        world.prefer(1, 11, 1, true);
        world.run(1_000);
        world.clients[0].streams[2].active = false;
        world.run(2_000 + delay);
        world.prefer(1, 11, 2, true);

        let stream = &mut world.clients[0].streams[2];
        stream.active = true;
        stream.key_wanted = true;

        let requests = stream.key_requests;
        world.run(1_500);
        assert_eq!(world.clients[1].received.last().unwrap().layer(), 2);
        assert_eq!(world.clients[0].streams[2].key_requests, requests);
        assert_decodable(&in_order(&world.clients[1].received));
    }
}

#[test]
fn camera_that_resumes_with_its_top_layer_sends_only_the_wanted_one() {
    let mut world = simulcast(4);
    world.prefer(1, 11, 0, true);
    world.run(1_500);
    world.clients[0].streams.iter_mut().for_each(|stream| stream.active = false);
    world.run(3_000);

    let before = world.clients[1].received.len();
    for layer in [2, 1, 0] {
        let stream = &mut world.clients[0].streams[layer];
        stream.active = true;
        stream.key_wanted = true;
        stream.next_at = None;
        world.run(3);
    }

    world.run(1_000);
    let received = &world.clients[1].received[before..];
    assert!(!received.is_empty() && received.iter().all(|packet| packet.layer() == 0));
}

/// Returns a world in which a client with adaptive stream has just subscribed to a running camera.
fn subscribed_without_settings() -> World {
    let mut world = World::new(9);
    world.connected(2);
    world.publish_video(0, 11, &VIDEO_LAYERS);
    world.run(2_000);
    let preference = Preference { spatial_max: 0, is_provisional: true, ..Preference::default() };
    world.command(0, MediaCommand::SetPreference { peer: world.clients[1].peer, track: TrackKey(11), preference });
    world.subscribe(1, 11, Kind::Video);
    world
}

#[test]
fn first_key_frame_is_requested_for_the_layer_of_the_settings() {
    for layer in [0, 1] {
        let mut world = subscribed_without_settings();
        world.run(80);
        world.prefer(1, 11, layer, true);
        world.run(120);
        assert_eq!(world.clients[1].received.first().unwrap().layer(), layer);
        assert_eq!(world.clients[0].streams.iter().map(|stream| stream.key_requests).sum::<u32>(), 1);
    }
}

#[test]
fn adaptive_client_without_settings_gets_the_lowest_layer() {
    let mut world = subscribed_without_settings();
    world.run(400);
    assert_eq!(world.clients[1].received.first().unwrap().layer(), 0);
}

#[test]
fn two_subscribers_get_different_layers_of_one_track() {
    let mut world = simulcast(5);
    world.join(0, 1, false);
    assert!(world.run_until(5_000, |world| world.clients[2].srtp.is_some()));

    world.subscribe(2, 11, Kind::Video);
    world.prefer(2, 11, 0, true);
    world.run(3_000);
    assert_eq!(world.clients[1].received.last().unwrap().layer(), 2);
    assert_eq!(world.clients[2].received.last().unwrap().layer(), 0);
    assert_decodable(&in_order(&world.clients[1].of(TrackKey(11))));
    assert_decodable(&in_order(&world.clients[2].of(TrackKey(11))));
}

#[test]
fn layers_of_a_still_picture_do_not_count_as_stopped() {
    let mut world = simulcast(6);
    // Each layer sends one frame per second, the highest 700 ms before the lower ones.
    let set = |world: &mut World, layers: std::ops::Range<usize>, interval| {
        world.clients[0].streams[layers].iter_mut().for_each(|stream| stream.interval = interval);
    };
    set(&mut world, 0..2, Duration::from_secs(1));
    set(&mut world, 2..3, Duration::from_millis(300));
    world.run(60);
    set(&mut world, 2..3, Duration::from_secs(1));
    world.run(2_000);

    let requests = |world: &World| world.clients[0].streams.iter().map(|stream| stream.key_requests).sum::<u32>();
    let before = world.clients[1].received.len();
    let requested = requests(&world);
    world.run(10_000);

    let received = &world.clients[1].received[before..];
    assert!(received.len() > 9 && received.iter().all(|packet| packet.layer() == 2));
    assert_eq!(requests(&world), requested, "a switch to another layer needs a key frame");
}

#[test]
fn paused_layer_does_not_mean_that_the_publisher_is_lost() {
    let lost = |event: &MediaEvent| matches!(event, MediaEvent::Quality { quality: Quality::Lost, .. });
    let mut world = simulcast(6);
    world.clients[0].streams[2].active = false;
    world.run(12_000);
    assert!(!world.has(lost));

    for stream in &mut world.clients[0].streams {
        stream.active = false;
    }
    world.run(12_000);
    assert!(world.has(lost), "no layer arrives");
}

#[test]
fn only_a_layer_with_subscribers_gets_key_frames_after_loss() {
    let mut world = simulcast(8);
    for (lossy, is_requested) in [(0, false), (2, true)] {
        let before = world.clients[0].streams[lossy].key_requests;
        // The client never sent these numbers, so it cannot repeat them.
        world.clients[0].streams[lossy].index += 5;
        world.run(4_000);
        let requests = world.clients[0].streams[lossy].key_requests - before;
        assert_eq!(requests > 0, is_requested, "{requests} requests for layer {lossy}");
    }
}
