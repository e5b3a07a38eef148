//! Tests of load shedding: the media that a subscriber receives at each level, and the signs of a full link.

use super::*;
use crate::codec::Kind;
use crate::command::{MediaCommand, MediaEvent, Preference, Shedding, VideoLimit};
use crate::id::TrackKey;

const SOUND: u64 = 10;
const SPEAKER: u64 = 11;
const SILENT: u64 = 12;
const SCREEN: u64 = 13;

/// Client 2 receives a speaker with a camera, and the camera and the screen of a silent person.
fn meeting() -> World {
    let mut world = World::with(51, 2, |_| {});
    world.connected(3);
    world.publish_audio(0, SOUND);
    world.clients[0].streams[0].level = 10;
    world.subscribe(2, SOUND, Kind::Audio);

    for (publisher, track) in [(0, SPEAKER), (1, SILENT), (1, SCREEN)] {
        world.publish_video(publisher, track, &VIDEO_LAYERS);
        world.subscribe(2, track, Kind::Video);
    }

    let peer = world.clients[2].peer;
    let preference = Preference { is_screen: true, ..Preference::default() };
    world.command(0, MediaCommand::SetPreference { peer, track: TrackKey(SCREEN), preference });
    world.run(5_000);
    world
}

fn shed(world: &mut World, level: u8) {
    world.command(0, MediaCommand::Shed(Shedding::NONE.more(level * Shedding::LEVEL_STEPS)));
}

/// The highest layer of each video in the next second, in which all sound has to arrive.
fn layers(world: &mut World) -> [Option<u8>; 3] {
    world.clients[2].received.clear();
    world.run(1_000);
    assert_eq!(world.clients[2].of(TrackKey(SOUND)).len(), 50);
    [SPEAKER, SILENT, SCREEN]
        .map(|track| world.clients[2].of(TrackKey(track)).iter().map(|packet| packet.layer()).max())
}

fn reported_limit(world: &World) -> Option<VideoLimit> {
    world.events.iter().rev().find_map(|event| match event {
        MediaEvent::VideoLimited { track: TrackKey(SILENT), limit, .. } => Some(*limit),
        _ => None,
    })
}

#[test]
fn cameras_give_way_before_the_speaker_and_screens_last() {
    let mut world = meeting();
    let low = Some(0);
    let medium = Some(1);
    let high = Some(2);
    let expected = [
        [high, high, high],
        [medium, medium, high],
        [low, low, high],
        [low, low, high],
        [low, None, high],
        [None, None, high],
        [None, None, low],
        [None, None, None],
    ];

    for (level, expected) in (0..).zip(expected) {
        shed(&mut world, level);
        world.run(400);
        assert_eq!(layers(&mut world), expected, "level {level}");
    }

    assert!(world.has(|event| matches!(event, MediaEvent::StreamPaused { paused: true, .. })));
    shed(&mut world, 0);
    world.run(3_000);
    assert_eq!(layers(&mut world), [high; 3]);
    assert!(world.has(|event| matches!(event, MediaEvent::StreamPaused { paused: false, .. })));
}

#[test]
fn level_3_requests_only_the_lowest_frame_rate() {
    let mut world = meeting();
    let temporal = [2, 3].map(|level| {
        shed(&mut world, level);
        world.run(400);
        reported_limit(&world).unwrap().apply(Preference::default()).temporal_max
    });
    assert_eq!(temporal, [3, 0]);
}

#[test]
fn move_to_a_worker_without_overload_lifts_the_limit() {
    let mut world = meeting();
    shed(&mut world, 5);
    world.run(400);
    assert_eq!(reported_limit(&world).map(|limit| limit.layers), Some(0));
    world.move_all(&[0, 1, 2], 1);
    world.run(5_000);
    assert_eq!((reported_limit(&world), layers(&mut world)), (Some(VideoLimit::NONE), [Some(2); 3]));
    assert!(world.has(|event| matches!(event, MediaEvent::StreamPaused { paused: false, .. })));
}

#[test]
fn pressure_counts_a_subscriber_once_its_path_is_full() {
    let mut world = meeting();
    let measured = [None, Some(200_000)].map(|rate| {
        world.pipes[2].1.rate = rate;
        world.run(1_500);
        let (reply, mut answer) = tokio::sync::oneshot::channel();
        world.command(0, MediaCommand::MeasurePressure { reply });
        let pressure = answer.try_recv().unwrap();
        (pressure.videos, pressure.addresses, pressure.congested_addresses)
    });
    assert_eq!(measured, [(3, 1, 0), (3, 1, 1)]);
}

#[test]
fn worker_that_is_far_behind_forwards_only_sound() {
    let mut world = meeting();
    let took = std::time::Duration::from_millis(200);
    for (backlog, expected) in [(Some(took), None), (Some(took / 10), Some(2)), (None, Some(2))] {
        world.nodes[0].core.finish_turn(took, backlog);
        world.run(1_000);
        assert_eq!(layers(&mut world), [expected; 3]);
    }
}
